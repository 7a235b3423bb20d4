/** Verifies the files of images against their checksums, for `agent check`. It changes nothing. */
import type { BlobStore } from "./blobs.ts";
import type { LayerInstaller } from "./layers.ts";
import type { ImageVerification } from "./local-images.ts";
import type { ImageRecord, ImageStore } from "./store.ts";

export interface ImageVerifierOptions {
  readonly store: ImageStore;
  readonly blobs: BlobStore;
  readonly layers: LayerInstaller;
  readonly layersInUse: () => ReadonlySet<number>;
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
  async verify(images: readonly ImageRecord[], signal?: AbortSignal): Promise<ImageVerification> {
    const { store, layers, layersInUse } = this.#options;
    const ranks = new Map(this.#order.map((part, index) => [part, index]));
    const parts = [...new Set(images.flatMap(partsOf))].sort((a, b) => (ranks.get(a) ?? -1) - (ranks.get(b) ?? -1));
    const verdicts = new Map<Part, boolean>();
    const tried = new Set<Part>();
    for (const part of parts) {
      if (signal?.aborted) break;
      tried.add(part);
      try {
        verdicts.set(part, await this.#isIntact(part, signal));
      } catch (error) {
        if (!signal?.aborted) throw error;
      }
    }
    // An image may have been removed or repaired meanwhile.
    const present = images.flatMap(({ id }) => store.get(id) ?? []);
    const known = new Set(store.list().flatMap(partsOf));
    this.#order = [...this.#order.filter((part) => known.has(part) && !tried.has(part)), ...tried];
    const namesWith = (isAffected: (part: Part) => boolean): readonly string[] =>
      present.filter((image) => partsOf(image).some(isAffected)).map(imageDisplayName);
    const replacements = [...layersInUse()]
      .filter((number) => layers.damaged.has(number) && !known.has(number))
      .map((number) => store.findLayer(store.layer(number)?.diffId ?? "")?.number);
    return {
      images: present.length,
      damaged: namesWith((part) => verdicts.get(part) === false || layers.damaged.has(Number(part))),
      unread: namesWith((part) => !verdicts.has(part)),
      runningDamaged: namesWith((part) => replacements.includes(Number(part))),
    };
  }

  async #isIntact(part: Part, signal: AbortSignal | undefined): Promise<boolean> {
    const { store, blobs, layers } = this.#options;
    if (typeof part === "string") return blobs.isIntact(part, signal);
    const layer = store.layer(part);
    return layer !== undefined && layers.isIntact(layer, signal);
  }
}

/** The blobs of an untagged image have been removed intentionally. */
const partsOf = ({ layers, blobs = [], repoTags }: ImageRecord): readonly Part[] => [
  ...layers,
  ...(repoTags.length > 0 ? blobs : []),
];

export const imageDisplayName = ({ repoTags, repoDigests, id }: ImageRecord): string =>
  repoTags[0] ?? repoDigests[0] ?? id;
