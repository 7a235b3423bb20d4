/** Slots sorted by node name. Ties between nodes are broken by position in this order. Pure. */
import type { ClusterState } from "../../state/cluster-state.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { NodeSlots } from "./slots.ts";

export class NodeNameOrder {
  /** Indexed by position. */
  slots = new Int32Array(0);
  /** Indexed by slot. Meaningless for empty slots. */
  positions = new Int32Array(0);
  /** Replaced with a new array whenever a node is added or removed. */
  nodes: readonly NodeInfo[] = [];
  readonly #cluster: ClusterState;
  readonly #allSlots: NodeSlots;

  constructor(cluster: ClusterState, slots: NodeSlots) {
    this.#cluster = cluster;
    this.#allSlots = slots;
  }

  refresh(): void {
    const { nodes } = this.#cluster;
    if (nodes === this.nodes) return;
    this.nodes = nodes;
    this.slots = Int32Array.from(nodes, (node) => this.#allSlots.slotOf(node));
    this.positions = new Int32Array(this.#allSlots.capacity);
    for (const [position, slot] of this.slots.entries()) this.positions[slot] = position;
  }
}
