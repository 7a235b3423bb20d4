/** Parses and formats the heads of HTTP/1.1 requests and responses. Pure. */
export interface RequestHead {
  readonly method: string;
  /** Path and query, as sent. */
  readonly target: string;
  readonly headers: Headers;
  /** Bytes up to and including the empty line. */
  readonly length: number;
}

export const headBytesMax = 64 * 1024;
const endOfHead = [13, 10, 13, 10] as const;

/** `incomplete` when more bytes are needed; `invalid` for anything but HTTP/1.1. */
export function parseRequestHead(bytes: Uint8Array): RequestHead | "incomplete" | "invalid" {
  const end = indexOfEnd(bytes);
  if (end < 0) return bytes.length > headBytesMax ? "invalid" : "incomplete";
  const [requestLine = "", ...lines] = latin1(bytes.subarray(0, end)).split("\r\n");
  const match = /^([A-Z]+) (\/\S*) HTTP\/1\.1$/.exec(requestLine);
  if (match === null) return "invalid";
  const headers = new Headers();
  for (const line of lines) {
    const colon = line.indexOf(":");
    if (colon <= 0) return "invalid";
    try {
      headers.append(line.slice(0, colon), line.slice(colon + 1).trim());
    } catch {
      return "invalid";
    }
  }
  return { method: match[1]!, target: match[2]!, headers, length: end + endOfHead.length };
}

export function wantsUpgrade({ headers }: Pick<RequestHead, "headers">): boolean {
  const connection = headers.get("connection") ?? "";
  return headers.has("upgrade") && /(^|,)\s*upgrade\s*(,|$)/i.test(connection);
}

export interface ResponseHead {
  readonly status: number;
  readonly headers: Headers;
  readonly length: number;
}

export function parseResponseHead(bytes: Uint8Array): ResponseHead | "incomplete" | "invalid" {
  const end = indexOfEnd(bytes);
  if (end < 0) return bytes.length > headBytesMax ? "invalid" : "incomplete";
  const [statusLine = "", ...lines] = latin1(bytes.subarray(0, end)).split("\r\n");
  const match = /^HTTP\/1\.[01] (\d{3})( .*)?$/.exec(statusLine);
  if (match === null) return "invalid";
  const headers = new Headers();
  for (const line of lines) {
    const colon = line.indexOf(":");
    if (colon > 0) headers.append(line.slice(0, colon), line.slice(colon + 1).trim());
  }
  return { status: Number(match[1]), headers, length: end + endOfHead.length };
}

/** `HTTP/1.1 101 …` and headers, with the empty line. */
export function formatHead(startLine: string, headers: Iterable<readonly [string, string]>): string {
  let text = `${startLine}\r\n`;
  for (const [name, value] of headers) text += `${name}: ${value}\r\n`;
  return `${text}\r\n`;
}

function indexOfEnd(bytes: Uint8Array): number {
  const last = Math.min(bytes.length, headBytesMax + endOfHead.length) - endOfHead.length;
  for (let index = 0; index <= last; index++) {
    if (endOfHead.every((byte, offset) => bytes[index + offset] === byte)) return index;
  }
  return -1;
}

function latin1(bytes: Uint8Array): string {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return text;
}
