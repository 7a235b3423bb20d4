/** Filters the headers passed between clients and extension servers, and adds the user headers. Pure. */
import { badRequest } from "#api/index.ts";
import { encodeHeaderText, headerValues } from "#lib/http/index.ts";
import type { HeaderList } from "../outbound/http-transport.ts";
import type { UserInfo } from "../types.ts";

/** Extension servers read these names from a ConfigMap (`authentication-config.ts`). */
export const userHeader = "X-Remote-User";
export const uidHeader = "X-Remote-Uid";
export const groupHeader = "X-Remote-Group";
export const extraHeaderPrefix = "X-Remote-Extra-";

/** Headers that apply to one connection only (RFC 9110, 7.6.1). */
const hopByHop: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authorization",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
]);

/** An extension server must never see the client's credentials. */
const notForwarded: ReadonlySet<string> = new Set(["authorization", "content-length", "host"]);

/** Returns the client's headers without credentials, hop-by-hop headers and identity headers. */
export function forwardedHeaders(client: Headers): HeaderList {
  const names = [...new Set(client.keys())].filter(isForwarded);
  return names.flatMap((name) => headerValues(client, name).map((value) => [name, value] as const));
}

function isForwarded(given: string): boolean {
  // CGI and its descendants treat `X_Remote_User` and `X-Remote-User` as the same header.
  const name = given.replace(/[_.]/g, "-");
  return !/^(x-remote|impersonate)-/.test(name) && !hopByHop.has(name) && !notForwarded.has(name);
}

/** Returns the forwarded headers plus the identity of the user that this server authenticated. */
export function proxyRequestHeaders(client: Headers, user: UserInfo): HeaderList {
  const extra = Object.entries(user.extra ?? {}).flatMap(([key, values]) =>
    values.map((value) => [`${extraHeaderPrefix}${escapeKey(key)}`, value] as const),
  );
  const identity: HeaderList = [
    [userHeader, user.username],
    ...(user.uid ? [[uidHeader, user.uid] as const] : []),
    ...user.groups.map((group) => [groupHeader, group] as const),
    ...extra,
  ];
  return [...forwardedHeaders(client), ...identity.map(([name, value]) => [name, encodeIdentity(value)] as const)];
}

/** Throws BadRequest for text that the receiver would read as another name, or as further headers. */
function encodeIdentity(text: string): string {
  if (/^ | $|[\0-\x1f\x7f]/.test(text)) {
    throw badRequest(`cannot pass the identity ${JSON.stringify(text)} to an extension server in a header`);
  }
  return encodeHeaderText(text);
}

export function proxyResponseHeaders(server: Headers): Headers {
  return new Headers([...server].filter(([name]) => !hopByHop.has(name)));
}

/** Percent-encodes characters that a header name cannot have, and the percent sign. */
function escapeKey(key: string): string {
  const encode = (byte: number): string => {
    const character = String.fromCharCode(byte);
    if (/[!#$&'*+.^_`|~0-9A-Za-z-]/.test(character)) return character;
    return `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  };
  return [...new TextEncoder().encode(key)].map(encode).join("");
}
