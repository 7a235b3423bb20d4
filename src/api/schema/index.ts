/**
 * The types of the API at run time, for code that walks an object by its type: decoding, patches, OpenAPI, protobuf.
 * Types are built when first used and refer to each other lazily, so that they may be recursive (JSONSchemaProps).
 */
import { assert, lookupTable } from "#lib/base/index.ts";
import { type FieldData, apiPackages, typeData, typeNames } from "./type-data.ts";

export type Type = ScalarType | ListType | MapType | EitherType | StructType;

/** A type without fields: a Go scalar, or a type with a custom encoding upstream. */
export type Scalar =
  | "string"
  | "bool"
  | "int32"
  | "int64"
  | "float64"
  /** Base64 in JSON. */
  | "bytes"
  /** RFC 3339, in whole seconds. */
  | "time"
  /** RFC 3339, with microseconds. */
  | "microTime"
  /** A Go duration, such as `1m30s`. */
  | "duration"
  | "quantity"
  | "intOrString"
  /** Any JSON object, stored verbatim. */
  | "rawExtension"
  /** Server-side apply field ownership, stored verbatim. */
  | "fieldsV1"
  /** Any JSON value, stored verbatim. */
  | "json"
  /** Any schemaless JSON value in a custom resource. Server-side apply merges its maps by key. */
  | "any";

export interface ScalarType {
  readonly kind: "scalar";
  readonly scalar: Scalar;
  /** The name in the type data: `string`, `core/v1.RestartPolicy`, `resource.Quantity`. */
  readonly name: string;
  /** All allowed values of an enum. */
  readonly values: readonly string[] | undefined;
}

export interface ListType {
  readonly kind: "list";
  readonly name: string;
  readonly element: Type;
  /** In protobuf, the list is a message with the field `items`. */
  readonly wrapped: boolean;
}

export interface MapType {
  readonly kind: "map";
  readonly name: string;
  readonly value: Type;
}

/** Either a struct or a value of another type, such as JSONSchemaPropsOrBool. */
export interface EitherType {
  readonly kind: "either";
  readonly name: string;
  readonly object: StructType;
  readonly other: Type;
  /** `objectNumber` and `otherNumber` are the protobuf field numbers of `object` and `other`. */
  readonly objectNumber: number;
  readonly otherNumber: number;
}

export interface Field {
  readonly name: string;
  readonly type: Type;
  /** The field is a pointer in Go: absent and zero are different values. */
  readonly pointer: boolean;
  /** A client may omit the field. OpenAPI's `required` lists all others. */
  readonly optional: boolean;
  /** Zero values (false, 0, "", empty list or map) are not written. Structs are always written. */
  readonly omitempty: boolean;
  /** Protobuf field number, or undefined for fields that are not in protobuf. */
  readonly number: number | undefined;
  /** In JSON, this struct's fields are inlined into the parent object. */
  readonly inline: boolean;
  readonly patchMergeKey: string | undefined;
  /** Any of `merge`, `replace` and `retainKeys`. */
  readonly patchStrategies: readonly string[];
  readonly listType: "atomic" | "set" | "map" | undefined;
  readonly mapKeys: readonly string[];
  readonly mapType: string | undefined;
  readonly default: unknown;
  /** The field's feature gate, if upstream disables it by default. */
  readonly gate?: string | undefined;
}

export interface StructSource {
  readonly name: string;
  /** Called once, when the fields are first needed. */
  readonly members: () => readonly Field[];
  readonly mapType?: string | undefined;
  /** Has apiVersion and kind, so it can be a request body. */
  readonly isKind?: boolean;
  /** Whether the type was derived from a custom resource's schema. */
  readonly isCustom?: boolean;
  /** The custom resource's kind. */
  readonly kindName?: KindName;
  /** Type of the fields that the schema does not declare. If absent, such fields are unknown fields. */
  readonly rest?: Type;
}

