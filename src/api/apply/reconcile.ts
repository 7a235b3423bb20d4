/** Adapts stored field sets to changed types: a list of a custom resource may have become atomic. */
import type { StructType } from "../schema/index.ts";
import type { PathElement } from "./path-element.ts";
import { type FieldSet, hasChildFields, emptyFieldSet } from "./field-set.ts";
import { type Shape, shapeOfMember, shapeOfType } from "./shape.ts";

/** A manager that owned part of a now atomic value owns the whole value. Returns `set` itself if nothing changed. */
export const reconcileFieldSetWithSchema = (set: FieldSet, type: StructType): FieldSet =>
  reconcile(set, shapeOfType(type));

function reconcile(set: FieldSet, shape: Shape): FieldSet {
  if (shape.kind === "atomic" || shape.kind === "untyped") return set;
  let changed: Record<PathElement, FieldSet> | undefined;
  for (const element in set) {
    if (element === "." || !hasChildFields(set, element)) continue;
    const inner = shape.kind === "list" ? shape.element : shapeOfMember(shape, element.slice(2));
    if (inner === undefined) continue;
    const entry = set[element]!;
    const next = inner.kind === "atomic" ? emptyFieldSet : reconcile(entry, inner);
    if (next !== entry) (changed ??= { ...set })[element] = next;
  }
  return changed ?? set;
}
