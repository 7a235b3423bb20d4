/** Generates large objects of every kind from their types, by filling one list or map at a time. */
import { type Field, type StructType, type Type, resolveStructType } from "#api/index.ts";
import type { KindSample } from "../../conformance/kinds/samples/sample.ts";
import { withTypeMetaDefaults } from "../../conformance/kinds/samples/sample.ts";
import type { UntypedJson } from "../objects.ts";

/** Types can contain themselves. */
const depthMax = 9;

/** A list or map within a type, identified by its field path. The path descends into the first element of each list. */
export interface Collection {
  readonly path: readonly string[];
  readonly type: Extract<Type, { kind: "list" | "map" }>;
}

/** Returns all lists and maps in a type. Each type is visited once; share `seen` to extend that across kinds. */
export function collectionsOf(root: StructType, seen: Set<string> = new Set()): Collection[] {
  const found: Collection[] = [];
  const enter = (type: Type, path: readonly string[]): void => {
    if (type.kind === "either") return enter(type.object, path);
    if (type.kind === "scalar" || path.length > depthMax) return;
    if (type.kind === "struct") {
      if (seen.has(type.name)) return;
      seen.add(type.name);
      for (const [name, field] of type.fields) enter(field.type, [...path, name]);
      return;
    }
    found.push({ path, type });
    enter(type.kind === "list" ? type.element : type.value, path);
  };
  enter(root, []);
  return found;
}

/** Returns the sample with `count` elements in the collection. */
export function withFilledCollection(sample: KindSample, { path, type }: Collection, count: number): UntypedJson {
  const object = withTypeMetaDefaults(sample.resource, sample.valid);
  let holder: UntypedJson = object;
  let at: Type = resolveStructType(sample.resource.type);
  for (const name of path.slice(0, -1)) {
    const field = fieldOf(at, name);
    at = field.type;
    if (isMissing(holder[name])) holder[name] = valueOf(field, 0, 1);
    holder = holder[name];
    while (at.kind === "list" || at.kind === "map") {
      holder = at.kind === "list" ? holder[0] : Object.values(holder)[0];
      at = at.kind === "list" ? at.element : at.value;
    }
  }
  const last = path.at(-1)!;
  const present = holder[last];
  if (type.kind === "list") {
    const model = Array.isArray(present) ? present[0] : undefined;
    const field = { name: last, type: type.element };
    holder[last] = Array.from({ length: count }, (_, index) =>
      model === undefined ? valueOf(field, index, 1) : varied(model, type.element, last, index),
    );
  } else {
    const field = { name: last, type: type.value };
    const entries = Array.from({ length: count }, (_, index) => [`key-${index}`, valueOf(field, index, 1)]);
    holder[last] = Object.fromEntries(entries);
  }
  return object;
}

type NamedType = Pick<Field, "name" | "type">;

const isMissing = (value: unknown): boolean =>
  value === undefined || (typeof value === "object" && value !== null && Object.keys(value).length === 0);

function fieldOf(type: Type, name: string): Field {
  const struct = type.kind === "either" ? type.object : type;
  return (struct as StructType).field(name)!;
}

/** Returns a copy with unique identifying fields. */
function varied(model: UntypedJson, type: Type, name: string, index: number): UntypedJson {
  if (typeof model !== "object" || model === null) return valueOf({ name, type }, index, 1);
  const copy = structuredClone(model);
  if (type.kind !== "struct") return copy;
  for (const [key, field] of type.fields) {
    if (identifying.has(key) && field.type.kind === "scalar") copy[key] = valueOf(field, index, 1);
  }
  return copy;
}

const identifying = new Set(["name", "key", "ip", "port", "uid", "containerPort", "mountPath", "path", "type", "cidr"]);

/** Returns a value with every field set, down to `levels` nested structs. */
function valueOf({ name, type }: NamedType, index: number, levels: number): unknown {
  switch (type.kind) {
    case "list":
      return [valueOf({ name, type: type.element }, index, levels)];
    case "map":
      return { [`key-${index}`]: valueOf({ name, type: type.value }, index, levels) };
    case "either":
      return valueOf({ name, type: type.object }, index, levels);
    case "struct": {
      if (levels < 0) return {};
      const fields = [...type.fields.values()].filter((each) => each.type.kind === "scalar" || !each.optional);
      return Object.fromEntries(fields.map((each) => [each.name, valueOf(each, index, levels - 1)]));
    }
    case "scalar":
      return scalarOf(name, type, index);
  }
}

function scalarOf(name: string, { scalar, values }: Extract<Type, { kind: "scalar" }>, index: number): unknown {
  if (values) return values[index % values.length];
  switch (scalar) {
    case "bool":
      return false;
    case "int32":
    case "int64":
    case "float64":
      return (index % 60_000) + 1;
    case "bytes":
      return btoa(`value ${index}`);
    case "time":
      return "2026-01-01T00:00:00Z";
    case "microTime":
      return "2026-01-01T00:00:00.000000Z";
    case "duration":
      return "1m0s";
    case "quantity":
      return String(index + 1);
    case "intOrString":
      return (index % 60_000) + 1;
    case "rawExtension":
    case "fieldsV1":
      return { [`f:x${index}`]: {} };
    case "json":
    case "any":
      return `value ${index}`;
    case "string":
      return textOf(name, index);
  }
}

function textOf(name: string, index: number): string {
  const address = `10.${(index >> 16) & 255}.${(index >> 8) & 255}.${index & 255}`;
  if (/cidr/i.test(name)) return `${address}/32`;
  if (/^(ip|ips|.*IPs?|addresses)$/.test(name)) return address;
  if (/path/i.test(name)) return `/path/${index}`;
  return `x-${index}`;
}
