/**
 * The image replicator. It copies the loaded images that this node must store, and lists the node's copies in a Node
 * annotation.
 */
import { type Client, type Informer, resourceReferences } from "#api/client/index.ts";
import {
  type ClusterImage,
  formatImageReport,
  formatTime,
  nodeHasImage,
  imageKey,
  imageReportAnnotation,
  isConditionTrue,
  isNodeReady,
} from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { backoffMs, type Cancel, errorMessage, repeat, type World } from "#lib/base/index.ts";
import { replicaNodesOf } from "./plan.ts";

export interface ImageReplicatorOptions {
  readonly world: World;
  readonly client: Client;
  readonly nodeName: string;
  readonly nodes: Pick<Informer<Node>, "get" | "list" | "subscribe">;
  /** Returns the ClusterImages for this node's architecture. */
  readonly images: () => readonly ClusterImage[];
  readonly holds: (image: ClusterImage) => Promise<boolean>;
  /** Reports whether the node has the image's files, but has lost its record. */
  readonly isLeftover: (image: ClusterImage) => boolean;
  readonly copy: (image: ClusterImage) => Promise<void>;
  /** Called whenever the node holds all images that it must store. */
  readonly onComplete: () => void;
}

/** Polling interval. No event signals that a node has been down for too long, or that files are missing. */
const periodMs = 15_000;
const backoff = { initialMs: 10_000, maxMs: 120_000 };

interface Failure {
  readonly message: string;
  readonly retries: number;
  readonly retryAtMs: number;
  /** The ready nodes that had the image at the time. A change triggers an immediate retry. */
  readonly sources: string;
}

export class ImageReplicator {
  readonly #options: ImageReplicatorOptions;
  readonly #cancels: readonly Cancel[];
  /** Keyed by `imageKey`. */
  readonly #failures = new Map<string, Failure>();
  #copyingSince: string | undefined;
  #isCopying = false;
  #state: "idle" | "running" | "again" | "stopped" = "idle";

  constructor(options: ImageReplicatorOptions) {
    this.#options = options;
    this.#cancels = [
      repeat(options.world.clock, periodMs, () => this.check()),
      options.nodes.subscribe((change) => {
        if (change.type !== "updated" || summaryOf(change.old) !== summaryOf(change.object)) this.check();
      }),
    ];
  }

  stop(): void {
    this.#state = "stopped";
    for (const cancel of this.#cancels) cancel();
  }

  /** Starts a reconciliation. Calls made while a reconciliation is running are coalesced into a single rerun. */
  check(): void {
    if (this.#state === "running") this.#state = "again";
    if (this.#state !== "idle") return;
    this.#state = "running";
    void this.#reconcile()
      .catch((error: unknown) => this.#options.world.log.debug("failed to report the loaded images", { error }))
      .then(() => {
        if (this.#state === "stopped") return;
        const isOutdated = this.#state === "again";
        this.#state = "idle";
        if (isOutdated) this.check();
      });
  }

  async #reconcile(): Promise<void> {
    const { world, nodeName, nodes, images, holds, isLeftover, onComplete } = this.#options;
    const stored = new Set<string>();
    const missing: ClusterImage[] = [];
    for (const image of images()) {
      if (await holds(image)) stored.add(imageKey(image));
      // Leftovers may be the last copy, even if the node has been away for too long to count as a replica.
      else if (isLeftover(image) || replicaNodesOf(image, [...nodes.list()], world.clock.now()).includes(nodeName))
        missing.push(image);
    }
    if (this.#state === "stopped") return;
    const missingKeys = new Set(missing.map(imageKey));
    for (const key of this.#failures.keys()) if (!missingKeys.has(key)) this.#failures.delete(key);
    const isWorking = missing.some((image) => !this.#failures.has(imageKey(image)));
    this.#copyingSince = isWorking ? (this.#copyingSince ?? formatTime(world.clock.now())) : undefined;
    const due = missing.find((image) => this.#isDue(image));
    if (due !== undefined && !this.#isCopying) void this.#copy(due);
    if (missing.length === 0 && nodes.get(nodeName) !== undefined) onComplete();
    await this.#report(stored);
  }

  #isDue(image: ClusterImage): boolean {
    const failure = this.#failures.get(imageKey(image));
    return failure === undefined || failure.retryAtMs <= this.#nowMs() || failure.sources !== this.#sourcesOf(image);
  }

  #sourcesOf(image: ClusterImage): string {
    const holders = [...this.#options.nodes.list()].filter((node) => isNodeReady(node) && nodeHasImage(node, image));
    return holders.map(({ metadata }) => metadata.name).join();
  }

  /** Copies one image at a time. Reporting continues in the meantime. */
  async #copy(image: ClusterImage): Promise<void> {
    const { world, copy, holds } = this.#options;
    const key = imageKey(image);
    const sources = this.#sourcesOf(image);
    this.#isCopying = true;
    try {
      await copy(image);
      if (!(await holds(image))) throw new Error("its files are incomplete after the copy");
    } catch (error) {
      const before = this.#failures.get(key);
      const retries = before ? before.retries + 1 : 0;
      const retryAtMs = this.#nowMs() + backoffMs(backoff, retries, world.random);
      this.#failures.set(key, { message: errorMessage(error), sources, retries, retryAtMs });
      if (!before) world.log.warn("failed to replicate an image", { reference: image.spec.reference, error });
    }
    this.#isCopying = false;
    this.check();
  }

  async #report(stored: ReadonlySet<string>): Promise<void> {
    const { client, nodeName, nodes } = this.#options;
    const failures = new Map([...this.#failures].map(([key, { message }]) => [key, message]));
    const text = formatImageReport({ stored, failures, copyingSince: this.#copyingSince });
    const own = nodes.get(nodeName);
    if (own === undefined || own.metadata.annotations?.[imageReportAnnotation] === text) return;
    const patch = { metadata: { annotations: { [imageReportAnnotation]: text } } };
    await client.patch(resourceReferences.nodes, { name: nodeName }, patch, { type: "merge" });
  }

  #nowMs(): number {
    return this.#options.world.clock.monotonicMs();
  }
}

/** Returns the Node fields that affect which nodes store an image. */
function summaryOf({ metadata, status }: Node): string {
  const states = ["Ready", "DiskPressure"].map((type) => isConditionTrue(status?.conditions, type));
  return [...states, metadata.annotations?.[imageReportAnnotation]].join();
}
