/**
 * Saves and deletes the contents of a terminating namespace, then removes its finalizer.
 *
 * @see k8s.io/kubernetes/pkg/controller/namespace
 */
import {
  clusterImages,
  deletionRetentionMsOf,
  retentionNamespace,
  imageNamespaceOf,
  isReason,
  semanticallyEqual,
} from "#api/index.ts";
import type { Namespace, Pod } from "#api/types/core.v1.ts";
import {
  type Client,
  collectionPath,
  type DiscoveredResource,
  discoverResources,
  listIfServed,
  resourceReferences,
} from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { preferredVersionsOnly, supportsVerbs } from "../shared/served-kinds.ts";
import { undefinedIfNotFound, ignoreConflictOrNotFound } from "../shared/writes.ts";
import { namespaceFinalizer, planNamespace, type RemainingResource } from "./plan.ts";
import { type NamespaceToSave, saveNamespace, savePermissions } from "./save.ts";

const { namespaces: namespaceResource, pods: podResource } = resourceReferences;

/** Remaining content is polled, because only pod deletions are watched. The interval grows with the time waited. */
const pollMsMin = 500;
const pollMsPerKind = 4_000;
/** Maximum kinds deleted concurrently. */
const parallelMax = 8;
/** How long a failure to save the objects may hold up their deletion. */
const savingMsMax = 15_000;

interface Deletion {
  readonly uid: string;
  readonly startMs: number;
  /** The kinds that have no objects any more. */
  readonly emptied: Set<string>;
  isSaved?: true;
}

export const namespaceController = defineController({
  name: "namespace-controller",
  for: namespaceResource,
  concurrency: 5,
  permissions: [
    { apiGroups: [""], resources: ["namespaces"], verbs: ["delete", "get", "list", "watch"] },
    { apiGroups: [""], resources: ["namespaces/finalize", "namespaces/status"], verbs: ["update"] },
    { apiGroups: ["*"], resources: ["*"], verbs: ["delete", "deletecollection", "get", "list"] },
    ...savePermissions,
    eventPermission,
  ],
  setUp({ client, world, informers, options, recorder }, namespaces) {
    const pods = informers.informer(podResource);
    const isTerminating = (name: string) => namespaces.get(name)?.metadata.deletionTimestamp !== undefined;
    const keysForPod = ({ metadata: { namespace } }: Pod) => (namespace && isTerminating(namespace) ? [namespace] : []);
    /** A namespace that is stuck costs requests only for the kinds that still have objects. */
    const deletions = new Map<string, Deletion>();

    /** Rejects while the failure may pass. After that, it reports the failure, and lets the deletion go on. */
    async function save(toSave: Pick<NamespaceToSave, "namespace" | "resources" | "stale">, failingMs: number) {
      const { namespace } = toSave;
      const retentionMs = deletionRetentionMsOf(namespaces.get(retentionNamespace));
      // With such a condition, an earlier leader has already deleted objects.
      const hasBegun = namespace.status?.conditions?.some(({ type }) => type === "NamespaceContentRemaining");
      if (retentionMs === 0 || hasBegun) return;
      const isLastAttempt = failingMs >= savingMsMax;
      const { error } = await saveNamespace(
        { client, world, options },
        { ...toSave, retentionMs, isLastAttempt },
      ).catch((failure: unknown) => {
        if (!isLastAttempt) throw failure;
        return { error: errorMessage(failure) };
      });
      if (error === undefined) return;
      world.log.warn("failed to save the objects of a deleted namespace", {
        namespace: namespace.metadata.name,
        error,
      });
      const message = `The deletion cannot be undone, because the objects could not be saved: ${error}`;
      recorder.event(namespace, { type: "Warning", reason: "NamespaceNotSaved", message });
    }

    return {
      watches: [watch(pods, keysForPod)],
      memories: [{ forget: (name) => void deletions.delete(name) }],
      async reconcile(cached, name) {
        if (!needsCleanup(cached)) return void deletions.delete(name);
        // Content is deleted by name, so make sure that the name does not belong to a new namespace.
        const namespace = await undefinedIfNotFound(client.get(namespaceResource, { name }));
        if (!namespace || !needsCleanup(namespace)) return;
        // Run discovery every time, or objects of a newly added kind would outlive their namespace.
        const { resources, stale } = await discoverResources(client);
        const discoveryErrors = stale.map((each) => `${each}: stale GroupVersion discovery: ${each}`);
        const nowMs = world.clock.monotonicMs();
        const { uid } = namespace.metadata;
        if (deletions.get(name)?.uid !== uid) deletions.set(name, { uid, startMs: nowMs, emptied: new Set() });
        const deletion = deletions.get(name)!;
        const { startMs, emptied } = deletion;
        if (!deletion.isSaved) await save({ namespace, resources, stale }, nowMs - startMs);
        deletion.isSaved = true;
        for (;;) {
          const isComplete = emptied.size === 0;
          const deleted = await deleteContent(
            client,
            resources.filter((each) => !emptied.has(nameOf(each))),
            name,
          );
          const plan = planNamespace({ namespace, ...deleted, discoveryErrors, nowMs: world.clock.now() });
          if (plan.finalize) {
            if (isComplete) return finalize(client, namespace);
            // A request that began before the deletion may have created an object since.
            emptied.clear();
            continue;
          }
          for (const { resource, count } of deleted.remainders) if (count === 0) emptied.add(resource);
          await writeConditions(client, namespace, plan.conditions);
          const kinds = deleted.remainders.filter(({ count }) => count > 0).length + deleted.contentErrors.length;
          return { requeueAfterMs: Math.max(pollMsMin, Math.min((nowMs - startMs) / 4, (kinds + 1) * pollMsPerKind)) };
        }
      },
    };
  },
});

