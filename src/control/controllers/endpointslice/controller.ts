/**
 * Maintains the EndpointSlices of Services that have a selector.
 *
 * @see k8s.io/kubernetes/pkg/controller/endpointslice
 */
import { isNamespaceTerminating, isReason, keyOf, serviceNameLabel } from "#api/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { equalJson, errorMessage } from "#lib/base/index.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { defineController, eventPermission, watch, watchChanges } from "../controller.ts";
import { byNodeName, indexPods } from "../shared/pods.ts";
import { Throttle, listThrottlePodsPerMs } from "../shared/throttle.ts";
import { createPodSelectorIndex } from "../shared/pod-selector-index.ts";
import { endpointsSelector, hasManagedEndpoints } from "../shared/service-endpoints.ts";
import { ignoreConflictOrNotFound } from "../shared/writes.ts";
import { sliceControllerName, managedByLabel, planSlices } from "./plan.ts";
import { planSliceRemoval } from "./slices.ts";
import { wantsTopologyHints, zoneLabel, zoneCapacitiesOf } from "./topology-hints.ts";
import { writeSlices } from "./write-slices.ts";
import { metricsEndpointsOf, watchMetricsPorts } from "../shared/metrics-endpoints.ts";

const resources = resourceReferences;
const byService = "managedFor";

export const endpointSliceController = defineController({
  name: "endpointslice-controller",
  for: resources.services,
  concurrency: 5,
  permissions: [
    { apiGroups: [""], resources: ["services", "pods", "nodes"], verbs: ["get", "list", "watch"] },
    { apiGroups: [""], resources: ["services/finalizers"], verbs: ["update"] },
    {
      apiGroups: ["discovery.k8s.io"],
      resources: ["endpointslices"],
      verbs: ["create", "delete", "get", "list", "update", "watch"],
    },
    eventPermission,
  ],
  setUp({ client, world, informers, recorder }, services) {
    const pods = indexPods(informers.informer(resources.pods));
    const nodes = informers.informer(resources.nodes);
    const slices = informers.informer(resources.endpointSlices);
    slices.addIndex(byService, keysForSlice);
    const selections = createPodSelectorIndex(services, pods, endpointsSelector);
    const throttle = new Throttle(world.clock, listThrottlePodsPerMs);
    const written = createWriteTracker(slices);

    function reportFailure(service: Service, error: unknown): void {
      const { namespace, name } = service.metadata;
      const message = `Error updating Endpoint Slices for Service ${namespace}/${name}: ${errorMessage(error)}`;
      recorder.event(service, { type: "Warning", reason: "FailedToUpdateEndpointSlices", message });
    }

    /** Endpoints include their node's zone. Other node updates, such as heartbeats, are ignored. */
    const zoneChanges = watchChanges(nodes, (change, enqueue) => {
      if (change.type === "updated" && zoneOf(change.old) === zoneOf(change.object)) return;
      const affected = pods.byIndex(byNodeName, change.object.metadata.name);
      for (const key of affected.flatMap(selections.keysFor)) enqueue(key);
    });

    /** The last topology hints Event message, by Service key. */
    const hintsMessages = new Map<string, string>();
    const sizeChanges = watchChanges(nodes, (change, enqueue) => {
      if (hintsMessages.size === 0) return;
      const sizeOf = (node: Node) => [...(zoneCapacitiesOf([node]) ?? [["", 0]])];
      if (change.type === "updated" && equalJson(sizeOf(change.old), sizeOf(change.object))) return;
      for (const key of hintsMessages.keys()) enqueue(key);
    });

    function reportHints(service: Service, problem: string | undefined): void {
      const key = keyOf(service);
      const message = problem ?? "Topology Aware Hints has been enabled";
      if (!wantsTopologyHints(service)) return void hintsMessages.delete(key);
      if (hintsMessages.get(key) === message) return;
      hintsMessages.set(key, message);
      if (problem === undefined)
        recorder.event(service, { type: "Normal", reason: "TopologyAwareHintsEnabled", message });
      else recorder.event(service, { type: "Warning", reason: "TopologyAwareHintsDisabled", message });
    }

    async function removeSlices(stale: readonly EndpointSlice[]): Promise<void> {
      await ignoreConflictOrNotFound(writeSlices(client, planSliceRemoval(stale), () => undefined));
    }

    return {
      watches: [
        watch(pods, selections.keysFor),
        watch(slices, keysForSlice),
        zoneChanges,
        sizeChanges,
        watchMetricsPorts(nodes, services),
      ],
      // Delete the slices here instead of relying on the garbage collector. A new Service with the same name would
      // inherit any slices that the garbage collector skips.
      cleanUp: (key) => removeSlices(slices.byIndex(byService, key).filter(escapesGarbageCollector)),
      memories: [written, throttle, { forget: (key) => void hintsMessages.delete(key) }],
      async reconcile(service, key) {
        if (!hasManagedEndpoints(service)) {
          // Stale slices would route traffic to whichever pods reuse these addresses, in any namespace.
          await removeSlices(slices.byIndex(byService, key));
          return undefined;
        }
        const waitMs = throttle.waitMs(key);
        if (waitMs > 0) return { requeueAfterMs: waitMs };
        const selected = selections.podsOf(key);
        throttle.ran(key, selected.length);
        const plan = planSlices({
          service,
          pods: selected,
          metrics: metricsEndpointsOf(service, nodes),
          slices: slices.byIndex(byService, key),
          nodeLabels: (name) => nodes.get(name) && (nodes.get(name)!.metadata.labels ?? {}),
          zoneSizes: wantsTopologyHints(service) ? zoneCapacitiesOf(nodes.list()) : undefined,
        });
        reportHints(service, plan.hintsProblem);
        // A finalizer can block a Service's deletion indefinitely, so keep updating its slices. Do not create new
        // slices, which would delay garbage collection.
        const create = service.metadata.deletionTimestamp ? [] : plan.create;
        try {
          await writeSlices(client, { ...plan, create }, (version) => written.wrote(key, version));
        } catch (error) {
          if (isNamespaceTerminating(error)) return undefined;
          if (!isReason(error, "Conflict")) reportFailure(service, error);
          throw error;
        }
        return undefined;
      },
    };
  },
});

const escapesGarbageCollector = ({ metadata }: EndpointSlice): boolean =>
  metadata.deletionTimestamp !== undefined || !metadata.ownerReferences?.length;

const zoneOf = ({ metadata }: Node): string | undefined => metadata.labels?.[zoneLabel];

function keysForSlice({ metadata: { namespace, labels } }: EndpointSlice): string[] {
  const service = labels?.[serviceNameLabel];
  return service && labels[managedByLabel] === sliceControllerName ? [`${namespace}/${service}`] : [];
}
