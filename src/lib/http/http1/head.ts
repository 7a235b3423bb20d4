/**
 * Interprets HTTP/1.1 message heads (RFC 9112): the target, body framing and hop-by-hop headers. Duplicate or
 * conflicting lengths are rejected, because they enable request smuggling.
 */
import { type Header, HttpError, type RequestHead, type ResponseHead } from "../message.ts";
import { type HeadLimits, parseFieldSection, parseRequestHead, parseResponseHead } from "./head-parser.ts";

export type Framing =
  | { readonly type: "none" }
  | { readonly type: "length"; readonly length: number }
  | { readonly type: "chunked" }
  /** Responses only. */
  | { readonly type: "untilClose" };

export interface ReceivedHead<Head> {
  readonly head: Head;
  /** Minor version: HTTP/1.0 or HTTP/1.1. */
  readonly minor: 0 | 1;
  readonly framing: Framing;
  /** Whether the connection can be reused after this exchange. */
  readonly isKept: boolean;
}

/** The first `length` bytes are exactly one head. */
export function parseRequest(bytes: Uint8Array, length: number, limits: HeadLimits): ReceivedHead<RequestHead> {
  const { method, target: uri, minor, fields: received } = parseRequestHead(bytes, length, limits);
  const fields = sortFields(received);
  const framing = requestFraming(fields, minor);
  const target = parseTarget(escapeTarget(uri), method);
  // RFC 9112 §3.2.2: the host in an absolute-form target overrides the Host header.
  const authority = (target.authority ?? fields.host ?? "").toLowerCase();
  if (fields.hosts > 1 || (fields.hosts === 0 && minor === 1) || !isAuthority(authority)) {
    throw new HttpError(400, "the Host header is missing or not valid");
  }
  return {
    head: {
      method,
      authority,
      target: target.path,
      headers: fields.headers,
      hasBody: framing.type !== "none",
      // Some servers skip the body of an upgrade request, and would read it as the next request.
      upgrade:
        minor === 1 && framing.type === "none" && fields.connection.has("upgrade") ? upgradeOf(fields) : undefined,
      expectsContinue: minor === 1 && fields.expectsContinue && framing.type !== "none" ? true : undefined,
    },
    framing,
    minor,
    isKept: minor === 1 ? !fields.connection.has("close") : fields.connection.has("keep-alive"),
  };
}

/** `method` is the request's method. */
export function parseResponse(
  bytes: Uint8Array,
  length: number,
  limits: HeadLimits,
  method: string,
): ReceivedHead<ResponseHead> {
  const { status, minor, fields: received } = parseResponseHead(bytes, length, limits);
  const fields = sortFields(received);
  const hasNone = method === "HEAD" || status < 200 || status === 204 || status === 304;
  const framing: Framing = hasNone ? { type: "none" } : (sentFraming(fields) ?? { type: "untilClose" });
  // Some servers send the application's body even where none is allowed. It would be read as the next response.
  const mayHaveStrayBody = hasNone && (method === "HEAD" || (fields.transferEncoding ?? fields.length ?? "0") !== "0");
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
    isKept: isPersistent && !mayHaveStrayBody && framing.type !== "untilClose",
  };
}

/** Parses the fields that follow the last chunk. */
export function parseTrailers(bytes: Uint8Array, limits: HeadLimits): readonly Header[] {
  return bytes.length === 0 ? [] : sortFields(parseFieldSection(bytes, limits)).headers;
}

interface Fields {
  headers: Header[];
  /** Lowercase options from the Connection header. */
  connection: ReadonlySet<string>;
  upgrade: string | undefined;
  expectsContinue: boolean;
  host: string | undefined;
  hosts: number;
  /** Repeated values of these two headers are joined with commas, which makes them invalid. */
  length: string | undefined;
  transferEncoding: string | undefined;
}

const noOptions: ReadonlySet<string> = new Set();
const keepAlive: ReadonlySet<string> = new Set(["keep-alive"]);

const joined = (earlier: string | undefined, value: string): string =>
  earlier === undefined ? value : `${earlier},${value}`;

