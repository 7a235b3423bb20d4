/** Converts between message heads and HTTP/2 header lists, in which pseudo-headers come first (RFC 9113 §8.3). */
import { escapeTarget, isAuthority } from "../http1/head.ts";
import { type Header, HttpError, type InterimResponseHead, type RequestHead, type ResponseHead } from "../message.ts";

/** Connection-specific headers, which HTTP/2 forbids. An HTTP/1.1 hop would act on them. */
const forbidden: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);
const pseudoHeaders: ReadonlySet<string> = new Set([":method", ":scheme", ":authority", ":path"]);
// eslint-disable-next-line no-control-regex
const controls = /[\0-\x08\n-\x1f\x7f]/;

/** Throws HttpError. */
export function decodeRequestHead(received: readonly Header[], hasBody: boolean): RequestHead {
  const pseudo = new Map<string, string>();
  const headers: Header[] = [];
  const cookies: string[] = [];
  let host: string | undefined;
  let expectsContinue: true | undefined;
  for (const [name, value] of received) {
    if (controls.test(value)) throw new HttpError(400, "a header has a control character");
    if (name.startsWith(":")) {
      const isMisplaced = headers.length > 0 || host !== undefined || cookies.length > 0;
      if (!pseudoHeaders.has(name) || pseudo.has(name) || isMisplaced) throw invalid();
      pseudo.set(name, value);
    } else {
      if (!isName(name) || (name === "te" && value !== "trailers")) throw invalid();
      // RFC 9113 §8.2.3: HTTP/1.1 has a single field for all cookies.
      if (name === "cookie") cookies.push(value);
      else if (name === "host") host = value;
      else if (name === "expect") expectsContinue = (hasBody && value.toLowerCase() === "100-continue") || undefined;
      else if (name !== "te") headers.push([name, value]);
    }
  }
  if (cookies.length > 0) headers.push(["cookie", cookies.join("; ")]);
  const method = pseudo.get(":method") ?? "";
  const target = escapeTarget(pseudo.get(":path") ?? "");
  const authority = (pseudo.get(":authority") ?? host ?? "").toLowerCase();
  const isTarget = /^\/[!-~]*$/.test(target) || (target === "*" && method === "OPTIONS");
  if (!/^[!#$%&'*+.^_`|~0-9A-Za-z-]+$/.test(method) || !isTarget) throw invalid();
  if (method === "CONNECT" || !pseudo.get(":scheme")) throw invalid();
  if (authority === "" || !isAuthority(authority)) throw new HttpError(400, "the name of the host is not valid");
  // Reject a Content-Length without a body. An HTTP/1.1 backend would read the next request on its connection as the
  // missing body.
  if ((contentLengthOf(headers) ?? 0) > 0 && !hasBody) throw invalid();
  return { method, authority, target, headers, hasBody, expectsContinue };
}

/** Returns the Content-Length. Throws HttpError if it is repeated or not a number. */
export function contentLengthOf(headers: readonly Header[]): number | undefined {
  const [first, second] = headers.filter(([name]) => name === "content-length");
  if (first === undefined) return undefined;
  if (second !== undefined || !/^\d{1,15}$/.test(first[1])) throw new HttpError(400, "the Content-Length is not valid");
  return Number(first[1]);
}

/**
 * Reports whether the fields can be forwarded safely as HTTP/1.1. HPACK itself allows any bytes, including line breaks.
 */
export const areValidHeaderFields = (fields: readonly Header[]): boolean =>
  fields.every(([name, value]) => isName(name) && !controls.test(value));

const isName = (name: string): boolean => /^[!#$%&'*+.^_`|~0-9a-z-]+$/.test(name) && !forbidden.has(name);

const invalid = (): HttpError => new HttpError(400, "the headers of the request are not valid");

export const toHttp2RequestHeaders = (
  { method, authority, target, headers }: RequestHead,
  scheme: string,
): Header[] => [
  [":method", method],
  [":scheme", scheme],
  [":authority", authority],
  [":path", target],
  // gRPC servers reject calls without this header.
  ["te", "trailers"],
  ...headers,
];

/** Throws HttpError. */
export function decodeResponseHead(received: readonly Header[], hasBody: boolean): ResponseHead {
  const [first, ...headers] = received;
  if (first?.[0] !== ":status" || !/^[1-9]\d\d$/.test(first[1])) throw new HttpError(502, "the status is not valid");
  if (!areValidHeaderFields(headers)) throw new HttpError(502, "the headers of the response are not valid");
  contentLengthOf(headers);
  return { status: Number(first[1]), headers, hasBody };
}

export const toHttp2ResponseHeaders = ({ status, headers }: InterimResponseHead): Header[] => [
  [":status", String(status)],
  ...headers,
];
