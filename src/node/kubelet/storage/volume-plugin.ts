/**
 * Implements one type of volume whose data the kubelet does not generate. Plugins are listed in `create-storage.ts`.
 */
import type { PersistentVolume, Pod, Volume } from "#api/types/core.v1.ts";
import type { FileSystemUsage } from "../stats/machine-usage.ts";

export interface VolumePlugin {
  /**
   * Returns undefined, not a promise, for a volume of another type. Must be idempotent: it is repeated after a failure,
   * after a kubelet or host restart, and at `refreshAtMs`.
   */
  setUp(request: VolumeRequest): Promise<ReadyVolume> | undefined;
  /** Undoes every `setUp` for the pod, including failed ones and those of a previous kubelet. Must be idempotent. */
  tearDown?(podUid: string): Promise<void>;
}

export interface VolumeRequest {
  readonly pod: Pod;
  readonly volume: Volume;
  /** The PersistentVolume that the claim is bound to. Undefined for an inline volume. */
  readonly persistent: PersistentVolume | undefined;
  readonly readOnly: boolean;
  /** Aborted when the pod terminates. */
  readonly signal: AbortSignal;
}

export interface ReadyVolume {
  /** A directory, or a device for `volumeMode: Block`. */
  readonly path: string;
  /** See `ResolvedPath`. */
  readonly isResolved?: boolean | undefined;
  readonly readOnly: boolean;
  /** Whether the kubelet applies the pod's `fsGroup` to the files. */
  readonly appliesFsGroup: boolean;
  /** See `Mount.isInDataDirectory`. */
  readonly isInDataDirectory?: boolean;
  readonly refreshAtMs?: number;
  /** Returns undefined if the volume does not report its usage. */
  usage(): Promise<FileSystemUsage | undefined>;
  /**
   * Performs the node side of expanding to `volume`'s capacity. Must be idempotent. `isWithdrawn` means that the claim
   * now requests less, in which case every definite failure is an InfeasibleError.
   */
  expand?(volume: PersistentVolume, of: { readonly isWithdrawn: boolean }): Promise<void>;
}

/** The storage can never satisfy the request, so retrying is pointless. */
export class InfeasibleError extends Error {
  override readonly name = "InfeasibleError";
}

/**
 * The node cannot attach any more volumes. The pod fails, so that its controller creates a replacement pod for another
 * node (KEP-4876).
 */
export class AttachLimitError extends Error {
  override readonly name = "AttachLimitError";
}

/** A new pod can reach its node before the kubelet sees that its claim is bound. */
export class ClaimNotBoundError extends Error {
  override readonly name = "ClaimNotBoundError";
}
