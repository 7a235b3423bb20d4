/**
 * Maintains the Endpoints object of each Service that has a selector.
 *
 * @see k8s.io/kubernetes/pkg/controller/endpoint
 */
import { isNamespaceTerminating, isReason, keyOf } from "#api/index.ts";
import type { Endpoints, Service } from "#api/types/core.v1.ts";
import { resourceReferences, type ReconcileResult } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import {
  eventPermission,
  watch,
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerImplementation,
} from "../controller.ts";
import { indexPods } from "../shared/pods.ts";
import { Throttle, listThrottlePodsPerMs } from "../shared/throttle.ts";
import { createPodSelectorIndex } from "../shared/pod-selector-index.ts";
import { endpointsSelector, hasManagedEndpoints } from "../shared/service-endpoints.ts";
import { deleteObject } from "../shared/writes.ts";
import { endpointsManagedByLabel, planEndpoints } from "./plan.ts";
import { metricsEndpointsOf, watchMetricsPorts } from "../shared/metrics-endpoints.ts";

const resources = resourceReferences;

export const endpointsController: ControllerDescriptor = {
  name: "endpoint-controller",
  concurrency: 5,
  permissions: [
    { apiGroups: [""], resources: ["services", "pods"], verbs: ["get", "list", "watch"] },
    { apiGroups: [""], resources: ["endpoints"], verbs: ["create", "delete", "get", "list", "update", "watch"] },
    { apiGroups: [""], resources: ["endpoints/restricted"], verbs: ["create"] },
    eventPermission,
  ],
  setUp,
};

function setUp({ client, world, informers, recorder }: ControllerContext): ControllerImplementation {
  const services = informers.informer(resources.services);
  const pods = indexPods(informers.informer(resources.pods));
  const nodes = informers.informer(resources.nodes);
  const endpoints = informers.informer(resources.endpoints);
  const selections = createPodSelectorIndex(services, pods, endpointsSelector);
  const throttle = new Throttle(world.clock, listThrottlePodsPerMs);
  /** The UID that the Endpoints of each deleted Service had at the time. */
  const leftovers = new Map<string, string>();
  services.subscribe(({ type, object }) => {
    const uid = type === "deleted" ? endpoints.get(keyOf(object))?.metadata.uid : undefined;
    if (uid === undefined) leftovers.delete(keyOf(object));
    else leftovers.set(keyOf(object), uid);
  });

  async function reconcile(key: string): Promise<ReconcileResult> {
    const service = services.get(key);
    const present = endpoints.get(key);
    if (service) return update(key, service, present);
    throttle.forget(key);
    // Endpoints have no owner reference, so delete them here. Keep those that a user creates ahead of their Service.
    const isManaged = present?.metadata.labels?.[endpointsManagedByLabel] === "endpoint-controller";
    if (present && (isManaged || leftovers.get(key) === present.metadata.uid))
      await deleteObject(client, resources.endpoints, present);
    leftovers.delete(key);
  }

  async function update(key: string, service: Service, present: Endpoints | undefined): Promise<ReconcileResult> {
    if (!hasManagedEndpoints(service)) return;
    const waitMs = throttle.waitMs(key);
    if (waitMs > 0) return { requeueAfterMs: waitMs };
    const selected = selections.podsOf(key);
    throttle.ran(key, selected.length);
    const plan = planEndpoints({ service, pods: selected, metrics: metricsEndpointsOf(service, nodes), present });
    if (plan.type === "none") return;
    try {
      await client[plan.type](resources.endpoints, plan.endpoints);
    } catch (error) {
      // The name is fixed, so a stale informer causes a rejected write and never a duplicate object.
      if (isReason(error, "AlreadyExists", "Conflict") || isNamespaceTerminating(error)) return;
      const reason = plan.type === "create" ? "FailedToCreateEndpoint" : "FailedToUpdateEndpoint";
      recorder.event(plan.endpoints, { type: "Warning", reason, message: errorMessage(error) });
      throw error;
    }
  }

  const keysOf = (object: Service | Endpoints) => [keyOf(object)];
  return {
    watches: [
      watch(services, keysOf),
      watch(pods, selections.keysFor),
      watch(endpoints, keysOf),
      watchMetricsPorts(nodes, services),
    ],
    reconcile,
  };
}
