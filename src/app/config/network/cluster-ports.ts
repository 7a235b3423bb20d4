/** Ports that kubun reserves. Separate from `config.ts`, which is too heavy for every process of a node to load. */
import { dnsServerPort } from "#api/kubun/index.ts";
import type { NodeConfig } from "../node-config.ts";

/** Returns the TCP ports used between a cluster's nodes. */
export function clusterPorts({ apiPort, kubeletPort, peerPort, etcdListen }: NodeConfig): readonly number[] {
  return [apiPort, kubeletPort, peerPort, etcdListen.port];
}

/** Returns the kubun ports that pods connect to, which the host firewall must allow. */
export function podAccessiblePorts({ apiPort, kubeletPort, httpPort, httpsPort, disabled }: NodeConfig) {
  const dns = disabled.has("dns") ? [] : [dnsServerPort];
  const tcp = [...dns, apiPort, kubeletPort, ...(disabled.has("ingress") ? [] : [httpPort, httpsPort])];
  return [
    ...dns.map((number) => ({ protocol: "udp", number }) as const),
    ...tcp.map((number) => ({ protocol: "tcp", number }) as const),
  ];
}

/** The port is reserved even while no SSH server runs, because one may be starting. */
const sshPort = 22;

/**
 * Returns what a port is reserved for, or undefined if it is free. Gateways may share `HTTP` and `HTTPS` with
 * Ingresses, but no other reserved port.
 */
export function reservedPortPurpose(config: NodeConfig, port: number): string | undefined {
  const { httpPort, httpsPort, nodePorts } = config;
  if (port === httpPort) return "HTTP";
  if (port === httpsPort) return "HTTPS";
  if (port === sshPort) return "SSH";
  if (port >= nodePorts.first && port <= nodePorts.last) return "NodePorts";
  return clusterPorts(config).includes(port) ? "the cluster" : undefined;
}