/**
 * Deletes pods first (KEP-5080), so that the objects they depend on, especially network policies, remain while they
 * run.
 */
async function deleteContent(client: Client, resources: readonly DiscoveredResource[], namespace: string) {
  const deletable = preferredVersionsOnly(resources).filter(
    (each) => each.namespaced && supportsVerbs(each, "delete", "list"),
  );
  const isPods = ({ group, plural }: DiscoveredResource) => group === "" && plural === "pods";
  const remainders: RemainingResource[] = [];
  const contentErrors: string[] = [];
  for (const stage of [deletable.filter(isPods), deletable.filter((each) => !isPods(each))]) {
    await inBatches(stage, async (resource) => {
      try {
        remainders.push(await deleteAll(client, resource, namespace));
      } catch (error) {
        contentErrors.push(errorMessage(error));
      }
    });
    if (remainders.some((each) => each.count > 0)) break;
  }
  return { remainders, contentErrors };
}

/** Returns what remains: objects held back by finalizers or grace periods. */
async function deleteAll(client: Client, resource: DiscoveredResource, namespace: string): Promise<RemainingResource> {
  const body = JSON.stringify({ kind: "DeleteOptions", apiVersion: "v1", propagationPolicy: "Background" });
  const isCollection =
    supportsVerbs(resource, "deletecollection") &&
    (await ifServed(client.raw(collectionPath(resource, namespace), { method: "DELETE", body }))) !== undefined;
  const items = (await ifServed(client.list(resource, { namespace, metadataOnly: true })))?.items ?? [];
  if (!isCollection) {
    for (const { metadata } of items) {
      const target = { name: metadata.name!, namespace };
      await ifServed(client.delete(resource, target, { propagationPolicy: "Background" }));
    }
  }
  const finalizers = new Map<string, number>();
  for (const name of items.flatMap((each) => each.metadata.finalizers ?? [])) {
    finalizers.set(name, (finalizers.get(name) ?? 0) + 1);
  }
  return { resource: nameOf(resource), count: items.length, finalizers };
}

/** An aggregated API may advertise a verb or a kind that it does not serve. */
async function ifServed<T>(request: Promise<T>): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    if (isReason(error, "NotFound", "MethodNotAllowed")) return undefined;
    throw error;
  }
}

const nameOf = ({ plural, group }: DiscoveredResource): string => `${plural}.${group}`;

async function finalize(client: Client, namespace: Namespace): Promise<void> {
  // The namespace's images are cluster-scoped objects, and a new namespace of this name must not inherit them.
  for (const { metadata, spec } of await listIfServed(client, clusterImages)) {
    if (imageNamespaceOf(spec.reference) === namespace.metadata.name)
      await undefinedIfNotFound(client.delete(clusterImages, { name: metadata.name }));
  }
  const finalizers = (namespace.spec?.finalizers ?? []).filter((each) => each !== namespaceFinalizer);
  const next = { ...namespace, spec: { ...namespace.spec, finalizers } };
  await undefinedIfNotFound(client.update(namespaceResource, next, { subresource: "finalize" }));
}

async function writeConditions(
  client: Client,
  namespace: Namespace,
  conditions: Required<Namespace>["status"]["conditions"],
): Promise<void> {
  if (semanticallyEqual(conditions, namespace.status?.conditions)) return;
  const next = { ...namespace, status: { ...namespace.status, conditions } };
  await ignoreConflictOrNotFound(client.update(namespaceResource, next, { subresource: "status" }));
}

const needsCleanup = ({ metadata, spec }: Namespace): boolean =>
  metadata.deletionTimestamp !== undefined && (spec?.finalizers ?? []).includes(namespaceFinalizer);

async function inBatches<T>(items: readonly T[], action: (item: T) => Promise<void>): Promise<void> {
  for (let at = 0; at < items.length; at += parallelMax) {
    await Promise.all(items.slice(at, at + parallelMax).map(action));
  }
}
