import type { ResolvePeer } from "#node/kubelet/public.ts";
import type { StreamRequest } from "../api/index.ts";

export type Peer = Awaited<ReturnType<ResolvePeer>>;

/** What replication needs of its machine. A pool that is busy can block any of it, so little is synchronous. */
export interface ReplicationHost {
  readonly hasBtrfs: () => boolean;
  /** Writes the page cache of the path's file system to disk. */
  flush(path: string): Promise<void>;
  /** Reports whether a subvolume differs from its snapshot, as of the last `flush`. */
  hasChanged(subvolume: string, snapshot: string): Promise<boolean>;
  /** Creates the subvolume and its parents, unless it exists. */
  ensureSubvolume(path: string): Promise<void>;
  /** Renames a snapshot, and makes it read-only. */
  seal(from: string, to: string): Promise<void>;
  /** Replaces the empty subvolume `to` with a writable snapshot. */
  clone(from: string, to: string): Promise<void>;
  /** Deletes a subvolume without nested subvolumes, if it exists. */
  destroy(path: string): Promise<void>;
  /** Returns the bytes that the files occupy. */
  measure(path: string, signal: AbortSignal): Promise<number>;
  /** The stream ends early if `btrfs send` fails, which also calls `onError`. */
  send(
    snapshot: string,
    options: { readonly parent: string | undefined; readonly signal: AbortSignal; onError(error: Error): void },
  ): ReadableStream<Uint8Array>;
  /** Requests a send stream from the primary. */
  fetchStream(peer: Peer, request: StreamRequest, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>>;
  /** Runs `btrfs receive`, which can reach nothing but the subvolume `directory`, and follows no symlink. */
  receive(directory: string, chunks: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<void>;
}
