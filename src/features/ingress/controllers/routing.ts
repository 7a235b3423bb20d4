/**
 * Routing helpers shared by the Ingress and Gateway controllers. Hosts, paths and ports are shared, so each controller
 * plans all objects together.
 */
import { type InformerSet, resourceReferences } from "#api/client/index.ts";
import type { ControllerContext, ControllerOptions, Watch } from "#control/controllers/public.ts";
import { raceTimeout } from "#lib/base/index.ts";
import { GatewayInformers } from "../api/gateway-informers.ts";
import { hostClaims } from "../api/kinds/host-claim.ts";
import { IncrementalPlanner, memoizeByObject, RoutingSource, proxySettingsOf } from "../api/routing/index.ts";
import type { RoutingOptions } from "./options.ts";
import { floatingServiceKey } from "./ingress/floating-address.ts";

/**
 * Maximum share of time that each controller spends planning. It is small because six controllers plan, all on the API
 * server's thread.
 */
const planShare = 0.05;

/** How long to wait for the Gateway informers, which never sync if the Gateway API CRDs are missing. */
const gatewaysMsMax = 5_000;

/** Controllers that share informers also share plans. */
const plannerFor = memoizeByObject<InformerSet, IncrementalPlanner>(() => new IncrementalPlanner());

/**
 * The returned `watch` enqueues `keys` at startup and whenever the plan may have changed. Controllers that write a
 * status need `withStatus` to retry after conflicts.
 */
export function watchRouting(
  { informers, world }: Pick<ControllerContext, "informers" | "world">,
  keys: readonly string[],
  options: { readonly withStatus?: boolean } = {},
) {
  const ingresses = informers.informer(resourceReferences.ingresses);
  const classes = informers.informer(resourceReferences.ingressClasses);
  const services = informers.informer(resourceReferences.services);
  const claims = informers.informer(hostClaims, { isOptional: true });
  const gateways = new GatewayInformers(informers);
  const source = new RoutingSource(
    { ingresses, classes, services, claims, gateways },
    { clock: world.clock, share: planShare },
    plannerFor(informers),
  );
  const watch: Watch = {
    synced: source.synced,
    start(enqueue) {
      const wake = (): void => keys.forEach((key) => enqueue(key));
      wake();
      return source.subscribe(wake, options);
    },
  };
  let known: Promise<void> | undefined;
  /** Resolves once the Gateways that existed when this leader started are loaded, because they may own hosts. */
  const gatewaysKnown = (): Promise<void> =>
    (known ??= raceTimeout(world.clock, gatewaysMsMax, { result: gateways.synced(), late: undefined }));
  return { source, ingresses, classes, services, claims, gateways, gatewaysKnown, watch };
}

/**
 * Tells the core node port allocator which ports the HTTP proxies use, and which Services may take over those ports.
 */
export const watchProxyPorts =
  ({ ingress }: RoutingOptions): NonNullable<ControllerOptions["followProxyPorts"]> =>
  (context, key) => {
    const { watch, source, gateways, gatewaysKnown, classes, claims } = watchRouting(context, [key]);
    return {
      watch,
      loaded: async () => ingress && gatewaysKnown(),
      current() {
        if (ingress === undefined) return undefined;
        const ofGateways = gateways.objects ? [...source.plan(ingress).gateways!.ports.keys()] : [];
        const { yieldsTo, floatingAddress: address } = proxySettingsOf(classes);
        return {
          used: source.served.length > 0 ? [...ingress.ports, ...ofGateways] : ofGateways,
          web: ingress.ports,
          hostOwners: Array.from(claims.list(), ({ spec }) => spec.namespace),
          yieldsTo,
          floating: address === undefined ? undefined : { address, service: floatingServiceKey },
        };
      },
    };
  };
