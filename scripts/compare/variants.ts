/** Generates variants of an object, each with one field changed. Pure. */
import type { Scalar, Type } from "#api/schema/index.ts";
import { isJsonObject } from "#lib/base/index.ts";

export interface FieldVariant {
  /** Such as `.spec.ports[0].name`. */
  readonly path: string;
  /** The field's new value, or undefined if the field is removed. */
  readonly value: unknown;
  readonly whole: unknown;
}

const oddScalars: Readonly<Partial<Record<Scalar, readonly unknown[]>>> = {
  string: ["", "x", "Bad_Value!", "a".repeat(254), "a/b", "../x", "10.0.0.1", "*"],
  bool: [true, false],
  int32: [-1, 0, 1, 70_000, 2 ** 31 - 1],
  int64: [-1, 0, 1, 70_000, 2 ** 32, 2n ** 63n - 1n],
  quantity: ["-1", "0", "1.5", "1.1Gi", "x"],
  intOrString: [-1, 0, 70_000, "", "80", "50%", "150%", "x"],
};

/**
 * Yields the variants of `value`, which is undefined for an absent field. Absent fields are set, but not recursed into.
 */
export function* fieldVariantsOf(type: Type, value: unknown, path = ""): Generator<FieldVariant> {
  if (path !== "") {
    const others = value === undefined ? oddValuesOf(type) : [undefined, ...oddValuesOf(type)];
    for (const other of others) yield { path, value: other, whole: other };
  }
  if (type.kind === "list" && Array.isArray(value)) {
    for (const [index, element] of value.entries()) {
      for (const inner of fieldVariantsOf(type.element, element, `${path}[${index}]`)) {
        yield {
          ...inner,
          whole: inner.whole === undefined ? value.toSpliced(index, 1) : value.with(index, inner.whole),
        };
      }
    }
  } else if (type.kind === "struct" && isJsonObject(value)) {
    for (const { name, type: ofField } of type.fields.values()) {
      for (const inner of fieldVariantsOf(ofField, value[name], `${path}.${name}`)) {
        yield { ...inner, whole: { ...value, [name]: inner.whole } };
      }
    }
  }
}

function oddValuesOf(type: Type): readonly unknown[] {
  switch (type.kind) {
    case "scalar":
      return type.values ? [...type.values, "", "x"] : (oddScalars[type.scalar] ?? []);
    case "list":
      return [[], ...oddValuesOf(type.element).map((element) => [element])];
    case "map":
      return [{}, ...oddValuesOf(type.value).flatMap((value) => [{ key: value }, { "Bad Key": value }])];
    case "struct":
    case "either":
      return [{}];
  }
}
