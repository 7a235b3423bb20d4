/** The history of one object (docs/guides/object-history.md). */
import type { KubeObject } from "#api/index.ts";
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

/** Returns changes newest first, like `versions`. Omits versions in which none of the compared fields changed. */
export function versionChangesOf(versions: readonly HistoryItem[], hasStatus: boolean): readonly VersionChange[] {
  const compared = (object: KubeObject) => withoutServerMetadata(object, hasStatus ? "with status" : "without status");
  return versions.flatMap((version, at) => {
    const before = versions[at + 1]?.object;
    const after = version.object;
    const fields = before && after ? differences(compared(before), compared(after), 2) : [];
    return before && after && fields.length === 0 ? [] : [{ ...version, before, fields }];
  });
}

function differences(a: unknown, b: unknown, depth: number, path = ""): readonly string[] {
  if (equalJson(a, b)) return [];
  if (depth === 0 || !isJsonObject(a) || !isJsonObject(b)) return [path];
  return Object.keys({ ...a, ...b }).flatMap((key) =>
    differences(getKey(a, key), getKey(b, key), depth - 1, path ? `${path}.${key}` : key),
  );
}

/**
 * Returns the request body that restores an earlier version: an update of `present`, or a create if the object was
 * deleted.
 */
export function restoreRequestBody(wanted: KubeObject, present: KubeObject | undefined): KubeObject {
  const { name, namespace, labels, annotations } = wanted.metadata;
  // Use the current owners and finalizers, not those of the earlier version. If an earlier owner has been deleted, the
  // recreated object would be garbage collected immediately.
  return {
    ...withoutServerMetadata(wanted, "without status"),
    metadata: { ...present?.metadata, name, namespace, labels, annotations },
  };
}
