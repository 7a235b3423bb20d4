/** Tells in the status of Gateways and their routes by which addresses they are reached, and what is wrong with them. */
import {
  addressPools,
  formatTime,
  gatewayDefinitions,
  gatewayGroup,
  type Gateway,
  gatewayResources,
  type GatewayRoute,
  isReason,
  type KubeObject,
} from "#api/index.ts";
import { type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { gatewayController as controllerName, isServedGateway, ownClassName } from "#api/routing/index.ts";
import { catchUpMs, type ControllerDescriptor, eventPermission, watch, watchChanges } from "../controller.ts";
import { pairOf } from "../ingress/certificate-secrets.ts";
import { addressesOf, concernsAddresses, isEligible } from "../load-balancer/node-addresses.ts";
import { followRouting } from "../shared/routing.ts";
import { createIfAbsent, ifFound, writeStatus } from "../shared/writes.ts";
import { OwnAddresses } from "./own-addresses.ts";
import { newProblems, statusOfClass, statusOfGateway, statusOfRoute } from "./status.ts";

const resources = resourceReferences;
/** `all` is the key of the queue. Ports and hosts are shared, so all Gateways are planned together. */
const all = "all";
/** While the definitions of the Gateway API are new, or replaced. */
const definitionsMs = 1_000;

export const gatewayController: ControllerDescriptor = {
  name: "gateway-controller",
  concurrency: 1,
  permissions: [
    { apiGroups: ["apiextensions.k8s.io"], resources: ["customresourcedefinitions"], verbs: ["create"] },
    { apiGroups: [gatewayGroup], resources: ["gatewayclasses"], verbs: ["create"] },
    {
      apiGroups: [gatewayGroup],
      resources: ["gatewayclasses/status", "gateways/status", "httproutes/status", "grpcroutes/status"],
      verbs: ["update"],
    },
    { apiGroups: [""], resources: ["secrets"], verbs: ["get"] },
    { apiGroups: [""], resources: ["services"], verbs: ["create", "update"] },
    { apiGroups: ["discovery.k8s.io"], resources: ["endpointslices"], verbs: ["create", "update"] },
    eventPermission,
  ],
  setUp({ client, informers, recorder, world, options }) {
    const { ingress, hostCertificates } = options;
    const { source, gateways, services, watch: routing } = followRouting(informers, [all], { withStatus: true });
    const nodes = informers.informer(resources.nodes);
    const pools = informers.informer(addressPools);
    const slices = informers.informer(resources.endpointSlices);
    const addresses = new OwnAddresses({ client, pools, services, slices });
    const secrets = informers.informer(resources.secrets, { metadataOnly: true });
    /** The key is `namespace/name` of the Secret. */
    const certificates = new Map<
      string,
      { readonly version: string | undefined; readonly problem: string | undefined }
    >();
    let hasClass = false;

    async function createClass(): Promise<void> {
      await createIfAbsent(client, gatewayResources.classes, {
        metadata: { name: ownClassName },
        spec: { controllerName },
      });
      hasClass = true;
    }

    async function judgeSecrets(found: Iterable<Gateway>): Promise<void> {
      const named = [...found].flatMap(({ metadata, spec }) =>
        spec.listeners.flatMap(({ tls }) =>
          (tls?.certificateRefs ?? []).map(({ namespace = metadata.namespace!, name }) => ({ namespace, name })),
        ),
      );
      const keys = new Set(named.map(({ namespace, name }) => `${namespace}/${name}`));
      for (const key of certificates.keys()) if (!keys.has(key)) certificates.delete(key);
      for (const { namespace, name } of named) {
        const key = `${namespace}/${name}`;
        const version = secrets.get(key)?.metadata.resourceVersion;
        if (certificates.has(key) && certificates.get(key)!.version === version) continue;
        const secret =
          version === undefined ? undefined : await ifFound(client.get(resources.secrets, { namespace, name }));
        const problem = secret === undefined ? "does not exist" : hostCertificates?.problemOf(pairOf(secret), []);
        certificates.set(key, { version, problem });
      }
    }

    /** Writes the status, and an Event for each condition that has become a problem. */
    async function report<T extends Gateway | GatewayRoute>(resource: ResourceReference<T>, before: T, next: T) {
      if ((await writeStatus(client, resource, before, next.status)) === undefined) return;
      for (const problem of newProblems(before, next)) recorder.event(before, { type: "Warning", ...problem });
    }

    const hasAny = (): boolean => gateways.objects !== undefined;
    const isNamed = ({ metadata }: KubeObject): boolean => certificates.has(`${metadata.namespace}/${metadata.name}`);
    return {
      watches: [
        routing,
        watch(secrets, (secret) => (isNamed(secret) ? [all] : [])),
        watchChanges(nodes, (change, enqueue) => {
          if (!hasAny()) return;
          if (concernsAddresses(change)) enqueue(all);
        }),
      ],
      async reconcile() {
        if (ingress === undefined) return undefined;
        if (!hasClass) {
          try {
            await createClass();
          } catch (error) {
            if (!isReason(error, "NotFound")) throw error;
            // Definitions that a user has installed stay.
            for (const each of gatewayDefinitions())
              await createIfAbsent(client, resources.customResourceDefinitions, each);
            return { requeueAfterMs: definitionsMs };
          }
        }
        const now = formatTime(world.clock.now());
        await writeAll(
          [...gateways.classes.list()].filter(({ spec }) => spec.controllerName === controllerName),
          (each) => writeStatus(client, gatewayResources.classes, each, statusOfClass(each, now).status),
        );
        const objects = gateways.objects;
        if (objects === undefined) return undefined;
        const eligible = [...nodes.list()].filter(isEligible);
        const own = [...objects.gateways.list()].filter((each) => isServedGateway(each, objects.classes));
        await judgeSecrets(own);
        const kept = await Promise.all(own.map((each) => addresses.keep(each, eligible)));
        if (kept.includes(false)) return { requeueAfterMs: catchUpMs };
        const plan = source.plan({ ...ingress, problemOfSecret: (key) => certificates.get(key)?.problem }).gateways;
        if (plan === undefined) return undefined;
        const shared = addressesOf(eligible);
        // One that is newer than these may get an address of its own.
        const judged = plan.gateways.filter(({ gateway }) => own.includes(gateway));
        await writeAll(judged, (each) => {
          const next = statusOfGateway(each, { now, addresses: addresses.of(each.gateway) ?? shared });
          return report(gatewayResources.gateways, each.gateway, next);
        });
        await writeAll(plan.routes, (each) => {
          const resource = each.kind === "HTTPRoute" ? gatewayResources.httpRoutes : gatewayResources.grpcRoutes;
          return report<GatewayRoute>(resource, each.route, statusOfRoute(each, now));
        });
        return undefined;
      },
    };
  },
};

/** An object whose status cannot be written does not hold up the others. */
async function writeAll<T>(objects: readonly T[], write: (object: T) => Promise<unknown>): Promise<void> {
  const results = await Promise.allSettled(objects.map(write));
  const failed = results.find((each) => each.status === "rejected");
  if (failed) throw failed.reason;
}
