/**
 * Monitoring finds the components of a cluster by Services in `kube-system` that select the pods of kubeadm. Here these
 * components are no pods. A node opens a port for each component that such a Service asks for, and names it in an annotation,
 * from which the controllers make endpoints (decision 0122).
 */
import { canonicalIp, cidrHas, cidrOf, joinHostPort, splitHostPort } from "#lib/base/index.ts";
import type { Node, Service, ServicePort } from "../types/core.v1.ts";
import { serverLabel } from "./node-selector.ts";

export type MeasuredComponent = "kube-scheduler" | "kube-controller-manager" | "etcd" | "kube-proxy" | "kube-dns";

interface ComponentFacts {
  /** kubeadm gives the pods of the component these labels and this port for metrics. */
  readonly labels: Readonly<Record<string, string>>;
  readonly port: number;
  readonly hasTls: boolean;
}

const tier = "control-plane";

export const measuredComponents: Readonly<Record<MeasuredComponent, ComponentFacts>> = {
  "kube-scheduler": { labels: { tier, component: "kube-scheduler" }, port: 10259, hasTls: true },
  "kube-controller-manager": { labels: { tier, component: "kube-controller-manager" }, port: 10257, hasTls: true },
  etcd: { labels: { tier, component: "etcd" }, port: 2381, hasTls: false },
  "kube-proxy": { labels: { "k8s-app": "kube-proxy" }, port: 10249, hasTls: false },
  "kube-dns": { labels: { "k8s-app": "kube-dns" }, port: 9153, hasTls: false },
};

/** Its value is a list such as `etcd=10.42.0.1:2381,kube-dns=10.42.0.1:9153`. */
export const metricsPortsAnnotation = "kubun.dev/metrics-ports";

export interface MetricsAddress {
  readonly address: string;
  readonly port: number;
}

/** Returns the component whose metrics a Service asks for, with the port of the Service that stands for them. */
export function metricsRequestOf({
  metadata,
  spec,
}: Service): { readonly component: MeasuredComponent; readonly servicePort: ServicePort } | undefined {
  if (metadata.namespace !== "kube-system" || spec?.type === "ExternalName") return undefined;
  const selector = Object.entries(spec?.selector ?? {});
  if (selector.length === 0) return undefined;
  for (const component of Object.keys(measuredComponents) as MeasuredComponent[]) {
    const { labels, port } = measuredComponents[component];
    const servicePort = spec?.ports?.find((each) => each.targetPort === port && each.protocol === "TCP");
    if (servicePort && selector.every(([key, value]) => labels[key] === value)) return { component, servicePort };
  }
  return undefined;
}

export const formatMetricsPorts = (ports: readonly (MetricsAddress & { component: MeasuredComponent })[]): string =>
  ports.map(({ component, address, port }) => `${component}=${joinHostPort(address, port)}`).join();

/** A node writes its own annotation. So it can name only an address of its own range, and a worker no part of a server. */
export function metricsAddressOf({ metadata, spec }: Node, component: MeasuredComponent): MetricsAddress | undefined {
  const isOfServers = measuredComponents[component].labels["tier"] === tier;
  if (isOfServers && metadata.labels?.[serverLabel] === undefined) return undefined;
  const entry = metadata.annotations?.[metricsPortsAnnotation]
    ?.split(",")
    .find((each) => each.startsWith(`${component}=`));
  if (entry === undefined) return undefined;
  const { host, port: digits } = splitHostPort(entry.slice(component.length + 1));
  const address = canonicalIp(host);
  const port = Number(digits);
  if (address === undefined || !Number.isInteger(port) || port < 1 || port > 65_535) return undefined;
  return spec?.podCIDRs?.some((range) => cidrHas(cidrOf(range), address)) ? { address, port } : undefined;
}