/** Separates hop-by-hop headers (RFC 9110 §7.6.1) from those that are forwarded. */
function sortFields(received: readonly Header[]): Fields {
  const fields: Fields = {
    headers: [],
    connection: noOptions,
    upgrade: undefined,
    expectsContinue: false,
    host: undefined,
    hosts: 0,
    length: undefined,
    transferEncoding: undefined,
  };
  let connection: string | undefined;
  for (const field of received) {
    const value = field[1];
    switch (field[0]) {
      case "host":
        if (fields.hosts++ === 0) fields.host = value;
        break;
      case "connection":
        connection = joined(connection, value);
        break;
      case "transfer-encoding":
        fields.transferEncoding = joined(fields.transferEncoding, value);
        break;
      case "upgrade":
        fields.upgrade ??= value;
        break;
      case "expect":
        fields.expectsContinue ||= value.toLowerCase() === "100-continue";
        break;
      case "keep-alive":
      case "proxy-connection":
      case "te":
      case "http2-settings":
        break;
      case "content-length":
        fields.length = joined(fields.length, value);
        fields.headers.push(field);
        break;
      default:
        fields.headers.push(field);
    }
  }
  if (connection === "keep-alive") fields.connection = keepAlive;
  else if (connection !== undefined) {
    fields.connection = optionsOf(connection);
    fields.headers = fields.headers.filter(([name]) => !fields.connection.has(name));
  }
  return fields;
}

/** `Connection: NAME` must not remove these headers. */
const optionsKept: ReadonlySet<string> = new Set(["content-length", "authorization", "cookie", "content-type"]);

function optionsOf(list: string): ReadonlySet<string> {
  const options = list.split(",").map((option) => option.trim().toLowerCase());
  return new Set(options.filter((option) => option !== "" && !optionsKept.has(option)));
}

/** Ignores upgrades to HTTP/2 and TLS (RFC 2817), because requests in the tunnel would bypass the proxy's rules. */
function upgradeOf({ upgrade = "" }: Fields): string | undefined {
  return /^[\w./-]+$/.test(upgrade) && !/^(h2c?|http|tls)\b/i.test(upgrade) ? upgrade : undefined;
}

function requestFraming(fields: Fields, minor: 0 | 1): Framing {
  if (minor === 0 && fields.transferEncoding !== undefined) {
    throw new HttpError(400, "HTTP/1.0 does not support Transfer-Encoding");
  }
  return sentFraming(fields) ?? { type: "none" };
}

function sentFraming({ length, transferEncoding }: Fields): Framing | undefined {
  if (transferEncoding !== undefined) {
    if (length !== undefined) throw new HttpError(400, "the message has a Content-Length and a Transfer-Encoding");
    if (transferEncoding.toLowerCase() === "chunked") return { type: "chunked" };
    throw new HttpError(501, "only chunked transfer encoding is supported");
  }
  if (length === undefined) return undefined;
  if (!/^\d{1,15}$/.test(length)) throw new HttpError(400, "the Content-Length is not valid");
  return length === "0" ? { type: "none" } : { type: "length", length: Number(length) };
}

function parseTarget(uri: string, method: string): { readonly authority?: string; readonly path: string } {
  if (method === "CONNECT") throw new HttpError(405, "this server does not support CONNECT tunnels");
  if (uri.startsWith("/")) return { path: uri };
  if (uri === "*" && method === "OPTIONS") return { path: uri };
  const match = /^https?:\/\/([^/?#]+)([/?].*)?$/i.exec(uri);
  if (match === null) throw new HttpError(400, "the address of the request is not valid");
  const [, authority = "", path = "/"] = match;
  return { authority, path: path.startsWith("/") ? path : `/${path}` };
}

/**
 * Percent-encodes non-ASCII bytes in a Latin-1 string. Clients such as curl send raw UTF-8, which nginx accepts
 * although RFC 3986 forbids it. Encoding it makes routes and backends interpret it the same way.
 */
export const escapeTarget = (target: string): string =>
  target.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`);

/** Reports whether `text` is a host name or IP address with an optional port. HTTP/1.0 allows an empty authority. */
export function isAuthority(text: string): boolean {
  return text.length <= 300 && /^([a-z0-9_.-]*|\[[0-9a-f:.]+\])(:\d{1,5})?$/i.test(text);
}
