/**
 * Apply configurations from MutatingAdmissionPolicies: merged like those of clients, but no manager owns the fields.
 */
import { isJsonObject, type JsonObject } from "#lib/base/index.ts";
import type { KubeObject } from "../meta/object.ts";
import { PatchError } from "../patch/errors.ts";
import type { StructType, Type } from "../schema/index.ts";
import { decodeMergedObject } from "./apply-configuration.ts";
import { typeErrorsOf } from "./type-check.ts";
import { mergeConfiguration } from "./merge.ts";
import { type Shape, shapeOfField, shapeOfType } from "./shape.ts";

/** Throws PatchError if the configuration does not match the type. Does not mutate its arguments. */
export function applyWithoutOwner(object: KubeObject, configuration: JsonObject, type: StructType): KubeObject {
  const problems = typeErrorsOf(configuration, type);
  if (problems !== undefined) throw new PatchError(422, `failed to convert patch object to typed object: ${problems}`);
  const atomics = atomicPaths(configuration, type, shapeOfType(type), "");
  if (atomics.length > 0) {
    const why = `may not mutate atomic arrays, maps or structs: ${atomics.join(", ")}`;
    throw new PatchError(422, `invalid ApplyConfiguration: ${why}`);
  }
  return decodeMergedObject(mergeConfiguration(object, configuration, type), type);
}

/**
 * Returns the paths of atomic lists, maps and structs in the configuration. Merging them would drop values that the
 * configuration does not mention.
 */
function atomicPaths(value: unknown, type: Type, shape: Shape, path: string): readonly string[] {
  const items = Array.isArray(value) ? value : undefined;
  if (!items && !isJsonObject(value)) return [];
  const own = shape.kind === "atomic" || (shape.kind === "untyped" && items) ? [path] : [];
  if (items && type.kind === "list") {
    const { element } = type;
    return [
      ...own,
      ...items.flatMap((item, index) => atomicPaths(item, element, shapeOfType(element), `${path}[${index}]`)),
    ];
  }
  if (type.kind !== "struct") return own;
  const fields = Object.entries(value as JsonObject).flatMap(([name, each]) => {
    const field = type.field(name);
    return field ? atomicPaths(each, field.type, shapeOfField(field), `${path}.${name}`) : [];
  });
  return [...own, ...fields];
}
