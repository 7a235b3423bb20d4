/** Chooses the response to a request for a web asset. */
import { assetsDirectory, type WebAssetIndex, type StoredFile } from "./types.ts";

export interface WebAssetRequest {
  readonly method: string;
  /** The first path segment is the name of the asset set. */
  readonly url: URL;
  readonly headers: Headers;
}

export interface WebAssetResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  /** `file` is the file name of a stored body. */
  readonly body?: { readonly file: string } | { readonly text: string };
}

const securityHeaders = {
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
  "referrer-policy": "no-referrer",
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
};

export function webAssetResponseFor(index: WebAssetIndex, request: WebAssetRequest): WebAssetResponse {
  const answer = chooseAnswer(index, request);
  const policy = { "content-security-policy": index.contentSecurityPolicy };
  return { ...answer, headers: { ...securityHeaders, ...policy, ...answer.headers } };
}

function chooseAnswer(index: WebAssetIndex, { method, url, headers }: WebAssetRequest): WebAssetResponse {
  if (method !== "GET" && method !== "HEAD")
    return refusal(405, "Only GET and HEAD are allowed.", { allow: "GET, HEAD" });
  const find = (path: string) => (Object.hasOwn(index.files, path) ? index.files[path] : undefined);
  const [, , ...segments] = url.pathname.split("/");
  const path = segments.join("/");
  // Relative links in a page work only if its URL ends with a slash.
  if (segments.length === 0 || find(`${path}/index.html`))
    return { status: 308, headers: { location: `${url.pathname}/${url.search}` } };

  const isAsset = path.startsWith(assetsDirectory);
  const file = find(segments.at(-1) === "" ? `${path}index.html` : path);
  if (file) return send(file, headers, { status: 200, isAsset });
  const { fallback } = index;
  if (!fallback || isAsset) return refusal(404, "Not found.");
  return send(find(fallback.file)!, headers, { status: fallback.status, isAsset });
}

function send(
  file: StoredFile,
  request: Headers,
  of: { readonly status: number; readonly isAsset: boolean },
): WebAssetResponse {
  const isBrotli = file.isCompressed && acceptsBrotli(request.get("accept-encoding") ?? "");
  const name = isBrotli ? `${file.hash}.br` : file.hash;
  const etag = `"${name}"`;
  const cache = of.isAsset ? "public, max-age=31536000, immutable" : "no-cache";
  const headers = { etag, "cache-control": cache, vary: "Accept-Encoding" };
  if (of.status === 200 && request.get("if-none-match")?.includes(etag)) return { status: 304, headers };
  return {
    status: of.status,
    headers: { ...headers, "content-type": file.type, ...(isBrotli ? { "content-encoding": "br" } : {}) },
    body: { file: name },
  };
}

const acceptsBrotli = (header: string): boolean =>
  header.split(",").some((each) => /^br(;q=(1|0\.0*[1-9])|$)/.test(each.replaceAll(" ", "")));

const refusal = (status: number, text: string, headers: WebAssetResponse["headers"] = {}): WebAssetResponse => ({
  status,
  headers: { ...headers, "content-type": "text/plain;charset=utf-8" },
  body: { text: `${text}\n` },
});
