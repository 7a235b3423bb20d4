/**
 * Redacts secrets from the `agent support` archive, in three steps (docs/decisions/0073):
 *
 * 1. Remove the values of fields that can hold a secret.
 * 2. Remove every occurrence of those values from messages and logs.
 * 3. Remove anything that looks like a credential from all text.
 */
import { formatKillMessage, killCauseOf } from "#api/kubun/index.ts";
import { isJsonObject } from "#lib/base/index.ts";

const removed = "[removed]";

/** Free-form fields. Their values are removed and their keys are kept. */
const freeFields = new Set([
  "data",
  "stringData",
  "binaryData",
  "command",
  "args",
  "annotations",
  "volumeAttributes",
  "options",
  "parameters",
  "mountOptions",
  "repository",
  "caBundle",
]);
/** These fields are lists of `{ name, value }`. */
const namedValues = new Set(["env", "httpHeaders"]);
const harmlessAnnotations =
  /^(deployment\.kubernetes\.io\/|(pv|volume|volumes|storageclass|ingressclass)\.kubernetes\.io\/|kubun\.dev\/(?!acme-)|kubernetes\.io\/(config\.(mirror|source)|service-account\.name)$)/;

/** Shorter values are words such as `true` and `8080`, and would erase too much. */
const valueLengthMin = 6;

/** The first capture group of a match is kept. */
const credentials: readonly RegExp[] = [
  /()-----BEGIN [A-Z ]*PRIVATE KEY-----[^]*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)/g,
  // JSON Web Tokens, join tokens, and bootstrap tokens.
  /()\b(?:eyJ[\w-]{8,}\.[\w.-]*|kubun1\.[\w.-]+|[a-z0-9]{6}\.[a-z0-9]{16}\b)/g,
  /\b(Bearer |Basic )[\w.~+/=-]{8,}/g,
  // The user info and query of a URL.
  /(:\/\/)[^\s/@"]+(?=@)/g,
  /(:\/\/[^\s?"]{1,500}\?)[^\s"]+/g,
  /((?:token|password|passwd|secret|api[-_]?key|access[-_]?key|key-data)\\?"?(?:=|: ?)\\?"?|--(?:token|password) )[^\s"\\]+/gi,
];

type Span = readonly [start: number, end: number];

export class Redactor {
  /** Removed values, indexed by prefix. */
  readonly #values = new Map<string, Set<string>>();

  /**
   * Returns a copy without the values of free-form fields, and remembers those values. Call it on all objects before
   * calling `text`.
   */
  withoutValues<T>(object: T): T {
    return this.#walk(object, "", false) as T;
  }

  /** Returns a copy with `text` applied to messages and `withoutCredentials` to all other strings. */
  withoutTraces<T>(value: T): T {
    const replace = (key: string, each: unknown) =>
      typeof each !== "string"
        ? each
        : ["message", "note", "problem"].includes(key)
          ? this.text(each)
          : withoutCredentials(each);
    return JSON.parse(JSON.stringify(value, replace)) as T;
  }

  /**
   * Redacts remembered values and credentials. Finds all matches before replacing any, because one replacement could
   * hide an overlapping match.
   */
  text(text: string): string {
    const spans = credentialsIn(text);
    for (let at = 0; at <= text.length - valueLengthMin; at += 1) {
      for (const value of this.#values.get(text.slice(at, at + valueLengthMin)) ?? []) {
        if (text.startsWith(value, at)) spans.push([at, at + value.length]);
      }
    }
    return withoutSpans(text, spans);
  }

  #walk(value: unknown, field: string, isFree: boolean): unknown {
    if (Array.isArray(value)) return value.map((each) => this.#walk(each, field, isFree));
    if (!isJsonObject(value)) return isFree ? this.#remove(String(value)) : value;
    const entries = Object.entries(value).flatMap(([key, each]) => {
      if (key === "managedFields" && field === "metadata") return [];
      if (field === "annotations" && harmlessAnnotations.test(key)) return [[key, each]];
      // This annotation is a copy of the object, so its names and images would be remembered as secrets.
      if (field === "annotations" && key.endsWith("/last-applied-configuration")) return [[key, removed]];
      if (field === "data" && typeof each === "string") this.#rememberDecoded(each);
      if (typeof each === "string" && !isFree) return [[key, this.#keptPartOf(each, key, field, value)]];
      return [[key, this.#walk(each, key, isFree || freeFields.has(key))]];
    });
    return Object.fromEntries(entries);
  }

  /** Redacts the string `text`, which is `parent[key]`. `field` is the key under which `parent` was found. */
  #keptPartOf(text: string, key: string, field: string, parent: Readonly<Record<string, unknown>>): string {
    if (freeFields.has(key) || (key === "value" && namedValues.has(field))) return this.#remove(text);
    if (key === "path" && field === "httpGet") return text.replace(/(?<=\?).*/s, (query) => this.#remove(query));
    if (key !== "message") return text;
    // Termination messages and the output of probes and hooks are written by containers.
    const { reason } = parent;
    const killCause = killCauseOf({ message: text });
    if (killCause) return formatKillMessage(killCause);
    if ((field === "terminated" && reason !== "StartError") || /Hook|ProbeWarning/.test(String(reason))) return removed;
    if (reason !== "Unhealthy") return text;
    return (
      /^\w+ probe \w+(: (dial tcp [\w.:[\] ]+|HTTP probe failed with statuscode: \d+))?/.exec(text)?.[0] ?? removed
    );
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
    const start = text.slice(0, valueLengthMin);
    this.#values.set(start, (this.#values.get(start) ?? new Set()).add(text));
  }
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
