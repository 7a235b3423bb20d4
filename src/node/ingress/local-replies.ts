/** A local reply is a response that the proxy makes itself: a redirect or an error page. */
import type { Header, RequestHead } from "#lib/http/index.ts";

export interface LocalReply {
  readonly status: number;
  readonly headers: readonly Header[];
  readonly body: string;
}

/** The header tells the probe of the node that no other program has answered. */
export const probeReply = (proof: string): LocalReply => ({ status: 200, headers: [["etag", `"${proof}"`]], body: "" });

export function redirectToTls({ authority, target }: RequestHead): LocalReply {
  const location = `https://${authority.replace(/:\d+$/, "")}${target}`;
  return { status: 308, headers: [["location", location]], body: "" };
}

export function notFound(head: RequestHead, { host, path, isKnownHost }: NotFound): LocalReply {
  const what = isKnownHost ? `the path ${path} of the host ${host}` : `the host ${host} (path ${path})`;
  return page(head, 404, "Nothing here", `This cluster has no rule for ${what}.`, `${host}${path}`);
}

export interface NotFound {
  readonly host: string;
  readonly path: string;
  readonly isKnownHost: boolean;
}

export const tooLarge = (bytesMax: number): string => `The body of a request may have ${bytesMax} bytes.`;

const titles = {
  400: "Bad request",
  408: "Too slow",
  413: "Too large",
  500: "Not configured",
  502: "No answer",
  503: "Not available",
  504: "No answer in time",
};

export type FailureStatus = keyof typeof titles;

export function failure(head: RequestHead, status: FailureStatus, message: string): LocalReply {
  return page(head, status, titles[status], message, head.authority);
}

/** Browsers get HTML, and other programs get one line. */
function page({ headers }: RequestHead, status: number, title: string, message: string, subject: string): LocalReply {
  const wantsHtml = headers.some(([name, value]) => name === "accept" && value.includes("text/html"));
  const text = `${title}: ${message}\n`;
  const html = [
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
    ],
    body: wantsHtml ? html : text,
  };
}

const escaped = (text: string): string =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;").replaceAll('"', "&quot;");
