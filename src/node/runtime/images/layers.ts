/** Unpacks the layers of an image into the store, and writes its record. */
import pLimit from "p-limit";
import { isDiskGuardRefusal } from "#lib/base/index.ts";
import { RuntimeError } from "../types.ts";
import { type Descriptor, digestMismatch, type ImageManifest, parseImageConfig } from "./manifest.ts";
import type { ImageRecord, ImageStore, StoredLayer } from "./store.ts";
import type { TarSource, Unpacker } from "./unpacker.ts";

export interface ImageInstallRequest extends Pick<TarSource, "origin" | "namespace"> {
  readonly manifest: ImageManifest;
  /** The text whose digest is `manifest.config`. */
  readonly config: string;
  readonly record: Pick<ImageRecord, "repoTags" | "repoDigests" | "blobs" | "copiedTags">;
  readonly open: (layer: Descriptor) => Promise<ReadableStream<Uint8Array>>;
  /**
   * Whether to reuse a stored layer only if the image also supplies the layer's content, because the stored layer may
   * belong to a private image.
   */
  readonly mustProveLayers?: boolean;
  /** Whether to verify the checksum of a stored layer before reusing it. A damaged layer is replaced. */
  readonly mustVerify?: boolean | undefined;
  /** Reports whether the source must supply a layer that the node already has, because knowing its digest is not enough. */
  readonly isPrivate?: (diffId: string) => boolean;
  /** Verified diff IDs, by blob digest. */
  readonly proven?: ReadonlyMap<string, string>;
  readonly unpackedBytesMax?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

interface LayerSource extends TarSource {
  /** Both are checked when given. */
  readonly diffId?: string;
  readonly digest?: string;
}

/** A layer that is protected from garbage collection until it is disposed. */
interface PinnedLayer extends Disposable {
  readonly diffId: string;
  readonly number: number;
  readonly bytes: number;
}

export class LayerInstaller {
  readonly #store: ImageStore;
  readonly #unpacker: Unpacker;
  readonly #running = new Map<string, Promise<unknown>>();

  constructor(store: ImageStore, unpacker: Unpacker) {
    this.#store = store;
    this.#unpacker = unpacker;
  }

