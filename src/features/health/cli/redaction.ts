/**
 * Redacts secrets from the `agent support` archive, in three steps
 * (docs/internals/diagnostics.md#redaction-in-support-archives):
 *
 * 1. Remove every text from objects that `harmless.ts` does not declare harmless.
 * 2. Remove every occurrence of those values from messages and logs.
 * 3. Remove anything that looks like a credential from all text.
 */
import { formatKillMessage, killCauseOf } from "#api/kubun/index.ts";
import { isJsonObject } from "#lib/base/index.ts";
import { harmlessAnnotations, harmlessEventReasons, harmlessFields, harmlessLabels } from "./harmless.ts";

const removed = "[removed]";

/** Users choose the keys of these maps, so a key says nothing about its value. */
const freeFields = new Set([
  "data",
  "stringData",
  "binaryData",
  "annotations",
  "userAnnotations",
  "volumeAttributes",
  "options",
  "parameters",
]);
const labelFields = new Set(["labels", "matchLabels", "selector", "nodeSelector"]);
const messageFields = new Set(["message", "note", "problem", "detail", "remedy"]);

/** Shorter values are words such as `true` and `8080`, and would erase too much. */
const valueLengthMin = 6;
/** Longer values are remembered in pieces. That finds truncated copies, and bounds the time of a search. */
const pieceLength = 32;

