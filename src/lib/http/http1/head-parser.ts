/**
 * Parses HTTP/1.1 message heads (RFC 9112 §2 to §5) into a start line and fields. Ambiguous input is rejected with
 * HttpError: bare line feeds, spaces before a colon, and folded lines. `head.ts` and `upgrade.ts` interpret the fields.
 */
import { type Header, HttpError } from "../message.ts";

export interface HeadLimits {
  readonly bytesMax: number;
  readonly headersMax: number;
}

interface ParsedHead {
  /** Minor version: HTTP/1.0 or HTTP/1.1. */
  readonly minor: 0 | 1;
  /** All fields in order, with lowercase names. */
  readonly fields: readonly Header[];
}

export interface ParsedRequest extends ParsedHead {
  readonly method: string;
  readonly target: string;
}

export interface ParsedResponse extends ParsedHead {
  readonly status: number;
}

const CR = 13;
const LF = 10;
const SPACE = 32;
const TAB = 9;
const COLON = 58;

/** Returns the length of the head with its empty line, or undefined if the head is not complete. */
export function headLength(bytes: Uint8Array, { bytesMax }: HeadLimits): number | undefined {
  const last = Math.min(bytes.length, bytesMax + 4) - 1;
  for (let at = 3; at <= last;) {
    const byte = bytes[at]!;
    if (byte === LF && bytes[at - 1] === CR && bytes[at - 2] === LF && bytes[at - 3] === CR) return at + 1;
    // Unless this byte is CR or LF, the terminating CRLFCRLF cannot end within the next three bytes.
    at += byte === LF || byte === CR ? 1 : 4;
  }
  if (bytes.length > bytesMax + 3) throw new HttpError(431, "the headers are too long");
  return undefined;
}

/**
 * Like `headLength`, but a line may also end in a bare LF (RFC 9112 §2.2), as in the output of CGI scripts. In that case,
 * `normalized` is the head with CRLF.
 */
export function findResponseHead(
  bytes: Uint8Array,
  { bytesMax }: HeadLimits,
): { readonly length: number; readonly normalized: Uint8Array | undefined } | undefined {
  let hasBareLineFeed = false;
  for (let at = bytes.indexOf(LF); at !== -1 && at < bytesMax + 4; at = bytes.indexOf(LF, at + 1)) {
    const isBare = bytes[at - 1] !== CR;
    hasBareLineFeed ||= isBare;
    if (bytes[at - (isBare ? 1 : 2)] !== LF) continue;
    const length = at + 1;
    if (!hasBareLineFeed) return { length, normalized: undefined };
    return { length, normalized: Buffer.from(latin1Of(bytes, length).replace(/\r?\n/g, "\r\n"), "latin1") };
  }
  if (bytes.length > bytesMax + 3) throw new HttpError(431, "the headers are too long");
  return undefined;
}

/** The first `length` bytes are exactly one head. */
export function parseRequestHead(bytes: Uint8Array, length: number, limits: HeadLimits): ParsedRequest {
  const text = latin1Of(bytes, length);
  const methodEnd = skip(bytes, 0, token);
  const targetEnd = skip(bytes, methodEnd + 1, inTarget);
  const minor = minorAt(text, targetEnd + 1);
  const hasParts =
    methodEnd > 0 && bytes[methodEnd] === SPACE && targetEnd > methodEnd + 1 && bytes[targetEnd] === SPACE;
  if (!hasParts || minor === undefined || !isLineEnd(bytes, targetEnd + 9)) {
    throw new HttpError(400, "the request line is not valid");
  }
  const method = methodEnd === 3 && text.startsWith("GET") ? "GET" : text.slice(0, methodEnd);
  return {
    method,
    target: text.slice(methodEnd + 1, targetEnd),
    minor,
    fields: fieldsOf(bytes, text, targetEnd + 11, limits),
  };
}

