/**
 * Parses the heads of HTTP/1.1 messages (RFC 9112 §2 to §5) into their start line and fields. The parser refuses what
 * two programs could read in two ways: bare line feeds, spaces before a colon, and folded lines. Each function throws
 * HttpError. `head.ts` and `upgrade.ts` interpret the fields.
 */
import { Cache } from "#lib/cache/index.ts";
import { type Header, HttpError } from "../message.ts";

export interface HeadLimits {
  readonly bytesMax: number;
  readonly headersMax: number;
}

interface ParsedHead {
  /** The sender speaks HTTP/1.0 or HTTP/1.1. */
  readonly minor: 0 | 1;
  /** The list has all fields in their order, with names in lower case. */
  readonly fields: readonly Header[];
}

export interface ParsedRequest extends ParsedHead {
  readonly method: string;
  readonly target: string;
}

export interface ParsedResponse extends ParsedHead {
  readonly status: number;
}

/** Returns the length of the head with its empty line, or undefined if the head is not complete. */
export function headLength(bytes: Uint8Array, { bytesMax }: HeadLimits): number | undefined {
  const end = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf("\r\n\r\n");
  if (end > bytesMax || (end < 0 && bytes.length > bytesMax + 3)) throw new HttpError(431, "the headers are too long");
  return end < 0 ? undefined : end + 4;
}

/** `bytes` holds exactly one head. */
export function parseRequestHead(bytes: Uint8Array, limits: HeadLimits): ParsedRequest {
  const lines = linesOf(bytes);
  const match = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+) ([!-~]+) HTTP\/1\.([01])$/.exec(lines.shift()!);
  if (match === null) throw new HttpError(400, "the request line is not valid");
  return { method: match[1]!, target: match[2]!, minor: match[3] === "1" ? 1 : 0, fields: fieldsOf(lines, limits) };
}

/** `bytes` holds exactly one head. */
export function parseResponseHead(bytes: Uint8Array, limits: HeadLimits): ParsedResponse {
  const lines = linesOf(bytes);
  const match = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: .*)?$/.exec(lines.shift()!);
  if (match === null) throw new HttpError(502, "the status line is not valid");
  return { status: Number(match[2]), minor: match[1] === "1" ? 1 : 0, fields: fieldsOf(lines, limits) };
}

/** `bytes` holds fields and the empty line, without a start line. */
export function parseFieldSection(bytes: Uint8Array, limits: HeadLimits): readonly Header[] {
  return fieldsOf(linesOf(bytes), limits);
}

function fieldsOf(lines: readonly string[], { headersMax }: HeadLimits): readonly Header[] {
  if (lines.length > headersMax) throw new HttpError(431, "there are too many headers");
  return lines.map(fieldOf);
}

function fieldOf(line: string): Header {
  const colon = line.indexOf(":");
  return [nameOf(line.slice(0, Math.max(colon, 0))), trimmed(line, colon + 1)];
}

function linesOf(bytes: Uint8Array): string[] {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length - 4).toString("latin1");
  const lines = text.split("\r\n");
  if (lines.some((line) => controls.test(line))) throw new HttpError(400, "a header has a control character");
  return lines;
}

// eslint-disable-next-line no-control-regex
const controls = /[\0-\x08\n-\x1f\x7f]/;
/** The cache has names in lower case, by their spelling on the wire. Most requests have the same few. */
const names = new Cache<string, string>({
  name: "header-names",
  bytesMax: 256 * 1024,
  ageMs: 10 * 60_000,
  bytesOf: (name) => name.length,
});

/** Returns the name in lower case. Throws if the name is not a token. */
const nameOf = (raw: string): string => names.getOrCreate(raw, lowerCaseToken);

function lowerCaseToken(raw: string): string {
  if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/.test(raw)) throw new HttpError(400, "the name of a header is not valid");
  return raw.toLowerCase();
}

function trimmed(line: string, start: number): string {
  let from = start;
  let to = line.length;
  const isBlank = (at: number): boolean => line.charCodeAt(at) === 32 || line.charCodeAt(at) === 9;
  while (from < to && isBlank(from)) from++;
  while (to > from && isBlank(to - 1)) to--;
  return line.slice(from, to);
}
