/** DNSConfig: forwarding zones, host entries and rewrites for the cluster DNS. A cluster has at most one. */
import { dnsServerPort } from "../kubun/index.ts";
import { canonicalDomain, canonicalIp, isIp, splitHostPort } from "#lib/base/index.ts";
import type { LiveObject } from "../meta/object.ts";
import { duplicate, type FieldError, invalidValue } from "../meta/status.ts";
import {
  defineBundledKind,
  describedStringProperty,
  arrayProperty,
  objectProperty,
  stringProperty,
} from "./bundled-kind.ts";

export const dnsConfigName = "default";

export interface DNSConfig extends LiveObject {
  readonly spec: DNSConfigSpec;
}

/** The schema below describes the fields. */
export interface DNSConfigSpec {
  readonly forward?: readonly { readonly zone: string; readonly servers: readonly string[] }[];
  readonly hosts?: readonly { readonly name: string; readonly addresses: readonly string[] }[];
  readonly rewrites?: readonly { readonly from: string; readonly to: string }[];
}

const entries = (description: string, maxItems: number, fields: Parameters<typeof objectProperty>[0]) => ({
  ...arrayProperty(objectProperty(fields, Object.keys(fields))),
  description,
  maxItems,
  "x-kubernetes-list-type": "map",
  "x-kubernetes-list-map-keys": Object.keys(fields).slice(0, 1),
});

const texts = (description: string, maxItems: number) => ({
  ...arrayProperty(stringProperty),
  description,
  minItems: 1,
  maxItems,
});

export const { reference: dnsConfigs, definition: dnsConfigDefinition } = defineBundledKind<DNSConfig>({
  kind: "DNSConfig",
  plural: "dnsconfigs",
  namespaced: false,
  description: `Forwarding zones, host entries and rewrites for the cluster DNS. The name must be "${dnsConfigName}".`,
  columns: [],
  spec: objectProperty({
    forward: entries("Zones to forward to specific servers instead of the node's resolvers.", 100, {
      zone: describedStringProperty('A domain, including its subdomains. "." matches all names outside the cluster.'),
      servers: texts(
        "Server addresses, such as 192.0.2.1, 192.0.2.1:5353 or [2001:db8::1]:5353. They are tried in turn.",
        3,
      ),
    }),
    hosts: entries("Names with fixed addresses.", 5_000, {
      name: describedStringProperty("A name, or *.DOMAIN to match all subdomains."),
      addresses: texts("IPv4 and IPv6 addresses.", 16),
    }),
    rewrites: entries("Names that resolve to the records of another name.", 1_000, {
      from: describedStringProperty("A name, or *.DOMAIN to match all subdomains."),
      to: describedStringProperty(
        'The name to look up instead. In *.DOMAIN, the wildcard stands for the labels that it matched in "from".',
      ),
    }),
  }),
});

export interface ClusterDns {
  /** For example, `cluster.local`. */
  readonly domain: string;
  readonly address: string;
  /** True if the nodes answer DNS, and a foreign pod network decides whether pods reach them. */
  readonly isSubjectToPolicies?: boolean;
}

/** Returns the valid entries with canonical names, and the errors for the rest. */
export function checkDnsConfig(
  { forward = [], hosts = [], rewrites = [] }: DNSConfigSpec,
  cluster: ClusterDns,
): { readonly usable: Required<DNSConfigSpec>; readonly errors: readonly FieldError[] } {
  const errors: FieldError[] = [];
  const passes = (field: string, value: string, error: string | undefined): boolean => {
    if (error !== undefined) errors.push(invalidValue(field, value, error));
    return error === undefined;
  };
  const claim = (taken: Set<string>, field: string, name: string): boolean => {
    const isRepeated = taken.has(name);
    if (isRepeated) errors.push(duplicate(field, name));
    taken.add(name);
    const isRoot = name === "" && taken === zones;
    return !isRepeated && (isRoot || passes(field, name, ownNameError(name, cluster)));
  };
  const zones = new Set<string>();
  const names = new Set<string>();
  const usable = {
    forward: forward.flatMap(({ zone: written, servers }, index) => {
      const field = `spec.forward[${index}]`;
      const zone = canonicalDomain(written);
      const hint = 'must be a domain without a wildcard, or "." for all names';
      const checks = [
        passes(`${field}.zone`, written, written === "" || written.includes("*") ? hint : undefined) &&
          claim(zones, `${field}.zone`, zone),
        ...servers.map((each, at) => passes(`${field}.servers[${at}]`, each, serverError(each, cluster))),
      ];
      return checks.every(Boolean) ? [{ zone, servers }] : [];
    }),
    hosts: hosts.flatMap(({ name: written, addresses }, index) => {
      const field = `spec.hosts[${index}]`;
      const name = canonicalDomain(written);
      const hint = "must be an IP address; use a rewrite to point to another name";
      const checks = [
        claim(names, `${field}.name`, name),
        ...addresses.map((each, at) => passes(`${field}.addresses[${at}]`, each, isIp(each) ? undefined : hint)),
      ];
      return checks.every(Boolean) ? [{ name, addresses: addresses.map((each) => canonicalIp(each)!) }] : [];
    }),
    rewrites: rewrites.flatMap((rewrite, index) => {
      const field = `spec.rewrites[${index}]`;
      const from = canonicalDomain(rewrite.from);
      const to = canonicalDomain(rewrite.to);
      const checks = [claim(names, `${field}.from`, from), passes(`${field}.to`, to, targetError(from, to, cluster))];
      return checks.every(Boolean) ? [{ from, to }] : [];
    }),
  };
  return { usable, errors };
}

function nameError(name: string): string | undefined {
  const labels = name.replace(/^\*\./, "").split(".");
  const isValid = name.length <= 253 && !isIp(name) && labels.every((label) => /^[-\w]{1,63}$/.test(label));
  return isValid ? undefined : "must be a DNS name, such as nas.example.com or *.example.com";
}

function ownNameError(name: string, { domain }: ClusterDns): string | undefined {
  if (!`.${name}`.endsWith(`.${domain}`)) return nameError(name);
  return `names in ${domain} are reserved for Services; use a Service of type ExternalName to redirect one`;
}

function targetError(from: string, to: string, { domain }: ClusterDns): string | undefined {
  if (to.startsWith("*.") && !from.startsWith("*.")) return 'a wildcard here requires a wildcard in "from"';
  // No search list applies to the target.
  if (to.endsWith(".svc")) return `must be the full name, ending in .svc.${domain}`;
  return nameError(to);
}

function serverError(server: string, { address }: ClusterDns): string | undefined {
  const { host, port = "53" } = splitHostPort(server);
  if (!isIp(host) || !/^[1-9]\d{0,4}$/.test(port) || Number(port) > 65_535)
    return "must be an IP address, such as 192.0.2.1, 192.0.2.1:5353 or [2001:db8::1]:5353";
  const isOwn = canonicalIp(host) === address && [53, dnsServerPort].includes(Number(port));
  return isOwn ? "this is the cluster DNS itself, so queries would loop" : undefined;
}
