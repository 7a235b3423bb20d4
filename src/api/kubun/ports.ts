/**
 * The ports that a node opens for DNS and metrics.
 *
 * Monitoring stacks find control plane components through Services in `kube-system` that select kubeadm's static pods.
 * In kubun these components are not pods. Instead, a node opens a port for each component that such a Service selects
 * and publishes it in an annotation, from which the controllers create endpoints.
 */
import { serverLabel } from "../meta/node-selector.ts";
import type { Node } from "../types/core.v1.ts";
import { canonicalIp, cidrContainsIpString, cidrOf, joinHostPort, splitHostPort } from "#lib/base/index.ts";
import { type MetricsComponent, metricsComponents } from "./metrics-components.ts";

/** The value is a list such as `etcd=10.42.0.1:2381,kube-dns=10.42.0.1:9153`. */
export const metricsPortsAnnotation = "kubun.dev/metrics-ports";

export interface MetricsAddress {
  readonly address: string;
  readonly port: number;
}

export const formatMetricsPorts = (ports: readonly (MetricsAddress & { component: MetricsComponent })[]): string =>
  ports.map(({ component, address, port }) => `${component}=${joinHostPort(address, port)}`).join();

/**
 * Returns where a node serves a component's metrics. The node writes the annotation itself, so only addresses in its
 * pod CIDR are accepted, and control plane components are ignored on workers.
 */
export function metricsAddressOf({ metadata, spec }: Node, component: MetricsComponent): MetricsAddress | undefined {
  const isOfServers = metricsComponents[component].labels["tier"] === "control-plane";
  if (isOfServers && metadata.labels?.[serverLabel] === undefined) return undefined;
  const entry = metadata.annotations?.[metricsPortsAnnotation]
    ?.split(",")
    .find((each) => each.startsWith(`${component}=`));
  if (entry === undefined) return undefined;
  const { host, port: digits } = splitHostPort(entry.slice(component.length + 1));
  const address = canonicalIp(host);
  const port = Number(digits);
  if (address === undefined || !Number.isInteger(port) || port < 1 || port > 65_535) return undefined;
  return spec?.podCIDRs?.some((range) => cidrContainsIpString(cidrOf(range), address)) ? { address, port } : undefined;
}

/** Each node's DNS server listens on this port of the DNS address. A rule on the node redirects port 53 to it. */
export const dnsServerPort = 10_053;
