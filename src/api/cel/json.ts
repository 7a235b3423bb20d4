/**
 * Conversion between JSON and CEL values. Fields of objects are converted on first use, because most are never used.
 */
import { type Int64, jsonInteger } from "#lib/base/index.ts";
import type { CelType, ObjectType } from "./types.ts";
import { EvaluationError } from "./errors.ts";
import { withListMapKeys } from "./merging-lists.ts";
import { formatDuration, formatTimestamp, parseGoDuration, parseTimestamp } from "./time.ts";
import { Duration, isList, MapValue, Optional, StructValue, Timestamp, Uint, type CelValue } from "./values.ts";

type JsonObject = Readonly<Record<string, unknown>>;

/**
 * If the type is not known (`dyn`), numbers without a fraction become ints, as in upstream, and strings stay strings.
 */
export function fromJson(json: unknown, type: CelType): CelValue {
  switch (typeof json) {
    case "string":
      return fromText(json, type);
    case "number":
      return isDouble(type) || !Number.isInteger(json) ? json : BigInt(json);
    case "bigint":
      return isDouble(type) ? Number(json) : json;
    case "boolean":
      return json;
    case "object":
      break;
    default:
      return null;
  }
  if (json === null) return null;
  if (Array.isArray(json)) {
    const { element = dyn, keys } = type.kind === "list" ? type : {};
    const list = json.map((each) => fromJson(each, element));
    return keys ? withListMapKeys(list, keys) : list;
  }
  if (type.kind === "object") return new JsonStruct(json as JsonObject, type);
  return new JsonMap(json as JsonObject, type.kind === "map" ? type.value : dyn);
}

const dyn: CelType = { kind: "dyn" };

const isDouble = (type: CelType): boolean => type.kind === "simple" && type.name === "double";

/** A string with `format: date` matches this pattern. */
const dateOnly = /^\d{4}-\d{2}-\d{2}$/;

function fromText(text: string, type: CelType): CelValue {
  if (type.kind !== "simple") return text;
  switch (type.name) {
    case "timestamp":
      return (
        parseTimestamp(dateOnly.test(text) ? `${text}T00:00:00Z` : text) ??
        refuse(`invalid timestamp ${JSON.stringify(text)}`)
      );
    case "duration":
      return parseGoDuration(text) ?? refuse(`invalid duration ${JSON.stringify(text)}`);
    case "bytes":
      return Uint8Array.fromBase64(text);
    default:
      return text;
  }
}

function refuse(message: string): never {
  throw new EvaluationError(message);
}

class JsonMap extends MapValue {
  readonly #json: JsonObject;
  readonly #value: CelType;
  readonly #seen = new Map<string, CelValue>();
  #keys: readonly string[] | undefined;

  constructor(json: JsonObject, value: CelType) {
    super();
    this.#json = json;
    this.#value = value;
  }

  get size(): number {
    return this.#names.length;
  }

  get(key: CelValue): CelValue | undefined {
    return typeof key === "string" ? read(this.#json, key, this.#value, this.#seen) : undefined;
  }

  keys(): Iterable<CelValue> {
    return this.#names;
  }

  get #names(): readonly string[] {
    return (this.#keys ??= Object.keys(this.#json).filter((key) => this.#json[key] !== undefined));
  }
}

class JsonStruct extends StructValue {
  readonly #json: JsonObject;
  readonly #type: ObjectType;
  readonly #seen = new Map<string, CelValue>();

  constructor(json: JsonObject, type: ObjectType) {
    super();
    this.#json = json;
    this.#type = type;
  }

  get typeName(): string {
    return this.#type.name;
  }

  /** A field that is null counts as not set. Elements of lists and values of maps can be null. */
  get(field: string): CelValue | undefined {
    const type = this.#type.field(field);
    return (type && read(this.#json, field, type, this.#seen)) ?? undefined;
  }

  fields(): readonly string[] {
    return Object.keys(this.#json).filter((field) => this.get(field) !== undefined);
  }

  override get rest(): CelValue {
    const others = Object.entries(this.#json).filter(
      ([key, value]) => value === null || this.#type.field(key) === undefined,
    );
    return others.length === 0 ? null : new JsonMap(Object.fromEntries(others), dyn);
  }
}

function read(json: JsonObject, key: string, type: CelType, seen: Map<string, CelValue>): CelValue | undefined {
  const known = seen.get(key);
  if (known !== undefined) return known;
  const found = Object.hasOwn(json, key) ? json[key] : undefined;
  if (found === undefined) return undefined;
  const value = fromJson(found, type);
  seen.set(key, value);
  return value;
}

/** Throws EvaluationError for values that JSON cannot represent. */
export function toJson(value: CelValue): unknown {
  if (typeof value === "bigint") return toNumber(value);
  if (value === null || typeof value !== "object") return value;
  if (isList(value)) return value.map(toJson);
  if (value instanceof Uint) return toNumber(value.value);
  if (value instanceof Timestamp) return formatTimestamp(value);
  if (value instanceof Duration) return formatDuration(value);
  if (value instanceof Uint8Array) return value.toBase64();
  if (value instanceof Optional && value.value !== undefined) return toJson(value.value);
  if (value instanceof StructValue) {
    return Object.fromEntries(value.fields().map((field) => [field, toJson(value.get(field)!)]));
  }
  if (value instanceof MapValue) {
    return Object.fromEntries([...value.keys()].map((key) => [String(toJson(key)), toJson(value.get(key)!)]));
  }
  throw new EvaluationError("unsupported conversion to JSON");
}

/** Only a uint can be too large. */
function toNumber(value: bigint): Int64 {
  if (value >= 2n ** 63n) throw new EvaluationError(`integer out of range for JSON: ${value}`);
  return jsonInteger(value);
}
