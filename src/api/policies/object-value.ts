/**
 * The CEL values of `object` and `oldObject`. Upstream's objects always have their non-pointer structs, so expressions
 * such as `has(object.spec.template.metadata.labels)` do not check for them. kubun's may lack them.
 */
import { type KubeObject, type Type, resolveStructType, type TypeReference } from "#api/index.ts";
import { dynType, fromJson, type CelValue } from "#api/cel/index.ts";
import { isJsonObject } from "#lib/base/index.ts";

export const objectToCelValue = (object: KubeObject | undefined, type: TypeReference | undefined): CelValue =>
  fromJson(type ? withEmptyStructs(object, resolveStructType(type)) : object, dynType);

/** Does not modify `value`. */
function withEmptyStructs(value: unknown, type: Type): unknown {
  if (type.kind === "list" && Array.isArray(value)) return value.map((each) => withEmptyStructs(each, type.element));
  if (type.kind !== "struct" || type.isCustom || !isJsonObject(value)) return value;
  const filled: Record<string, unknown> = { ...value };
  for (const [name, field] of type.fields) {
    if (field.type.kind === "struct" && !field.pointer) filled[name] ??= {};
    if (filled[name] !== undefined) filled[name] = withEmptyStructs(filled[name], field.type);
  }
  return filled;
}