  /** Installs an image and returns its ID. */
  async install(image: ImageInstallRequest): Promise<string> {
    const { manifest, origin, namespace, signal, unpackedBytesMax } = image;
    const { diffIds, ...config } = parseImageConfig(image.config);
    if (diffIds.length !== manifest.layers.length) {
      throw new RuntimeError("ImagePullFailed", "malformed image: layers and diff ids do not match");
    }
    const installLayer: InstallLayer = async (layer, index, bytesMax) => {
      const open = () => image.open(layer);
      const source = { diffId: diffIds[index]!, digest: layer.digest, origin, namespace, bytesMax, open };
      if (image.isPrivate?.(source.diffId)) return this.extract(source, signal);
      const isUnproven =
        image.mustProveLayers === true &&
        source.digest !== source.diffId &&
        image.proven?.get(source.digest) !== source.diffId;
      const existing = isUnproven ? undefined : this.#store.findLayer(source.diffId);
      const mustVerify = existing !== undefined && (image.mustVerify || this.#store.damagedLayers.has(existing.number));
      const isSuspect = mustVerify && !(await this.isIntact(existing, signal));
      return isUnproven || isSuspect ? this.extract(source, signal) : this.#findOrExtract(source, signal);
    };
    const install = unpackedBytesMax === undefined ? installLayer : withUnpackLimit(installLayer, unpackedBytesMax);
    const settled = await Promise.allSettled(manifest.layers.map((layer, index) => install(layer, index)));
    using pins = new DisposableStack();
    const layers = settled.flatMap((outcome) => (outcome.status === "fulfilled" ? [pins.use(outcome.value)] : []));
    const errors = settled.flatMap((outcome) => (outcome.status === "rejected" ? [outcome.reason as unknown] : []));
    if (errors.length > 0) {
      pins.dispose();
      // Only an interrupted pull keeps its finished layers, so that the next attempt need not download them again.
      if (image.record.blobs || errors.some(isDiskGuardRefusal)) {
        for (const layer of layers) this.#store.collect(layer);
        await this.#store.deleted();
      }
      throw errors[0];
    }
    signal?.throwIfAborted();
    const sizeBytes = layers.reduce((sum, { bytes }) => sum + bytes, 0);
    const id = manifest.config.digest;
    // Another installation may have replaced a layer meanwhile.
    const numbers = layers.map(({ diffId }) => this.#store.findLayer(diffId)!.number);
    const directories = this.#store.inheritedDirectories(numbers);
    this.#store.putImage({ ...image.record, id, layers: numbers, sizeBytes, ...config, directories });
    return id;
  }

  /**
   * Extracts each layer only once, even if several images of a namespace need it concurrently. Another namespace's image
   * could claim the same diff ID and never deliver it.
   */
  async #findOrExtract(source: LayerSource & { readonly diffId: string }, signal?: AbortSignal): Promise<PinnedLayer> {
    const { diffId, namespace = "" } = source;
    const key = `${namespace} ${diffId}`;
    for (;;) {
      if (this.#store.findLayer(diffId)) return this.#pin(diffId);
      const running = this.#running.get(key);
      if (!running) break;
      // If the other pull fails or is aborted, this pull extracts the layer itself.
      await running.catch(() => undefined);
      signal?.throwIfAborted();
    }
    const made = this.extract(source, signal).finally(() => this.#running.delete(key));
    this.#running.set(key, made);
    return made;
  }

  /** Verifies the layer's checksum, which reads all its files. */
  async isIntact({ number, checksum }: StoredLayer, signal?: AbortSignal): Promise<boolean> {
    using _ = { [Symbol.dispose]: this.#store.pin([number]) };
    const isIntact = (await this.#unpacker.checksum(this.#store.layerPath(number), signal)) === checksum;
    if (isIntact) this.#store.damagedLayers.delete(number);
    else this.#store.damagedLayers.add(number);
    return isIntact;
  }

  /** Unpacks the layer. If the store already has an undamaged copy, the store keeps that copy. */
  async extract(source: LayerSource, signal?: AbortSignal): Promise<PinnedLayer> {
    const directory = this.#store.temporary();
    try {
      const unpacked = await this.#unpacker.unpack({ ...source, hasChecksum: true }, directory, signal);
      const { digest, diffId, bytes, impliedDirectories, checksum } = unpacked;
      if (source.digest !== undefined && digest !== source.digest) throw digestMismatch(source.digest, digest);
      if (source.diffId !== undefined && diffId !== source.diffId) throw digestMismatch(source.diffId, diffId);
      const existing = this.#store.findLayer(diffId);
      if (existing && (await this.isIntact(existing, signal)) && this.#store.findLayer(diffId))
        return this.#pin(diffId);
      this.#store.addLayer(directory, { diffId, bytes, impliedDirectories, checksum: checksum! });
      const pinned = this.#pin(diffId);
      if (existing) this.#store.collect({ diffId });
      return pinned;
    } finally {
      this.#store.discard(directory);
    }
  }

  #pin(diffId: string): PinnedLayer {
    const layer = this.#store.findLayer(diffId)!;
    return { ...layer, diffId, [Symbol.dispose]: this.#store.pin([layer.number]) };
  }
}

type InstallLayer = (layer: Descriptor, index: number, bytesMax?: number) => Promise<PinnedLayer>;

/** Installs one layer at a time, because each gets the bytes that the earlier ones have left. */
function withUnpackLimit(install: InstallLayer, bytesMax: number): InstallLayer {
  const turn = pLimit(1);
  let leftBytes = bytesMax;
  return (layer, index) =>
    turn(async () => {
      const grantedBytes = leftBytes;
      // A layer that fails returns nothing, because its files are deleted in the background.
      leftBytes = 0;
      const installed = await install(layer, index, grantedBytes);
      leftBytes = grantedBytes - installed.bytes;
      return installed;
    });
}
