/** Local replies: responses that the proxy generates itself, such as redirects and error pages. */
import type { BodyEvents, Header, RequestHead, ResponseHead, ServerStream } from "#lib/http/index.ts";

export interface LocalReply {
  readonly status: number;
  readonly headers: readonly Header[];
  readonly body: string | Uint8Array;
  /** The message of an error page. */
  readonly cause?: string | undefined;
}

export type LocalResponseHead = ResponseHead & Pick<LocalReply, "cause">;

/** The ETag proves to the node's health probe that the proxy answered, and not another process. */
export const probeReply = (proof: string): LocalReply => ({ status: 200, headers: [["etag", `"${proof}"`]], body: "" });

export const redirectTo = (status: number, location: string): LocalReply => ({
  status,
  headers: [["location", location]],
  body: "",
});

export const redirectToTls = ({ authority, target }: RequestHead): LocalReply =>
  redirectTo(308, `https://${authority.replace(/:\d+$/, "")}${target}`);

export const withHeaders = (reply: LocalReply, headers: readonly Header[]): LocalReply => ({
  ...reply,
  headers: [...reply.headers, ...headers],
});

/** Reads and discards the request body. */
export function sendLocalReply(stream: ServerStream, { status, headers, body, cause }: LocalReply): BodyEvents {
  const bytes = Buffer.from(body);
  const length: readonly Header[] = status === 204 ? [] : [["content-length", String(bytes.length)]];
  const head: LocalResponseHead = { status, headers: [...headers, ...length], hasBody: bytes.length > 0, cause };
  stream.respond(head);
  if (bytes.length > 0) {
    stream.write(bytes);
    stream.end();
  }
  return { onData: ({ length: count }) => stream.consume(count), onEnd() {}, onDrained() {}, onAborted() {} };
}

export function notFoundReply(head: RequestHead, { host, path, isKnownHost }: UnmatchedRequest): LocalReply {
  const what = isKnownHost ? `the path ${path} of the host ${host}` : `the host ${host} (path ${path})`;
  return page(head, 404, "Not Found", `This cluster has no rule for ${what}.`, `${host}${path}`);
}

export interface UnmatchedRequest {
  readonly host: string;
  readonly path: string;
  readonly isKnownHost: boolean;
}

export const maintenanceReply = (head: RequestHead, text: string): LocalReply =>
  withHeaders(page(head, 503, "Under Maintenance", text, head.authority), [["retry-after", "300"]]);

export const bodyTooLargeMessage = (bytesMax: number): string => `The request body is limited to ${bytesMax} bytes.`;

export const matchTooLongMessage = "The path or a header is too long to match against the routes' regular expressions.";

const titles = {
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  408: "Request Timeout",
  413: "Content Too Large",
  421: "Misdirected Request",
  429: "Too Many Requests",
  500: "Internal Server Error",
  502: "Bad Gateway",
  503: "Service Unavailable",
  504: "Gateway Timeout",
};

export type FailureStatus = keyof typeof titles;

export function errorReply(head: RequestHead, status: FailureStatus, message: string): LocalReply {
  return page(head, status, titles[status], message, head.authority);
}

/** Returns HTML for browsers, and one line of text for other clients. */
function page({ headers }: RequestHead, status: number, title: string, message: string, subject: string): LocalReply {
  const wantsHtml = headers.some(([name, value]) => name === "accept" && value.includes("text/html"));
  const text = `${title}: ${message}\n`;
  const html = () =>
    [
      `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">`,
      `<title>${title}</title><style>body{font:16px/1.5 system-ui;margin:15vh auto;max-width:36em;padding:0 1em}`,
      `@media(prefers-color-scheme:dark){body{background:#111;color:#eee}}</style>`,
      `<h1>${title}</h1><p>${escaped(message)}</p><p><code>${escaped(subject)}</code></p></html>\n`,
    ].join("");
  const type = wantsHtml ? "text/html; charset=utf-8" : "text/plain; charset=utf-8";
  return {
    status,
    headers: [
      ["content-type", type],
      ["cache-control", "no-store"],
      ["x-content-type-options", "nosniff"],
    ],
    body: wantsHtml ? html() : text,
    cause: message,
  };
}

const escaped = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll('"', "&quot;");
