/**
 * Heads of HTTP/1.1 messages (RFC 9112). Whatever two programs could read in two ways is refused, because requests could
 * be smuggled past the rules of a proxy: bare line feeds, spaces before a colon, folded lines, repeated or contradicting
 * lengths. Pure.
 */
import type { Header } from "../http2/hpack.ts";
import { HttpError, type RequestHead, type ResponseHead } from "../message.ts";

export interface HeadLimits {
  readonly bytesMax: number;
  readonly headersMax: number;
}

export type Framing =
  | { readonly type: "none" }
  | { readonly type: "length"; readonly length: number }
  | { readonly type: "chunked" }
  /** Responses only. */
  | { readonly type: "untilClose" };

export interface ReceivedHead<Head> {
  readonly head: Head;
  /** Of the sender's version: HTTP/1.0 or 1.1. */
  readonly minor: 0 | 1;
  readonly framing: Framing;
  /** The connection can carry another exchange after this one. */
  readonly isKept: boolean;
  /** The client waits for `100 Continue` before it sends the body. */
  readonly expectsContinue: boolean;
}

/** Length of the head with its empty line. Undefined: it is not complete. */
export function headLength(bytes: Uint8Array, { bytesMax }: HeadLimits): number | undefined {
  const end = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf("\r\n\r\n");
  if (end > bytesMax || (end < 0 && bytes.length > bytesMax)) throw new HttpError(431, "the headers are too long");
  return end < 0 ? undefined : end + 4;
}

export function parseRequest(bytes: Uint8Array, limits: HeadLimits): ReceivedHead<RequestHead> {
  const [line = "", ...lines] = linesOf(bytes);
  const match = /^([!#$%&'*+.^_`|~0-9A-Za-z-]+) ([!-~]+) HTTP\/1\.([01])$/.exec(line);
  if (match === null) throw new HttpError(400, "the request line is not valid");
  const [, method = "", uri = "", minor] = match;
  const fields = parseFields(lines, limits);
  const framing = requestFraming(fields, minor!);
  const target = parseTarget(uri, method);
  // RFC 9112 §3.2.2: the host of an absolute address takes precedence.
  const authority = (target.authority ?? fields.host ?? "").toLowerCase();
  if (fields.hosts > 1 || (fields.hosts === 0 && minor === "1") || !isAuthority(authority)) {
    throw new HttpError(400, "the header Host is missing or not valid");
  }
  return {
    head: {
      method,
      authority,
      target: target.path,
      headers: fields.headers,
      hasBody: framing.type !== "none",
      upgrade: minor === "1" && fields.connection.has("upgrade") ? upgradeOf(fields) : undefined,
    },
    framing,
    minor: minor === "1" ? 1 : 0,
    isKept: minor === "1" ? !fields.connection.has("close") : fields.connection.has("keep-alive"),
    expectsContinue: minor === "1" && fields.expectsContinue,
  };
}

/** `method`: that of the request. */
export function parseResponse(bytes: Uint8Array, limits: HeadLimits, method: string): ReceivedHead<ResponseHead> {
  const [line = "", ...lines] = linesOf(bytes);
  const match = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: .*)?$/.exec(line);
  if (match === null) throw new HttpError(502, "the status line is not valid");
  const status = Number(match[2]);
  const fields = parseFields(lines, limits);
  const hasNone = method === "HEAD" || status < 200 || status === 204 || status === 304;
  const framing: Framing = hasNone ? { type: "none" } : (sentFraming(fields) ?? { type: "untilClose" });
  const isPersistent = match[1] === "1" ? !fields.connection.has("close") : fields.connection.has("keep-alive");
  return {
    head: {
      status,
      headers: fields.headers,
      hasBody: framing.type !== "none",
      upgrade: status === 101 ? fields.upgrade : undefined,
    },
    framing,
    minor: match[1] === "1" ? 1 : 0,
    isKept: isPersistent && framing.type !== "untilClose",
    expectsContinue: false,
  };
}

/** The fields behind the last chunk. */
export function parseTrailers(bytes: Uint8Array, limits: HeadLimits): readonly Header[] {
  return bytes.length === 0 ? [] : parseFields(linesOf(bytes), limits).headers;
}

interface Fields {
  readonly headers: Header[];
  /** Options of the header Connection, in lower case. */
  readonly connection: ReadonlySet<string>;
  readonly upgrade: string | undefined;
  readonly expectsContinue: boolean;
  readonly host: string | undefined;
  readonly hosts: number;
  readonly lengths: readonly string[];
  readonly transferEncodings: readonly string[];
}

/** Headers that concern one connection only (RFC 9110 §7.6.1). */
const ofConnection: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
  "te",
  "expect",
  "host",
  "http2-settings",
]);
const noOptions: ReadonlySet<string> = new Set();

