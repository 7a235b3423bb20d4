/**
 * Reads a seccomp profile: the JSON of the OCI runtime specification (config-linux.md, "Seccomp"), with Docker's
 * additions `archMap`, `name`, `includes` and `excludes`.
 */
import { getKey, isJsonObject, type JsonObject } from "#lib/base/index.ts";
import { type Abi, abisOf, type Architecture, verdicts } from "#lib/linux/index.ts";

export interface ParsedSeccompProfile {
  /** The host's native ABI, plus any other ABIs of the host that the profile names. */
  readonly abis: readonly Abi[];
  readonly defaultVerdict: number;
  readonly rules: readonly SeccompRule[];
}

export interface SeccompRule {
  readonly calls: readonly string[];
  readonly verdict: number;
  /** All of them must hold. */
  readonly conditions: readonly SeccompCondition[];
}

export interface SeccompCondition {
  /** The argument index, from 0 to 5. */
  readonly index: number;
  readonly operator: SeccompOperator;
  /** The operand. For `MASKED_EQ`, the mask. */
  readonly value: bigint;
  readonly valueTwo: bigint;
}

const operators = ["EQ", "NE", "LT", "LE", "GT", "GE", "MASKED_EQ"] as const;
export type SeccompOperator = (typeof operators)[number];

/** The facts that `includes` and `excludes` are evaluated against. */
export interface ProfileContext {
  readonly architecture: Architecture;
  /** Names without the `CAP_` prefix. */
  readonly capabilities: readonly string[];
  /** The kernel release, such as `6.1.0-28-amd64`. */
  readonly kernel: string;
}

/** SCMP_ACT_NOTIFY is unsupported, because it needs a listener. */
const actions: Readonly<Record<string, number>> = {
  SCMP_ACT_ALLOW: verdicts.allow,
  SCMP_ACT_LOG: verdicts.log,
  SCMP_ACT_ERRNO: verdicts.errno,
  SCMP_ACT_TRACE: verdicts.trace,
  SCMP_ACT_TRAP: verdicts.trap,
  SCMP_ACT_KILL: verdicts.killThread,
  SCMP_ACT_KILL_THREAD: verdicts.killThread,
  SCMP_ACT_KILL_PROCESS: verdicts.killProcess,
};
const abiNames = { x64: "SCMP_ARCH_X86_64", x86: "SCMP_ARCH_X86", arm64: "SCMP_ARCH_AARCH64", arm: "SCMP_ARCH_ARM" };
const goNames = { x64: "amd64", arm64: "arm64" };
const defaultErrno = 1;

/** Parses a profile. Throws a `RangeError` that names the invalid field. */
export function parseSeccompProfile(text: string, context: ProfileContext): ParsedSeccompProfile {
  const profile = parse(text);
  const rules = objectsAt(profile, "syscalls").flatMap((rule, index) =>
    inField(`syscalls[${index}]`, () => (applies(rule, context) ? readRules(rule) : [])),
  );
  return {
    abis: readAbis(profile, context.architecture),
    defaultVerdict: readVerdict(profile, "defaultAction", "defaultErrnoRet"),
    rules,
  };
}

/** Parses all integers as bigint, because argument values have 64 bits. */
function parse(text: string): JsonObject {
  const exactly = (_: string, value: unknown, { source = "" }: { readonly source?: string } = {}) =>
    typeof value === "number" && /^\d+$/.test(source) ? BigInt(source) : value;
  let profile: unknown;
  try {
    profile = JSON.parse(text, exactly);
  } catch (cause) {
    throw new RangeError("it is not valid JSON", { cause });
  }
  if (!isJsonObject(profile)) throw new RangeError("it must be a JSON object");
  return profile;
}

function readAbis(profile: JsonObject, architecture: Architecture): readonly Abi[] {
  const own = objectsAt(profile, "archMap").filter((each) => each["architecture"] === abiNames[architecture]);
  const named = [...textsAt(profile, "architectures"), ...own.flatMap((each) => textsAt(each, "subArchitectures"))];
  return abisOf[architecture].filter((abi) => abi === architecture || named.includes(abiNames[abi]));
}

