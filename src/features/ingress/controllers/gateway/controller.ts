/** Writes addresses and conditions to the status of Gateways and their routes. */
import { type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { addressPools, formatTime, isReason } from "#api/index.ts";
import { gatewayGroup, builtInIngressClassName } from "#api/kubun/index.ts";
import {
  preferredNodeAddresses,
  staleCacheRequeueMs,
  affectsLoadBalancers,
  type ControllerDescriptor,
  createIfAbsent,
  eventPermission,
  isLoadBalancerNode,
  ensurePlaceholderCrds,
  placeholderPermission,
  watchChanges,
  writeAll,
  writeStatus,
} from "#control/controllers/public.ts";
import {
  type BackendTlsPolicy,
  type Gateway,
  gatewayDefinitions,
  gatewayResources,
  type GatewayRoute,
} from "../../api/kinds/gateway-api.ts";
import {
  gatewayControllerName as controllerName,
  type GatewayPlan,
  isManagedGateway,
  gatewayDataReferencesOf,
  policyDataReferencesOf,
} from "../../api/routing/index.ts";
import type { RoutingOptions } from "../options.ts";
import { ReferenceChecks, referencePermission } from "../reference-checks.ts";
import { watchRouting } from "../routing.ts";
import { GatewayServices } from "./gateway-services.ts";
import {
  newConditionProblems,
  gatewayClassStatusOf,
  gatewayStatusOf,
  policyStatusOf,
  routeStatusOf,
} from "./status.ts";

const resources = resourceReferences;
/** The only queue key. Ports and hosts are shared, so all Gateways are planned together. */
const all = "all";
/** Retry delay while the Gateway API CRDs are being installed or replaced. */
const definitionsMs = 1_000;
/** No watch reports freed quota, so a rejected Service is retried on a timer. */
const refusedServiceRetryMs = 15_000;
const routeResources = {
  HTTPRoute: gatewayResources.httpRoutes,
  GRPCRoute: gatewayResources.grpcRoutes,
  TLSRoute: gatewayResources.tlsRoutes,
};

export const gatewayController: ControllerDescriptor<RoutingOptions> = {
  name: "gateway-controller",
  concurrency: 1,
  permissions: [
    placeholderPermission,
    { apiGroups: [gatewayGroup], resources: ["gatewayclasses"], verbs: ["create"] },
    {
      apiGroups: [gatewayGroup],
      resources: ["backendtlspolicies", "gatewayclasses", "gateways", "grpcroutes", "httproutes", "tlsroutes"].map(
        (plural) => `${plural}/status`,
      ),
      verbs: ["update"],
    },
    referencePermission,
    { apiGroups: [""], resources: ["services"], verbs: ["create", "update", "delete"] },
    { apiGroups: ["discovery.k8s.io"], resources: ["endpointslices"], verbs: ["create", "update"] },
    eventPermission,
  ],
  setUp(context) {
    const { client, informers, recorder, world } = context;
    const { ingress } = context.options;
    const { source, gateways, services, watch: routing } = watchRouting(context, [all], { withStatus: true });
    const nodes = informers.informer(resources.nodes);
    const pools = informers.informer(addressPools);
    const slices = informers.informer(resources.endpointSlices);
    const addresses = new GatewayServices({ client, pools, services, slices });
    const checks = new ReferenceChecks(context, all);
    /** The planner returns the same object for a route until the route or its conditions change. */
    const reportedRoutes = new WeakSet<GatewayPlan["routes"][number]>();
    let hasDefinitions = false;
    let hasClass = false;

    async function createClass(): Promise<void> {
      await createIfAbsent(client, gatewayResources.classes, {
        metadata: { name: builtInIngressClassName },
        spec: { controllerName },
      });
      hasClass = true;
    }

    /** Writes the status, and records an Event for each new problem condition. */
    async function report<T extends Gateway | GatewayRoute | BackendTlsPolicy>(
      resource: ResourceReference<T>,
      before: T,
      next: T,
    ) {
      if ((await writeStatus(client, resource, before, next.status)) === undefined) return;
      for (const problem of newConditionProblems(before, next)) recorder.event(before, { type: "Warning", ...problem });
    }

    const hasAny = (): boolean => gateways.objects !== undefined;
    return {
      watches: [
        routing,
        ...checks.watches,
        watchChanges(nodes, (change, enqueue) => {
          if (!hasAny()) return;
          if (affectsLoadBalancers(change)) enqueue(all);
        }),
      ],
      async reconcile() {
        if (ingress === undefined) return undefined;
        if (!hasDefinitions) await ensurePlaceholderCrds(client, gatewayDefinitions(), world.log);
        hasDefinitions = true;
        if (!hasClass) {
          try {
            await createClass();
          } catch (error) {
            if (!isReason(error, "NotFound")) throw error;
            return { requeueAfterMs: definitionsMs };
          }
        }
        const now = formatTime(world.clock.now());
        await writeAll(
          [...gateways.classes.list()].filter(({ spec }) => spec.controllerName === controllerName),
          (each) => writeStatus(client, gatewayResources.classes, each, gatewayClassStatusOf(each, now).status),
        );
        const objects = gateways.objects;
        if (objects === undefined) return undefined;
        const eligible = [...nodes.list()].filter(isLoadBalancerNode);
        const own = [...objects.gateways.list()].filter((each) => isManagedGateway(each, objects.classes));
        await checks.update([
          ...own.flatMap(gatewayDataReferencesOf),
          ...[...objects.tlsPolicies.list()].flatMap(policyDataReferencesOf),
        ]);
        const kept = await Promise.all(own.map((each) => addresses.keep(each, eligible)));
        if (kept.includes(false)) return { requeueAfterMs: staleCacheRequeueMs };
        const plan = source.plan({ ...ingress, problemOfData: checks.problemOf }).gateways;
        if (plan === undefined) return undefined;
        const shared = preferredNodeAddresses(eligible);
        // Skip Gateways that appeared since `own` was listed, because they may still get a dedicated address.
        const judged = plan.gateways.filter(({ gateway }) => own.includes(gateway));
        const balancers = await Promise.all(
          judged.map(async ({ gateway, balancedPorts }) => {
            const result = await addresses.keepPorts(gateway, balancedPorts, eligible);
            if (typeof result !== "string") return result;
            recorder.event(gateway, { type: "Warning", reason: "PortUnavailable", message: result });
            return "refused";
          }),
        );
        if (balancers.includes(false)) return { requeueAfterMs: staleCacheRequeueMs };
        const writes = [
          ...judged.map((each) => () => {
            const next = gatewayStatusOf(each, { now, addresses: addresses.of(each.gateway) ?? shared });
            return report(gatewayResources.gateways, each.gateway, next);
          }),
          ...plan.routes
            .filter((each) => !reportedRoutes.has(each))
            .map((each) => async () => {
              await report<GatewayRoute>(routeResources[each.kind], each.route, routeStatusOf(each, now));
              reportedRoutes.add(each);
            }),
          ...plan.policies.map(
            (each) => () => report(gatewayResources.tlsPolicies, each.policy, policyStatusOf(each, now)),
          ),
        ];
        // One list, so that a status that cannot be written does not hold back those of the other kinds.
        await writeAll(writes, (write) => write());
        return balancers.includes("refused") ? { requeueAfterMs: refusedServiceRetryMs } : undefined;
      },
    };
  },
};
