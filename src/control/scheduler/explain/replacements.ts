/** Predicts where the replacements of running pods would be scheduled. Pure. */
import type { Pod } from "#api/types/core.v1.ts";
import type { Snapshot } from "../plugins/plugin.ts";
import { planPods } from "./explain.ts";

/**
 * Maps each pod to the node of its replacement, or to undefined if that fits nowhere, even with preemption. Earlier
 * pods choose first. Mutates the snapshot.
 */
export function planReplacementPodNodes(
  pods: readonly Pod[],
  snapshot: Snapshot,
): ReadonlyMap<Pod, string | undefined> {
  for (const { metadata } of pods) snapshot.cluster.deletePod(metadata.uid);
  const planned = planPods({ pods: pods.map(replacementPodOf) }, snapshot);
  return new Map(planned.map(({ node, preemptsOn }, index) => [pods[index]!, node ?? preemptsOn]));
}

/** Ephemeral volumes are left out, because a replacement gets new ones. */
export function replacementPodOf({ metadata, spec }: Pod): Pod {
  const { nodeName: _, ...unbound } = spec;
  return {
    metadata: { ...metadata, uid: `successor of ${metadata.uid}` },
    spec: { ...unbound, volumes: unbound.volumes?.filter(({ ephemeral }) => !ephemeral) },
  };
}
