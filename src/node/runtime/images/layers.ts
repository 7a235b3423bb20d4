/** Unpacks the layers of an image into the store, and writes its record. */
import { RuntimeError } from "../types.ts";
import { type Descriptor, digestMismatch, type ImageManifest, parseImageConfig } from "./manifest.ts";
import type { ImageRecord, ImageStore } from "./store.ts";
import type { TarSource, Unpacker } from "./unpacker.ts";

export interface Installation {
  readonly manifest: ImageManifest;
  /** `config` is the text that has the digest `manifest.config`. */
  readonly config: string;
  readonly record: Pick<ImageRecord, "repoTags" | "repoDigests" | "blobs" | "copiedTags">;
  readonly open: (layer: Descriptor) => Promise<ReadableStream<Uint8Array>>;
  readonly origin: string;
  /** A layer of the store is used only if the image brings its content, too. It may be of a private image. */
  readonly mustProveLayers?: boolean;
  /** These blobs are known to have these diff ids. The keys are their digests. */
  readonly proven?: ReadonlyMap<string, string>;
  readonly signal?: AbortSignal | undefined;
}

interface LayerSource extends TarSource {
  /** Both are checked when given. */
  readonly diffId?: string;
  readonly digest?: string;
}

/** The layer is not collected until it is disposed. */
interface PinnedLayer extends Disposable {
  readonly diffId: string;
  readonly number: number;
  readonly bytes: number;
}

export class Layers {
  readonly #store: ImageStore;
  readonly #unpacker: Unpacker;
  readonly #running = new Map<string, Promise<unknown>>();

  constructor(store: ImageStore, unpacker: Unpacker) {
    this.#store = store;
    this.#unpacker = unpacker;
  }

  /** Resolves with the id of the image. */
  async install(image: Installation): Promise<string> {
    const { manifest, origin, signal } = image;
    const { diffIds, ...config } = parseImageConfig(image.config);
    if (diffIds.length !== manifest.layers.length) {
      throw new RuntimeError("ImagePullFailed", "malformed image: layers and diff ids do not match");
    }
    const settled = await Promise.allSettled(
      manifest.layers.map((layer, index) => {
        const source = { diffId: diffIds[index]!, digest: layer.digest, origin, open: () => image.open(layer) };
        const isUnproven =
          image.mustProveLayers === true &&
          source.digest !== source.diffId &&
          image.proven?.get(source.digest) !== source.diffId;
        return isUnproven ? this.extract(source, signal) : this.#findOrExtract(source, signal);
      }),
    );
    using pins = new DisposableStack();
    const layers = settled.flatMap((outcome) => (outcome.status === "fulfilled" ? [pins.use(outcome.value)] : []));
    const failed = settled.find((outcome) => outcome.status === "rejected");
    if (failed) throw failed.reason;
    const sizeBytes = layers.reduce((sum, { bytes }) => sum + bytes, 0);
    const id = manifest.config.digest;
    const numbers = layers.map(({ number }) => number);
    const directories = this.#store.inheritedDirectories(numbers);
    this.#store.putImage({ ...image.record, id, layers: numbers, sizeBytes, ...config, directories });
    return id;
  }

  /** Each layer is extracted once, however many images want it at once. */
  async #findOrExtract(source: LayerSource & { readonly diffId: string }, signal?: AbortSignal): Promise<PinnedLayer> {
    const { diffId } = source;
    for (;;) {
      if (this.#store.findLayer(diffId)) return this.#pin(diffId);
      const running = this.#running.get(diffId);
      if (!running) break;
      // If the other pull fails or is aborted, this one extracts the layer itself.
      await running.catch(() => undefined);
      signal?.throwIfAborted();
    }
    const made = this.extract(source, signal).finally(() => this.#running.delete(diffId));
    this.#running.set(diffId, made);
    return made;
  }

  async extract(source: LayerSource, signal?: AbortSignal): Promise<PinnedLayer> {
    const directory = this.#store.temporary();
    try {
      const { digest, diffId, bytes, impliedDirectories } = await this.#unpacker.unpack(source, directory, signal);
      if (source.digest !== undefined && digest !== source.digest) throw digestMismatch(source.digest, digest);
      if (source.diffId !== undefined && diffId !== source.diffId) throw digestMismatch(source.diffId, diffId);
      this.#store.addLayer(directory, { diffId, bytes, impliedDirectories });
      return this.#pin(diffId);
    } catch (error) {
      this.#store.discard(directory);
      throw error;
    }
  }

  #pin(diffId: string): PinnedLayer {
    const layer = this.#store.findLayer(diffId)!;
    return { ...layer, diffId, [Symbol.dispose]: this.#store.pin([layer.number]) };
  }
}
