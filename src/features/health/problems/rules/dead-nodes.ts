/**
 * Rules for workloads that are blocked until an unreachable node is marked out of service, and for nodes that recovered
 * but still have that taint.
 */
import {
  controllerOf,
  findCondition,
  isConditionTrue,
  isFenceable,
  isNodeSilent,
  isPinnedToNode,
  outOfServiceTaint,
  singleWriterVolumesOf,
  type VolumeLookup,
} from "#api/index.ts";
import { isShutDown, hasKeepPodsLabel } from "#api/kubun/index.ts";
import { type CoreClusterState, problemObjectOf, type RuleContext } from "#api/problems/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import type { HealthFinding } from "../definitions.ts";
import { workloadOf } from "./workloads.ts";

/** A pod that cannot be replaced, or cannot start, until `node` is marked out of service. */
export interface BlockedPod {
  readonly pod: Pod;
  readonly node: Node;
  /** A volume that is not safe to use on another node, even after fencing has killed the pod (see `isFenceable`). */
  readonly unfenceable?: PersistentVolume | undefined;
}

export function* deadNodeProblems(state: CoreClusterState, context: RuleContext): Iterable<HealthFinding> {
  for (const { pod, node, unfenceable } of findBlockedPods(state, context)) {
    const name = node.metadata.name;
    const fileSystem = unfenceable?.spec?.csi?.fsType;
    yield {
      code: fileSystem ? "VolumeNotFenceable" : "WorkloadWaitsForNode",
      object: workloadOf(pod),
      node: name,
      part: name,
      since: unreachableSince(node),
      parameters: { node: name, ...(fileSystem && { volume: unfenceable.metadata.name, fileSystem }) },
      command: `agent taint node ${name} ${outOfServiceTaint}=nodeshutdown:NoExecute`,
    };
  }
  for (const node of state.nodes ?? []) {
    if (!isReleased(node) || !isConditionTrue(node.status?.conditions, "Ready")) continue;
    const object = problemObjectOf("Node", node.metadata);
    yield { code: "NodeOutOfService", object, command: `agent taint node ${object.name} ${outOfServiceTaint}-` };
  }
}

/**
 * Returns the pods on unreachable nodes that block their own replacements, and the pods on other nodes that wait for
 * volumes held by an unreachable node.
 */
export function findBlockedPods(state: CoreClusterState, context: RuleContext): readonly BlockedPod[] {
  const { nodes = [], pods = [] } = state;
  const unreachable = new Map<string | undefined, Node>(
    nodes.filter(canBeReleased).map((node) => [node.metadata.name, node]),
  );
  if (unreachable.size === 0) return [];
  const storage = lookupOf(state);
  const waits: BlockedPod[] = [];
  /** Maps each volume to the unreachable node that may still be writing to it. */
  const holders = new Map<PersistentVolume, Omit<BlockedPod, "pod">>();
  for (const volume of state.persistentVolumes ?? []) {
    const node = unreachable.values().find((each) => isAttachedTo(each, volume));
    if (node) holders.set(volume, { node });
  }
  for (const pod of pods) {
    const node = unreachable.get(pod.spec?.nodeName);
    if (!node || ["Succeeded", "Failed"].includes(pod.status?.phase ?? "")) continue;
    const volumes = singleWriterVolumesOf(pod, storage);
    const hasFence = pod.metadata.annotations?.["kubun.dev/fence-after"] !== undefined;
    const unfenceable = hasFence ? volumes.find((volume) => !isFenceable(volume)) : undefined;
    for (const volume of volumes) holders.set(volume, { node, unfenceable });
    const isDue =
      pod.metadata.deletionTimestamp !== undefined ||
      (!isShutDown(node) &&
        !isConditionTrue(pod.status?.conditions, "Ready") &&
        context.isOverdue(unreachableSince(node)));
    if (!isDue || (hasFence && !unfenceable) || !canMove(pod, node, storage)) continue;
    if (volumes.length > 0 || isAwaitedByOwner(pod, state)) waits.push({ pod, node, unfenceable });
  }
  for (const pod of pods) {
    const isWaiting = pod.status?.phase === "Pending" && context.isOverdue(pod.metadata.creationTimestamp);
    if (!isWaiting || pod.metadata.deletionTimestamp || unreachable.has(pod.spec?.nodeName)) continue;
    for (const volume of singleWriterVolumesOf(pod, storage)) {
      const holder = holders.get(volume);
      if (holder) waits.push({ pod, ...holder });
    }
  }
  return waits;
}

const isAttachedTo = ({ status }: Node, { spec }: PersistentVolume): boolean =>
  status?.volumesAttached?.some(({ name }) => name.endsWith(`/${spec?.csi?.driver}^${spec?.csi?.volumeHandle}`)) ??
  false;

const isReleased = ({ spec }: Node): boolean => spec?.taints?.some(({ key }) => key === outOfServiceTaint) ?? false;

const canBeReleased = (node: Node): boolean => isNodeSilent(node) && !hasKeepPodsLabel(node) && !isReleased(node);

const unreachableSince = ({ status }: Node) => findCondition(status?.conditions, "Ready")?.lastTransitionTime;

/** Reports whether a controller would create a replacement that can run on another node. */
function canMove(pod: Pod, node: Node, { claim, volume }: VolumeLookup): boolean {
  const affinityOf = (namespace: string, name: string) =>
    volume(claim(`${namespace}/${name}`)?.spec?.volumeName ?? "")?.spec?.nodeAffinity?.required;
  const owner = controllerOf(pod)?.kind;
  return owner !== undefined && owner !== "Node" && !isPinnedToNode(pod, node, affinityOf);
}

/** Reports whether the pod's controller waits for the pod to disappear before replacing it. */
function isAwaitedByOwner(pod: Pod, { jobs = [], deployments = [] }: CoreClusterState): boolean {
  const { kind, namespace, name } = workloadOf(pod);
  const isOwner = ({ metadata }: Pick<Pod, "metadata">) => metadata.namespace === namespace && metadata.name === name;
  if (kind === "Job") return jobs.find(isOwner)?.spec?.podReplacementPolicy === "Failed";
  if (kind !== "Deployment") return kind === "StatefulSet";
  const { spec, status } = deployments.find(isOwner) ?? {};
  return spec?.strategy?.type === "Recreate" && spec.replicas !== 0 && !status?.updatedReplicas;
}

function lookupOf({ persistentVolumeClaims = [], persistentVolumes = [] }: CoreClusterState): VolumeLookup {
  const claims = new Map(
    persistentVolumeClaims.map((each) => [`${each.metadata.namespace}/${each.metadata.name}`, each]),
  );
  const volumes = new Map(persistentVolumes.map((each) => [each.metadata.name, each]));
  return { claim: (key) => claims.get(key), volume: (name) => volumes.get(name) };
}
