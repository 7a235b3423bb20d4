/** What the kubelet needs of each type of volume whose data is not its own. The list is in `create-storage.ts`. */
import type { PersistentVolume, Pod, Volume } from "#api/types/core.v1.ts";
import type { FileSystemUsage } from "../stats/machine-usage.ts";

export interface VolumePlugin {
  /**
   * Returns undefined, not a promise, for a volume of another type. The call must be idempotent: it is repeated after a
   * failure, after a restart of kubelet or machine, and at `refreshAtMs`.
   */
  setUp(request: VolumeRequest): Promise<ReadyVolume> | undefined;
  /** Undoes all `setUp` for the pod, also those that failed or that an earlier kubelet made. The call is idempotent. */
  tearDown?(podUid: string): Promise<void>;
}

export interface VolumeRequest {
  readonly pod: Pod;
  readonly volume: Volume;
  /** `persistent` is what the claim of the volume is bound to. It is undefined for an inline volume. */
  readonly persistent: PersistentVolume | undefined;
  /** The pod wants to read only. */
  readonly readOnly: boolean;
  /** The signal is aborted when the pod terminates. */
  readonly signal: AbortSignal;
}

export interface ReadyVolume {
  /** `path` is a directory, or a device with `volumeMode: Block`. */
  readonly path: string;
  readonly readOnly: boolean;
  /** The kubelet gives the files to the pod's `fsGroup`. */
  readonly takesGroup: boolean;
  /** `Mount` explains `isInDataDirectory`. */
  readonly isInDataDirectory?: boolean;
  readonly refreshAtMs?: number;
  /** Resolves with undefined if the volume does not report its usage. */
  usage(): Promise<FileSystemUsage | undefined>;
  /**
   * Does the node's part of an expansion to the capacity of `volume`. The call is idempotent. With `isWithdrawn`, the
   * claim now asks for less, so each definite failure is an InfeasibleError.
   */
  expand?(volume: PersistentVolume, of: { readonly isWithdrawn: boolean }): Promise<void>;
}

/** The storage will never do what was asked, so to try again is useless. */
export class InfeasibleError extends Error {
  override readonly name = "InfeasibleError";
}

/** The node can attach no further volume. The pod fails, so that its controller makes one for another node (KEP-4876). */
export class AttachLimitError extends Error {
  override readonly name = "AttachLimitError";
}
