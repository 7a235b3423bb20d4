/** The history of one object (docs/guides/object-history.md). */
import type { KubeObject } from "#api/index.ts";
import type { Job } from "#api/types/batch.v1.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import { equalJson, getKey, isJsonObject } from "#lib/base/index.ts";
import { withoutServerMetadata } from "./changes.ts";

/** An item of `?history=true`. A deletion has no object. */
export interface HistoryItem {
  readonly revision: string;
  readonly time: string;
  readonly object?: KubeObject;
}

export interface VersionChange extends HistoryItem {
  readonly before: KubeObject | undefined;
  /** The changed fields, up to two levels deep, such as `spec.replicas`. */
  readonly fields: readonly string[];
}

/**
 * Returns changes newest first, like `versions`. Omits versions in which none of the compared fields changed, and the
 * oldest of a cut list, whose change is unknown.
 */
export function versionChangesOf(
  versions: readonly HistoryItem[],
  hasStatus: boolean,
  isCut = false,
): readonly VersionChange[] {
  const compared = (object: KubeObject) => withoutServerMetadata(object, hasStatus ? "with status" : "without status");
  return versions.slice(0, isCut ? -1 : undefined).flatMap((version, at) => {
    const before = versions[at + 1]?.object;
    const after = version.object;
    const fields = before && after ? differences(compared(before), compared(after), 2) : [];
    return before && after && fields.length === 0 ? [] : [{ ...version, before, fields }];
  });
}

/** Returns the change that was in effect at an RFC 3339 time. `changes` is newest first. */
export const changeAt = (changes: readonly VersionChange[], time: string): VersionChange | undefined =>
  changes.find((each) => Date.parse(each.time) <= Date.parse(time));

function differences(a: unknown, b: unknown, depth: number, path = ""): readonly string[] {
  if (equalJson(a, b)) return [];
  if (depth === 0 || !isJsonObject(a) || !isJsonObject(b)) return [path];
  return Object.keys({ ...a, ...b }).flatMap((key) =>
    differences(getKey(a, key), getKey(b, key), depth - 1, path ? `${path}.${key}` : key),
  );
}

/** Returns an earlier version as it can be written today: as an update of `present`, or as a new object. */
export function restoredManifestOf(wanted: KubeObject, present: KubeObject | undefined): KubeObject {
  const { name, namespace, labels, annotations } = wanted.metadata;
  // Use the current owners and finalizers, not those of the earlier version. If an earlier owner has been deleted, the
  // recreated object would be garbage collected immediately.
  const manifest = {
    ...withoutServerMetadata(wanted, "without status"),
    metadata: { ...present?.metadata, name, namespace, labels, annotations },
  };
  return present && present.metadata.uid === wanted.metadata.uid ? manifest : withoutAssignedFields(manifest);
}

/** Omits what the cluster had assigned to an object that no longer exists. */
function withoutAssignedFields(manifest: KubeObject): KubeObject {
  const copy = structuredClone(manifest);
  if (copy.kind === "Service" && (copy as Service).spec.clusterIP !== "None")
    Object.assign((copy as Service).spec, { clusterIP: undefined, clusterIPs: undefined });
  if (copy.kind === "Pod") Object.assign((copy as Pod).spec, { nodeName: undefined, ephemeralContainers: undefined });
  if (copy.kind === "Job" && !(copy as Job).spec.manualSelector) {
    const { metadata, spec } = copy as Job;
    delete spec.selector;
    for (const { labels = {} } of [metadata, spec.template.metadata ?? {}])
      for (const key of Object.keys(labels)) if (key.endsWith("controller-uid")) delete labels[key];
  }
  return copy;
}
