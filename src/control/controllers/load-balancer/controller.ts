/**
 * Assigns addresses to LoadBalancer Services. The Services share the nodes' ports, so they are all planned together
 * from one snapshot. This controller is the only allocator of ports on the nodes
 * (docs/internals/networking.md#ports-on-nodes). Gateways and Compose projects request their ports by creating
 * Services, and the controller also accounts for the host ports of pods.
 */
import { createWriteTracker, type EventReport, resourceReferences } from "#api/client/index.ts";
import {
  type AddressPool,
  addressPools,
  formatTime,
  semanticallyEqual,
  serviceNameLabel,
  setCondition,
} from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { staleCacheRequeueMs, type ControllerDescriptor, eventPermission, watch, watchChanges } from "../controller.ts";
import { ignoreConflictOrNotFound, writeAll } from "../shared/writes.ts";
import { type AddressPoolInput, loadBalancerIngressOf } from "./input.ts";
import { affectsLoadBalancers } from "./node-addresses.ts";
import { planLoadBalancers } from "./plan.ts";
import { type AddressPoolReport, usablePools } from "./pools.ts";
import { hostPortsOf } from "./ports.ts";
import { planLoadBalancerCleanup, planServiceStatus, loadBalancerActionFor, type ServiceChange } from "./status.ts";

const resources = resourceReferences;
const byService = "service";
const byHostPort = "hostPort";
const all = "all";

export const loadBalancerController: ControllerDescriptor = {
  name: "service-lb-controller",
  identity: "service-controller",
  concurrency: 1,
  permissions: [
    { apiGroups: [""], resources: ["services/status"], verbs: ["update"] },
    { apiGroups: [addressPools.group], resources: [`${addressPools.plural}/status`], verbs: ["update"] },
    eventPermission,
  ],
  setUp(context) {
    const { client, world, informers, recorder } = context;
    const { loadBalancer: settings, followProxyPorts } = context.options;
    const proxyPorts = followProxyPorts?.(context, all);
    const services = informers.informer(resources.services);
    const nodes = informers.informer(resources.nodes);
    const slices = informers.informer(resources.endpointSlices);
    slices.addIndex(byService, serviceOf);
    const pods = informers.informer(resources.pods);
    pods.addIndex(byHostPort, hostPortsOf);
    const written = createWriteTracker(services);
    const pools = informers.informer(addressPools);
    const isOn = settings !== undefined;

    const nodesWithEndpoints = ({ metadata }: Service): ReadonlySet<string> =>
      new Set(
        slices
          .byIndex(byService, `${metadata.namespace}/${metadata.name}`)
          .flatMap(({ endpoints = [] }) => endpoints)
          .flatMap(({ nodeName, conditions }) => (nodeName && conditions?.ready !== false ? [nodeName] : [])),
      );

    function planChanges(usable: AddressPoolInput | undefined): readonly ServiceChange[] {
      const groups = Map.groupBy(services.list(), (service) => loadBalancerActionFor(service, isOn));
      const balanced = groups.get("balance") ?? [];
      const balances =
        settings && balanced.length > 0
          ? planLoadBalancers({
              services: balanced,
              unmanaged: [...(groups.get("release") ?? []), ...(groups.get("none") ?? [])].filter(hasAddresses),
              nodes: [...nodes.list()],
              nodesWithEndpoints,
              podsWithHostPort: (port) => pods.byIndex(byHostPort, port),
              reserved: settings,
              hasForeignProxy: settings.hasForeignProxy,
              apiAddress: settings.apiAddress,
              proxy: proxyPorts?.current(),
              pools: usable,
            })
          : new Map<string, never>();
      const nowMs = world.clock.now();
      return [
        ...(groups.get("release") ?? []).map(planLoadBalancerCleanup),
        ...balanced.flatMap((service) => {
          const { namespace, name } = service.metadata;
          return planServiceStatus(service, balances.get(`${namespace}/${name}`)!, nowMs) ?? [];
        }),
      ];
    }

    async function write({ next, events }: ServiceChange): Promise<void> {
      const saved = await ignoreConflictOrNotFound(client.update(resources.services, next, { subresource: "status" }));
      if (saved === undefined) return;
      written.wrote(all, saved.metadata.resourceVersion);
      for (const event of events) recorder.event(next, event);
    }

    /** Updates each pool's Ready condition and returns the usable ranges. */
    async function syncPools(): Promise<AddressPoolInput | undefined> {
      const present = [...pools.list()].filter(({ metadata }) => metadata.deletionTimestamp === undefined);
      if (!settings || present.length === 0) return undefined;
      const { ranges, reports } = usablePools(present, settings.networks);
      for (const pool of present) {
        const change = planPoolStatus(pool, reports.get(pool.metadata.name)!, world.clock.now());
        if (change === undefined) continue;
        const saved = await ignoreConflictOrNotFound(
          client.update(addressPools, change.next, { subresource: "status" }),
        );
        if (saved && change.event) recorder.event(saved, change.event);
      }
      const [since = ""] = present.map(({ metadata }) => metadata.creationTimestamp ?? "").sort();
      return { ranges, since };
    }

    const isLocal = (slice: EndpointSlice) =>
      serviceOf(slice).some((key) => services.get(key)?.spec?.externalTrafficPolicy === "Local");
    return {
      watches: [
        // Report the AddressPool watch as already synced, so that other controllers do not wait for it at startup. This
        // controller checks `pools.hasSynced` itself.
        { ...watch(pools, () => [all]), synced: Promise.resolve() },
        watch(services, (service) =>
          loadBalancerActionFor(service, isOn) === "none" && !hasAddresses(service) ? [] : [all],
        ),
        ...(proxyPorts ? [proxyPorts.watch] : []),
        watch(slices, (slice) => (isLocal(slice) ? [all] : [])),
        watchChanges(pods, (change, enqueue) => {
          const before = change.type === "updated" ? hostPortsOf(change.old) : [];
          if (hostPortsOf(change.object).join() !== before.join()) enqueue(all);
        }),
        watchChanges(nodes, (change, enqueue) => {
          if (affectsLoadBalancers(change)) enqueue(all);
        }),
      ],
      async reconcile() {
        await proxyPorts?.loaded();
        // Planning without our own latest writes could give one port to two Services.
        if (!written.isCaughtUp(all) || !pools.hasSynced) return { requeueAfterMs: staleCacheRequeueMs };
        const usable = await syncPools();
        await writeAll(planChanges(usable), write);
        return undefined;
      },
    };
  },
};

const hasAddresses = (service: Service): boolean => loadBalancerIngressOf(service).length > 0;

function serviceOf({ metadata: { namespace, labels } }: EndpointSlice): string[] {
  const name = labels?.[serviceNameLabel];
  return name === undefined ? [] : [`${namespace}/${name}`];
}

/** Computes an AddressPool's Ready condition, and the Event to record if the pool is unusable. Pure. */
function planPoolStatus(
  pool: AddressPool,
  { problem }: AddressPoolReport,
  nowMs: number,
): { readonly next: AddressPool; readonly event?: EventReport } | undefined {
  const at = formatTime(nowMs);
  const condition = {
    type: "Ready",
    ...(problem
      ? ({ status: "False", ...problem } as const)
      : ({ status: "True", reason: "InUse", message: "the pool's addresses are available to Services" } as const)),
    lastTransitionTime: at,
  };
  const conditions = setCondition(pool.status?.conditions, condition, at);
  if (semanticallyEqual(conditions, pool.status?.conditions, "conditions")) return undefined;
  const next = { ...pool, status: { conditions } };
  return problem ? { next, event: { type: "Warning", ...problem } } : { next };
}
