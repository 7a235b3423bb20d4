/** Semantic versions (semver.org, 2.0). */
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import { OpaqueValue } from "../values.ts";

class Semver extends OpaqueValue {
  readonly typeName = "kubernetes.Semver";
  readonly numbers: readonly bigint[];
  readonly prerelease: readonly string[];
  constructor(numbers: readonly bigint[], prerelease: readonly string[]) {
    super();
    this.numbers = numbers;
    this.prerelease = prerelease;
  }
  equals(other: OpaqueValue): boolean {
    return other instanceof Semver && compare(this, other) === 0n;
  }
}

const number = "(0|[1-9]\\d{0,19})";
const identifier = "(?:0|[1-9]\\d*|\\d*[a-zA-Z-][0-9a-zA-Z-]*)";
const build = "[0-9a-zA-Z-]+(?:\\.[0-9a-zA-Z-]+)*";
const pattern = new RegExp(
  `^${number}\\.${number}\\.${number}(?:-(${identifier}(?:\\.${identifier})*))?(?:\\+${build})?$`,
);

function parse(text: string, normalize = false): Semver | undefined {
  const normalized = normalize ? normalizeVersion(text) : text;
  const [, major, minor, patch, prerelease] = (normalized !== undefined && pattern.exec(normalized)) || [];
  if (major === undefined) return undefined;
  return new Semver([major, minor!, patch!].map(BigInt), prerelease?.split(".") ?? []);
}

/**
 * Turns `v1` into `1.0.0`, and `01.2` into `1.2.0`. Returns undefined for a short version with a prerelease or build,
 * such as `1.2-alpha`.
 */
function normalizeVersion(text: string): string | undefined {
  const [major = "", minor, ...rest] = text.replace(/^v/, "").split(".");
  const parts = [major, ...(minor === undefined ? [] : [minor]), ...(rest.length === 0 ? [] : [rest.join(".")])];
  const trimmed = parts.map((part) => part.replace(/^0+(?=\d)/, ""));
  if (trimmed.length < 3 && /[+-]/.test(trimmed.at(-1)!)) return undefined;
  return [...trimmed, "0", "0"].slice(0, 3).join(".");
}

export function toSemver(text: string, normalize = false): Semver {
  const version = parse(text, normalize);
  if (!version) throw new EvaluationError(`invalid semantic version ${JSON.stringify(text)}`);
  return version;
}

function compare(a: Semver, b: Semver): bigint {
  for (const [index, value] of a.numbers.entries()) {
    const other = b.numbers[index]!;
    if (value !== other) return value < other ? -1n : 1n;
  }
  // A version is higher than its prereleases.
  if (a.prerelease.length === 0 || b.prerelease.length === 0) {
    return BigInt(Number(b.prerelease.length > 0) - Number(a.prerelease.length > 0));
  }
  for (let index = 0; index < Math.max(a.prerelease.length, b.prerelease.length); index++) {
    const order = compareIdentifiers(a.prerelease[index], b.prerelease[index]);
    if (order !== 0n) return order;
  }
  return 0n;
}

/** Numeric identifiers sort before alphanumeric ones. A missing identifier sorts first. */
function compareIdentifiers(a: string | undefined, b: string | undefined): bigint {
  if (a === b) return 0n;
  if (a === undefined || b === undefined) return a === undefined ? -1n : 1n;
  const [numberA, numberB] = [a, b].map((each) => (/^\d+$/.test(each) ? BigInt(each) : undefined));
  if (numberA !== undefined && numberB !== undefined) return numberA < numberB ? -1n : 1n;
  if (numberA !== undefined || numberB !== undefined) return numberA !== undefined ? -1n : 1n;
  return a < b ? -1n : 1n;
}

export const semverLibrary: readonly Overload[] = [
  globalOverload("semver(string): kubernetes.Semver", (text: string) => toSemver(text)),
  globalOverload("semver(string, bool): kubernetes.Semver", (text: string, normalize: boolean) =>
    toSemver(text, normalize),
  ),
  globalOverload("isSemver(string): bool", (text: string) => parse(text) !== undefined),
  globalOverload(
    "isSemver(string, bool): bool",
    (text: string, normalize: boolean) => parse(text, normalize) !== undefined,
  ),
  memberOverload("kubernetes.Semver.major(): int", ({ numbers }: Semver) => numbers[0]!),
  memberOverload("kubernetes.Semver.minor(): int", ({ numbers }: Semver) => numbers[1]!),
  memberOverload("kubernetes.Semver.patch(): int", ({ numbers }: Semver) => numbers[2]!),
  memberOverload("kubernetes.Semver.compareTo(kubernetes.Semver): int", compare),
  memberOverload("kubernetes.Semver.isLessThan(kubernetes.Semver): bool", (a: Semver, b: Semver) => compare(a, b) < 0n),
  memberOverload(
    "kubernetes.Semver.isGreaterThan(kubernetes.Semver): bool",
    (a: Semver, b: Semver) => compare(a, b) > 0n,
  ),
];
