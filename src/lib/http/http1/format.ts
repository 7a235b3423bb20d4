/** Writes heads and bodies of HTTP/1.1 messages. */
import type { Header, InterimResponseHead, RequestHead, ResponseHead } from "../message.ts";
import type { OutputBuffer } from "./output-buffer.ts";

type Body = { readonly type: "none" | "chunked" | "untilClose" } | { readonly type: "length"; bytesLeft: number };

/** Writes the body that follows a head. */
export class BodyEncoder {
  readonly #body: Body;
  #isKept: boolean;

  constructor(body: Body, isKept: boolean) {
    this.#body = body;
    this.#isKept = isKept;
  }

  /** Whether the connection can be reused. Final after `end`. */
  get isKept(): boolean {
    return this.#isKept;
  }

  write(out: OutputBuffer, bytes: Uint8Array): void {
    const body = this.#body;
    if (bytes.length === 0 || body.type === "none") return;
    if (body.type === "length") {
      out.push(bytes.length > body.bytesLeft ? bytes.subarray(0, body.bytesLeft) : bytes);
      body.bytesLeft = Math.max(0, body.bytesLeft - bytes.length);
      return;
    }
    if (body.type === "chunked") out.text(`${bytes.length.toString(16)}\r\n`);
    out.push(bytes);
    if (body.type === "chunked") out.text("\r\n");
  }

  end(out: OutputBuffer, trailers: readonly Header[]): void {
    const body = this.#body;
    // Close the connection so that the peer can detect the truncated body.
    if (body.type === "length" && body.bytesLeft > 0) this.#isKept = false;
    if (body.type === "chunked") out.text(`0\r\n${linesOf(trailers)}\r\n`);
  }
}

export interface ResponseContext {
  /** The client's minor version: HTTP/1.0 or HTTP/1.1. */
  readonly minor: 0 | 1;
  readonly method: string;
  readonly isKept: boolean;
}

export function formatResponse(out: OutputBuffer, head: ResponseHead, context: ResponseContext): BodyEncoder {
  const { status, headers, hasBody, upgrade } = head;
  const { minor, method } = context;
  const start = `HTTP/1.1 ${status} ${reasons[status] ?? ""}\r\n${linesOf(headers)}`;
  if (status === 101) {
    out.text(`${start}connection: upgrade\r\nupgrade: ${upgrade ?? ""}\r\n\r\n`);
    return new BodyEncoder({ type: "untilClose" }, false);
  }
  const length = lengthOf(headers);
  const body = bodyOf(hasBody && method !== "HEAD", length, minor === 1);
  const isKept = context.isKept && body.type !== "untilClose";
  const needsLength =
    !hasBody && length === undefined && method !== "HEAD" && status >= 200 && ![204, 304].includes(status);
  const connection = isKept ? (minor === 0 ? "connection: keep-alive\r\n" : "") : "connection: close\r\n";
  out.text(`${start}${needsLength ? "content-length: 0\r\n" : ""}${linesOfBody(body)}${connection}\r\n`);
  return new BodyEncoder(body, isKept);
}

export function formatInterimResponse(out: OutputBuffer, { status, headers }: InterimResponseHead): void {
  out.text(`HTTP/1.1 ${status} ${reasons[status] ?? ""}\r\n${linesOf(headers)}\r\n`);
}

/** Methods that usually have a body. Without one they send `Content-Length: 0`, which a server may expect. */
const withBody: ReadonlySet<string> = new Set(["POST", "PUT", "PATCH"]);
/** Methods whose body has no defined meaning (RFC 9110 §9.3). Some servers read it as the next request. */
const withoutBody: ReadonlySet<string> = new Set(["GET", "HEAD", "DELETE", "OPTIONS", "TRACE"]);

export function formatRequest(out: OutputBuffer, head: RequestHead): BodyEncoder {
  const { method, target, authority, headers, hasBody, upgrade } = head;
  const length = lengthOf(headers);
  const body = bodyOf(hasBody, length, true);
  const needsLength = !hasBody && length === undefined && withBody.has(method);
  const start = `${method} ${target} HTTP/1.1\r\nhost: ${authority}\r\n${linesOf(headers)}`;
  const isLast = hasBody && withoutBody.has(method.toUpperCase());
  const change = upgrade === undefined ? "" : `connection: upgrade\r\nupgrade: ${upgrade}\r\n`;
  out.text(
    `${start}${needsLength ? "content-length: 0\r\n" : ""}${linesOfBody(body)}${change}${isLast ? "connection: close\r\n" : ""}\r\n`,
  );
  // A server that declines an upgrade may have stopped parsing HTTP.
  return new BodyEncoder(body, !isLast && upgrade === undefined);
}

function bodyOf(hasBody: boolean, length: number | undefined, canChunk: boolean): Body {
  if (!hasBody) return { type: "none" };
  if (length !== undefined) return { type: "length", bytesLeft: length };
  return { type: canChunk ? "chunked" : "untilClose" };
}

const linesOfBody = ({ type }: Body): string => (type === "chunked" ? "transfer-encoding: chunked\r\n" : "");

function lengthOf(headers: readonly Header[]): number | undefined {
  for (const [name, value] of headers) if (name === "content-length") return Number(value);
  return undefined;
}

function linesOf(headers: readonly Header[]): string {
  let text = "";
  // Some parsers read a length with leading zeros as octal.
  for (const [name, value] of headers) text += `${name}: ${name === "content-length" ? Number(value) : value}\r\n`;
  return text;
}

/** Reason phrases for common statuses. Clients ignore them. */
const reasons: Readonly<Record<number, string>> = {
  100: "Continue",
  101: "Switching Protocols",
  103: "Early Hints",
  200: "OK",
  201: "Created",
  202: "Accepted",
  204: "No Content",
  206: "Partial Content",
  301: "Moved Permanently",
  302: "Found",
  303: "See Other",
  304: "Not Modified",
  307: "Temporary Redirect",
  308: "Permanent Redirect",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  405: "Method Not Allowed",
  408: "Request Timeout",
  409: "Conflict",
  413: "Content Too Large",
  421: "Misdirected Request",
  422: "Unprocessable Content",
  426: "Upgrade Required",
  429: "Too Many Requests",
  431: "Request Header Fields Too Large",
  500: "Internal Server Error",
  501: "Not Implemented",
  502: "Bad Gateway",
  503: "Service Unavailable",
  504: "Gateway Timeout",
};
