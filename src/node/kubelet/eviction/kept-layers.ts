/** Frees the writable layers that outlive their containers (docs/internals/runtime.md#kept-files). */
import { hasCreatedContainer, keptFilesAnnotation, predecessorsOf } from "#api/application/index.ts";
import { type ComponentProblem, FailureTracker } from "#api/problems/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import { type Cancel, repeat, type World } from "#lib/base/index.ts";
import type { KeptLayer, KeptLayers } from "#node/runtime/index.ts";
import type { KubeletEvents } from "../events.ts";

export interface KeptLayerCollectorOptions {
  readonly world: World;
  readonly layers: KeptLayers;
  readonly events: Pick<KubeletEvents, "node">;
  /** Returns all of the node's pods, with the kubelet's own statuses. */
  readonly pods: () => readonly Pod[];
  readonly cachedNode: () => Node | undefined;
  /** Returns undefined if no API server answers. */
  readonly readNode: () => Promise<Node | undefined>;
}

const periodMs = 10_000;
/** Covers the delay of the controller that lists a layer on the Node, and the replacement of a Job. */
const graceMs = 30_000;
/** Removing a smaller layer would lose a user's files, and hardly help. */
const reclaimedBytesMin = 64 * 1024 * 1024;

export class KeptLayerCollector {
  readonly #options: KeptLayerCollectorOptions;
  readonly #failure: FailureTracker;
  #unwantedSinceMs: ReadonlyMap<string, number> = new Map();
  #cancel: Cancel | undefined;

  constructor(options: KeptLayerCollectorOptions) {
    this.#options = options;
    this.#failure = new FailureTracker(options.world.clock, "remove the files of old containers");
  }

  get problem(): ComponentProblem | undefined {
    return this.#failure.problem;
  }

  /** Call it only once the kubelet knows its pods. */
  start(): void {
    const { world } = this.#options;
    this.#cancel = repeat(world.clock, periodMs, () =>
      this.#failure
        .track(this.#collect())
        .catch((error: unknown) => world.log.warn("failed to remove the files of old containers", { error })),
    );
  }

  stop(): void {
    this.#cancel?.();
  }

  /** An eviction must free the pod's space before the next pod is chosen. */
  async removeEvicted(): Promise<void> {
    const { layers, pods } = this.#options;
    const evicted = new Set(
      pods().flatMap(({ metadata, status }) => (status?.reason === "Evicted" ? metadata.uid : [])),
    );
    for (const { id, podUid } of layers.list()) if (evicted.has(podUid)) await layers.remove(id);
  }

  /** Removes the large layers that no eviction could free, the largest first. */
  async reclaim(isRelieved: () => Promise<boolean>): Promise<void> {
    const { layers, pods, events } = this.#options;
    if (this.#cancel === undefined || (await isRelieved())) return;
    const active = pods().filter(({ status }) => status?.phase !== "Succeeded" && status?.phase !== "Failed");
    const measured: (KeptLayer & { readonly bytes: number })[] = [];
    for (const layer of unwantedLayersOf(layers.list(), active, undefined))
      measured.push({ ...layer, bytes: await layers.measureBytes(layer.id) });
    for (const { id, podUid, bytes } of measured.toSorted((a, b) => b.bytes - a.bytes)) {
      if (bytes < reclaimedBytesMin || (await isRelieved())) return;
      await layers.remove(id);
      const message = `The disk is nearly full, so ${bytes} bytes of files of the stopped pod ${podUid} were deleted.`;
      events.node("Warning", "ContainerFilesDeleted", message);
    }
  }

  async #collect(): Promise<void> {
    const { world, layers, pods, cachedNode, readNode } = this.#options;
    if (layers.list().length === 0) return;
    await this.removeEvicted();
    const nowMs = world.clock.monotonicMs();
    const unwanted = unwantedLayersOf(layers.list(), pods(), cachedNode());
    this.#unwantedSinceMs = new Map(unwanted.map(({ id }) => [id, this.#unwantedSinceMs.get(id) ?? nowMs]));
    const due = unwanted.filter(({ id }) => nowMs - this.#unwantedSinceMs.get(id)! >= graceMs);
    const node = due.length > 0 ? await readNode() : undefined;
    if (node === undefined) return;
    for (const { id } of unwantedLayersOf(due, pods(), node)) await layers.remove(id);
  }
}

/** Returns the layers that belong to none of the pods, and that neither a pod nor a workload waits for. Pure. */
function unwantedLayersOf(
  layers: readonly KeptLayer[],
  pods: readonly Pod[],
  node: Node | undefined,
): readonly KeptLayer[] {
  const wanted = new Set([
    ...pods.map(({ metadata }) => metadata.uid),
    ...pods.flatMap((pod) => (hasCreatedContainer(pod) ? [] : predecessorsOf(pod))).map(({ uid }) => uid),
    ...(node?.metadata.annotations?.[keptFilesAnnotation]?.split(",") ?? []),
  ]);
  return layers.filter(({ podUid, isInUse }) => !isInUse && !wanted.has(podUid));
}
