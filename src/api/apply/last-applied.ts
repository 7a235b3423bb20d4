/**
 * Migration from client-side to server-side apply. Client-side apply records the applied configuration in an
 * annotation. Fields that still match the annotation are treated as owned by kubectl, even if managedFields lists
 * another manager. This applies only to the manager `kubectl`.
 */
import { isJsonObject, type JsonObject, parseJson } from "#lib/base/index.ts";
import { canonicalJson } from "../meta/hash.ts";
import { validateAnnotations } from "../meta/validate-meta.ts";
import type { KubeObject } from "../meta/object.ts";
import { diffObjectFields } from "./compare.ts";
import { difference, type FieldSet, fieldSetHasPath, emptyFieldSet, union } from "./field-set.ts";
import { toFieldSet } from "./fields-of.ts";
import type { FieldConflict } from "./ownership.ts";
import { isBlank } from "./shape.ts";
import type { ApplyVersion } from "./version.ts";

const annotation = "kubectl.kubernetes.io/last-applied-configuration";
const managerWithAnnotation = "kubectl";

/** Returns `conflicts` without the fields that client-side apply has set. */
export function withoutLastAppliedConflicts(
  conflicts: readonly FieldConflict[],
  {
    manager,
    live,
    requested,
  }: { readonly manager: string; readonly live: KubeObject; readonly requested: ApplyVersion },
): readonly FieldConflict[] {
  if (manager !== managerWithAnnotation) return conflicts;
  const own = fieldsLastApplied(live, requested);
  return conflicts.filter(({ path }) => !fieldSetHasPath(own, path));
}

function fieldsLastApplied(live: KubeObject, { apiVersion, type }: ApplyVersion): FieldSet {
  const last = parseObject(live.metadata.annotations?.[annotation]);
  if (last?.["apiVersion"] !== apiVersion) return emptyFieldSet;
  const { modified, added, removed } = diffObjectFields(last, live, type);
  return difference(toFieldSet(last, type), union(modified, union(added, removed)));
}

function parseObject(text: string | undefined): JsonObject | undefined {
  try {
    const value = parseJson(text ?? "null");
    return isJsonObject(value) ? value : undefined;
  } catch {
    // Any client can write this annotation, so ignore invalid JSON.
    return undefined;
  }
}

/** Updates the annotation, so that client-side apply keeps working on an object it previously managed. */
export function updateLastApplied(object: KubeObject, configuration: JsonObject, manager: string): void {
  const { annotations } = object.metadata;
  if (manager !== managerWithAnnotation || !annotations?.[annotation]) return;
  const metadata = configuration["metadata"] as JsonObject | undefined;
  const { [annotation]: _, ...others } = (metadata?.["annotations"] ?? {}) as JsonObject;
  const applied = { ...configuration, metadata: { ...metadata, annotations: isBlank(others) ? undefined : others } };
  const next = { ...annotations, [annotation]: `${canonicalJson(applied)}\n` };
  // Annotations beyond the size limit would make every later write fail.
  if (validateAnnotations(next, "").length > 0) delete (next as JsonObject)[annotation];
  object.metadata.annotations = next;
}
