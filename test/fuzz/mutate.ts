/** Mutates values and bytes before they are sent. */
import type { SeededRandom } from "#lab/sim/index.ts";
import { inheritedNames, replaceWords } from "./inherited/names.ts";
import type { UntypedJson } from "./objects.ts";

/** Placeholder for the key `__proto__`, which object literals cannot contain. `jsonText` replaces it. */
const protoKey = "@@proto@@";

const scalars: readonly unknown[] = [
  null,
  true,
  false,
  0,
  -0,
  1,
  -1,
  1.5,
  65535,
  65536,
  2 ** 31,
  -(2 ** 31) - 1,
  2 ** 53,
  -(2 ** 63),
  1e308,
  5e-324,
  "",
  " ",
  "0",
  "-1",
  "a",
  "UPPER",
  "a/b",
  "/",
  ".",
  "..",
  "../../etc/passwd",
  "%2e%2e%2f",
  "a\u0000b",
  "a\nb",
  "\ud800",
  "é💥\u202e",
  "\u2028",
  "x".repeat(64),
  "x".repeat(254),
  "x".repeat(5000),
  ...inheritedNames,
  "1e9999",
  "1e100Ei",
  "0.0000000000000000000000001n",
  "9".repeat(400),
  "-0",
  "25%",
  "101%",
  "-5%",
  "1970-01-01T00:00:00Z",
  "0000-01-01T00:00:00Z",
  "9999-12-31T23:59:60Z",
  "292278994-08-17T07:12:55Z",
  "2026-02-30T00:00:00Z",
  "2026-01-01T00:00:00.123456789+14:00",
  "255.255.255.255",
  "::ffff:1.2.3.4",
  "10.43.0.1",
  "None",
  "In",
  "TCP",
  "Always",
  "default",
  "kube-system",
  "(((((((((((((((((((((((",
  "a".repeat(30) + "!",
];

const keys = [
  protoKey,
  "constructor",
  "prototype",
  "toString",
  "hasOwnProperty",
  "valueOf",
  "length",
  "metadata",
].concat([
  "$patch",
  "$retainKeys",
  "$setElementOrder/containers",
  "a.b/c",
  "",
  "\u0000",
  "spec",
  "status",
  "kind",
  "resourceVersion",
  "generateName",
  "deletionTimestamp",
  "finalizers",
  "ownerReferences",
]);

function unusualValue(random: SeededRandom): unknown {
  switch (random.integer(14)) {
    case 0:
      return {};
    case 1:
      return [];
    case 2:
      return [null];
    case 3:
      return [[]];
    case 4:
      return { [protoKey]: { polluted: true } };
    case 5:
      return { [random.pick(keys)]: random.pick(scalars) };
    case 6:
      return nested(random.pick([20, 300, 1_100]), random.chance(0.5));
    case 7:
      return Array.from({ length: random.pick([50, 3_000]) }, () => random.pick(scalars));
    case 8:
      return Object.fromEntries(Array.from({ length: 300 }, (_, index) => [`k${index}`, random.pick(scalars)]));
    default:
      return random.pick(scalars);
  }
}

/** Returns another value of the same type, so that it passes decoding and reaches validation. */
function valueOfSameType(random: SeededRandom, value: unknown): unknown {
  if (typeof value === "object") return unusualValue(random);
  if (typeof value === "string" && random.chance(0.2)) {
    return replaceWords(value, () => (random.chance(0.5) ? random.pick(inheritedNames) : undefined));
  }
  return random.pick(scalars.filter((each) => typeof each === typeof value));
}

function nested(depth: number, isArray: boolean): unknown {
  let value: unknown = 1;
  for (let level = 0; level < depth; level++) value = isArray ? [value] : { a: value };
  return value;
}

type FieldLocation = { readonly holder: UntypedJson; readonly key: string | number };

function fieldsOf(value: UntypedJson, found: FieldLocation[] = []): FieldLocation[] {
  if (typeof value !== "object" || value === null || found.length > 2_000) return found;
  for (const key of Array.isArray(value) ? value.keys() : Object.keys(value)) {
    found.push({ holder: value, key });
    fieldsOf(value[key], found);
  }
  return found;
}

/** Changes the object in place, `times` times. */
export function mutate(random: SeededRandom, object: UntypedJson, times: number): UntypedJson {
  for (let time = 0; time < times; time++) {
    const all = fieldsOf(object);
    if (all.length === 0) return object;
    const { holder, key } = random.pick(all);
    const other = random.pick(all);
    switch (random.integer(10)) {
      case 0:
        if (Array.isArray(holder)) holder.splice(key as number, 1);
        else delete holder[key];
        break;
      case 1:
        if (Array.isArray(holder)) holder.push(structuredClone(holder[key as number]));
        else holder[random.pick(keys)] = structuredClone(holder[key]);
        break;
      case 2:
        holder[key] = structuredClone(other.holder[other.key]);
        break;
      case 3:
        if (!Array.isArray(holder)) holder[random.pick(keys)] = unusualValue(random);
        break;
      case 4:
        if (!Array.isArray(holder) && random.chance(0.5)) {
          const renamed = random.chance(0.5) ? String(key).toUpperCase() : `${String(key)}x`;
          holder[renamed] = holder[key];
          delete holder[key];
        }
        break;
      case 5:
      case 6:
        holder[key] = unusualValue(random);
        break;
      default:
        holder[key] = valueOfSameType(random, holder[key]);
    }
  }
  return object;
}