/** The first `length` bytes are exactly one head. */
export function parseResponseHead(bytes: Uint8Array, length: number, limits: HeadLimits): ParsedResponse {
  const text = latin1Of(bytes, length);
  const minor = minorAt(text, 0);
  const end = skip(bytes, 12, inValue);
  const status = bytes[9]! * 100 + bytes[10]! * 10 + bytes[11]! - 111 * 48;
  const hasParts = bytes[8] === SPACE && skip(bytes, 9, digit) === 12 && (end === 12 || bytes[12] === SPACE);
  if (!hasParts || minor === undefined || status < 100 || !isLineEnd(bytes, end)) {
    throw new HttpError(502, "the status line is not valid");
  }
  return { status, minor, fields: fieldsOf(bytes, text, end + 2, limits) };
}

/** `bytes` holds fields and the empty line, without a start line. */
export function parseFieldSection(bytes: Uint8Array, limits: HeadLimits): readonly Header[] {
  return fieldsOf(bytes, latin1Of(bytes, bytes.length), 0, limits);
}

/** `text` is the head in `bytes`, decoded as Latin-1. */
function fieldsOf(bytes: Uint8Array, text: string, start: number, { headersMax }: HeadLimits): readonly Header[] {
  const fields: Header[] = [];
  for (let at = start; at < text.length - 2;) {
    const colon = skip(bytes, at, token);
    if (colon === at || bytes[colon] !== COLON) throw new HttpError(400, "the name of a header is not valid");
    const from = skip(bytes, colon + 1, blank);
    const end = skip(bytes, from, inValue);
    if (!isLineEnd(bytes, end)) throw new HttpError(400, "a header has a control character");
    let to = end;
    while (to > from && kinds[bytes[to - 1]!]! & blank) to--;
    const name = usualNameAt(bytes, at, colon) ?? text.slice(at, colon).toLowerCase();
    if (fields.push([name, text.slice(from, to)]) > headersMax) throw new HttpError(431, "there are too many headers");
    at = end + 2;
  }
  return fields;
}

// Character classes, as bits in `kinds`.
const token = 1;
const inTarget = 2;
const inValue = 4;
const blank = 8;
const digit = 16;
const kinds = Uint8Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  const isBlank = byte === SPACE || byte === TAB;
  const isVisible = byte > SPACE && byte < 127;
  return (
    (/[!#$%&'*+.^_`|~0-9A-Za-z-]/.test(character) ? token : 0) |
    (isVisible || byte >= 0x80 ? inTarget : 0) |
    (isVisible || isBlank || byte > 127 ? inValue : 0) |
    (isBlank ? blank : 0) |
    (/\d/.test(character) ? digit : 0)
  );
});

/**
 * Returns the index of the first byte from `start` that is not in the character class `kind`. CR and LF are in no
 * class.
 */
function skip(bytes: Uint8Array, start: number, kind: number): number {
  let at = start;
  while (at < bytes.length && kinds[bytes[at]!]! & kind) at++;
  return at;
}

const isLineEnd = (bytes: Uint8Array, at: number): boolean => bytes[at] === CR && bytes[at + 1] === LF;

const minorAt = (text: string, at: number): 0 | 1 | undefined =>
  text.startsWith("HTTP/1.1", at) ? 1 : text.startsWith("HTTP/1.0", at) ? 0 : undefined;

/**
 * Decodes without creating a view of the socket's bytes. Creating a view would make the JavaScript engine first copy
 * the bytes off its heap.
 */
const latin1Of = (bytes: Uint8Array, length: number): string =>
  Buffer.prototype.toString.call(bytes, "latin1", 0, length);

/** Interned common header names, indexed by length. They need no allocation and compare faster. */
const usualNames = Object.groupBy(
  `host date etag vary accept cookie origin server referer location connection set-cookie user-agent content-type
  authorization cache-control last-modified content-length accept-encoding accept-language transfer-encoding`.split(
    /\s+/,
  ),
  ({ length }) => length,
);

function usualNameAt(bytes: Uint8Array, from: number, to: number): string | undefined {
  for (const name of usualNames[to - from] ?? []) {
    let at = from;
    // Setting bit 32 lowercases a letter. It maps no other token character to a letter or a dash.
    while (at < to && (bytes[at]! | 32) === name.charCodeAt(at - from)) at++;
    if (at === to) return name;
  }
  return undefined;
}
