/**
 * Caches ImageLocality scores for pods with the same images. Visits only the nodes that have one of the images. Pure.
 */
import { imageScore } from "../../plugins/image-locality.ts";
import type { ClusterState } from "../../state/cluster-state.ts";
import type { NodeSlots } from "../index/slots.ts";

export class ImageScores {
  /** Indexed by slot. */
  scores = new Int32Array(0);
  hasScores = false;
  readonly #images: readonly string[];
  readonly #cluster: ClusterState;
  readonly #slots: NodeSlots;
  /** The `imagesVersion` at which the scores were computed. */
  #builtFrom = -1;

  constructor(images: readonly string[], cluster: ClusterState, slots: NodeSlots) {
    this.#images = images;
    this.#cluster = cluster;
    this.#slots = slots;
  }

  refresh(): void {
    const cluster = this.#cluster;
    if (this.#builtFrom === cluster.imagesVersion) return;
    this.#builtFrom = cluster.imagesVersion;
    this.scores = new Int32Array(this.#slots.capacity);
    this.hasScores = false;
    const sizes = new Map<number, number>();
    for (const image of this.#images) {
      const nodes = cluster.nodesWithImage(image);
      const share = nodes.size / cluster.nodes.length;
      for (const node of nodes) {
        const slot = this.#slots.slotOf(node);
        sizes.set(slot, (sizes.get(slot) ?? 0) + Math.floor((node.imageSizes.get(image) ?? 0) * share));
      }
    }
    for (const [slot, size] of sizes) {
      this.scores[slot] = imageScore(size, this.#images.length);
      if (this.scores[slot] > 0) this.hasScores = true;
    }
  }
}
