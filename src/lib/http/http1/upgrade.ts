/**
 * The heads of an upgrade (RFC 9110 §7.8), for code that owns a socket and continues with another protocol on it.
 * Unlike the heads of `head.ts`, these keep their hop-by-hop headers.
 */
import { type Header, HttpError } from "../message.ts";
import { headLength, type HeadLimits, parseRequestHead, parseResponseHead } from "./head-parser.ts";

interface UpgradeHead {
  readonly headers: Headers;
  /** The length counts the bytes up to and including the empty line. */
  readonly length: number;
}

export interface UpgradeRequest extends UpgradeHead {
  readonly method: string;
  /** The target is the path and the query, as the client has sent them. */
  readonly target: string;
}

export interface UpgradeResponse extends UpgradeHead {
  readonly status: number;
}

/** Only the bytes are limited, because impersonation needs one header for each group. */
const limits: HeadLimits = { bytesMax: 64 * 1024, headersMax: Infinity };

/** Reads the head at the start of `bytes`. Only HTTP/1.1 with a method in capitals and a path is valid. */
export function readUpgradeRequest(bytes: Uint8Array): UpgradeRequest | "incomplete" | "invalid" {
  return readHead(bytes, (head) => {
    const { method, target, minor, fields } = parseRequestHead(head, limits);
    if (minor !== 1 || !/^[A-Z]+$/.test(method) || !target.startsWith("/")) return "invalid";
    return { method, target, headers: headersOf(fields), length: head.length };
  });
}

/** Reads the head at the start of `bytes`. */
export function readUpgradeResponse(bytes: Uint8Array): UpgradeResponse | "incomplete" | "invalid" {
  return readHead(bytes, (head) => {
    const { status, fields } = parseResponseHead(head, limits);
    return { status, headers: headersOf(fields), length: head.length };
  });
}

export function wantsUpgrade({ headers }: Pick<UpgradeRequest, "headers">): boolean {
  const connection = headers.get("connection") ?? "";
  return headers.has("upgrade") && /(^|,)\s*upgrade\s*(,|$)/i.test(connection);
}

/** Returns the start line, the headers and the empty line. */
export function formatHead(startLine: string, headers: Iterable<Header>): string {
  let text = `${startLine}\r\n`;
  for (const [name, value] of headers) text += `${name}: ${value}\r\n`;
  return `${text}\r\n`;
}

function readHead<Head>(bytes: Uint8Array, parse: (head: Uint8Array) => Head): Head | "incomplete" | "invalid" {
  try {
    const length = headLength(bytes, limits);
    return length === undefined ? "incomplete" : parse(bytes.subarray(0, length));
  } catch (error) {
    if (error instanceof HttpError) return "invalid";
    throw error;
  }
}

function headersOf(fields: readonly Header[]): Headers {
  const headers = new Headers();
  for (const [name, value] of fields) headers.append(name, value);
  return headers;
}
