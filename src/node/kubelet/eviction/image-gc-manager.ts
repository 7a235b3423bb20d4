/**
 * Image garbage collection: removes unused images when their disk fills up. `unused-images.ts` selects them.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/images
 */
import { type Cancel, errorMessage, repeat, type World } from "#lib/base/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { ImageStatus, Runtime } from "#node/runtime/index.ts";
import { type ComponentProblem, FailureTracker } from "#api/problems/index.ts";
import type { KubeletEvents } from "../events.ts";
import { containersOf } from "../pod/pod-spec.ts";
import {
  bytesToFree,
  expiredImages,
  type ImageGcPolicy,
  type ImageRecords,
  imagesToRemove,
  recordImages,
} from "./unused-images.ts";

export interface ImageGcManagerOptions {
  readonly world: World;
  readonly runtime: Runtime;
  readonly events: KubeletEvents;
  readonly directory: string;
  readonly policy: ImageGcPolicy;
  /** Returns the pods whose containers run or may start. */
  readonly pods: () => readonly Pod[];
  /** Returns true for a copy of a loaded image that too few other nodes have. */
  readonly isNeeded: (image: ImageStatus) => Promise<boolean>;
  readonly onRemoved: () => void;
}

/** Also the longest delay before a new image is detected. An image's age counts from its detection. */
const periodMs = 60_000;

export class ImageGcManager {
  readonly #options: ImageGcManagerOptions;
  readonly #startedAtMs: number;
  readonly #failure: FailureTracker;
  /** The last removal that has failed since the previous periodic collection. */
  #removalError: Error | undefined;
  #records: ImageRecords | undefined;
  #cancel: Cancel = () => undefined;

  constructor(options: ImageGcManagerOptions) {
    this.#options = options;
    this.#startedAtMs = options.world.clock.monotonicMs();
    this.#failure = new FailureTracker(options.world.clock, "remove unused images");
  }

  get problem(): ComponentProblem | undefined {
    return this.#failure.problem;
  }

  async start(): Promise<void> {
    await this.#record();
    const { world } = this.#options;
    this.#cancel = repeat(world.clock, periodMs, () =>
      this.#failure
        .track(this.#collectOrThrow())
        .catch((error: unknown) => world.log.warn("failed to remove unused images", { error })),
    );
  }

  stop(): void {
    this.#cancel();
  }

  /** Removes all unused images, regardless of their minimum age. */
  async removeUnused(): Promise<void> {
    await this.#free({ bytes: Number.POSITIVE_INFINITY, minimumAgeMs: 0 });
  }

  async #collectOrThrow(): Promise<void> {
    await this.#collect();
    const error = this.#removalError;
    this.#removalError = undefined;
    if (error) throw error;
  }

  async #collect(): Promise<void> {
    const { runtime, directory, policy, events } = this.#options;
    const { maximumAgeMs } = policy;
    if (maximumAgeMs)
      await this.#remove((records, nowMs) =>
        expiredImages(records, { maximumAgeMs, startedAtMs: this.#startedAtMs, nowMs }),
      );
    const supply = (await runtime.nodeStats(directory)).supplies["imagefs.available"];
    const wanted = supply ? bytesToFree(policy, supply) : 0;
    if (wanted === 0) {
      await this.#record();
      return;
    }
    const freed = await this.#free({ bytes: wanted, minimumAgeMs: policy.minimumAgeMs });
    if (freed >= wanted) return;
    const message = `Wanted to free ${wanted} bytes of the disk for images, but unused images took only ${freed}. Other files fill the disk.`;
    events.node("Warning", "FreeDiskSpaceFailed", message);
  }

  #free(wanted: { readonly bytes: number; readonly minimumAgeMs: number }): Promise<number> {
    return this.#remove((records, nowMs) => imagesToRemove(records, { ...wanted, nowMs }));
  }

  /** Returns the total size of the removed images. */
  async #remove(select: (records: ImageRecords, nowMs: number) => readonly ImageStatus[]): Promise<number> {
    const { world, runtime, onRemoved } = this.#options;
    const records = await this.#withoutNeeded(await this.#record());
    const nowMs = world.clock.monotonicMs();
    let freed = 0;
    for (const { id, repoTags, sizeBytes } of select(records, nowMs)) {
      try {
        // The image may have been loaded or retagged since it was listed.
        const present = await runtime.images.status(id);
        if (present?.pinned || present?.repoTags.some((tag) => !repoTags.includes(tag))) continue;
        world.log.info("removing an unused image", { image: repoTags[0] ?? id, bytes: sizeBytes });
        await runtime.images.remove(id);
        freed += sizeBytes;
      } catch (error) {
        world.log.warn("failed to remove an unused image", { image: repoTags[0] ?? id, error });
        this.#removalError = new Error(`${repoTags[0] ?? id}: ${errorMessage(error)}`);
      }
    }
    if (freed > 0) onRemoved();
    return freed;
  }

  async #withoutNeeded(records: ImageRecords): Promise<ImageRecords> {
    const unused = [...records].filter(([, { image, isUsed }]) => !isUsed && !image.pinned);
    const areNeeded = await Promise.all(unused.map(([, { image }]) => this.#options.isNeeded(image)));
    return new Map(unused.filter((_, index) => !areNeeded[index]));
  }

  async #record(): Promise<ImageRecords> {
    const { world, runtime } = this.#options;
    const images = await runtime.images.list();
    this.#records = recordImages(this.#records, images, await this.#usedImages(), world.clock.monotonicMs());
    return this.#records;
  }

  /** Includes the images of exited containers, which may restart, and of containers not yet created. */
  async #usedImages(): Promise<ReadonlySet<string>> {
    const { runtime, pods } = this.#options;
    const used = new Set((await runtime.listContainers()).flatMap(({ imageId, image }) => [imageId, image]));
    for (const { imageId } of runtime.keptLayers?.list() ?? []) used.add(imageId);
    const named = new Set(pods().flatMap(imagesOf));
    for (const reference of named) {
      // The name may be invalid.
      const image = await runtime.images.status(reference).catch(() => undefined);
      if (image) used.add(image.id);
    }
    return used;
  }
}

const imagesOf = (pod: Pod): readonly string[] => [
  ...containersOf(pod).map(({ container }) => container.image!),
  ...(pod.spec?.volumes ?? []).flatMap(({ image }) => image?.reference ?? []),
];
