/** URLs with the rules of Go's `url.ParseRequestURI`: absolute URLs and absolute paths. */
import { EvaluationError } from "../errors.ts";
import { globalOverload, memberOverload, type Overload } from "../functions.ts";
import { LiteralMap, OpaqueValue, type CelValue } from "../values.ts";

class Url extends OpaqueValue {
  readonly typeName = "kubernetes.URL";
  readonly text: string;
  readonly scheme: string;
  /** Includes the port, and the brackets around an IPv6 address. */
  readonly host: string;
  readonly path: string;
  readonly query: string;

  constructor(text: string, of: Pick<Url, "scheme" | "host" | "path" | "query">) {
    super();
    this.text = text;
    this.scheme = of.scheme;
    this.host = of.host;
    this.path = of.path;
    this.query = of.query;
  }

  equals(other: OpaqueValue): boolean {
    return other instanceof Url && other.text === this.text;
  }
}

/** Returns the URL or an error message. */
function parse(text: string): Url | string {
  if (/[\x00-\x1f\x7f]/.test(text)) return "net/url: invalid control character in URL";
  if (text === "") return "empty url";
  const [, schemePart = "", rest = ""] = /^([a-zA-Z][a-zA-Z0-9+.-]*:)?([^]*)$/.exec(text) ?? [];
  if (rest.startsWith(":")) return "missing protocol scheme";
  const scheme = schemePart.slice(0, -1).toLowerCase();
  const [, body = "", query = ""] = /^([^?#]*)(?:\?([^#]*))?/.exec(rest) ?? [];
  if (!body.startsWith("/")) {
    // An opaque URL, such as mailto:somebody@example.com.
    return scheme === "" ? "invalid URI for request" : new Url(text, { scheme, host: "", path: "", query });
  }
  const [, authority = "", path = ""] = (scheme !== "" && /^\/\/([^/]*)([^]*)$/.exec(body)) || ["", "", body];
  const wrongEscape = /%(?![0-9a-fA-F]{2}).{0,2}/.exec(path)?.[0];
  if (wrongEscape !== undefined) return `invalid URL escape ${JSON.stringify(wrongEscape)}`;
  const at = authority.lastIndexOf("@");
  const host = authority.slice(at + 1);
  if (at >= 0 && /[^\w.~!$&'()*+,;=:@%-]/.test(authority.slice(0, at))) return "net/url: invalid userinfo";
  const port = host.startsWith("[") ? host.slice(host.lastIndexOf("]") + 1) : (/:.*$/.exec(host)?.[0] ?? "");
  if (host.startsWith("[") && !host.includes("]")) return "missing ']' in host";
  if (!/^(:\d*)?$/.test(port)) return `invalid port ${JSON.stringify(port)} after host`;
  if (/[ <>"\\^`{|}]/.test(host))
    return `invalid character ${JSON.stringify(/[ <>"\\^`{|}]/.exec(host)![0])} in host name`;
  return new Url(text, { scheme, host, path, query });
}

/** Returns Go's error message, or undefined if the text is a valid URL. */
export function urlProblem(text: string): string | undefined {
  const url = parse(text);
  return typeof url === "string" ? `parse ${JSON.stringify(text)}: ${url}` : undefined;
}

const portOf = ({ host }: Url): string => /:(\d*)$/.exec(host)?.[1] ?? "";

function hostnameOf({ host }: Url): string {
  const bracketed = /^\[([^\]]*)\]/.exec(host)?.[1];
  return bracketed ?? host.replace(/:\d*$/, "");
}

/** Returns the path unchanged if it only has characters that are valid in a request. */
function escapedPath({ path }: Url): string {
  if (/^[\w.~!$&'()*+,;=:@%/[\]-]*$/.test(path)) return path;
  return path
    .replace(/[^\w.~$&+,;=:@%/-]+/gu, (part) => encodeURIComponent(part.toWellFormed()))
    .replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}

function queryOf({ query }: Url): CelValue {
  const values = new Map<string, string[]>();
  for (const [name, value] of new URLSearchParams(query)) {
    const known = values.get(name);
    if (known) known.push(value);
    else values.set(name, [value]);
  }
  return LiteralMap.of(values);
}

export const urlLibrary: readonly Overload[] = [
  globalOverload("url(string): kubernetes.URL", (text: string) => {
    const url = parse(text);
    if (typeof url !== "string") return url;
    throw new EvaluationError(`URL parse error during conversion from string: parse ${JSON.stringify(text)}: ${url}`);
  }),
  globalOverload("isURL(string): bool", (text: string) => urlProblem(text) === undefined),
  memberOverload("kubernetes.URL.getScheme(): string", ({ scheme }: Url) => scheme),
  memberOverload("kubernetes.URL.getHost(): string", ({ host }: Url) => host),
  memberOverload("kubernetes.URL.getHostname(): string", hostnameOf),
  memberOverload("kubernetes.URL.getPort(): string", portOf),
  memberOverload("kubernetes.URL.getEscapedPath(): string", escapedPath),
  memberOverload("kubernetes.URL.getQuery(): map(string, list(string))", queryOf),
];
