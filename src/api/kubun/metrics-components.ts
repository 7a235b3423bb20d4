/**
 * The control plane components that monitoring stacks scrape, and the Services they use to find them
 * (docs/internals/diagnostics.md#metrics-ports).
 */
import type { Service, ServicePort } from "../types/core.v1.ts";

export type MetricsComponent = "kube-scheduler" | "kube-controller-manager" | "etcd" | "kube-proxy" | "kube-dns";

interface ComponentInput {
  /** The pod labels and the metrics port that kubeadm uses for the component. */
  readonly labels: Readonly<Record<string, string>>;
  readonly port: number;
  readonly hasTls: boolean;
}

const tier = "control-plane";

export const metricsComponents: Readonly<Record<MetricsComponent, ComponentInput>> = {
  "kube-scheduler": { labels: { tier, component: "kube-scheduler" }, port: 10259, hasTls: true },
  "kube-controller-manager": { labels: { tier, component: "kube-controller-manager" }, port: 10257, hasTls: true },
  etcd: { labels: { tier, component: "etcd" }, port: 2381, hasTls: false },
  "kube-proxy": { labels: { "k8s-app": "kube-proxy" }, port: 10249, hasTls: false },
  "kube-dns": { labels: { "k8s-app": "kube-dns" }, port: 9153, hasTls: false },
};

/**
 * Returns the component that a monitoring Service selects and the Service port for its metrics, or undefined for any
 * other Service.
 */
export function scrapeTargetOf({
  metadata,
  spec,
}: Service): { readonly component: MetricsComponent; readonly servicePort: ServicePort } | undefined {
  if (metadata.namespace !== "kube-system" || spec?.type === "ExternalName") return undefined;
  const selector = Object.entries(spec?.selector ?? {});
  if (selector.length === 0) return undefined;
  for (const component of Object.keys(metricsComponents) as MetricsComponent[]) {
    const { labels, port } = metricsComponents[component];
    const servicePort = spec?.ports?.find((each) => each.targetPort === port && each.protocol === "TCP");
    if (servicePort && selector.every(([key, value]) => labels[key] === value)) return { component, servicePort };
  }
  return undefined;
}
