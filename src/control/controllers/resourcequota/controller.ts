/**
 * Counts what ResourceQuotas limit. The API server adds to `status.used` in the transaction that creates an object;
 * deletions are only seen here. The count comes from lists that are made after the quota was read, and is written only
 * if the quota has not changed since. So no object that was created meanwhile is missing in it.
 */
import { keyOf, type CountedObject, type KubeObject } from "#api/index.ts";
import type { ResourceQuota } from "#api/types/core.v1.ts";
import {
  type DiscoveredResource,
  discoverResources,
  resourceReferences,
  type ReconcileResult,
  type ResourceReference,
} from "#api/client/index.ts";
import {
  eventPermission,
  watch,
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerParts,
  type Watch,
} from "../controller.ts";
import { byNamespace, namespaceIndex, watchEnds } from "../shared/pods.ts";
import { preferredOnly } from "../shared/served-kinds.ts";
import { ifFound, unlessChanged } from "../shared/writes.ts";
import { countsKind, isOutdated, kindsOf, plannedStatus, type CountedKind } from "./plan.ts";

const { pods: podResource, resourceQuotas: quotaResource } = resourceReferences;

type Discover = (kind: CountedKind) => Promise<DiscoveredResource | undefined>;

/** Corrects a count after a missed event. */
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

function setUp({ client, world, informers, kinds }: ControllerContext): ControllerParts {
  const quotas = informers.informer(quotaResource);
  const pods = informers.informer(podResource);
  /** `observed` holds the kinds whose deletions wake the quotas. */
  const observed = new Set<string>();
  let enqueue: (key: string) => void = () => undefined;
  let stopped = false;
  quotas.addIndex(byNamespace, namespaceIndex);

  const keysIn = (namespace = "") => quotas.byIndex(byNamespace, namespace).map(keyOf);

  async function reconcile(key: string): Promise<ReconcileResult> {
    const known = quotas.get(key);
    if (known === undefined) return;
    const { name = "", namespace = "" } = known.metadata;
    const quota = await ifFound(client.get<ResourceQuota>(quotaResource, { namespace, name }));
    if (quota === undefined) return;
    const objects: CountedObject[] = [];
    const discover = discovery();
    for (const kind of kindsOf(quota)) {
      for (const object of await objectsOf(kind, namespace, discover)) objects.push({ ...kind, object });
    }
    const status = plannedStatus(quota, objects, world.clock.now());
    if (status === undefined) return { requeueAfterMs: recountAfterMs };
    const written = await unlessChanged(client.update(quotaResource, { ...quota, status }, { subresource: "status" }));
    // An object that was created meanwhile has changed the quota, and may be missing in this count.
    return { requeueAfterMs: written ? recountAfterMs : 0 };
  }

  async function objectsOf(kind: CountedKind, namespace: string, discover: Discover): Promise<readonly KubeObject[]> {
    const list = async (reference: ResourceReference<KubeObject> | undefined) =>
      reference?.namespaced ? (await client.list(reference, { namespace })).items : [];
    const known = kinds.find(kind);
    if (known?.namespaced) void observe(known);
    // NotFound does not say that the objects are gone, because another version may serve them now.
    return (known && (await ifFound(list(known)))) ?? list(await discover(kind));
  }

  /**
   * Finds kinds that changed after the last discovery, whose objects would otherwise count as 0. A quota can name many
   * kinds that do not exist, so the API is asked once for all.
   */
  function discovery(): Discover {
    let discovering: ReturnType<typeof discoverResources> | undefined;
    return async ({ group, plural }) => {
      const { resources } = await (discovering ??= discoverResources(client));
      return preferredOnly(resources).find((each) => each.group === group && each.plural === plural);
    };
  }

  /** Wakes the quotas when an object is deleted. Pods have a watch of their own below. */
  async function observe(reference: ResourceReference<KubeObject>): Promise<void> {
    const { group, plural } = reference;
    const id = `${group}/${plural}`;
    if (observed.has(id) || id === "/pods" || stopped) return;
    observed.add(id);
    const informer = informers.informer<KubeObject>(reference, { metadataOnly: true });
    await informer.synced;
    // An update of a Service or of a claim can lower what it counts for.
    const isChangeable = group === "" && (plural === "services" || plural.endsWith("claims"));
    informer.subscribe(({ type, object: { metadata } }) => {
      const isRelevant = type === "deleted" || (type === "updated" && isChangeable);
      if (isRelevant) for (const key of keysIn(metadata.namespace)) enqueue(key);
    });
    // No event reports an object that was deleted before the first list of the informer.
    wakeQuotasOf(reference);
  }

  function wakeQuotasOf(kind: CountedKind): void {
    for (const quota of quotas.list()) if (countsKind(quota, kind)) enqueue(keyOf(quota));
  }

  kinds.follow({
    added: wakeQuotasOf,
    removed(kind) {
      observed.delete(`${kind.group}/${kind.plural}`);
      wakeQuotasOf(kind);
    },
  });

  /** Counts all quotas once, and connects the queue with the functions above. */
  const start: Watch["start"] = (add) => {
    enqueue = add;
    for (const quota of quotas.list()) add(keyOf(quota));
    return () => undefined;
  };

  return {
    watches: [
      watch(quotas, (quota) => (isOutdated(quota) ? [keyOf(quota)] : [])),
      watchEnds(pods, ({ metadata }) => keysIn(metadata.namespace)),
      { synced: Promise.all([quotas.synced, kinds.ready]).then(() => undefined), start },
    ],
    reconcile,
    stop() {
      stopped = true;
    },
  };
}
