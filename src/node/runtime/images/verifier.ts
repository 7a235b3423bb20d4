/** Verifies the files of images against their checksums, and remembers the damage. */
import type { Random } from "#lib/base/index.ts";
import type { BlobStore } from "./blobs.ts";
import type { LayerInstaller } from "./layers.ts";
import type { ImageDamage, ImageVerification } from "./local-images.ts";
import { type ImageRecord, type ImageStore, loadedTagsOf } from "./store.ts";

export interface ImageVerifierOptions {
  readonly random: Random;
  readonly store: ImageStore;
  readonly blobs: BlobStore;
  readonly layers: LayerInstaller;
  readonly layersInUse: () => ReadonlySet<number>;
}

interface Pace {
  readonly signal?: AbortSignal | undefined;
  /** Awaited after each record and layer, and after each step of hashing a blob. */
  readonly rest?: (() => Promise<void>) | undefined;
}

/** A part of an image is a layer, by its number, or a blob, by its digest. */
type Part = number | string;

export class ImageVerifier {
  readonly #options: ImageVerifierOptions;
  /** Parts ordered by last verification, so that successive runs with a timeout eventually cover all of them. */
  #order: readonly Part[] = [];

  constructor(options: ImageVerifierOptions) {
    this.#options = options;
  }

  /** When `signal` aborts, the remaining parts count as unread. */
  async verify(images: readonly ImageRecord[], { signal, rest }: Pace): Promise<ImageVerification> {
    const { store, random } = this.#options;
    await store.scrubRecords(rest);

    // The parts that were never read have a random order, so that a node that restarts often still reads them all.
    const ranks = new Map(this.#order.map((part, index) => [part, index]));
    const rankOf = (part: Part) => ranks.getOrInsertComputed(part, () => -1 - random.float());
    const parts = [...new Set(images.flatMap(partsOf))].sort((a, b) => rankOf(a) - rankOf(b));
    const unread = new Set(parts);
    const tried = new Set<Part>();
    for (const part of parts) {
      if (signal?.aborted) break;
      tried.add(part);
      try {
        await this.#verifyPart(part, { signal, rest });
        unread.delete(part);
      } catch (error) {
        if (!signal?.aborted) throw error;
      }
    }

    // An image may have been removed or repaired meanwhile.
    const present = images.flatMap(({ id }) => store.get(id) ?? []);
    const known = new Set(store.list().flatMap(partsOf));
    this.#order = [...this.#order.filter((part) => known.has(part) && !tried.has(part)), ...tried];
    const unfinished = present.filter((image) => partsOf(image).some((part) => unread.has(part)));
    return { images: present.length, unread: unfinished.map(imageDisplayName), ...this.findDamage(present) };
  }

  /** Reads no file. */
  findDamage(images: readonly ImageRecord[]): ImageDamage {
    const { store, blobs, layersInUse } = this.#options;
    if (store.damagedLayers.size + blobs.damaged.size === 0) return { damaged: [], runningDamaged: [] };

    const isDamaged = (part: Part) =>
      typeof part === "string" ? blobs.damaged.has(part) : store.damagedLayers.has(part);
    const damaged = images.flatMap((image) => {
      const part = partsOf(image).find(isDamaged);
      if (part === undefined) return [];
      const path = typeof part === "string" ? blobs.pathOf(part) : store.layerPath(part);
      const [loadedName] = loadedTagsOf(image);
      return { name: loadedName ?? imageDisplayName(image), path, isLoaded: loadedName !== undefined };
    });

    const current = new Set(store.list().flatMap(({ layers }) => layers));
    const replacements = [...layersInUse()]
      .filter((number) => isDamaged(number) && !current.has(number))
      .map((number) => store.findLayer(store.layer(number)?.diffId ?? "")?.number);
    const running = images.filter(({ layers }) => layers.some((number) => replacements.includes(number)));
    return { damaged, runningDamaged: running.map(imageDisplayName) };
  }

  async #verifyPart(part: Part, { signal, rest }: Pace): Promise<void> {
    const { store, blobs, layers } = this.#options;
    if (typeof part === "string") await blobs.isIntact(part, signal, rest);
    else {
      const layer = store.layer(part);
      if (layer !== undefined) await layers.isIntact(layer, signal);
    }
    await rest?.();
  }
}

/** The blobs of an untagged image have been removed intentionally. */
const partsOf = ({ layers, blobs = [], repoTags }: ImageRecord): readonly Part[] => [
  ...layers,
  ...(repoTags.length > 0 ? blobs : []),
];

const imageDisplayName = ({ repoTags, repoDigests, id }: ImageRecord): string => repoTags[0] ?? repoDigests[0] ?? id;
