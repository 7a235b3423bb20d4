/**
 * Interprets the heads of HTTP/1.1 messages (RFC 9112): the target, the framing of the body, and the hop-by-hop
 * headers. Repeated or contradicting lengths are refused, because requests could be smuggled past the rules of a proxy
 * with them.
 */
import { type Header, HttpError, type RequestHead, type ResponseHead } from "../message.ts";
import { type HeadLimits, parseFieldSection, parseRequestHead, parseResponseHead } from "./head-parser.ts";

export type Framing =
  | { readonly type: "none" }
  | { readonly type: "length"; readonly length: number }
  | { readonly type: "chunked" }
  /** Only responses have this framing. */
  | { readonly type: "untilClose" };

export interface ReceivedHead<Head> {
  readonly head: Head;
  /** The sender speaks HTTP/1.0 or HTTP/1.1. */
  readonly minor: 0 | 1;
  readonly framing: Framing;
  /** The connection can carry another exchange after this one. */
  readonly isKept: boolean;
}

export function parseRequest(bytes: Uint8Array, limits: HeadLimits): ReceivedHead<RequestHead> {
  const { method, target: uri, minor, fields: received } = parseRequestHead(bytes, limits);
  const fields = sortFields(received);
  const framing = requestFraming(fields, minor);
  const target = parseTarget(uri, method);
  // RFC 9112 §3.2.2: the host of an absolute address takes precedence.
  const authority = (target.authority ?? fields.host ?? "").toLowerCase();
  if (fields.hosts > 1 || (fields.hosts === 0 && minor === 1) || !isAuthority(authority)) {
    throw new HttpError(400, "the header Host is missing or not valid");
  }
  return {
    head: {
      method,
      authority,
      target: target.path,
      headers: fields.headers,
      hasBody: framing.type !== "none",
      upgrade: minor === 1 && fields.connection.has("upgrade") ? upgradeOf(fields) : undefined,
      expectsContinue: minor === 1 && fields.expectsContinue && framing.type !== "none" ? true : undefined,
    },
    framing,
    minor,
    isKept: minor === 1 ? !fields.connection.has("close") : fields.connection.has("keep-alive"),
  };
}

/** `method` is the method of the request. */
export function parseResponse(bytes: Uint8Array, limits: HeadLimits, method: string): ReceivedHead<ResponseHead> {
  const { status, minor, fields: received } = parseResponseHead(bytes, limits);
  const fields = sortFields(received);
  const hasNone = method === "HEAD" || status < 200 || status === 204 || status === 304;
  const framing: Framing = hasNone ? { type: "none" } : (sentFraming(fields) ?? { type: "untilClose" });
  const isPersistent = minor === 1 ? !fields.connection.has("close") : fields.connection.has("keep-alive");
  return {
    head: {
      status,
      headers: fields.headers,
      hasBody: framing.type !== "none",
      upgrade: status === 101 ? fields.upgrade : undefined,
    },
    framing,
    minor,
    isKept: isPersistent && framing.type !== "untilClose",
  };
}

/** Parses the fields that follow the last chunk. */
export function parseTrailers(bytes: Uint8Array, limits: HeadLimits): readonly Header[] {
  return bytes.length === 0 ? [] : sortFields(parseFieldSection(bytes, limits)).headers;
}

interface Fields {
  readonly headers: Header[];
  /** The set has the options of the header Connection, in lower case. */
  readonly connection: ReadonlySet<string>;
  readonly upgrade: string | undefined;
  readonly expectsContinue: boolean;
  readonly host: string | undefined;
  readonly hosts: number;
  readonly lengths: readonly string[];
  readonly transferEncodings: readonly string[];
}

/** These headers concern one connection only (RFC 9110 §7.6.1). */
const hopByHop: ReadonlySet<string> = new Set([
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

/** Separates the hop-by-hop headers from those that are passed on. */
function sortFields(fields: readonly Header[]): Fields {
  const headers: Header[] = [];
  const lengths: string[] = [];
  const special: Partial<Record<string, string[]>> = {};
  for (const field of fields) {
    const name = field[0];
    if (hopByHop.has(name)) (special[name] ??= []).push(field[1]);
    else headers.push(field);
    if (name === "content-length") lengths.push(field[1]);
  }
  const connection = special["connection"] ? optionsOf(special["connection"]) : noOptions;
  return {
    headers: connection.size === 0 ? headers : headers.filter(([name]) => !connection.has(name)),
    connection,
    lengths,
    host: special["host"]?.[0],
    hosts: special["host"]?.length ?? 0,
    upgrade: special["upgrade"]?.[0],
    expectsContinue: special["expect"]?.[0]?.toLowerCase() === "100-continue",
    transferEncodings: special["transfer-encoding"] ?? [],
  };
}

/** `Connection: NAME` must not remove these headers. */
const optionsKept: ReadonlySet<string> = new Set(["content-length", "authorization", "cookie", "content-type"]);

function optionsOf(values: readonly string[]): ReadonlySet<string> {
  const options = values.flatMap((value) => value.split(",")).map((option) => option.trim().toLowerCase());
  return new Set(options.filter((option) => option !== "" && !optionsKept.has(option)));
}

/**
 * With HTTP/2 in a tunnel, a client would get past the rules of a proxy, so this wish is ignored, as RFC 9113 allows.
 */
function upgradeOf({ upgrade = "" }: Fields): string | undefined {
  return /^[\w./-]+$/.test(upgrade) && !/^h2c?$/i.test(upgrade) ? upgrade : undefined;
}

function requestFraming(fields: Fields, minor: 0 | 1): Framing {
  if (minor === 0 && fields.transferEncodings.length > 0) {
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
  if (method === "CONNECT") throw new HttpError(405, "this server opens no tunnels");
  if (uri.startsWith("/")) return { path: uri };
  if (uri === "*" && method === "OPTIONS") return { path: uri };
  const match = /^https?:\/\/([^/?#]+)([/?].*)?$/i.exec(uri);
  if (match === null) throw new HttpError(400, "the address of the request is not valid");
  const [, authority = "", path = "/"] = match;
  return { authority, path: path.startsWith("/") ? path : `/${path}` };
}

/** An authority is a host name or an IP address, with or without a port. It may be empty with HTTP/1.0. */
export function isAuthority(text: string): boolean {
  return text.length <= 300 && /^([a-z0-9_.-]*|\[[0-9a-f:.]+\])(:\d{1,5})?$/i.test(text);
}
