/** Rules for objects that ask for something which their node's CNI plugins do not provide. */
import {
  bandwidthAnnotations,
  cniPluginsOf,
  thirdPartyKeys,
  networkStatusAnnotation,
  parseBandwidth,
} from "#api/kubun/index.ts";
import { type CoreClusterState, withDescribeCommand, type RuleContext } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { HealthFinding } from "../definitions.ts";

export function* podAnnotationProblems(
  { pods = [], nodes = [] }: CoreClusterState,
  context: RuleContext,
): Iterable<HealthFinding> {
  const pluginsByNode = new Map<string | undefined, ReturnType<typeof cniPluginsOf>>(
    nodes.map((node) => [node.metadata.name, cniPluginsOf(node)]),
  );
  const reported = new Set<string>();
  for (const { metadata, spec, status } of pods) {
    const { annotations } = metadata;
    const installed = annotations && status?.phase === "Running" && pluginsByNode.get(spec?.nodeName);
    if (!installed || spec?.hostNetwork) continue;
    for (const { annotation, plugins } of thirdPartyKeys.needsPlugin) {
      if (!annotations[annotation]) continue;
      const isBandwidth = annotation === bandwidthAnnotations.ingress || annotation === bandwidthAnnotations.egress;
      // A new pod that starts before Multus runs without its networks even though the node has Multus.
      const isBypassed = !isBandwidth && !annotations[networkStatusAnnotation] && context.isOverdue(status.startTime);
      const isHandled = plugins.some((each) => installed.includes(each)) && !isBypassed;
      const isInvalid = isBandwidth && parseBandwidth(annotations[annotation]) === undefined;
      const key = `${metadata.ownerReferences?.[0]?.uid ?? metadata.uid} ${annotation}`;
      if ((isHandled && !isInvalid) || reported.has(key)) continue;
      // One pod stands for all replicas of its workload.
      reported.add(key);
      const code = isInvalid ? "PodBandwidthInvalid" : "PodAnnotationIgnored";
      yield {
        code,
        ...withDescribeCommand("Pod", metadata),
        part: annotation,
        parameters: { annotation, plugin: plugins[0] },
      };
    }
  }
}

export function* networkPolicyProblems({
  networkPolicies = [],
  nodes = [],
  pods,
}: CoreClusterState): Iterable<HealthFinding> {
  if (networkPolicies.length === 0 || pods === undefined) return;
  const { plugins: enforcers } = thirdPartyKeys.policyEnforcers;
  const unprotected = nodes.filter((node) => !enforcers.some((each) => cniPluginsOf(node).includes(each)));
  const withEnforcer = new Set(
    unprotected.length === 0 ? [] : pods.filter(isEnforcer).map(({ spec }) => spec?.nodeName),
  );
  for (const node of unprotected.filter(({ metadata }) => !withEnforcer.has(metadata.name))) {
    const parameters = { plugins: cniPluginsOf(node).join(", ") };
    yield { code: "NetworkPolicyIgnored", ...withDescribeCommand("Node", node.metadata), parameters };
  }
}

/** Requires the host network, so that a tenant cannot silence the problem with a label. */
const isEnforcer = ({ metadata: { labels = {} }, spec, status }: Pod): boolean =>
  spec?.hostNetwork === true &&
  status?.phase === "Running" &&
  thirdPartyKeys.policyEnforcers.pods.some((name) => labels["k8s-app"] === name || labels["app"] === name);