/**
 * A built-in type (`resolveStructType`), or a custom type from a CRD. Custom values are validated against the schema, not the
 * type. Custom types do not support strategic merge.
 */
export class StructType {
  readonly kind = "struct";
  readonly name: string;
  readonly mapType: string | undefined;
  readonly isKind: boolean;
  readonly isCustom: boolean;
  readonly kindName: KindName | undefined;
  readonly rest: Type | undefined;
  readonly #source: StructSource["members"];
  #members: readonly Field[] | undefined;
  #fields: ReadonlyMap<string, Field> | undefined;

  constructor(source: StructSource) {
    this.name = source.name;
    this.mapType = source.mapType;
    this.isKind = source.isKind ?? false;
    this.isCustom = source.isCustom ?? false;
    this.kindName = source.kindName;
    this.rest = source.rest;
    this.#source = source.members;
  }

  /** Returns the fields as in protobuf: each inlined struct is one member. */
  get members(): readonly Field[] {
    return (this.#members ??= this.#source());
  }

  /** Returns the fields as JSON has them, in declaration order. Inlined structs are replaced by their fields. */
  get fields(): ReadonlyMap<string, Field> {
    return (this.#fields ??= new Map(flatten(this.members)));
  }

  field(name: string): Field | undefined {
    return this.fields.get(name);
  }
}

/** A type, or the name of a built-in type such as `core/v1.Pod`. */
export type TypeReference = string | StructType;

/** Returns the type that `of` refers to. Fails if the name does not exist. */
export function resolveStructType(of: TypeReference): StructType {
  if (typeof of !== "string") return of;
  const type = findType(of);
  assert(type, `unknown type ${of}`);
  return type;
}

export function findType(name: string): StructType | undefined {
  const type = namedType(name);
  return type?.kind === "struct" ? type : undefined;
}

export interface KindName {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
}

/**
 * Returns the built-in type of a kind. Kinds such as Status and DeleteOptions exist in every group; for them `v1` and
 * `meta.k8s.io/v1` are the same.
 */
export function typeOfKind({ group, version, kind }: KindName): StructType | undefined {
  const home = apiPackages.find(
    (each) => each.group === group && each.version === version && each.package !== "meta/v1",
  );
  const own = home && findType(`${home.package}.${kind}`);
  if (own?.isKind) return own;
  const common = findType(`meta/v1.${kind}`);
  return common?.isKind ? common : undefined;
}

/** Returns the kind of a type, or undefined for types that are not kinds, and for kinds that exist in every group. */
export function kindOfType(type: StructType): KindName | undefined {
  if (type.kindName !== undefined || !type.isKind) return type.kindName;
  const dot = type.name.indexOf(".");
  const home = apiPackages.find((each) => each.package === type.name.slice(0, dot));
  if (!home || home.package === "meta/v1") return undefined;
  return { group: home.group, version: home.version, kind: type.name.slice(dot + 1) };
}

/** Returns the names of all types of one package (`core/v1`), sorted. */
export const typeNamesOf = (packageName: string): string[] =>
  [...typeNames()].filter((name) => name.startsWith(`${packageName}.`));

/** Returns the name in Go's error messages: `v1.PodSpec`, `[]v1.Container`, `map[string]string`. */
export const goTypeName = (type: Type): string =>
  type.name.replaceAll(/\w+\/(?=v\d)/g, "").replaceAll("bytes", "[]uint8");

const SCALARS = lookupTable<Scalar>({
  string: "string",
  bool: "bool",
  int: "int64",
  int32: "int32",
  int64: "int64",
  uint32: "int64",
  uint64: "int64",
  float64: "float64",
  bytes: "bytes",
  "interface{}": "json",
  "types.UID": "string",
  "types.NodeName": "string",
  "meta/v1.Time": "time",
  "meta/v1.MicroTime": "microTime",
  "meta/v1.Duration": "duration",
  "meta/v1.FieldsV1": "fieldsV1",
  "resource.Quantity": "quantity",
  "intstr.IntOrString": "intOrString",
  "runtime.RawExtension": "rawExtension",
  "apiextensions/v1.JSON": "json",
});

const JSON_SCHEMA = "apiextensions/v1.JSONSchemaProps";
/** Types that are either a schema or `other`, with the protobuf field numbers of both. */
const EITHERS = lookupTable<readonly [other: string, objectNumber: number, otherNumber: number]>({
  [`${JSON_SCHEMA}OrArray`]: [`[]${JSON_SCHEMA}`, 1, 2],
  [`${JSON_SCHEMA}OrBool`]: ["bool", 2, 1],
  [`${JSON_SCHEMA}OrStringArray`]: ["[]string", 1, 2],
});

const built = new Map<string, Type>();

/** `name` is a type expression: `[]core/v1.Container`, `map[string]bytes`, `core/v1.Pod`. */
function namedType(name: string): Type | undefined {
  const known = built.get(name);
  if (known) return known;
  const type = buildType(name);
  if (type) built.set(name, type);
  return type;
}

function mustType(name: string): Type {
  const type = namedType(name);
  assert(type, `unknown type ${name}`);
  return type;
}

function buildType(name: string): Type | undefined {
  const scalar = SCALARS[name];
  if (scalar) return { kind: "scalar", scalar, name, values: undefined };
  if (name.startsWith("[]")) return lazyList(name, name.slice(2), false);
  if (name.startsWith("map[")) return lazyMap(name, name.slice(name.indexOf("]") + 1));
  const either = EITHERS[name];
  if (either) {
    const [other, objectNumber, otherNumber] = either;
    const object = resolveStructType(JSON_SCHEMA);
    return { kind: "either", name, object, other: mustType(other), objectNumber, otherNumber };
  }
  const data = typeData(name);
  if (!data) return undefined;
  const { fields } = data;
  if (fields) {
    const isKind = fields.some(({ type }) => type === "meta/v1.TypeMeta");
    return new StructType({ name, members: () => fields.map(buildField), mapType: data.mapType, isKind });
  }
  const target = mustType(data.type!);
  switch (target.kind) {
    case "scalar":
      return { ...target, name, values: data.closed ? data.values : undefined };
    case "list":
      return lazyList(name, data.type!.slice(2), data.nullable === true);
    case "map":
      return lazyMap(name, data.type!.slice(data.type!.indexOf("]") + 1));
    case "either":
    case "struct":
      return target;
  }
}

function lazyList(name: string, elementName: string, wrapped: boolean): ListType {
  let element: Type | undefined;
  return {
    kind: "list",
    name,
    wrapped,
    get element() {
      return (element ??= mustType(elementName));
    },
  };
}

function lazyMap(name: string, valueName: string): MapType {
  let value: Type | undefined;
  return {
    kind: "map",
    name,
    get value() {
      return (value ??= mustType(valueName));
    },
  };
}

function buildField(data: FieldData): Field {
  const pointer = data.type.startsWith("*");
  return {
    name: data.name,
    type: mustType(pointer ? data.type.slice(1) : data.type),
    pointer,
    optional: !data.required && (data.optional === true || data.omitempty === true),
    omitempty: data.omitempty === true,
    gate: data.gate,
    number: data.number,
    inline: data.inline === true,
    patchMergeKey: data.patchMergeKey,
    patchStrategies: data.patchStrategy?.split(",") ?? [],
    listType: data.listType as Field["listType"],
    mapKeys: data.mapKeys ?? [],
    mapType: data.mapType,
    default: data.default,
  };
}

function* flatten(members: readonly Field[]): Generator<readonly [string, Field]> {
  for (const member of members) {
    if (member.inline && member.type.kind === "struct") yield* member.type.fields;
    else yield [member.name, member];
  }
}
