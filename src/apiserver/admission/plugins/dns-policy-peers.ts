/**
 * DNSPolicyPeers: warns about a network policy that allows DNS by selecting CoreDNS. Each node answers DNS itself, so the
 * rule matches nothing, and a foreign pod network drops the queries. The built-in network always allows them.
 */
import type { ClusterDns } from "#api/index.ts";
import { type AnyNetworkPolicy, mentionsDnsPods } from "#api/kubun/index.ts";
import type { AdmissionPlugin } from "../plugin.ts";

/** The API groups of Kubernetes, Cilium and Calico, whose policy kinds all have names that end in `NetworkPolicy`. */
const groups: ReadonlySet<string> = new Set([
  "networking.k8s.io",
  "policy.networking.k8s.io",
  "cilium.io",
  "crd.projectcalico.org",
]);

export const dnsPolicyPeers = (cluster: ClusterDns | undefined): AdmissionPlugin => ({
  name: "DNSPolicyPeers",
  operations: ["CREATE", "UPDATE"],
  matches: ({ definition: { group, kind }, subresource }) =>
    cluster?.isSubjectToPolicies === true && groups.has(group) && kind.endsWith("NetworkPolicy") && subresource === "",
  validate({ object, warn }) {
    const { spec, specs } = object as AnyNetworkPolicy;
    if (!mentionsDnsPods([spec, specs])) return;
    warn(
      `this cluster has no kube-dns pods, because each node answers DNS at ${cluster!.address}; ` +
        "unless another policy allows port 53 to the node, the selected pods cannot resolve names (see docs/guides/cni.md)",
    );
  },
});
