/** `/logs/`: files of the node's `/var/log`, and lists of its folders as HTML, like those of Go's file server. */
import type { KubeletHost } from "../host.ts";
import { RequestError } from "./request-error.ts";

const root = "/var/log";

/** `path` is what comes after `/logs/`, as in the URL. */
export async function nodeLog(host: KubeletHost, path: string): Promise<Response> {
  const relative = decode(path);
  const found = await host.open(root, relative);
  if (found === undefined) throw new RequestError(404, "404 page not found");
  if (found.type === "directory") {
    // Without the slash, a browser would take the links of the list for neighbours of the folder.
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
    // It is no valid encoding.
  }
  throw new RequestError(400, "invalid URL path");
}

/** Pods write logs. A browser must not take them for a page. */
const safe = { "X-Content-Type-Options": "nosniff" };

const html = (text: string): Response =>
  new Response(text, { headers: { "Content-Type": "text/html; charset=utf-8", ...safe } });

/** The location is relative, so that it also holds behind the API server's proxy. */
export const redirect = (location: string): Response =>
  new Response(null, { status: 301, headers: { Location: location } });

const entities: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&#34;",
  "'": "&#39;",
};

/** A name with a colon gets `./` in front, because it would otherwise be a URL of its own. */
function listOf(names: readonly string[]): string {
  const lines = names.map((name) => {
    const url = encodeURIComponent(name).replace(/%2F$/, "/");
    return `<a href="./${url}">${name.replace(/[&<>"']/g, (each) => entities[each]!)}</a>\n`;
  });
  return `<pre>\n${lines.join("")}</pre>\n`;
}
