/** Chooses the addresses at which local clients, pods and other nodes reach this node. */
import { existsSync, readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { nodePrefixLength } from "#api/index.ts";
import {
  anyAddress,
  cidrsOf,
  ipFamilyOf,
  formatCidr,
  formatIpBytes,
  type IpFamily,
  isLoopbackIp,
  joinHostPort,
} from "#lib/base/index.ts";
import { ConfigError } from "../config-error.ts";
import type { NodeConfig } from "../node-config.ts";

export interface NodeAddressPlan {
  /** API server URL for clients on this machine. */
  readonly server: string;
  /** The address for pods, in the primary IP family. It is a loopback address only if there is no other. */
  readonly advertise: string;
  /** The Node's InternalIPs: `advertise` and, in a dual-stack cluster, an address of the second family. */
  readonly internal: readonly string[];
  /** The address at which other nodes reach this node. It is a loopback address when all nodes are on this machine. */
  readonly node: string;
}

/** Returns the IP families of the cluster, the primary one first. */
export const clusterIpFamilies = ({ podCidr }: Pick<NodeConfig, "podCidr">): readonly IpFamily[] =>
  cidrsOf(podCidr).map(({ family }) => family);

/** @param gateways the node's addresses in its pod network, if already known */
export function chooseAddresses(config: NodeConfig, gateways: readonly string[] = []): NodeAddressPlan {
  const families = clusterIpFamilies(config);
  // Inside a pod, loopback is the pod itself, so fall back to this node's pod network address.
  const [first, second] = families.map(
    (family) => machineAddress(config, family) ?? gateways.find((gateway) => ipFamilyOf(gateway) === family),
  );
  const advertise = first ?? localAddress(config);
  const internal = second === undefined ? [advertise] : [advertise, second];
  return { server: localApiServerUrl(config), advertise, internal, node: nodeAddress(config, families) };
}

/**
 * Returns the address for other nodes, in the first of `families` that this machine has. It is known before the pod
 * network exists.
 */
export function nodeAddress(config: NodeConfig, families: readonly IpFamily[]): string {
  const given = givenAddresses(config);
  const foreign = given.find((address) => !families.includes(ipFamilyOf(address)));
  if (foreign !== undefined) {
    throw new ConfigError(
      `${foreign} is an ${ipFamilyOf(foreign)} address, but the cluster has only ${families[0]}; ` +
        `fix --bind or --advertise, or create a cluster whose --pod-cidr has both families`,
    );
  }
  const found = families.flatMap((family) => machineAddress(config, family) ?? []);
  const isListening = (address: string): boolean =>
    config.bind === undefined || config.bind === anyAddress.IPv6 || ipFamilyOf(address) === ipFamilyOf(config.bind);
  return found.find(isListening) ?? localAddress(config);
}

/**
 * Returns `--bind`, or else the wildcard address for the cluster's families. A socket bound to `::` also accepts IPv4.
 */
export function bindAddress(config: NodeConfig): string {
  return config.bind ?? anyAddress[clusterIpFamilies(config).includes("IPv6") ? "IPv6" : "IPv4"];
}

/**
 * Returns the HTTP proxy's listen address for a port. `--bind` does not apply to ports in the NodePort range, because
 * load balancers send traffic to those ports.
 */
export function proxyBindAddress(config: NodeConfig, port: number): string {
  const { first, last } = config.nodePorts;
  return bindAddress(port >= first && port <= last ? { ...config, bind: undefined } : config);
}

/** Returns the API server URL for clients on this machine. */
export function localApiServerUrl(config: NodeConfig): string {
  return `https://${joinHostPort(localAddress(config), config.apiPort)}`;
}

/**
 * Returns the names and addresses for clients on other machines: external IPs, then `--tls-san` names, which may not
 * resolve to this node, then the node address.
 */
export function publicHosts(config: NodeConfig): readonly string[] {
  const names = config.tlsNames.filter((name) => !name.startsWith("*") && name !== "localhost" && !isLoopbackIp(name));
  return [...new Set([...config.externalAddresses, ...names, nodeAddress(config, clusterIpFamilies(config))])];
}

export function localAddress(config: NodeConfig): string {
  return singleBind(config) ?? "127.0.0.1";
}

export function listenAddresses(config: NodeConfig, { advertise }: NodeAddressPlan): readonly string[] {
  const bind = bindAddress(config);
  const isIncluded = bind === anyAddress.IPv6 || bind === anyAddress[ipFamilyOf(advertise)];
  return isIncluded ? [bind] : [...new Set([bind, advertise])];
}

/** Returns undefined when the node listens on all addresses. */
const singleBind = ({ bind }: NodeConfig): string | undefined =>
  bind === undefined || bind === anyAddress[ipFamilyOf(bind)] ? undefined : bind;

function givenAddresses(config: NodeConfig): readonly string[] {
  const bind = singleBind(config);
  return bind === undefined || isLoopbackIp(bind) ? config.advertise : [...config.advertise, bind];
}

/**
 * Returns the address at which other machines reach this one. Order of preference: an address from the flags, one on
 * the same interface as such an address, then `preferredAddresses`.
 */
function machineAddress(config: NodeConfig, family: IpFamily): string | undefined {
  const given = givenAddresses(config);
  const named = given.find((address) => ipFamilyOf(address) === family);
  if (named !== undefined || isLoopbackIp(config.bind ?? "")) return named;
  const devices = Object.entries(networkInterfaces())
    .filter(([name]) => !/^(kb|kub|docker|veth|br-)/.test(name))
    .map(([, list = []]) => list.filter(({ internal }) => !internal).map(({ address }) => address));
  const all = devices.flat();
  const preferred = (config.preferredAddresses ?? []).filter((address) => all.includes(address));
  const besideOf = (known: readonly string[]) =>
    devices.filter((addresses) => addresses.some((address) => known.includes(address))).flat();
  const unfit = family === "IPv6" ? unfitIpv6Addresses() : [];
  return [...besideOf(given), ...preferred, ...besideOf(preferred), ...all].find(
    (address) => ipFamilyOf(address) === family && !unfit.includes(address),
  );
}

/** Returns link-local addresses and unstable ones: temporary (RFC 8981), duplicate or deprecated. */
function unfitIpv6Addresses(): readonly string[] {
  const path = "/proc/thread-self/net/if_inet6";
  const unfitFlags = 0x01 | 0x08 | 0x20;
  return (existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : []).flatMap((line) => {
    const [address = "", , , scope, flags = ""] = line.split(/\s+/);
    const isFit = scope === "00" && (Number.parseInt(flags, 16) & unfitFlags) === 0;
    return isFit ? [] : [formatIpBytes(Uint8Array.fromHex(address))];
  });
}

/** Returns the pod CIDRs that the IPAM controller assigns to the first node: the first subnet of each cluster CIDR. */
export function firstNodeCidr(clusterCidr: string): string {
  return cidrsOf(clusterCidr)
    .map((range) => formatCidr({ ...range, prefixLength: nodePrefixLength(range) }))
    .join();
}
