/** Decides whether so many nodes are unresponsive that none should be declared lost. */
import { findCondition } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { Informer } from "#api/client/index.ts";
import type { Clock } from "#lib/base/index.ts";
import type { KubeletProbes } from "./kubelet-probes.ts";
import { isNodeFailoverComplete } from "./node-loss.ts";

/**
 * How long the result is cached. The result is needed for every unresponsive node, and computing it scans all nodes.
 */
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
    return (this.#isPresent = isInClusterDisruption({
      nodes: nodes.list(),
      isSuspect: (name) => probes.isSuspect(name),
      isAnswering: (name) => probes.isAnswering(name),
      nowMs: clock.now(),
    }));
  }
}

export interface DisruptionInput {
  readonly nodes: Iterable<Node>;
  /** Reports whether the node's heartbeat is late and its kernel has not responded to a probe since. */
  readonly isSuspect: (name: string) => boolean;
  /** Reports whether the node is sending heartbeats or its kernel responds to probes. */
  readonly isAnswering: (name: string) => boolean;
  readonly nowMs: number;
}

/**
 * Reports whether the controller must stop declaring nodes lost, which would evict their pods. That is so in two cases.
 * If more than half of the nodes are unresponsive, the leader itself is probably partitioned. If no node is ready,
 * evicted pods have nowhere to go. Nodes that were declared lost long ago are not counted.
 */
export function isInClusterDisruption({ nodes, isSuspect, isAnswering, nowMs }: DisruptionInput): boolean {
  let count = 0;
  let silent = 0;
  let ready = 0;
  for (const node of nodes) {
    const name = node.metadata.name;
    const status = findCondition(node.status?.conditions, "Ready")?.status;
    if (status === undefined) continue;
    if (isNodeFailoverComplete(node, nowMs)) continue;
    count += 1;
    if (status === "True") ready += 1;
    if (isSuspect(name) || (status === "Unknown" && !isAnswering(name))) silent += 1;
  }
  return ready === 0 || silent * 2 > count;
}
