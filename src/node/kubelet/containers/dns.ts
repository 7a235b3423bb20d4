/**
 * Computes a pod's hostname, resolv.conf and /etc/hosts.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/network/dns
 */
import { dockerDnsAnnotation, nodeAliasesOf, serviceAliasesOf } from "#api/index.ts";
import type { HostAlias, Pod } from "#api/types/core.v1.ts";
import type { DnsConfig, SandboxConfig } from "#node/runtime/index.ts";
import { specOf } from "../pod/pod-spec.ts";

export interface ClusterDnsSettings {
  readonly clusterDns: readonly string[];
  readonly clusterDomain: string;
  /** False if Service names on this node never resolve to virtual IPs. Defaults to true. */
  readonly hasVirtualIps?: boolean | undefined;
}

const hostnameMax = 63;

export function hostnameOf(pod: Pod): string {
  const { hostname, hostnameOverride } = specOf(pod);
  return hostnameOverride || hostname || pod.metadata.name.slice(0, hostnameMax).replace(/[-.]+$/, "");
}

/**
 * Returns `hostname.subdomain.namespace.svc.domain`, or undefined for a pod without a subdomain or with
 * `hostnameOverride`.
 */
export function fqdnOf(pod: Pod, { clusterDomain }: ClusterDnsSettings): string | undefined {
  const { subdomain, hostnameOverride } = specOf(pod);
  return subdomain && !hostnameOverride
    ? `${hostnameOf(pod)}.${subdomain}.${pod.metadata.namespace}.svc.${clusterDomain}`
    : undefined;
}

/** Same limits as upstream. */
const serversMax = 3;
const searchesMax = 32;

export function dnsConfigOf(pod: Pod, names: ClusterDnsSettings, machine: DnsConfig): DnsConfig {
  const spec = specOf(pod);
  const base = baseDnsConfig(pod, names, machine);
  const { nameservers = [], searches = [], options = [] } = spec.dnsConfig ?? {};
  const overridden = new Set(options.map(({ name }) => name));
  const kept = base.options.filter((option) => !overridden.has(option.split(":")[0]));
  return {
    servers: [...new Set([...base.servers, ...nameservers])].slice(0, serversMax),
    searches: [...new Set([...base.searches, ...searches])].slice(0, searchesMax),
    options: [...kept, ...options.map(({ name, value }) => (value ? `${name}:${value}` : name!))],
  };
}

export function dockerDnsOf(
  { metadata }: Pod,
  { clusterDns: [address] }: ClusterDnsSettings,
): Pick<SandboxConfig, "dockerDns"> {
  if (metadata.annotations?.[dockerDnsAnnotation] !== "true" || address === undefined) return {};
  return { dockerDns: { address, namespace: metadata.namespace } };
}

function baseDnsConfig(pod: Pod, names: ClusterDnsSettings, machine: DnsConfig): DnsConfig {
  const { dnsPolicy, hostNetwork } = specOf(pod);
  if (dnsPolicy === "None") return { servers: [], searches: [], options: [] };
  const omitted = omittedSearchDomains(pod, names, machine);
  const searches = [...clusterSearches(pod, names), ...machine.searches.filter((each) => !omitted.includes(each))];
  if (!usesHostNameservers(pod, names)) return { servers: names.clusterDns, searches, options: ["ndots:5"] };
  // A loopback name server, such as systemd-resolved at 127.0.0.53, is unreachable from the pod network. Use cluster
  // DNS instead, which forwards queries to that name server.
  const reachable = machine.servers.filter((server) => !/^(127\.|::1$|0\.0\.0\.0$|fe80:)/i.test(server));
  const servers = hostNetwork ? machine.servers : reachable.length > 0 ? reachable : names.clusterDns;
  return { servers, searches, options: machine.options };
}

export function usesHostNameservers(pod: Pod, { clusterDns }: ClusterDnsSettings): boolean {
  const { dnsPolicy = "ClusterFirst", hostNetwork } = specOf(pod);
  const isCluster = dnsPolicy === "ClusterFirstWithHostNet" || (dnsPolicy === "ClusterFirst" && !hostNetwork);
  return dnsPolicy !== "None" && (!isCluster || clusterDns.length === 0);
}

function clusterSearches(pod: Pod, names: ClusterDnsSettings): readonly string[] {
  const { clusterDomain } = names;
  if (usesHostNameservers(pod, names)) return [];
  return [`${pod.metadata.namespace}.svc.${clusterDomain}`, `svc.${clusterDomain}`, clusterDomain];
}

/** musl ignores longer lines in resolv.conf, so Alpine pods could not resolve Services by their short names. */
const searchLineMax = 254;

/**
 * Returns the host's search domains that do not fit in the pod's resolv.conf. The pod's own domains take precedence.
 */
export function omittedSearchDomains(pod: Pod, names: ClusterDnsSettings, machine: DnsConfig): readonly string[] {
  const { dnsPolicy, dnsConfig } = specOf(pod);
  if (dnsPolicy === "None") return [];
  const kept = new Set([...clusterSearches(pod, names), ...(dnsConfig?.searches ?? [])]);
  const lineLength = () => ["search", ...kept].join(" ").length;
  // If the line is too long for musl anyway, use upstream's limit.
  const lengthMax = usesHostNameservers(pod, names) || lineLength() > searchLineMax ? 2048 : searchLineMax;
  return machine.searches.filter((domain) => {
    const fits = kept.has(domain) || (kept.size < searchesMax && lineLength() + 1 + domain.length <= lengthMax);
    if (fits) kept.add(domain);
    return !fits;
  });
}

const localHosts = `127.0.0.1\tlocalhost
::1\tlocalhost ip6-localhost ip6-loopback
fe00::\tip6-localnet
fe00::\tip6-mcastprefix
fe00::1\tip6-allnodes
fe00::2\tip6-allrouters
`;

/** Returns the file that the kubelet mounts over /etc/hosts. */
export function hostsFileOf(
  pod: Pod,
  names: ClusterDnsSettings,
  options: { readonly podIps: readonly string[]; readonly hostIps: readonly string[]; readonly machineHosts: string },
): string {
  const spec = specOf(pod);
  const hostnames = [...nodeAliasesOf(pod)];
  const ofNode = hostnames.length === 0 ? [] : options.hostIps.map((ip) => ({ ip, hostnames }));
  const aliases = aliasLines([...(spec.hostAliases ?? []), ...ofNode]);
  if (spec.hostNetwork) {
    return `# Kubernetes-managed hosts file (host network).\n${options.machineHosts}${aliases}`;
  }
  const fqdn = fqdnOf(pod, names);
  const ownNames = new Set([...(fqdn ? [fqdn] : []), hostnameOf(pod), ...serviceAliasesOf(pod)]);
  const own = options.podIps.map((ip) => `${[ip, ...ownNames].join("\t")}\n`).join("");
  return `# Kubernetes-managed hosts file.\n${localHosts}${own}${aliases}`;
}

function aliasLines(aliases: readonly HostAlias[]): string {
  if (aliases.length === 0) return "";
  const lines = aliases.map(({ ip, hostnames }) => `${ip}\t${(hostnames ?? []).join("\t")}\n`);
  return `\n# Entries added by HostAliases.\n${lines.join("")}`;
}
