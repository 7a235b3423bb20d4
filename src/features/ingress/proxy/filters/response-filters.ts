/** Applies a route's response filters, to backend responses and local replies alike. */
import type { GzipEncoder, Header, InterimResponseHead, ResponseHead, ServerStream } from "#lib/http/index.ts";
import type { ResponseRewrites, NginxTemplate, ValueMatch } from "../../api/routing/index.ts";
import { expandRequestTemplate, headerOf, type ProxyRequest } from "../request/request.ts";
import { corsHeaders } from "./cors.ts";
import { applyHeaderChanges } from "./filters.ts";

export interface ResponseFilters {
  readonly hsts: string | undefined;
  /** Undefined disables compression. */
  readonly createEncoder: (() => GzipEncoder) | undefined;
  readonly extraHeaders: readonly ValueMatch[] | undefined;
}

export class FilteredStream implements ServerStream {
  /** Cookies set by the auth service. */
  cookies: readonly Header[] = [];
  readonly #stream: ServerStream;
  readonly #request: ProxyRequest;
  readonly #filters: ResponseFilters;
  #encoder: GzipEncoder | undefined;

  constructor(stream: ServerStream, request: ProxyRequest, filters: ResponseFilters) {
    this.#stream = stream;
    this.#request = request;
    this.#filters = filters;
  }

  get isFull(): boolean {
    return this.#stream.isFull;
  }

  respond(head: ResponseHead): void {
    const request = this.#request;
    const { cors, replacements, access } = request.route.filters ?? {};
    const { hsts, createEncoder, extraHeaders } = this.#filters;
    let { headers } = head;
    if (replacements) headers = replaceAll(headers, replacements, request);
    if (cors)
      headers = [
        ...headers.filter(([name]) => !name.startsWith("access-control-")),
        ...corsHeaders(cors, request.head),
      ];
    if (extraHeaders) headers = applyHeaderChanges(headers, { set: extraHeaders });
    if (hsts) headers = applyHeaderChanges(headers, { set: [{ name: "strict-transport-security", value: hsts }] });
    if (head.status < 400 || access?.forwardAuth?.alwaysSetsCookies) headers = [...headers, ...this.cookies];
    if (createEncoder && isCompressible(head)) {
      headers = [...headers, ["vary", "Accept-Encoding"]];
      if (acceptsGzip(request.head.headers)) {
        this.#encoder = createEncoder();
        headers = [...headers.flatMap(forCompressedBody), ["content-encoding", "gzip"]];
      }
    }
    this.#stream.respond({ ...head, headers });
  }

  write(bytes: Uint8Array): void {
    this.#stream.write(this.#encoder?.write(bytes) ?? bytes);
  }

  end(trailers?: readonly Header[]): void {
    if (this.#encoder) this.#stream.write(this.#encoder.end());
    this.#stream.end(trailers);
  }

  inform(head: InterimResponseHead): void {
    this.#stream.inform(head);
  }

  abort(): void {
    this.#stream.abort();
  }

  consume(count: number): void {
    this.#stream.consume(count);
  }
}

/** A response can have thousands of headers. Browsers ignore longer cookie attributes. */
const replacementLengthMax = 1024;

function replaceAll(headers: readonly Header[], rewrites: ResponseRewrites, request: ProxyRequest): Header[] {
  const expanded = new Map<NginxTemplate, string>();
  const expand = (template: NginxTemplate) =>
    expanded.getOrInsertComputed(template, () =>
      expandRequestTemplate(template, request).slice(0, replacementLengthMax),
    );
  return headers.map((each) => replace(each, rewrites, expand));
}

function replace(
  header: Header,
  { location, cookieDomain, cookiePath }: ResponseRewrites,
  expand: (template: NginxTemplate) => string,
): Header {
  const [name, value] = header;
  const atStart = (text: string, pair: readonly [string, NginxTemplate] | undefined): string =>
    pair && text.startsWith(pair[0]) ? expand(pair[1]) + text.slice(pair[0].length) : text;
  if (name === "location") return [name, atStart(value, location)];
  if (name === "refresh") return [name, value.replace(/(?<=url=).*/i, (url) => atStart(url, location))];
  if (name !== "set-cookie") return header;
  const bare = (domain: string): string => domain.replace(/^\./, "").toLowerCase();
  const inDomain = (domain: string): string =>
    cookieDomain && bare(domain) === bare(cookieDomain[0]) ? expand(cookieDomain[1]) : domain;
  const changed = value
    .replace(/(; *domain=)([^;]*)/i, (_, key: string, domain: string) => key + inDomain(domain))
    .replace(/(; *path=)([^;]*)/i, (_, key: string, path: string) => key + atStart(path, cookiePath));
  return [name, changed];
}

/** Shorter bodies would barely shrink. */
const bodyBytesMin = 256;
const textTypes = /^(text\/(?!event-stream)|application\/(json|javascript|xml|wasm)|[\w/.-]+\+(json|xml))/i;

function isCompressible({ status, headers, hasBody }: ResponseHead): boolean {
  return (
    hasBody &&
    status !== 206 &&
    textTypes.test(headerOf(headers, "content-type") ?? "") &&
    headerOf(headers, "content-encoding") === undefined &&
    Number(headerOf(headers, "content-length") ?? Infinity) >= bodyBytesMin &&
    !headerOf(headers, "cache-control")?.includes("no-transform")
  );
}

const acceptsGzip = (headers: readonly Header[]): boolean =>
  (headerOf(headers, "accept-encoding") ?? "")
    .split(",")
    .some((each) => /^ *gzip *(;(?! *q=0(\.0*)? *$).*)?$/i.test(each));

/** Compression invalidates the content length, byte ranges and strong ETags. */
function forCompressedBody([name, value]: Header): readonly Header[] {
  if (name === "content-length" || name === "accept-ranges") return [];
  return [[name, name === "etag" && !value.startsWith("W/") ? `W/${value}` : value]];
}
