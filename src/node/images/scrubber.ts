/**
 * Verifies this node's images in the background, and repairs the loaded ones
 * (docs/internals/crash-recovery.md#checks-and-repairs).
 */
import pLimit from "p-limit";
import { raceTimeout, repeat, type World } from "#lib/base/index.ts";
import { repeatScrub } from "#lib/scrub/index.ts";
import type { ImageVerification, LocalImageService } from "#node/runtime/images/index.ts";

export interface ImageScrubberOptions {
  readonly world: World;
  readonly images: Pick<LocalImageService, "verify" | "findDamage">;
  readonly repair: (name: string) => Promise<void>;
}

/** A backup or a starting container can also find damage. */
const pollMs = 60_000;
/** An attempt reads the whole image. */
const retryMs = 3_600_000;

export class ImageScrubber {
  readonly #options: ImageScrubberOptions;
  readonly #stack = new DisposableStack();
  readonly #turn = pLimit(1);
  /** When the last repair of each damaged image failed, on the monotonic clock. */
  readonly #failedAtMs = new Map<string, number>();

  constructor(options: ImageScrubberOptions) {
    this.#options = options;
    const { world, images } = options;
    this.#stack.defer(repeatScrub(world, (rest) => images.verify({ rest })));
    this.#stack.defer(repeat(world.clock, pollMs, () => this.#repairDue()));
    void this.#repairDue();
  }

  stop(): void {
    this.#stack.dispose();
  }

  /** Verifies for at most `timeMsMax`, and returns the damage that remains. A slow repair continues afterwards. */
  async scrubNow(timeMsMax?: number): Promise<ImageVerification> {
    const { world, images } = this.#options;
    const verification = await images.verify({ timeMsMax });
    this.#failedAtMs.clear();
    const result = this.#repairDue();
    await (timeMsMax === undefined ? result : raceTimeout(world.clock, timeMsMax / 2, { result, late: undefined }));
    return { ...verification, ...images.findDamage() };
  }

  /** Never rejects, because an image that stays damaged is reported as a problem. */
  #repairDue(): Promise<void> {
    const { world, images, repair } = this.#options;
    return this.#turn(async () => {
      const names = images.findDamage().damaged.flatMap(({ name, isLoaded }) => (isLoaded ? name : []));
      for (const [name, timeMs] of this.#failedAtMs)
        if (!names.includes(name) || world.clock.monotonicMs() - timeMs > retryMs) this.#failedAtMs.delete(name);

      for (const name of names.filter((each) => !this.#failedAtMs.has(each))) {
        if (this.#stack.disposed) return;
        await repair(name).catch((error: unknown) => {
          this.#failedAtMs.set(name, world.clock.monotonicMs());
          world.log.warn("failed to repair an image", { name, error });
        });
      }
    });
  }
}
