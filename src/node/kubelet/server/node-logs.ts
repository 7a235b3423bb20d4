/** `/logs/`: serves files from the node's `/var/log`, with HTML directory listings like those of Go's file server. */
import { lookupTable } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import { RequestError } from "./request-error.ts";

const root = "/var/log";

/** `path` is the part of the URL after `/logs/`, still percent-encoded. */
export async function nodeLog(host: KubeletHost, path: string): Promise<Response> {
  const relative = decode(path);
  const found = await host.open(root, relative);
  if (found === undefined) throw new RequestError(404, "404 page not found");
  if (found.type === "directory") {
    // Without a trailing slash, a browser would resolve the listing's links against the parent directory.
    return /(^|\/)$/.test(path) ? html(listOf(found.names)) : redirect(`./${path.split("/").at(-1)}/`);
  }
  return new Response(found.content, {
    headers: { "Content-Type": "text/plain; charset=utf-8", "Content-Length": String(found.size), ...safe },
  });
}

function decode(path: string): string {
  try {
    const text = decodeURIComponent(path);
    if (!text.includes("\0") && !text.split("/").includes("..")) return text;
  } catch {
    // Invalid percent-encoding.
  }
  throw new RequestError(400, "invalid URL path");
}

/** Pods control the log contents, so browsers must not sniff them as HTML. */
const safe = { "X-Content-Type-Options": "nosniff" };

const html = (text: string): Response =>
  new Response(text, { headers: { "Content-Type": "text/html; charset=utf-8", ...safe } });

/** Uses a relative location, so that it also works through the API server's proxy. */
export const redirect = (location: string): Response =>
  new Response(null, { status: 301, headers: { Location: location } });

const entities = lookupTable<string>({
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&#34;",
  "'": "&#39;",
});

/** Prefixes links with `./`, because a name with a colon would otherwise parse as an absolute URL. */
function listOf(names: readonly string[]): string {
  const lines = names.map((name) => {
    const url = encodeURIComponent(name).replace(/%2F$/, "/");
    return `<a href="./${url}">${name.replace(/[&<>"']/g, (each) => entities[each]!)}</a>\n`;
  });
  return `<pre>\n${lines.join("")}</pre>\n`;
}