/** The first capture group of a match is kept. */
const credentials: readonly RegExp[] = [
  /()-----BEGIN [A-Z ]*PRIVATE KEY-----[^]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/g,
  // JSON Web Tokens, join tokens, and bootstrap tokens. Requiring the dot of a JWT would take quadratic time.
  /()\b(?:eyJ[\w-]{8}[\w.-]*|kubun1\.[\w.-]+|[a-z0-9]{6}\.[a-z0-9]{16}\b)/g,
  /\b(Bearer |Basic )[\w.~+/=-]{8,}/g,
  // The user info and query of a URL.
  /(:\/\/)[^\s/@"]+(?=@)/g,
  /(:\/\/)[^\s/:"]{0,200}:[^\s"]{1,500}(?=@(?!sha256:))/g,
  /(:\/\/[^\s?"]{1,500}\?)[^\s"]+/g,
  /((?:token|password|passwd|secret|api[-_]?key|access[-_]?key|key-data)\\?"?(?:=|: ?)\\?"?|--(?:token|password) )[^\s"\\]+/gi,
];

type Span = readonly [start: number, end: number];

/** Locates a value, which is `parent[key]` or an element of it. `field` is the key under which `parent` was found. */
interface Position {
  readonly key: string;
  readonly field: string;
  readonly parent: Readonly<Record<string, unknown>>;
}

export class Redactor {
  readonly #pieces = new Set<string>();
  /** The lengths of the pieces, by prefix, longest first. */
  readonly #lengths = new Map<string, number[]>();
  /** Equal label values get the same alias, so that selectors still match. */
  readonly #aliases = new Map<string, string>();

  /**
   * Returns a copy with only the harmless texts, and remembers the others. Call it on all objects before
   * calling `text`.
   */
  withoutValues<T>(object: T): T {
    return this.#walk(object, { key: "", field: "", parent: {} }) as T;
  }

  /** Returns a copy with `text` applied to messages and `withoutCredentials` to all other strings. */
  withoutTraces<T>(value: T): T {
    const replace = (key: string, each: unknown) =>
      typeof each !== "string" ? each : messageFields.has(key) ? this.text(each) : withoutCredentials(each);
    return JSON.parse(JSON.stringify(value, replace)) as T;
  }

  /**
   * Redacts remembered values and credentials. Finds all matches before replacing any, because one replacement could
   * hide an overlapping match.
   */
  text(text: string): string {
    const spans: [start: number, end: number][] = [];
    for (let at = 0; at <= text.length - valueLengthMin; at += 1) {
      const lengths = this.#lengths.get(text.slice(at, at + valueLengthMin));
      const length = lengths?.find((each) => this.#pieces.has(text.slice(at, at + each)));
      if (length === undefined) continue;
      const last = spans.at(-1);
      if (last && at < last[1]) last[1] = Math.max(last[1], at + length);
      else spans.push([at, at + length]);
    }
    return withoutSpans(text, [...credentialsIn(text), ...spans]);
  }

  #walk(value: unknown, position: Position): unknown {
    if (typeof value === "string") return value && this.#keptPartOf(value, position);
    if (Array.isArray(value)) return value.map((each) => this.#walk(each, position));
    if (!isJsonObject(value)) return value;
    const entries = Object.entries(value)
      .filter(([key]) => key !== "managedFields" || position.key !== "metadata")
      .map(([key, each]) => [key, this.#walk(each, { key, field: position.key, parent: value })]);
    return Object.fromEntries(entries);
  }

  #keptPartOf(text: string, { key, field, parent }: Position): string {
    if (field === "annotations" && harmlessAnnotations.has(key)) return text;
    // This annotation is a copy of the object, so its names and images would be remembered as secrets.
    if (field === "annotations" && key.endsWith("/last-applied-configuration")) return removed;
    if (field === "data" || field === "binaryData") this.#rememberDecoded(text);
    if (freeFields.has(field)) return this.#remove(text);

    if (labelFields.has(field)) return this.#labelValue(key, text);
    // Selector expressions, taints and tolerations.
    if (["value", "values"].includes(key) && typeof parent["key"] === "string")
      return this.#labelValue(parent["key"], text);
    if (key === "message") return keptMessageOf(text, field, parent);
    return [key, `${field}.${key}`, `${field}.*`].some((each) => harmlessFields.has(each)) ? text : this.#remove(text);
  }

  #labelValue(key: string, text: string): string {
    return harmlessLabels.has(key) ? text : this.#aliases.getOrInsert(text, `hidden-${this.#aliases.size + 1}`);
  }

  #remove(text: string): string {
    // Also remember each line and each assigned value, as in `--password=x`, a config file or a script.
    for (const part of [...text.split("\n"), ...(text.match(/(?<=[=:] ?["']?)[^\s"',;@]+/g) ?? [])])
      this.#remember(part.trim());
    return removed;
  }

  /** Secret data is base64-encoded. */
  #rememberDecoded(text: string): void {
    if (/^[A-Za-z0-9+/]+=*$/.test(text)) this.#remove(Buffer.from(text, "base64").toString());
  }

  #remember(text: string): void {
    if (text.length < valueLengthMin) return;
    // The pieces overlap, so that their matches merge.
    for (let at = 0; at < text.length; at += pieceLength - 1) {
      const piece = text.slice(0, at + pieceLength).slice(-pieceLength);
      this.#pieces.add(piece);
      const lengths = this.#lengths.getOrInsert(piece.slice(0, valueLengthMin), []);
      if (lengths.includes(piece.length)) continue;
      lengths.push(piece.length);
      lengths.sort((a, b) => b - a);
    }
  }
}

function keptMessageOf(text: string, field: string, { reason, type, involvedObject }: Position["parent"]): string {
  const killCause = killCauseOf({ message: text });
  if (killCause) return formatKillMessage(killCause);
  if (involvedObject && !harmlessEventReasons.has(String(reason))) return removed;
  // The conditions that operators add have their own domain.
  if (field === "conditions" && /(?<!kubun\.dev)\//.test(String(type))) return removed;
  // Termination messages and the output of probes and hooks are written by containers.
  if ((field === "terminated" && reason !== "StartError") || /Hook/.test(String(reason))) return removed;
  if (reason !== "Unhealthy") return text;
  return /^\w+ probe \w+(: (dial tcp [\w.:[\] ]+|HTTP probe failed with statuscode: \d+))?/.exec(text)?.[0] ?? removed;
}

export const withoutCredentials = (text: string): string => withoutSpans(text, credentialsIn(text));

function credentialsIn(text: string): Span[] {
  const spanOf = ({ index, 0: whole, 1: kept = "" }: RegExpExecArray): Span => [
    index + kept.length,
    index + whole.length,
  ];
  return credentials.flatMap((pattern) => Array.from(text.matchAll(pattern), spanOf));
}

function withoutSpans(text: string, spans: readonly Span[]): string {
  let result = "";
  let keptFrom = 0;
  for (const [start, end] of spans.toSorted((a, b) => a[0] - b[0])) {
    if (start >= keptFrom) result += text.slice(keptFrom, start) + removed;
    keptFrom = Math.max(keptFrom, end);
  }
  return result + text.slice(keptFrom);
}
