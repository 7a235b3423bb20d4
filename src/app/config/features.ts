/** Which parts a node runs, derived from `--disable` and other flags. */
import type { NodeConfig } from "./node-config.ts";

/** Simulated pods make no DNS queries. */
export const hasDns = ({ disabled, runtime }: NodeConfig): boolean => !disabled.has("dns") && runtime !== "simulated";

/** A virtual IP needs kubun's DNS, and its Service proxy in the kernel (docs/internals/applications.md#virtual-ips). */
export const hasVirtualIps = ({ disabled, proxyMode }: NodeConfig): boolean =>
  !disabled.has("dns") && !disabled.has("proxy") && proxyMode !== "userspace";

/** The nodes answer DNS, and a foreign pod network's policies decide whether pods reach them. */
export const isDnsSubjectToPolicies = ({ podNetwork, disabled }: NodeConfig): boolean =>
  podNetwork === "cni" && !disabled.has("dns");

export const hasKubelet = ({ disabled }: NodeConfig): boolean => !disabled.has("kubelet");

/** The Service proxy, DNS and the announcer of load balancer addresses share a subprocess. */
export const hasServicesSubprocess = (config: NodeConfig): boolean =>
  !config.disabled.has("proxy") || hasDns(config) || usesExternalServiceProxy(config);

/** The node has pods, and leaves their Services to another product, such as kube-proxy or Cilium. */
export const usesExternalServiceProxy = (config: NodeConfig): boolean =>
  config.disabled.has("proxy") && hasRealPods(config);

export const hasRealPods = (config: NodeConfig): boolean => hasKubelet(config) && config.runtime !== "simulated";

export const filtersPublishedPorts = (config: NodeConfig): boolean => hasRealPods(config) && process.getuid?.() === 0;

export const hasIngress = ({ disabled, runtime }: NodeConfig): boolean =>
  !disabled.has("ingress") && runtime !== "simulated";

export const hasBuiltInNetwork = (config: NodeConfig): boolean => hasRealPods(config) && config.podNetwork !== "cni";

/** Returns the pod network that the node's flags require, or undefined if they fit either. */
export function requiredPodNetwork(
  config: Pick<NodeConfig, "podNetwork" | "isRemote" | "routedNetworks">,
): "built-in" | "cni" | undefined {
  if (config.podNetwork === "cni") return "cni";
  return config.podNetwork !== "auto" || config.isRemote || config.routedNetworks.length > 0 ? "built-in" : undefined;
}
