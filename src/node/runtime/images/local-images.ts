/**
 * Manages images that were loaded, imported or built on a node instead of pulled from a registry. These images keep
 * their original blobs, so that other nodes can copy the images. Pulled images have no blobs and never leave the node.
 */
import type { RunConfig } from "./changes.ts";

export interface LocalImageService {
  /** The host's Go architecture name, such as `amd64` or `arm64`. */
  readonly architecture: string;
  /** Loads a `docker save` archive or an OCI layout, optionally gzipped. Returns the names or IDs of its images. */
  load(path: string, options?: LoadOptions): Promise<readonly string[]>;
  /**
   * Verifies and unpacks a pushed image without tagging it. The image's blobs are kept until the result is disposed, so
   * `copy` can tag the image without a source. An image that is still untagged by then is removed.
   */
  stage(image: PushedImage): Promise<StagedImage>;
  /** Removes the image's blobs that none of these manifests needs. Does nothing unless it has all of the manifests. */
  keepOnlyManifests(id: string, digests: readonly string[]): Promise<void>;
  /** Imports a tar file of a root file system. Returns the image ID. */
  import(path: string, options: ImportOptions & LoadOptions): Promise<string>;
  /** Builds `kubun.local/agent:latest` from the running or given binary and its libraries. Returns the image ID. */
  buildSelf(options?: { readonly binary?: string } & LoadOptions): Promise<string>;
  /**
   * Fetches each missing blob from the first source that has the right content, and tags the image. Reorders `sources`.
   *
   * With `isOwn`, the image counts as loaded on this node and is never removed to free space. With `mustVerify`,
   * damaged blobs and layers are replaced.
   */
  copy(
    image: Omit<LocalImage, "sizeBytes">,
    options: {
      readonly sources: BlobSource[];
      readonly isOwn: boolean;
      readonly mustVerify?: boolean;
    } & Pick<PushedImage, "namespace">,
  ): Promise<void>;
  /**
   * Verifies the layers and blobs of one image or of all images, for at most `timeMsMax` (unlimited by default), and
   * repairs the records. Awaits `rest` between steps.
   */
  verify(options: {
    readonly reference?: string;
    readonly timeMsMax?: number | undefined;
    readonly rest?: () => Promise<void>;
  }): Promise<ImageVerification>;
  /** Returns the damage that has been found since the runtime started, and is not repaired yet. */
  findDamage(): ImageDamage;
  /** Replaces the damaged blobs and layers of the image with this manifest. Changes no name. */
  repair(digest: string, sources: BlobSource[]): Promise<void>;
  /** Describes the layers and blobs that could not be deleted, and are still on disk. */
  removalFailures(): readonly string[];
  /** Reports whether the image is present under this name with all its blobs, verified against `digest`. */
  holds(image: Omit<LocalImage, "sizeBytes">): Promise<boolean>;
  /**
   * Returns the images as one archive that `load` and Docker accept. Missing and damaged blobs are fetched
   * before the archive's first byte is yielded. Those of other nodes' images are removed again after its last byte.
   */
  archive(images: readonly ImageToSave[], onSkipped?: OnImageSkipped): AsyncIterable<Uint8Array>;
  renameCopy(from: string, to: string): void;
  /** Reports whether the blob had no record when the runtime started. `copy` can reuse it until `removeLeftovers`. */
  isLeftover(digest: string): boolean;
  /** Removes those blobs. An image whose record is still unreadable is first rebuilt under a name that starts with `prefix`. */
  removeLeftovers(prefix: string): Promise<void>;
  /** Returns the blob with this digest, or undefined if it is absent or known to be damaged. */
  blob(digest: string): Blob | undefined;
  /** Returns the path of the file that `blob` returns. With `prefix`, only for images with such a name. */
  blobPath(digest: string, prefix?: string): string | undefined;
  /** Returns every fully qualified `name:tag` on this node. */
  tags(): ReadonlyMap<string, TaggedImage>;
}

/** Each list has one entry per image. */
export interface ImageDamage {
  readonly damaged: readonly DamagedImage[];
  /** Images that have been repaired, but whose damaged layer is still in use by existing containers. */
  readonly runningDamaged: readonly string[];
}

export interface DamagedImage {
  readonly name: string;
  /** The first damaged blob or layer. */
  readonly path: string;
  /** Whether the image has original blobs, from which `repair` works. */
  readonly isLoaded: boolean;
}

export interface ImageVerification extends ImageDamage {
  readonly images: number;
  /** Images that were not fully read before the timeout. */
  readonly unread: readonly string[];
}

export interface LocalImage {
  /** The fully qualified reference, such as `docker.io/library/web:1`. */
  readonly reference: string;
  /** The digest of the configuration. */
  readonly id: string;
  /** The digest of the manifest, which lists the digests of all other blobs. */
  readonly digest: string;
  /** The disk space of the unpacked layers. */
  readonly sizeBytes: number;
}

export interface PushedImage extends Pick<LocalImage, "digest"> {
  /** A directory of the verified blobs that this node lacks, each named by its hex digest. */
  readonly directory: string;
  /** The most disk space that all unpacked layers may take together. */
  readonly unpackedBytesMax?: number | undefined;
  /** The namespace that owns the image. Absent for a cluster-wide image. */
  readonly namespace?: string | undefined;
}

/** Identifies the failure across process boundaries, where only an error's message survives. */
export const unpackLimitMessage = "the unpacked layer exceeds its size limit";

export interface TaggedImage {
  readonly id: string;
  /** Whether the tag was copied from another node. */
  readonly isCopy: boolean;
  /** Whether the tag was loaded on this or another node instead of pulled from a registry. */
  readonly isLoaded: boolean;
  /** The digest of a manifest among the image's blobs, or undefined if the image has no blobs. */
  readonly digest: string | undefined;
}

export interface ImageToSave extends Pick<LocalImage, "reference" | "digest"> {
  readonly sources: BlobSource[];
}

export interface SkippedImage {
  readonly reference: string;
  readonly reason: string;
}

/** Called for each image that fails, which is then skipped. Without this callback, the whole operation fails. */
export type OnImageSkipped = (image: SkippedImage) => void;

export interface LoadOptions {
  /** If set, the archive must come from a backup, whose names are trusted. */
  readonly onSkipped?: OnImageSkipped;
  /** Returns the name to use instead, or undefined to omit the name. Images without any name are then omitted. */
  readonly rename?: (name: string) => string | undefined;
  /** Called for each name once it points to the new image. */
  readonly onLoaded?: (image: LocalImage) => Promise<void>;
}

export interface ImportOptions {
  readonly reference: string;
  /** How to run the image. */
  readonly config?: RunConfig;
  /** A comment for the image's history. */
  readonly message?: string;
}

export interface BlobSource {
  /** The name to use in error messages. */
  readonly name: string;
  /** Opens a blob of at most `bytesMax` bytes. Both the call and the stream fail with `RuntimeError`. */
  open(digest: string, bytesMax: number): Promise<ReadableStream<Uint8Array>>;
}

export interface StagedImage extends Disposable {
  readonly id: string;
  /** The size of each layer, in the manifest's order. */
  readonly unpackedBytes: readonly number[];
}
