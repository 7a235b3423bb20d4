/** Adds a short detail to a plugin's rejection reason, such as what exactly the node lacks. Pure. */
import {
  formatQuantity,
  formatSelector,
  isTolerated,
  quantityFromMilli,
  quantityFromValue,
  requirementFromExpression,
  selectorMatches,
  type Requirement,
} from "#api/index.ts";
import type { NodeSelectorTerm, Pod } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { affinityReasons, insufficientResourceReason } from "../decision/messages.ts";
import { isPortTaken, type NodeInfo } from "../state/node-info.ts";
import type { Snapshot } from "../plugins/plugin.ts";
import type { PluginName } from "../configuration/profile.ts";
import type { PodInfo } from "../state/pod-template.ts";
import { affinityTermMatches, type ParsedAffinityTerm } from "../state/parsed-affinity-terms.ts";
import { countsTowardSpread, spreadConstraints } from "../plugins/spread-constraints.ts";

interface Refused {
  readonly info: PodInfo;
  readonly node: NodeInfo;
  readonly reason: string;
  readonly snapshot: Snapshot;
}

export function filterFailureDetail(plugin: PluginName, refused: Refused): string | undefined {
  return details[plugin]?.(refused) || undefined;
}

const details: Readonly<Partial<Record<PluginName, (refused: Refused) => string | undefined>>> = {
  NodeResourcesFit({ info: { template }, node, reason }) {
    const [name, wanted] = [...template.requests].find(([each]) => reason === insufficientResourceReason(each)) ?? [];
    if (name === undefined || wanted === undefined)
      return `${node.podCount} pods, of ${node.allocatable.get("pods") ?? 0}`;
    const free = (node.allocatable.get(name) ?? 0) - (node.requested.get(name) ?? 0);
    return `wants ${amountOf(name, wanted)}, ${amountOf(name, Math.max(0, free))} free`;
  },
  TaintToleration({ info: { template }, node: { node } }) {
    const taints = (node?.spec?.taints ?? []).filter((each) => !isTolerated(template.tolerations, each));
    return taints.map(({ key, value, effect }) => `${key}${value ? `=${value}` : ""}:${effect}`).join(", ");
  },
  NodeAffinity({ info: { pod }, node }) {
    const { nodeSelector = {}, affinity } = pod.spec ?? {};
    const lacking = Object.entries(nodeSelector).filter(([key, value]) => node.labels[key] !== value);
    if (lacking.length > 0) return `lacks ${lacking.map((each) => each.join("=")).join(", ")}`;
    return wantsOf(affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms, node);
  },
  NodePorts({ info: { template }, node }) {
    const holders = [...node.pods].filter((each) => template.hostPorts.some((port) => isPortTaken(port, [each])));
    return someOf(holders);
  },
  VolumeBinding({ info: { claims }, node, snapshot: { storage } }) {
    const unreachable = claims.flatMap((key) => {
      const volume = storage.volume(storage.claim(key)?.spec?.volumeName ?? "");
      const wants = wantsOf(volume?.spec?.nodeAffinity?.required?.nodeSelectorTerms, node);
      return wants ? [`${volume!.metadata.name} ${wants}`] : [];
    });
    return unreachable.join(", ");
  },
  InterPodAffinity({ info: { template }, node, reason, snapshot }) {
    const { namespaceLabels } = snapshot;
    const { affinity, antiAffinity } = template.terms;
    if (reason === affinityReasons.existingAntiAffinity) {
      const forbids = (other: PodInfo, its: NodeInfo) =>
        other.template.terms.antiAffinity.some((term) => {
          return isSameDomain(node, its, term.topologyKey) && affinityTermMatches(term, template, namespaceLabels);
        });
      return someOf(podsWhere(snapshot, forbids));
    }
    const matchingPods = (term: ParsedAffinityTerm) =>
      podsWhere(snapshot, (other, its) => {
        return isSameDomain(node, its, term.topologyKey) && affinityTermMatches(term, other.template, namespaceLabels);
      });
    if (reason === affinityReasons.antiAffinity) return someOf(antiAffinity.flatMap(matchingPods));
    const missed = affinity.find((term) => matchingPods(term).length === 0);
    return missed && `no ${formatSelector(missed.selector) || "pod"} in its ${missed.topologyKey}`;
  },
  PodTopologySpread({ info: { template }, node, snapshot }) {
    const { cluster, profile, spreadSelector } = snapshot;
    const { constraints } = spreadConstraints(template, "DoNotSchedule", profile, spreadSelector);
    const missing = constraints.find((each) => getKey(node.labels, each.topologyKey) === undefined);
    if (missing) return `lacks ${missing.topologyKey}`;
    return constraints
      .map(({ topologyKey, selector, includes }) => {
        const counts = new Map<string, number>();
        for (const each of cluster.nodes) {
          const value = getKey(each.labels, topologyKey);
          if (value === undefined || !includes(each.node!)) continue;
          const pods = [...each.pods].filter((other) =>
            countsTowardSpread(selector, template.namespace, other.template),
          );
          counts.set(value, (counts.get(value) ?? 0) + pods.length);
        }
        const value = getKey(node.labels, topologyKey)!;
        return `${counts.get(value) ?? 0} in ${topologyKey}=${value}, ${Math.min(...counts.values())} in the emptiest`;
      })
      .join("; ");
  },
};

/** Terms are ORed, so this reports the unmet requirements of the closest term. */
function wantsOf(terms: readonly NodeSelectorTerm[] | undefined, { name, labels }: NodeInfo): string | undefined {
  const unmet = (terms ?? []).map(({ matchExpressions = [], matchFields = [] }): readonly Requirement[] => [
    ...matchExpressions.map(requirementFromExpression).filter((each) => !selectorMatches([each], labels)),
    ...matchFields.map(requirementFromExpression).filter((each) => !selectorMatches([each], { "metadata.name": name })),
  ]);
  const [closest] = unmet.toSorted((a, b) => a.length - b.length);
  return closest && closest.length > 0 ? `wants ${formatSelector(closest)}` : undefined;
}

function isSameDomain(a: NodeInfo, b: NodeInfo, topologyKey: string): boolean {
  return getKey(a.labels, topologyKey) !== undefined && getKey(a.labels, topologyKey) === getKey(b.labels, topologyKey);
}

function podsWhere({ cluster }: Snapshot, test: (pod: PodInfo, node: NodeInfo) => boolean): readonly PodInfo[] {
  return cluster.nodes.flatMap((node) => [...node.pods].filter((each) => test(each, node)));
}

const shownMax = 2;

function someOf(pods: readonly PodInfo[]): string {
  const names = [...new Set(pods.map((each) => podDisplayName(each.pod)))].sort();
  const more = names.length > shownMax ? ` and ${names.length - shownMax} more` : "";
  return names.length > 0 ? `because of ${names.slice(0, shownMax).join(", ")}${more}` : "";
}

function amountOf(name: string, amount: number): string {
  if (name === "cpu") return formatQuantity(quantityFromMilli(amount));
  return formatQuantity(
    quantityFromValue(amount, name === "memory" || name === "ephemeral-storage" ? "BinarySI" : "DecimalSI"),
  );
}

export function podDisplayName({ metadata: { namespace, name } }: Pod): string {
  return `${namespace}/${name}`;
}
