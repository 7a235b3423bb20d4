/** Slots in order of the nodes' names. Among equal nodes one is chosen by its position in this order. Pure. */
import type { ClusterState } from "../../state/cluster-state.ts";
import type { NodeInfo } from "../../state/node-info.ts";
import type { Slots } from "./slots.ts";

export class NameOrder {
  /** `slots` is indexed by position. */
  slots = new Int32Array(0);
  /** `positions` is indexed by slot. It is meaningless for slots without a node. */
  positions = new Int32Array(0);
  /** `nodes` is another array whenever a node came or went. */
  nodes: readonly NodeInfo[] = [];
  readonly #cluster: ClusterState;
  readonly #allSlots: Slots;

  constructor(cluster: ClusterState, slots: Slots) {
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
