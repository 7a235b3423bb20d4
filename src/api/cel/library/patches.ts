/** Structs for mutations: `Object{spec: Object.spec{replicas: 3}}` and `JSONPatch{op: "add", path: …}`. */
import type { StructDeclaration } from "../environment.ts";
import { EvaluationError } from "../errors.ts";
import { globalOverload, type Overload } from "../functions.ts";
import { type CelType, dynType, type ObjectType, objectType, stringType } from "../types.ts";
import { isList, MapValue, StructValue, type CelValue } from "../values.ts";

class LiteralStruct extends StructValue {
  readonly typeName: string;
  readonly #fields: ReadonlyMap<string, CelValue>;

  constructor(typeName: string, fields: ReadonlyMap<string, CelValue>) {
    super();
    this.typeName = typeName;
    this.#fields = fields;
  }

  get(field: string): CelValue | undefined {
    return this.#fields.get(field);
  }

  fields(): readonly string[] {
    return [...this.#fields.keys()];
  }
}

export const jsonPatchType = objectType("JSONPatch", {
  op: stringType,
  path: stringType,
  from: stringType,
  value: dynType,
});

/** Accepts all field names. Wrong names cause an error when the result is merged into the object. */
const anyFields = (name: string): ObjectType => ({ kind: "object", name, field: () => dynType });

export const applyConfigurationType = anyFields("Object");

export function patchStruct(name: string): StructDeclaration | undefined {
  const type = name === "JSONPatch" ? jsonPatchType : /^Object(\.|$)/.test(name) ? anyFields(name) : undefined;
  return (
    type && {
      type,
      field: (field): CelType | undefined => type.field(field),
      make: (fields) => new LiteralStruct(name, fields),
    }
  );
}

/** The name of a nested struct must be its path, such as `Object.spec`. Throws EvaluationError otherwise. */
export function checkStructNames(value: CelValue, path = "Object"): void {
  if (value instanceof StructValue) {
    if (value.typeName !== path) {
      const names = `unexpected type name ${JSON.stringify(value.typeName)}, expected ${JSON.stringify(path)}`;
      throw new EvaluationError(`type mismatch: ${names}, which matches field name path from root Object type`);
    }
    for (const field of value.fields()) checkStructNames(value.get(field)!, `${path}.${field}`);
  } else if (value instanceof MapValue) {
    for (const key of value.keys()) checkStructNames(value.get(key)!, path);
  } else if (isList(value)) {
    for (const each of value) checkStructNames(each, path);
  }
}

export const jsonPatchLibrary: readonly Overload[] = [
  globalOverload("jsonpatch.escapeKey(string): string", (key: string) =>
    key.replaceAll("~", "~0").replaceAll("/", "~1"),
  ),
];
