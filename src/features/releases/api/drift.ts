/** Separates what a release declares from what controllers own, and from what others have added. Pure. */
import { type Draft, type KubeObject, podTemplateOf } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import { cloneJson, getKey, isJsonObject } from "#lib/base/index.ts";
import { diffManifests } from "./diff.ts";
import { configsUsedBy, findObject, isImmutableConfig, isWorkload, releaseManifestOf } from "./manifests.ts";
import { assignedNodeOf, persistentMountsOf } from "./persistent-mounts.ts";
import type { ReleaseChange } from "./release.ts";

export interface LiveState {
  /** The application's objects, except pods. */
  readonly present: readonly KubeObject[];
  /** The names of the Deployments whose replicas belong to a HorizontalPodAutoscaler. */
  readonly autoscaled: readonly string[];
}

/** Returns the changes that turn the `declared` manifests into the live objects. */
export function findEdits(declared: readonly KubeObject[], state: LiveState): readonly ReleaseChange[] {
  const live = declared.flatMap((manifest) => {
    const object = findObject(state.present, manifest);
    return object ? declaredPartOf(object, manifest, state) : [];
  });
  const configs = configsUsedBy([declared, live], state.present).filter(isImmutableConfig);
  return diffManifests([...declared, ...configs], [...live, ...configs]).map((each) => ({ ...each, restarts: false }));
}

/**
 * Reduces an object from the API server to the fields that `manifest` is responsible for. That is a workload's whole
 * spec, but otherwise only the declared keys, so that a route keeps the authentication that was added to it.
 */
export function declaredPartOf(object: KubeObject, manifest: KubeObject, { autoscaled }: LiveState): KubeObject {
  const found = releaseManifestOf(object) as Draft<Deployment>;
  if (!isWorkload(found)) return withKeysOf(found, manifest) as KubeObject;

  const { replicas } = (manifest as Draft<Deployment>).spec!;
  if (replicas === undefined || autoscaled.includes(found.metadata.name!)) found.spec!.replicas = replicas;
  if (isMoved(object)) copyAssignedNode(manifest, found);
  return { ...found, metadata: withKeysOf(found.metadata, manifest.metadata) as KubeObject["metadata"] };
}

function withKeysOf(value: unknown, model: unknown): unknown {
  if (Array.isArray(value) && Array.isArray(model)) return value.map((each, index) => withKeysOf(each, model[index]));
  if (!isJsonObject(value) || !isJsonObject(model)) return value;
  const keys = Object.keys(value).filter((key) => getKey(model, key) !== undefined);
  return Object.fromEntries(keys.map((key) => [key, withKeysOf(value[key], model[key])]));
}

/**
 * Returns the workload to write: `manifest`, with the fields that others own taken from `live`.
 *
 * @param keepsNode whether the data is on the node of `live`
 */
export function withControlledFields(
  manifest: KubeObject,
  live: KubeObject,
  { autoscaled, keepsNode }: Pick<LiveState, "autoscaled"> & { readonly keepsNode: boolean },
): KubeObject {
  const result = cloneJson(manifest) as Draft<Deployment>;
  const { replicas } = (live as Draft<Deployment>).spec!;
  const isAutoscaled = autoscaled.includes(live.metadata.name!) && replicas && result.spec!.replicas;
  if (result.spec!.replicas === undefined || isAutoscaled) result.spec!.replicas = replicas;
  if (keepsNode) copyAssignedNode(live, result);
  if (live.kind === "Job") return result;

  // Dropping a generated annotation, such as the time of the last restart, would replace the pods.
  const template = podTemplateOf(result)!;
  const declared = podTemplateOf(releaseManifestOf(live))!.metadata?.annotations ?? {};
  const generated = Object.entries(podTemplateOf(live)!.metadata?.annotations ?? {}).filter(
    ([key]) => !(key in declared),
  );
  const annotations = { ...Object.fromEntries(generated), ...template.metadata?.annotations };
  if (generated.length > 0) template.metadata = { ...template.metadata, annotations };
  return result;
}

export const fieldManager = "agent-release";

/** A restore takes a pinned workload to the node that has its data. */
export const isMoved = ({ metadata: { managedFields = [] } }: KubeObject): boolean =>
  managedFields.some(
    ({ manager, fieldsV1 }) => manager !== fieldManager && JSON.stringify(fieldsV1 ?? {}).includes("f:nodeAffinity"),
  );

/**
 * Returns the merge patch that writes `next`, and removes the keys that only `previous` manifests declared. Server-side
 * apply would not remove them after a restore, which becomes the manager of every field.
 */
export function threeWayPatchOf(previous: readonly unknown[], next: unknown): unknown {
  const earlier = previous.filter(isJsonObject);
  if (earlier.length === 0 || !(next === undefined || isJsonObject(next))) return next ?? null;
  const keys = new Set([...earlier, next ?? {}].flatMap(Object.keys));
  const patchAt = (key: string) =>
    threeWayPatchOf(
      earlier.map((each) => getKey(each, key)),
      getKey(next ?? {}, key),
    );
  return Object.fromEntries(Array.from(keys, (key) => [key, patchAt(key)]));
}

function copyAssignedNode(from: KubeObject, to: KubeObject): void {
  if (assignedNodeOf(from) && assignedNodeOf(to) && [from, to].every((each) => persistentMountsOf(each).length > 0))
    podTemplateOf(to)!.spec!.affinity!.nodeAffinity = podTemplateOf(from)!.spec!.affinity!.nodeAffinity;
}