/** Reports whether everything in `includes` matches and nothing in `excludes` does. */
function applies(rule: JsonObject, context: ProfileContext): boolean {
  const matches = (field: string) => inField(field, () => evaluate(objectAt(rule, field), context));
  return matches("includes").every((isMatch) => isMatch) && !matches("excludes").some((isMatch) => isMatch);
}

function evaluate(filter: JsonObject, { architecture, capabilities, kernel }: ProfileContext): readonly boolean[] {
  const arches = textsAt(filter, "arches");
  const { minKernel } = filter;
  return [
    ...textsAt(filter, "caps").map((name) => capabilities.includes(name.replace(/^CAP_/, ""))),
    ...(arches.length > 0 ? [arches.includes(goNames[architecture])] : []),
    ...(typeof minKernel === "string" ? [kernel.localeCompare(minKernel, "en", { numeric: true }) >= 0] : []),
  ];
}

/** As in runc, a rule's conditions are alternatives if two of them test the same argument. */
function readRules(rule: JsonObject): readonly SeccompRule[] {
  const calls = typeof rule["name"] === "string" && rule["name"] ? [rule["name"]] : textsAt(rule, "names");
  if (calls.length === 0) throw new RangeError("names must list at least one system call");
  const verdict = readVerdict(rule, "action", "errnoRet");
  const conditions = objectsAt(rule, "args").map((each, at) => inField(`args[${at}]`, () => readCondition(each)));
  const areAlternatives = new Set(conditions.map(({ index }) => index)).size < conditions.length;
  if (areAlternatives) return conditions.map((each) => ({ calls, verdict, conditions: [each] }));
  return [{ calls, verdict, conditions }];
}

function readVerdict(object: JsonObject, actionField: string, errnoField: string): number {
  const action = object[actionField];
  const verdict = typeof action === "string" ? (getKey(actions, action) as number | undefined) : undefined;
  if (verdict === undefined) throw new RangeError(`${actionField} must be one of ${Object.keys(actions).join(", ")}`);
  if (verdict !== verdicts.errno && verdict !== verdicts.trace) return verdict;
  return verdict + Number(numberAt(object, errnoField, 4095n) ?? defaultErrno);
}

function readCondition(condition: JsonObject): SeccompCondition {
  const operator = operators.find((each) => condition["op"] === `SCMP_CMP_${each}`);
  if (!operator) throw new RangeError(`op must be one of ${operators.map((each) => `SCMP_CMP_${each}`).join(", ")}`);
  const valueMax = 2n ** 64n - 1n;
  return {
    index: Number(numberAt(condition, "index", 5n) ?? 0),
    operator,
    value: numberAt(condition, "value", valueMax) ?? 0n,
    valueTwo: numberAt(condition, "valueTwo", valueMax) ?? 0n,
  };
}

function inField<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof RangeError ? new RangeError(`${path}.${error.message}`) : error;
  }
}

function numberAt(object: JsonObject, field: string, max: bigint): bigint | undefined {
  const value = object[field] ?? undefined;
  if (value === undefined || (typeof value === "bigint" && value <= max)) return value;
  throw new RangeError(`${field} must be a whole number from 0 to ${max}`);
}

function objectAt(object: JsonObject, field: string): JsonObject {
  const value = object[field] ?? {};
  if (isJsonObject(value)) return value;
  throw new RangeError(`${field} must be an object`);
}

function objectsAt(object: JsonObject, field: string): readonly JsonObject[] {
  const list = object[field] ?? [];
  if (Array.isArray(list) && list.every(isJsonObject)) return list;
  throw new RangeError(`${field} must be a list of objects`);
}

function textsAt(object: JsonObject, field: string): readonly string[] {
  const list = object[field] ?? [];
  if (Array.isArray(list) && list.every((each) => typeof each === "string")) return list;
  throw new RangeError(`${field} must be a list of strings`);
}
