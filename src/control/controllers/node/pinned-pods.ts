/**
 * A pinned pod can run only on its current node. Evicting it would stop it with no replacement elsewhere, so it is kept
 * while the node is unreachable or not ready (docs/internals/nodes.md#pinned-pods). So are the pods that stay on a node
 * that has shut down.
 */
import { type InformerSet, resourceReferences } from "#api/client/index.ts";
import {
  type PvcAffinityLookup,
  controllerOf,
  fenceTimeoutMsOf,
  isDefaultToleration,
  isPinnedToNode,
  nodeDownTaints,
  type VolumeLookup,
} from "#api/index.ts";
import { isShutDown, rebootMsMax } from "#api/kubun/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { watch, type Watch } from "../controller.ts";
import { isOutOfService } from "../pod-gc/plan.ts";
import { isPodBeingEvicted } from "./shutdown-plan.ts";

/**
 * Returns the pod with the tolerations to use for eviction. A pinned pod's default tolerations never expire, unless it
 * is fenced. A pod that stays on a node during its shutdown outlasts a reboot. The `out-of-service` taint ends both. Pure.
 */
export function withEffectiveTolerations(pod: Pod, node: Node, affinityOfClaim: PvcAffinityLookup): Pod {
  if (isOutOfService(node)) return pod;
  const isKept = fenceTimeoutMsOf(pod) === undefined && isPinnedToNode(pod, node, affinityOfClaim);
  const awaitsReboot = isShutDown(node) && !isPodBeingEvicted(pod);
  if (!isKept && !awaitsReboot) return pod;
  const tolerations = pod.spec.tolerations?.map((each) => {
    if (isKept && isDefaultToleration(pod, each)) return { ...each, tolerationSeconds: undefined };
    if (!awaitsReboot || each.tolerationSeconds === undefined || !nodeDownTaints.has(each.key ?? "")) return each;
    // A pod that fits nowhere else is replaced in the end, so that an autoscaler sees it as pending.
    const seconds = Math.max(Number(each.tolerationSeconds), rebootMsMax / 1000);
    return { ...each, tolerationSeconds: controllerOf(pod) ? seconds : undefined };
  });
  return { ...pod, spec: { ...pod.spec, tolerations } };
}

export interface PvcNodeAffinities {
  readonly affinityOfClaim: PvcAffinityLookup;
  readonly storage: VolumeLookup;
  /** Delay the controller's start until the PVC and volume informers have synced. */
  readonly watches: readonly Watch[];
}

/** `nodesToWake` returns the nodes to enqueue when a PVC or volume changes. */
export function watchPvcNodeAffinities(
  informers: InformerSet,
  nodesToWake: () => readonly string[],
): PvcNodeAffinities {
  const claims = informers.informer(resourceReferences.persistentVolumeClaims);
  const volumes = informers.informer(resourceReferences.persistentVolumes);
  return {
    affinityOfClaim(namespace, claimName) {
      const volumeName = claims.get(`${namespace}/${claimName}`)?.spec?.volumeName;
      return volumeName ? volumes.get(volumeName)?.spec?.nodeAffinity?.required : undefined;
    },
    storage: { claim: (key) => claims.get(key), volume: (name) => volumes.get(name) },
    watches: [watch(claims, nodesToWake), watch(volumes, nodesToWake)],
  };
}
