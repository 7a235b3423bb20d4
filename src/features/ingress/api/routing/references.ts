/** Lists and validates the Secrets and ConfigMaps that routes reference. Pure. */
import type { ConfigMap, Secret } from "#api/types/core.v1.ts";
import { withoutByteOrderMark } from "#lib/base/index.ts";
import { headerLines, headersMax } from "./annotations/values.ts";
import type { BackendTls, DataReference, HeaderChange, Route } from "./route.ts";

/** The decoded entries of a Secret or a ConfigMap. */
export type DecodedData = Readonly<Record<string, string>>;

export function decodedDataOf(kind: DataReference["kind"], { data = {} }: Secret | ConfigMap): DecodedData {
  if (kind === "ConfigMap") return data;
  const decode = (text: string): string => new TextDecoder().decode(withoutByteOrderMark(Uint8Array.fromBase64(text)));
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, decode(value)]));
}

/** Returns the name used in messages, such as `Secret shop/users`. */
export const formatDataReference = ({ kind, namespace, name }: Omit<DataReference, "use">): string =>
  `${kind} ${namespace}/${name}`;

/** Returns a route's references. The route is not served while any of them is missing or invalid. */
export function routeDataReferencesOf({
  filters = {},
  backends,
  canary,
}: Pick<Route, "filters" | "backends" | "canary">) {
  const { clientCertificates, access, requestHeadersFrom, responseHeadersFrom, mirrors = [] } = filters;
  const all = [...backends, ...mirrors, ...(canary ? [canary.backend] : [])];
  return [
    ...(clientCertificates?.authorities ?? []),
    access?.basicAuth?.users,
    access?.forwardAuth?.requestHeadersFrom,
    requestHeadersFrom,
    responseHeadersFrom,
    ...all.flatMap(({ tls }) => tlsDataReferencesOf(tls)),
  ].filter((each) => each !== undefined);
}

export const tlsDataReferencesOf = ({
  authorities = [],
  clientCertificate,
}: BackendTls = {}): readonly DataReference[] =>
  clientCertificate ? [...authorities, clientCertificate] : authorities;

/** Returns why the data is invalid for this use, or undefined. Keys and certificates are not parsed. */
export function validateReferencedData(use: DataReference["use"], data: DecodedData | undefined): string | undefined {
  if (data === undefined) return "it does not exist";
  switch (use) {
    case "certificate":
      return data["tls.crt"] && data["tls.key"] ? undefined : "it lacks tls.crt or tls.key";
    case "authority":
      return data["ca.crt"]?.includes("-----BEGIN CERTIFICATE-----") ? undefined : "it has no ca.crt in PEM";
    case "headers": {
      const entries = Object.entries(data);
      if (entries.length > headersMax.count || entries.flat().join("").length > headersMax.length)
        return `it has more than ${headersMax.text}`;
      const [name] = entries.find(([key, value]) => !isHeader(key, value.trim())) ?? [];
      return name && `${name} is not a valid header`;
    }
    case "requestHeaders":
      return requestHeadersOf(data) ? undefined : `it has no entry "request-headers" with ${headerLines.expected}`;
    case "userFile":
    case "userMap": {
      const users = basicAuthUsersOf(use, data);
      if (users.size === 0)
        return use === "userFile" ? 'it has no entry "auth" with lines like USER:HASH' : "it is empty";
      const [name] = users.entries().find(([, hash]) => passwordHashSchemeOf(hash) === undefined) ?? [];
      return (
        name &&
        `the password of the user ${name} uses an unknown or too expensive hash; generate one with "htpasswd -nB ${name}"`
      );
    }
  }
}

const isHeader = (name: string, value: string): boolean => /^[\w-]+$/.test(name) && /^[\t -~]*$/.test(value);

/** Only this entry is read, so that the author of an Ingress cannot send arbitrary Secrets to a backend. */
export const requestHeadersOf = (data: DecodedData): HeaderChange | undefined =>
  headerLines.parse((data["request-headers"] ?? "").trim());

/** Returns each user's password hash. A `userFile` is in Apache's htpasswd format. */
export function basicAuthUsersOf(use: DataReference["use"], data: DecodedData): ReadonlyMap<string, string> {
  if (use === "userMap") return new Map(Object.entries(data).map(([name, hash]) => [name, hash.trim()]));
  const lines = (data["auth"] ?? "").split("\n").map((line) => line.trim().split(":"));
  // If a user appears more than once, the first line wins.
  return new Map(
    lines.flatMap(([name, hash]) => (name && hash && name[0] !== "#" ? [[name, hash] as const] : [])).reverse(),
  );
}

/** Hash costs are capped because all tenants share the proxy: bcrypt at 14, and SHA-crypt at 10,000 rounds. */
const hashSchemes = {
  bcrypt: /^\$2[aby]\$(0[4-9]|1[0-4])\$[./\w]{53}$/,
  md5: /^\$(apr1|1)\$[^$]{1,8}\$[./\w]{22}$/,
  shaCrypt: /^\$[56]\$(rounds=([1-9]\d{3}|10000)\$)?[./\w]{1,16}\$[./\w]{43,86}$/,
  sha1: /^\{S?SHA\}[+/\w]{27,}={0,2}$/,
  plain: /^\{PLAIN\}./,
} as const;

export const passwordHashSchemeOf = (hash: string) =>
  (Object.keys(hashSchemes) as (keyof typeof hashSchemes)[]).find((scheme) => hashSchemes[scheme].test(hash));
