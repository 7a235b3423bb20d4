/**
 * Reads parsed JSON as a built-in type, in place. Unknown fields are dropped and reported; values of the wrong type are
 * errors; null means absent; zero values are dropped where Go's encoder omits them; scalars get their stored form.
 */
import { isJsonObject, isNumeric } from "#lib/base/index.ts";
import { type EitherType, type Field, goTypeName, type StructType, type Type } from "../schema/index.ts";
import { DecodeError } from "./errors.ts";
import { jsonDepthMax } from "./json-scan.ts";
import { jsonTypeNameOf, isEmptyScalar, MISMATCH, readScalar, zeroScalar } from "./scalars.ts";

/**
 * Maximum number of structs in a request. Decoding this many blocks other requests for up to 100 ms. A struct can be as
 * small as two bytes, but real objects hit the store's size limit first.
 */
const partsMax = 50_000;

/** Same limit as upstream. */
export const strictErrorsMax = 100;

export interface ReadResult {
  /** Messages such as `unknown field "spec.foo"`, in order of appearance. */
  readonly problems: string[];
  /** Number of object keys at all depths, known and unknown. */
  readonly keyCount: number;
}

/** Mutates `object`. Throws DecodeError. `path` locates `object` in the body, for error messages. */
export function readObject(object: Record<string, unknown>, type: StructType, path: DecodePath = []): ReadResult {
  const reader = new Reader(path);
  reader.struct(object, type);
  return reader;
}

/**
 * Returns the number of object keys at all depths of any JSON value. Throws DecodeError if it is nested too deeply, or has
 * a number such as 1e400, which would be stored as null.
 */
export function countKeysOf(value: unknown, depth = 0): number {
  if (typeof value === "number" && !Number.isFinite(value))
    throw new DecodeError("a number is out of the range of float64");
  if (typeof value !== "object" || value === null) return 0;
  if (depth > jsonDepthMax) throw new DecodeError("exceeded max depth");
  let count = 0;
  if (Array.isArray(value)) {
    for (const element of value) count += countKeysOf(element, depth + 1);
  } else {
    for (const key in value) count += 1 + countKeysOf((value as Record<string, unknown>)[key], depth + 1);
  }
  return count;
}

export type DecodePath = (string | number)[];

class Reader implements ReadResult {
  readonly problems: string[] = [];
  keyCount = 0;
  #parts = 0;
  readonly #path: DecodePath;
  #struct: StructType | undefined;

  constructor(path: DecodePath) {
    this.#path = path;
  }

  struct(object: Record<string, unknown>, type: StructType): void {
    if (++this.#parts > partsMax) throw new DecodeError(`the object has more than ${partsMax} parts`);
    if (this.#path.length > jsonDepthMax) throw new DecodeError("exceeded max depth");
    const outer = this.#struct;
    const fields = type.fields;
    this.#struct = type;
    for (const key in object) {
      this.keyCount++;
      const value = object[key];
      const field = fields.get(key);
      this.#path.push(key);
      if (field === undefined) {
        this.#unknown(value);
        delete object[key];
      } else if (value === null) {
        delete object[key];
      } else {
        const read = this.#value(value, field.type);
        if (read === undefined || isLeftOut(read, field)) delete object[key];
        else if (read !== value) object[key] = read;
      }
      this.#path.pop();
    }
    this.#struct = outer;
  }

  #value(value: unknown, type: Type): unknown {
    switch (type.kind) {
      case "scalar": {
        const read = readScalar(type.scalar, value);
        if (read === MISMATCH) this.#mismatch(value, type);
        if (typeof read !== "string") this.keyCount += countKeysOf(read);
        return read;
      }
      case "struct":
        if (!isJsonObject(value)) this.#mismatch(value, type);
        this.struct(value, type);
        return value;
      case "list":
        if (!Array.isArray(value)) this.#mismatch(value, type);
        this.#list(value, type.element);
        return value;
      case "map":
        if (!isJsonObject(value)) this.#mismatch(value, type);
        this.#map(value, type.value);
        return value;
      case "either":
        return this.#either(value, type);
    }
  }

  #list(list: unknown[], element: Type): void {
    for (let index = 0; index < list.length; index++) {
      const value = list[index];
      this.#path.push(index);
      const read = value === null ? zeroOf(element) : this.#value(value, element);
      if (read !== value) list[index] = read ?? null;
      this.#path.pop();
    }
  }

  #map(map: Record<string, unknown>, element: Type): void {
    for (const key in map) {
      this.keyCount++;
      const value = map[key];
      this.#path.push(key);
      const read = value === null ? zeroOf(element) : this.#value(value, element);
      if (read !== value) map[key] = read ?? null;
      this.#path.pop();
    }
  }

  #either(value: unknown, type: EitherType): unknown {
    return this.#value(value, isJsonObject(value) ? type.object : type.other);
  }

  #unknown(value: unknown): void {
    this.keyCount += countKeysOf(value);
    if (this.problems.length < strictErrorsMax) this.problems.push(`unknown field "${formatPath(this.#path)}"`);
  }

  #mismatch(value: unknown, type: Type): never {
    const found = isNumeric(value) && isNumericType(type) ? `number ${value}` : jsonTypeNameOf(value);
    const field = this.#path.filter((each, at) => typeof each === "string" && !this.#isMapKey(at)).join(".");
    const where = this.#struct ? `struct field ${goStruct(this.#struct)}.${field}` : "value";
    throw new DecodeError(`json: cannot unmarshal ${found} into Go ${where} of type ${goTypeName(type)}`);
  }

  /**
   * Paths in Go's messages contain fields, but neither indexes nor map keys. Only the last step can be a map key,
   * because values of maps are scalars or structs.
   */
  #isMapKey(at: number): boolean {
    return at === this.#path.length - 1 && this.#struct?.field(String(this.#path[at])) === undefined;
  }
}

const isNumericType = (type: Type): boolean => type.kind === "scalar" && /^(?:int|float)/.test(type.scalar);
const goStruct = (type: StructType): string => type.name.slice(type.name.indexOf(".") + 1);

/**
 * For these fields, empty differs from absent. An empty managedFields removes all owners. Validation rejects empty
 * autoscaler policies and empty schema dependencies.
 */
const keptWhenEmpty: ReadonlySet<string> = new Set(["managedFields", "policies", "dependencies"]);

const isLeftOut = (value: unknown, { name, omitempty, pointer, type }: Field): boolean =>
  omitempty && !pointer && isEmpty(value, type) && !keptWhenEmpty.has(name);

function zeroOf(type: Type): unknown {
  if (type.kind === "scalar") return zeroScalar(type.scalar);
  return type.kind === "list" ? [] : {};
}

function isEmpty(value: unknown, type: Type): boolean {
  switch (type.kind) {
    case "scalar":
      return isEmptyScalar(type.scalar, value);
    case "list":
      return (value as unknown[]).length === 0;
    case "map":
      for (const _ in value as object) return false;
      return true;
    case "struct":
    case "either":
      return false;
  }
}

export function formatPath(path: DecodePath): string {
  let text = "";
  for (const each of path) {
    if (typeof each === "number") text += `[${each}]`;
    else text += text === "" ? each : `.${each}`;
  }
  return text;
}
