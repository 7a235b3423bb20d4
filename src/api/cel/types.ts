/** The types of CEL, for the checker. Names are the same as in cel-go's messages. */

export type CelType = DynType | SimpleType | ListType | MapType | OptionalType | TypeType | ObjectType | ParameterType;

/** A type that is known only at evaluation. */
export interface DynType {
  readonly kind: "dyn";
}

/** A scalar, or a library type without fields, such as `kubernetes.Quantity`. */
export interface SimpleType {
  readonly kind: "simple";
  readonly name: string;
}

export interface ListType {
  readonly kind: "list";
  readonly element: CelType;
  /** See `merging-lists.ts`. */
  readonly keys?: readonly string[] | undefined;
}

export interface MapType {
  readonly kind: "map";
  readonly key: CelType;
  readonly value: CelType;
}

export interface OptionalType {
  readonly kind: "optional";
  readonly element: CelType;
}

/** The type of a type: `type(1)` is a `type(int)`. */
export interface TypeType {
  readonly kind: "type";
  readonly of: CelType;
}

/** A type with named fields. Object types are compared by name. */
export interface ObjectType {
  readonly kind: "object";
  readonly name: string;
  /** Returns undefined if there is no such field. */
  field(name: string): CelType | undefined;
}

export interface ParameterType {
  readonly kind: "parameter";
  readonly name: string;
}

const simple = (name: string): SimpleType => ({ kind: "simple", name });

export const dynType: DynType = { kind: "dyn" };
/** The element type of an empty list. It is compatible with all types, and joining it with a type yields that type. */
export const unboundType: DynType = { kind: "dyn" };
export const nullType = simple("null");
export const boolType = simple("bool");
export const intType = simple("int");
export const uintType = simple("uint");
export const doubleType = simple("double");
export const stringType = simple("string");
export const bytesType = simple("bytes");
export const timestampType = simple("timestamp");
export const durationType = simple("duration");
export const listType = (element: CelType, keys?: readonly string[]): ListType => ({ kind: "list", element, keys });
export const mapType = (key: CelType, value: CelType): MapType => ({ kind: "map", key, value });
export const optionalType = (element: CelType): OptionalType => ({ kind: "optional", element });
export const opaqueType = simple;

export function objectType(name: string, fields: Readonly<Record<string, CelType>>): ObjectType {
  return { kind: "object", name, field: (field) => (Object.hasOwn(fields, field) ? fields[field] : undefined) };
}

/** Formats a type like cel-go: `map(string, list(int))`. */
export function formatType(type: CelType): string {
  switch (type.kind) {
    case "dyn":
      return "dyn";
    case "simple":
    case "object":
    case "parameter":
      return type.name;
    case "list":
      return `list(${formatType(type.element)})`;
    case "map":
      return `map(${formatType(type.key)}, ${formatType(type.value)})`;
    case "optional":
      return `optional_type(${formatType(type.element)})`;
    case "type":
      return `type(${formatType(type.of)})`;
  }
}

/** The types bound to type parameters in one call. */
export type TypeBindings = Map<string, CelType>;

/**
 * Returns whether a value of type `source` can be used where `target` is expected. `dyn` is always accepted, because
 * its type is checked at evaluation. Binds the type parameters of `target`.
 */
export function isAssignable(target: CelType, source: CelType, bindings: TypeBindings): boolean {
  if (target.kind === "parameter") return bind(target.name, source, bindings);
  if (target.kind === "dyn" || source.kind === "dyn") return true;
  if (source === nullType) return isNullable(target);
  if (target === nullType) return isNullable(source);
  switch (target.kind) {
    case "simple":
    case "object":
      return source.kind === target.kind && source.name === target.name;
    case "list":
    case "optional":
      return source.kind === target.kind && isAssignable(target.element, source.element, bindings);
    case "map":
      return (
        source.kind === "map" &&
        isAssignable(target.key, source.key, bindings) &&
        isAssignable(target.value, source.value, bindings)
      );
    case "type":
      return source.kind === "type";
  }
}

const scalars: ReadonlySet<CelType> = new Set([boolType, intType, uintType, doubleType, stringType, bytesType]);

/** `null` is accepted for all types except scalars, lists and maps. */
function isNullable(type: CelType): boolean {
  return type.kind === "object" || type.kind === "optional" || (type.kind === "simple" && !scalars.has(type));
}

function bind(name: string, source: CelType, bindings: TypeBindings): boolean {
  const bound = bindings.get(name);
  if (!bound) {
    bindings.set(name, source);
    return true;
  }
  if (!isAssignable(bound, source, bindings)) return false;
  bindings.set(name, joinTypes(bound, source));
  return true;
}

/** Replaces type parameters by their types. Parameters without one become `unboundType`. */
export function substituteTypeParameters(type: CelType, bindings: TypeBindings): CelType {
  switch (type.kind) {
    case "parameter":
      return bindings.get(type.name) ?? unboundType;
    case "list":
      return listType(substituteTypeParameters(type.element, bindings));
    case "optional":
      return optionalType(substituteTypeParameters(type.element, bindings));
    case "map":
      return mapType(substituteTypeParameters(type.key, bindings), substituteTypeParameters(type.value, bindings));
    case "type":
      return { kind: "type", of: substituteTypeParameters(type.of, bindings) };
    default:
      return type;
  }
}

/** Returns the common type of two compatible types. Where one of them has `dyn`, the result has `dyn`. */
export function joinTypes(a: CelType, b: CelType): CelType {
  if (a === unboundType || b === unboundType) return a === unboundType ? b : a;
  if (a.kind === "dyn" || b.kind === "dyn") return dynType;
  if (a.kind === "list" && b.kind === "list") return listType(joinTypes(a.element, b.element));
  if (a.kind === "optional" && b.kind === "optional") return optionalType(joinTypes(a.element, b.element));
  if (a.kind === "map" && b.kind === "map") return mapType(joinTypes(a.key, b.key), joinTypes(a.value, b.value));
  return a === nullType ? b : a;
}