export function jsonText(value: unknown): string {
  return (JSON.stringify(value) ?? "null").replaceAll(protoKey, "__proto__");
}

/** Truncates, flips or repeats bytes. */
export function corrupt(random: SeededRandom, bytes: Uint8Array): Uint8Array {
  const copy = [...bytes];
  for (let time = 0, times = 1 + random.integer(4); time < times; time++) {
    const at = random.integer(copy.length + 1);
    switch (random.integer(7)) {
      case 0:
        copy.length = at;
        break;
      case 1:
        copy.splice(at, 1);
        break;
      case 2:
        copy.splice(at, 0, ...random.bytes(1 + random.integer(8)));
        break;
      case 3:
        copy.splice(at, 0, ...copy.slice(at, at + random.integer(40)));
        break;
      case 4:
        copy.splice(at, 0, 0xff, 0xff, 0xff, 0xff, 0x7f);
        break;
      case 5:
        if (at < copy.length) copy[at] = copy[at]! ^ (1 << random.integer(8));
        break;
      default:
        if (at < copy.length) copy[at] = random.pick([0, 0x22, 0x7b, 0x5b, 0x2c, 0x5c, 0x80, 0xc0, 0xed, 0xff]);
    }
  }
  return Uint8Array.from(copy);
}

const bomb = ["a: &a [x,x,x,x,x,x,x,x,x]"]
  .concat(
    "bcdefghij".split("").map((name, index) => {
      const before = "abcdefghij"[index];
      return `${name}: &${name} [${Array.from({ length: 9 }, () => `*${before}`).join(",")}]`;
    }),
  )
  .join("\n");

/** Misleading YAML. */
export const maliciousYamlInputs: readonly string[] = [
  bomb,
  `${bomb}\nkind: ConfigMap\napiVersion: v1\ndata: *j`,
  "&a [*a]",
  "a: &a {b: *a}",
  "kind: ConfigMap\nmetadata: &m {name: loop, labels: {x: *m}}",
  "<<: {kind: ConfigMap}\napiVersion: v1",
  "<<: [1, 2]",
  "__proto__: {polluted: true}",
  "!!js/function 'function(){}'",
  "!!binary AAAA",
  "? {a: 1}\n: x",
  "? [1]\n: x",
  "a: 1\na: 2",
  "%YAML 9.9\n---\na: b",
  "%TAG ! tag:x,2000:\n---\n!y z",
  "---\n---\n---",
  "\t- x",
  "kind: ConfigMap\napiVersion: v1\nmetadata: {name: y}\ndata: {no: no, y: y, t: 12:30:45, n: .inf, o: 0o17}",
  "- ".repeat(20_000),
  "{".repeat(20_000),
  "[".repeat(3_000) + "]".repeat(3_000),
  `a: "${"\\U0010FFFF".repeat(20)}"`,
  "\ufeffkind: ConfigMap",
  "a: |\n  x\n y",
  `${"a: ".repeat(5_000)}b`,
  "*unknown",
  `? ${"x".repeat(2_000)}\n: y`,
  "",
  "null",
  "\u0000",
];

/** Misleading JSON. */
export const maliciousJsonInputs: readonly string[] = [
  "",
  "null",
  "0",
  "[]",
  '"x"',
  "{",
  "{}",
  "NaN",
  "[".repeat(100_000),
  `${"[".repeat(5_000)}${"]".repeat(5_000)}`,
  `${'{"a":'.repeat(5_000)}1${"}".repeat(5_000)}`,
  `{"metadata":{"name":"${"\\u0000".repeat(10)}"}}`,
  '{"metadata":{"name":"dup","name":"dup2"}}',
  '{"metadata":{"name":"n","labels":{"__proto__":"x","constructor":"y"}}}',
  '{"__proto__":{"kind":"ConfigMap"},"metadata":{"name":"p"}}',
  '{"metadata":null}',
  '{"metadata":[]}',
  '{"metadata":{"generateName":"' + "g".repeat(300) + '"}}',
  '{"metadata":{"name":"x","resourceVersion":"1"}}',
  `{"a":${"9".repeat(10_000)}}`,
  '{"a":1e400}',
  '{"metadata":{"name":"\\ud800"}}',
  "\ufeff{}",
  '{"metadata":{"name":"x"}} trailing',
];
