/**
 * Recalculates ResourceQuota usage. The API server increments `status.used` in the transaction that creates an object,
 * but only this controller accounts for deletions. The controller reads the quota, lists the objects, and then writes
 * the count only if the quota is unchanged. A concurrent creation changes the quota, so the count never misses that
 * object.
 *
 * @see k8s.io/kubernetes/pkg/controller/resourcequota
 */
import { type CountedObject, type DeviceLookup, keyOf, type KubeObject } from "#api/index.ts";
import type { ResourceQuota } from "#api/types/core.v1.ts";
import {
  type DiscoveredResource,
  discoverResources,
  resourceReferences,
  type ReconcileResult,
  type ResourceReference,
} from "#api/client/index.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import {
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerImplementation,
  eventPermission,
  watch,
  type Watch,
  watchChanges,
} from "../controller.ts";
import { byNamespace, namespaceIndex, watchPodTerminations } from "../shared/pods.ts";
import { preferredVersionsOnly } from "../shared/served-kinds.ts";
import { undefinedIfNotFound, ignoreConflictOrNotFound } from "../shared/writes.ts";
import {
  type QuotaTrackedKind,
  quotaCountsKind,
  isQuotaStatusStale,
  quotaKindsOf,
  needsQuotaRecalculation,
  planQuotaStatus,
} from "./plan.ts";

const { pods: podResource, resourceQuotas: quotaResource } = resourceReferences;

type Discover = (kind: QuotaTrackedKind) => Promise<DiscoveredResource | undefined>;

/** Resync interval, which corrects the count after a missed event. */
const recountAfterMs = 5 * 60_000;

export const resourceQuotaController: ControllerDescriptor = {
  name: "resourcequota-controller",
  concurrency: 5,
  permissions: [
    { apiGroups: ["*"], resources: ["*"], verbs: ["list", "watch"] },
    { apiGroups: [""], resources: ["resourcequotas"], verbs: ["get"] },
    { apiGroups: [""], resources: ["resourcequotas/status"], verbs: ["update"] },
    eventPermission,
  ],
  setUp,
};

function setUp({ client, world, informers, kinds }: ControllerContext): ControllerImplementation {
  const quotas = informers.informer(quotaResource);
  const pods = informers.informer(podResource);
  /** Kinds whose deletions are already being watched. */
  const observed = new Set<string>();
  let enqueue: (key: string) => void = () => undefined;
  let stopped = false;
  quotas.addIndex(byNamespace, namespaceIndex);

  const keysIn = (namespace = "") => quotas.byIndex(byNamespace, namespace).map(keyOf);

  async function reconcile(key: string): Promise<ReconcileResult> {
    const known = quotas.get(key);
    if (known === undefined) return;
    const { name = "", namespace = "" } = known.metadata;
    const quota = await undefinedIfNotFound(client.get<ResourceQuota>(quotaResource, { namespace, name }));
    if (quota === undefined) return;
    const objects: CountedObject[] = [];
    const discover = discovery();
    const failures = new Map<QuotaTrackedKind, unknown>();
    for (const kind of quotaKindsOf(quota)) {
      try {
        const listed = await objectsOf(kind, namespace, discover);
        const lookup =
          kind.plural === "resourceclaims" ? await deviceLookup(namespace, listed as ResourceClaim[]) : undefined;
        for (const object of listed) objects.push({ ...kind, object, lookup });
      } catch (error) {
        // The status must be written anyway, because the API server enforces only the limits in `status.hard`.
        failures.set(kind, error);
      }
    }
    const status = planQuotaStatus(quota, objects, world.clock.now(), [...failures.keys()]);
    const isCurrent =
      status === undefined ||
      (await ignoreConflictOrNotFound(client.update(quotaResource, { ...quota, status }, { subresource: "status" })));
    if (failures.size > 0) throw failures.values().next().value;
    // A conflict means that an object was created concurrently and may be missing from this count, so recount now.
    return { requeueAfterMs: isCurrent ? recountAfterMs : 0 };
  }

  async function deviceLookup(namespace: string, claims: readonly ResourceClaim[]): Promise<DeviceLookup> {
    const classes = claims.length === 0 ? [] : (await client.list(resourceReferences.deviceClasses, {})).items;
    return { classes: () => classes, claims: () => claims, pod: (name) => pods.get(`${namespace}/${name}`) };
  }

  async function objectsOf(
    kind: QuotaTrackedKind,
    namespace: string,
    discover: Discover,
  ): Promise<readonly KubeObject[]> {
    const list = async (reference: ResourceReference<KubeObject> | undefined) =>
      reference?.namespaced ? (await client.list(reference, { namespace })).items : [];
    const known = kinds.find(kind);
    if (known?.namespaced) void observe(known);
    // NotFound does not mean that the objects are gone. Another API version may serve them now.
    return (known && (await undefinedIfNotFound(list(known)))) ?? list(await discover(kind));
  }

  /**
   * Returns a lookup for kinds that changed since the last periodic discovery. Without it, objects of those kinds would
   * count as 0. A quota can name many nonexistent kinds, so all lookups share one discovery request.
   */
  function discovery(): Discover {
    let discovering: ReturnType<typeof discoverResources> | undefined;
    return async ({ group, plural }) => {
      const { resources } = await (discovering ??= discoverResources(client));
      return preferredVersionsOnly(resources).find((each) => each.group === group && each.plural === plural);
    };
  }

  /** Enqueues quotas when an object of this kind is deleted. Pods have their own watch below. */
  async function observe(reference: ResourceReference<KubeObject>): Promise<void> {
    const { group, plural } = reference;
    const id = `${group}/${plural}`;
    if (observed.has(id) || id === "/pods" || stopped) return;
    observed.add(id);
    const informer = informers.informer<KubeObject>(reference, { metadataOnly: true });
    await informer.synced;
    // Updating a Service or claim can reduce its usage.
    const isChangeable = group === "" && (plural === "services" || plural.endsWith("claims"));
    informer.subscribe(({ type, object: { metadata } }) => {
      const isRelevant = type === "deleted" || (type === "updated" && isChangeable);
      if (isRelevant) for (const key of keysIn(metadata.namespace)) enqueue(key);
    });
    // Objects deleted before the informer's initial list produce no event.
    wakeQuotasOf(reference);
  }

  function wakeQuotasOf(kind: QuotaTrackedKind): void {
    for (const quota of quotas.list()) if (quotaCountsKind(quota, kind)) enqueue(keyOf(quota));
  }

  kinds.follow({
    added: wakeQuotasOf,
    removed(kind) {
      observed.delete(`${kind.group}/${kind.plural}`);
      wakeQuotasOf(kind);
    },
  });

  /** Enqueues every quota once, and connects the functions above to the queue. */
  const start: Watch["start"] = (add) => {
    enqueue = add;
    for (const quota of quotas.list()) add(keyOf(quota));
    return () => undefined;
  };

  return {
    watches: [
      watch(quotas, (quota) => (isQuotaStatusStale(quota) ? [keyOf(quota)] : [])),
      watchPodTerminations(pods, ({ metadata }) => keysIn(metadata.namespace)),
      watchChanges(pods, (change, add) => {
        if (change.type !== "updated" || !needsQuotaRecalculation(change.old, change.object)) return;
        for (const key of keysIn(change.object.metadata.namespace)) add(key);
      }),
      { synced: Promise.all([quotas.synced, kinds.ready]).then(() => undefined), start },
    ],
    reconcile,
    stop() {
      stopped = true;
    },
  };
}
