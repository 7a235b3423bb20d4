/** Resolves scalars as go-yaml does: with Go's number literals, and without sexagesimals. Timestamps stay strings. */
import { jsonInteger, jsonNumber } from "#lib/base/index.ts";
import type { YamlScalar } from "./nodes.ts";
import { YamlError } from "./text.ts";

/** The major version of go-yaml. Kubernetes uses v2, and Docker Compose behaves as v3. */
export type YamlDialect = "v2" | "v3";

export type ScalarValue = string | number | bigint | boolean | null;

/** Ignores unknown tags. Throws YamlError if the text does not fit a standard tag. */
export function resolveScalar({ text, tag, isPlain, start }: YamlScalar, dialect: YamlDialect): ScalarValue {
  if (tag === "") return isPlain ? resolvePlainScalar(text, dialect) : text;
  const shortTag = tag.replace(/^!<tag:yaml\.org,2002:(\w+)>$/, "!!$1");
  if (shortTag === "!!binary") return decodeBinary(text, start);
  const fits = tagChecks.get(shortTag);
  if (fits === undefined) return text;
  const value = resolvePlainScalar(text, dialect);
  if (!fits(value)) throw new YamlError(`cannot decode ${JSON.stringify(text.slice(0, 40))} as a ${shortTag}`, start);
  return value;
}

export function resolvePlainScalar(text: string, dialect: YamlDialect): ScalarValue {
  const keyword = keywords[dialect].get(text);
  if (keyword !== undefined) return keyword;
  // After a leading point, an underscore must be between two digits.
  if (text.startsWith(".")) return parseDecimal(text.replace(/(?<=\d)_(?=\d)/g, "")) ?? text;
  if (!/^[-+\d]/.test(text)) return text;
  const literal = text.replaceAll("_", "");
  return parseInteger(literal) ?? parseDecimal(literal) ?? text;
}

const tagChecks = new Map<string, (value: ScalarValue) => boolean>([
  ["!!null", (value) => value === null],
  ["!!bool", (value) => typeof value === "boolean"],
  ["!!int", (value) => typeof value === "bigint" || Number.isInteger(value)],
  ["!!float", (value) => typeof value === "bigint" || typeof value === "number"],
]);

const spellings = (value: ScalarValue, words: string) => words.split(" ").map((word) => [word, value] as const);

const coreKeywords = [
  ["", null] as const,
  ...spellings(null, "~ null Null NULL"),
  ...spellings(true, "true True TRUE"),
  ...spellings(false, "false False FALSE"),
  ...spellings(Infinity, ".inf .Inf .INF +.inf +.Inf +.INF"),
  ...spellings(-Infinity, "-.inf -.Inf -.INF"),
  ...spellings(Number.NaN, ".nan .NaN .NAN"),
];

const keywords: Record<YamlDialect, ReadonlyMap<string, ScalarValue>> = {
  v2: new Map([
    ...coreKeywords,
    ...spellings(true, "y Y yes Yes YES on On ON"),
    ...spellings(false, "n N no No NO off Off OFF"),
  ]),
  v3: new Map(coreKeywords),
};

/** Reads 0x1f, 0b11, 0o17, and 017, which is octal. Returns undefined unless the value fits an int64 or a uint64. */
function parseInteger(text: string): number | bigint | undefined {
  const match = /^([-+]?)(?:0o?([0-7]+)|(0x[\da-f]+|0b[01]+|0|[1-9]\d*))$/i.exec(text);
  if (!match) return undefined;
  const [, sign, octal, other] = match;
  const literal = other ?? `0o${octal}`;
  // BigInt is slow on very long literals.
  if (Number(literal) > 2 ** 64) return undefined;
  const value = sign === "-" ? -BigInt(literal) : BigInt(literal);
  const truncated = sign === "" ? BigInt.asUintN(64, value) : BigInt.asIntN(64, value);
  return truncated === value ? jsonInteger(value) : undefined;
}

/** Returns undefined beyond the range of a double. */
function parseDecimal(text: string): number | bigint | undefined {
  if (!/^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i.test(text)) return undefined;
  return Number.isFinite(Number(text)) ? jsonNumber(Number(text)) : undefined;
}

function decodeBinary(base64: string, offset: number): string {
  try {
    const bytes = Uint8Array.fromBase64(base64);
    return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  } catch {
    throw new YamlError("!!binary value contains invalid base64 data", offset);
  }
}
