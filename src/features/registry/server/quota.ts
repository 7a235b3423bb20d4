/** Limits the disk space that a namespace's images take. Pure. */
import * as v from "valibot";
import { type ClusterImage, type Draft, storageBytes } from "#api/index.ts";
import { imageQuotaAnnotation } from "#api/kubun/index.ts";
import type { Namespace } from "#api/types/core.v1.ts";
import { formatBytes } from "#lib/base/index.ts";
import { dictionary, tryDecodeJson } from "#lib/base/schema/index.ts";
import { RegistryError } from "./errors.ts";

/** On a ClusterImage: bytes by digest, as JSON, so that a layer that several images share counts once. */
export const blobSizesAnnotation = "kubun.dev/blob-sizes";

const defaultQuota = "10Gi";
/** ClusterImages also take space in the store, and in the memory of every node. */
const namesMax = 1000;
const annotationsLengthMax = 24 * 1024;

export class QuotaExceededError extends RegistryError {}

export class ImageQuota {
  readonly #namespace: Namespace;
  readonly images: readonly Draft<ClusterImage>[];
  readonly #storedBytes: number;

  /** @param images the namespace's images, with or without a tag */
  constructor(namespace: Namespace, images: readonly Draft<ClusterImage>[]) {
    this.#namespace = namespace;
    this.images = images;
    this.#storedBytes = totalBytesOf(images);
  }

  /** Throws unless uploads of this size fit beside the images. */
  checkStaged(bytes: number): void {
    this.#check(this.#storedBytes + bytes);
  }

  /** Throws unless these entries fit beside the images. */
  checkAdded(added: readonly Draft<ClusterImage>[]): void {
    const all = [...this.images, ...added];
    if (added.some(({ metadata }) => JSON.stringify(metadata.annotations ?? {}).length > annotationsLengthMax))
      throw new RegistryError("MANIFEST_INVALID", "the image has too many layers or platforms");
    if (new Set(all.map(({ spec }) => spec.reference)).size > namesMax)
      throw this.#exceeded(`${namesMax} tags and digests`);
    const bytes = totalBytesOf(all);
    if (bytes > this.#storedBytes) this.#check(bytes);
  }

  /** Returns the bytes that remain once these entries are added. */
  freeBytesAfter(added: readonly Draft<ClusterImage>[]): number {
    return Math.max(0, quotaBytesOf(this.#namespace) - totalBytesOf([...this.images, ...added]));
  }

  #check(bytes: number): void {
    if (bytes > quotaBytesOf(this.#namespace)) throw this.sizeError();
  }

  sizeError(): RegistryError {
    const bytesMax = quotaBytesOf(this.#namespace);
    const advice = `, or ask an administrator to raise the namespace's annotation ${imageQuotaAnnotation}`;
    return this.#exceeded(`${formatBytes(bytesMax)} (${formatBytes(this.#storedBytes)} used)`, advice);
  }

  #exceeded(limit: string, advice = ""): RegistryError {
    const { name } = this.#namespace.metadata;
    return new QuotaExceededError(
      "DENIED",
      `the namespace ${name} would exceed its image quota of ${limit}; run "agent image prune --all -n ${name}"${advice}`,
    );
  }
}

function quotaBytesOf({ metadata: { name, annotations } }: Namespace): number {
  try {
    return storageBytes({ storage: annotations?.[imageQuotaAnnotation] ?? defaultQuota });
  } catch {
    throw new RegistryError(
      "DENIED",
      `the annotation ${imageQuotaAnnotation} of the namespace ${name} must be a size such as 20Gi`,
    );
  }
}

const blobSizesSchema = dictionary(v.number());

function totalBytesOf(images: readonly Draft<ClusterImage>[]): number {
  const blobs = images.flatMap(({ metadata, spec }) =>
    Object.entries(
      tryDecodeJson(blobSizesSchema, metadata.annotations?.[blobSizesAnnotation]) ?? { [spec.digest]: spec.sizeBytes },
    ),
  );
  return new Map(blobs).values().reduce((sum, bytes) => sum + bytes, 0);
}
