/**
 * Normalizes a request's host and path for routing. Servers differ in how they treat escapes, empty segments and path
 * parameters, and the proxy must not match one path while the backend serves another. Pure.
 */

/**
 * Removes the port and a trailing dot: `a.example.com.:8080` becomes `a.example.com`, and `[::1]:80` becomes `[::1]`.
 */
export function hostFromAuthority(authority: string): string {
  const end = authority.indexOf(":", authority.lastIndexOf("]") + 1);
  const host = end < 0 ? authority : authority.slice(0, end);
  return host.endsWith(".") ? host.slice(0, -1) : host;
}

export interface RequestTarget {
  /** Percent-decoded, without empty, `.` or `..` segments. Invalid UTF-8 bytes become lone surrogates from U+DC80. */
  readonly path: string;
  /** Starts with `?`, or is empty. */
  readonly query: string;
  /** Safe to forward if all `otherReadings` match the same route as `path`. Otherwise forward `encodePath(path)`. */
  readonly target: string;
  readonly otherReadings: readonly string[];
}

const unusual = /[%;#\\]|\/[./]/;
const none: readonly string[] = [];

/** Returns undefined if the target is invalid or escapes the root. */
export function parseRequestTarget(target: string): RequestTarget | undefined {
  const mark = target.indexOf("?");
  const raw = mark < 0 ? target : target.slice(0, mark);
  const query = mark < 0 ? "" : target.slice(mark);
  if (!unusual.test(raw)) return { path: raw, query, target, otherReadings: none };
  const decoded = decodePath(raw);
  if (decoded === undefined || raw.includes("#")) return undefined;
  const path = resolve(decoded);
  // Some servers treat a backslash as a slash, even when it is escaped.
  if (path === undefined || hasDotSegment(path.replaceAll("\\", "/"))) return undefined;
  // Servlet containers drop parameters such as `;jsessionid=1`, and treat `..;` as `..`.
  const withoutParameters = (text: string): string => text.replace(/;[^/]*/g, "");
  // URL parsers read `//a/b` as the host `a`, and a backslash as a slash.
  if (hasDotSegment(withoutParameters(decoded)) || raw.startsWith("//") || raw.includes("\\")) {
    return { path, query, target: encodePath(path) + query, otherReadings: none };
  }
  const readings = new Set([raw, decoded, resolve(decodePath(withoutParameters(raw)) ?? "") ?? ""]);
  return { path, query, target, otherReadings: [...readings].filter((each) => each !== path) };
}

export const hasDotSegment = (path: string): boolean => /\/\.\.?(\/|$)/.test(path);

/** Merges slashes, and then resolves `.` and `..`, as nginx does. */
function resolve(path: string): string | undefined {
  const parts: string[] = [];
  const elements = path.split("/");
  for (const element of elements) {
    if (element === ".." && parts.pop() === undefined) return undefined;
    if (element !== ".." && element !== "." && element !== "") parts.push(element);
  }
  const isDirectory = ["", ".", ".."].includes(elements.at(-1)!);
  return `/${parts.join("/")}${isDirectory && parts.length > 0 ? "/" : ""}`;
}

const surrogateBase = 0xdc00;
/** Matches a well-formed, percent-encoded UTF-8 sequence (RFC 3629 §4), or else any single escape. */
const escaped =
  /%(?:[0-7][\da-f]|(?:c[2-9a-f]|d[\da-f]|e0%[ab][\da-f]|ed%[89][\da-f]|e[1-9abcef]%[89ab][\da-f]|(?:f0%[9ab][\da-f]|f4%8[\da-f]|f[1-3]%[89ab][\da-f])%[89ab][\da-f])%[89ab][\da-f]|([\da-f]{2}))/gi;

function decodePath(raw: string): string | undefined {
  if (/%(?![\da-f]{2})|%00/i.test(raw)) return undefined;
  return raw.replace(escaped, (text, byte?: string) =>
    byte === undefined ? decodeURIComponent(text) : String.fromCharCode(surrogateBase + Number.parseInt(byte, 16)),
  );
}

/** Percent-encodes a path so that it is unambiguous. */
export const encodePath = (path: string): string => path.replace(/[^\w.~!$&'()*+,=:@/-]/gu, encodeCharacter);

/** Percent-encodes a query parameter value. */
export const encodeQueryValue = (text: string): string => text.replace(/[^\w.~-]/gu, encodeCharacter);

function encodeCharacter(character: string): string {
  const code = character.codePointAt(0)!;
  if (code >= 0x80 && character.isWellFormed()) return encodeURIComponent(character);
  return `%${(code & 0xff).toString(16).toUpperCase().padStart(2, "0")}`;
}
