/**
 * Requests that manifests address to other products, and what kubun does with each. None is ignored silently.
 * docs/reference/compatibility.md is the user's view of this table.
 */
import type { Node, Pod } from "../types/core.v1.ts";

export const bandwidthAnnotations = {
  ingress: "kubernetes.io/ingress-bandwidth",
  egress: "kubernetes.io/egress-bandwidth",
} as const;

/** Multus writes this on every pod that it connects. */
export const networkStatusAnnotation = "k8s.v1.cni.cncf.io/network-status";

const multusPlugins = ["multus", "multus-shim"] as const;

export const thirdPartyKeys = {
  /** Annotations of Services and Gateways that kubun honors. Each may list one address per IP family. */
  fixedAddress: [
    "metallb.io/loadBalancerIPs",
    "metallb.universe.tf/loadBalancerIPs",
    "lbipam.cilium.io/ips",
    "io.cilium/lb-ipam-ips",
    "kube-vip.io/loadbalancerIPs",
  ],
  /** Names the AddressPool. */
  addressPool: ["metallb.io/address-pool", "metallb.universe.tf/address-pool"],
  /** Services with the same value may share an address. */
  sharedAddress: [
    "metallb.io/allow-shared-ip",
    "metallb.universe.tf/allow-shared-ip",
    "lbipam.cilium.io/sharing-key",
    "io.cilium/lb-ipam-sharing-key",
  ],
  /** The other namespaces that a Service shares its address with, separated by commas, or `*`. */
  sharedAddressNamespaces: "lbipam.cilium.io/sharing-cross-namespace",
  /** Pod annotations that need one of these CNI plugins. Without it, `agent status` reports the pod. */
  needsPlugin: [
    { annotation: "k8s.v1.cni.cncf.io/networks", plugins: multusPlugins },
    { annotation: "v1.multus-cni.io/default-network", plugins: multusPlugins },
    { annotation: bandwidthAnnotations.ingress, plugins: ["bandwidth", "cilium-cni"] },
    { annotation: bandwidthAnnotations.egress, plugins: ["bandwidth", "cilium-cni"] },
  ],
  /** Policies that kubun does not enforce. A route that one of them targets returns 503. */
  routePolicies: [
    { group: "gateway.envoyproxy.io", version: "v1alpha1", kind: "SecurityPolicy", plural: "securitypolicies" },
    { group: "kuadrant.io", version: "v1", kind: "AuthPolicy", plural: "authpolicies" },
    { group: "security.istio.io", version: "v1", kind: "AuthorizationPolicy", plural: "authorizationpolicies" },
  ],
  /** What enforces NetworkPolicies on a node: a CNI plugin, or a pod with this value in `k8s-app` or `app`. */
  policyEnforcers: {
    plugins: ["kubun", "cilium-cni", "calico", "antrea", "kube-ovn", "ovn-k8s-cni-overlay"],
    pods: ["kube-router", "kube-network-policies", "kindnet"],
  },
} as const;

/** The CNI plugins that a node executes, separated by commas. Absent if the node uses only the built-in network. */
export const cniPluginsAnnotation = "kubun.dev/cni-plugins";

export const cniPluginsOf = ({ metadata }: Node): readonly string[] =>
  metadata.annotations?.[cniPluginsAnnotation]?.split(",") ?? ["kubun"];

/**
 * Returns whether Multus has given the pod the networks that it asks for, and is now missing from the node's `plugins`.
 * Multus deletes its configuration when it stops, so after a reboot the pod would start first, without those networks.
 */
export function isWaitingForMultus({ metadata: { annotations = {} }, spec }: Pod, plugins: readonly string[]): boolean {
  if (spec?.hostNetwork || !annotations[networkStatusAnnotation]) return false;
  if (multusPlugins.some((each) => plugins.includes(each))) return false;
  return thirdPartyKeys.needsPlugin.some((each) => each.plugins === multusPlugins && annotations[each.annotation]);
}

/**
 * Returns bits per second, or undefined unless `text` is a quantity such as `10M` or `1Gi` in upstream's range, from 1k
 * to 1P. The full quantity parser would be too large for the browser's bundle of problem rules.
 */
export function parseBandwidth(text = ""): number | undefined {
  const [, number, prefix = "", binary] = /^(\d+(?:\.\d+)?(?:e\d+)?)(?:([kKMGTP])(i)?)?$/.exec(text) ?? [];
  const exponent = prefix === "" ? 0 : "KMGTP".indexOf(prefix.toUpperCase()) + 1;
  const bitsPerSecond = Math.ceil(Number(number) * (binary ? 1024 : 1000) ** exponent);
  return bitsPerSecond >= 1e3 && bitsPerSecond <= 1e15 ? bitsPerSecond : undefined;
}
