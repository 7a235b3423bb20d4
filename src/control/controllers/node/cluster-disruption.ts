/** Decides whether too many nodes are silent for any of them to be given up. */
import { findCondition } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { Informer } from "#api/client/index.ts";
import type { Clock } from "#lib/base/index.ts";
import type { KubeletProbes } from "./kubelet-probes.ts";
import { isSettled } from "./node-loss.ts";

/** The answer is kept for this time, because each silent node asks for it and it needs all nodes. */
const keptMs = 250;

export class ClusterDisruption {
  readonly #of: { readonly clock: Clock; readonly nodes: Informer<Node>; readonly probes: KubeletProbes };
  #isPresent = false;
  #measuredMs = Number.NEGATIVE_INFINITY;

  constructor(of: { readonly clock: Clock; readonly nodes: Informer<Node>; readonly probes: KubeletProbes }) {
    this.#of = of;
  }

  isPresent(): boolean {
    const { clock, nodes, probes } = this.#of;
    if (clock.monotonicMs() - this.#measuredMs < keptMs) return this.#isPresent;
    this.#measuredMs = clock.monotonicMs();
    return (this.#isPresent = isDisrupted({
      nodes: nodes.list(),
      isSuspect: (name) => probes.isSuspect(name),
      isAnswering: (name) => probes.isAnswering(name),
      nowMs: clock.now(),
    }));
  }
}

export interface DisruptionFacts {
  readonly nodes: Iterable<Node>;
  /** Returns whether the Lease of the node is late, and its kernel has not answered since. */
  readonly isSuspect: (name: string) => boolean;
  /** Returns whether heartbeats of the node arrive, or its kernel answers. */
  readonly isAnswering: (name: string) => boolean;
  readonly nowMs: number;
}

/**
 * Returns whether no node may be given up. If more than half of the nodes are silent at once, the leader itself is
 * probably cut off. If no node is ready, pods have no other place. Nodes that were given up long ago do not count.
 */
export function isDisrupted({ nodes, isSuspect, isAnswering, nowMs }: DisruptionFacts): boolean {
  let count = 0;
  let silent = 0;
  let ready = 0;
  for (const node of nodes) {
    const name = node.metadata.name!;
    const status = findCondition(node.status?.conditions, "Ready")?.status;
    if (status === undefined) continue;
    if (isSettled(node, nowMs)) continue;
    count += 1;
    if (status === "True") ready += 1;
    if (isSuspect(name) || (status === "Unknown" && !isAnswering(name))) silent += 1;
  }
  return ready === 0 || silent * 2 > count;
}