function parseFields(lines: readonly string[], { headersMax }: HeadLimits): Fields {
  if (lines.length > headersMax) throw new HttpError(431, "there are too many headers");
  const headers: Header[] = [];
  const special = new Map<string, string[]>();
  for (const line of lines) {
    const colon = line.indexOf(":");
    const name = nameOf(line.slice(0, Math.max(colon, 0)));
    const value = trimmed(line, colon + 1);
    if (ofConnection.has(name)) special.set(name, [...(special.get(name) ?? []), value]);
    else headers.push([name, value]);
  }
  const lengths = headers.filter(([name]) => name === "content-length").map(([, value]) => value);
  const connection = special.has("connection") ? optionsOf(special.get("connection")!) : noOptions;
  const hosts = special.get("host") ?? [];
  return {
    headers: connection.size === 0 ? headers : headers.filter(([name]) => !connection.has(name)),
    connection,
    lengths,
    host: hosts[0],
    hosts: hosts.length,
    upgrade: special.get("upgrade")?.[0],
    expectsContinue: special.get("expect")?.[0]?.toLowerCase() === "100-continue",
    transferEncodings: special.get("transfer-encoding") ?? [],
  };
}

/** Headers that `Connection: NAME` must not remove. */
const optionsKept: ReadonlySet<string> = new Set(["content-length", "authorization", "cookie", "content-type"]);

function optionsOf(values: readonly string[]): ReadonlySet<string> {
  const options = values.flatMap((value) => value.split(",")).map((option) => option.trim().toLowerCase());
  return new Set(options.filter((option) => option !== "" && !optionsKept.has(option)));
}

/** With HTTP/2 in a tunnel, a client would get past the rules of a proxy, so this wish is ignored, as RFC 9113 allows. */
function upgradeOf({ upgrade = "" }: Fields): string | undefined {
  return /^[\w./-]+$/.test(upgrade) && !/^h2c?$/i.test(upgrade) ? upgrade : undefined;
}

function requestFraming(fields: Fields, minor: string): Framing {
  if (minor === "0" && fields.transferEncodings.length > 0) {
    throw new HttpError(400, "HTTP/1.0 has no Transfer-Encoding");
  }
  return sentFraming(fields) ?? { type: "none" };
}

function sentFraming({ lengths, transferEncodings }: Fields): Framing | undefined {
  if (transferEncodings.length > 0) {
    if (lengths.length > 0) throw new HttpError(400, "the message has a Content-Length and a Transfer-Encoding");
    if (transferEncodings.length === 1 && transferEncodings[0]!.toLowerCase() === "chunked") return { type: "chunked" };
    throw new HttpError(501, "the only transfer encoding is chunked");
  }
  const [length] = lengths;
  if (length === undefined) return undefined;
  if (lengths.length > 1 || !/^\d{1,15}$/.test(length)) throw new HttpError(400, "the Content-Length is not valid");
  return length === "0" ? { type: "none" } : { type: "length", length: Number(length) };
}

function parseTarget(uri: string, method: string): { readonly authority?: string; readonly path: string } {
  if (uri.startsWith("/")) return { path: uri };
  if (uri === "*" && method === "OPTIONS") return { path: uri };
  const match = /^https?:\/\/([^/?#]+)([/?].*)?$/i.exec(uri);
  if (match === null) throw new HttpError(400, "the address of the request is not valid");
  const [, authority = "", path = "/"] = match;
  return { authority, path: path.startsWith("/") ? path : `/${path}` };
}

/** A host name, an IPv4 or IPv6 address, with or without a port. Empty for HTTP/1.0. */
export function isAuthority(text: string): boolean {
  return text.length <= 300 && /^([a-z0-9_.-]*|\[[0-9a-f:.]+\])(:\d{1,5})?$/i.test(text);
}

function linesOf(bytes: Uint8Array): string[] {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length - 4).toString("latin1");
  const lines = text.split("\r\n");
  if (lines.some((line) => controls.test(line))) throw new HttpError(400, "a header has a control character");
  return lines;
}

// eslint-disable-next-line no-control-regex
const controls = /[\0-\x08\n-\x1f\x7f]/;
const names = new Map<string, string>();
const namesMax = 1_000;

/** In lower case. Throws if it is not a token. */
function nameOf(raw: string): string {
  const known = names.get(raw);
  if (known !== undefined) return known;
  if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/.test(raw)) throw new HttpError(400, "the name of a header is not valid");
  const name = raw.toLowerCase();
  if (names.size < namesMax && raw.length < 64) names.set(raw, name);
  return name;
}

function trimmed(line: string, start: number): string {
  let from = start;
  let to = line.length;
  const isBlank = (at: number): boolean => line.charCodeAt(at) === 32 || line.charCodeAt(at) === 9;
  while (from < to && isBlank(from)) from++;
  while (to > from && isBlank(to - 1)) to--;
  return line.slice(from, to);
}
