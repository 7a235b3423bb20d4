/** Both ends of a volume's move between nodes (docs/internals/volumes.md#the-order-of-a-move). */
import { isReplicatedDirectory, type VolumeTransferRequest } from "#api/index.ts";
import type { World } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import type { VolumePathGuard } from "./identity/path-guard.ts";
import type { VolumeInventory } from "./inventory.ts";
import { localPathOf } from "./local-directories.ts";
import type { ResolvePeer } from "./storage-host.ts";
import type { VolumeCopyTasks } from "./volume-copy-tasks.ts";
import type { VolumePool } from "./volume-pool.ts";
import type { VolumeUsers } from "./volume-users.ts";

export interface VolumeTransfersOptions {
  readonly world: World;
  readonly host: KubeletHost;
  /** The kubelet's state directory. */
  readonly directory: string;
  readonly inventory: Pick<VolumeInventory, "publish">;
  readonly pool: Pick<VolumePool, "open">;
  readonly paths: Pick<VolumePathGuard, "check">;
  readonly reachPeer: ResolvePeer | undefined;
  readonly copies: VolumeCopyTasks;
  readonly users: VolumeUsers;
  readonly volumes: {
    readonly recovered: Promise<void>;
    guardPool(name: string, transfer: AbortController): Disposable;
    withRoom(path: string, purpose: string, write: () => Promise<void>): Promise<void>;
  };
}

/**
 * How long another node's permission to read a volume lasts. The controller that moves the volume renews the permission
 * every few seconds.
 */
const readerMs = 60_000;

export class VolumeTransfers {
  readonly #options: VolumeTransfersOptions;
  /** The one node that may fetch each volume, by directory name. */
  readonly #readers = new Map<string, { readonly nodeName: string; readonly untilMs: number }>();

  constructor(options: VolumeTransfersOptions) {
    this.#options = options;
  }

  /**
   * Makes one pass of a transfer from another node. Returns false if the pass has not finished yet and the caller
   * should poll again.
   */
  async receive(name: string, { from, sizeBytes, pass }: VolumeTransferRequest): Promise<boolean> {
    const { host, reachPeer, volumes, pool, paths, copies, inventory } = this.#options;
    if (reachPeer === undefined) throw new Error("this node cannot fetch volumes from other nodes");
    const to = this.#pathOf(name);
    const transfer = { to, sizeBytes, isLast: pass === "last" };
    const run = async (signal: AbortSignal): Promise<void> => {
      await volumes.recovered;
      if (isReplicatedDirectory(name)) await pool.open();
      await paths.check(to);
      const full = new AbortController();
      using _guard = volumes.guardPool(name, full);
      const until = AbortSignal.any([signal, full.signal]);
      const receive = async () => host.storage.receiveLocal({ ...transfer, ...(await reachPeer(from)) }, until);
      await volumes.withRoom(to, "a move", receive).catch((error: unknown) => {
        full.signal.throwIfAborted();
        throw error;
      });
    };
    const isComplete = await copies.ask(to, { id: `pass ${pass}`, queue: "moves", run });
    // The controller acts on the inventory immediately.
    if (isComplete) await inventory.publish();
    return isComplete;
  }

  /**
   * Lets another node fetch the volume for the next minute. The result reports whether a local pod still uses the
   * volume. Rejects if that is not known, so that a move fails before it stops any pod.
   */
  async allowReader(name: string, nodeName: string): Promise<{ readonly isInUse: boolean }> {
    const isInUse = await this.#options.users.isInUse(this.#pathOf(name));
    const nowMs = this.#options.world.clock.monotonicMs();
    for (const [directory, { untilMs }] of this.#readers) if (untilMs < nowMs) this.#readers.delete(directory);
    this.#readers.set(name, { nodeName, untilMs: nowMs + readerMs });
    return { isInUse };
  }

  mayRead(name: string, nodeName: string): boolean {
    const reader = this.#readers.get(name);
    return reader?.nodeName === nodeName && this.#options.world.clock.monotonicMs() <= reader.untilMs;
  }

  /** Serves a transfer request from the node that is fetching the volume. */
  send(name: string, request: Uint8Array, signal: AbortSignal): ReadableStream<Uint8Array> {
    return this.#options.host.storage.sendLocal(this.#pathOf(name), request, signal);
  }

  #pathOf(name: string): string {
    return localPathOf(this.#options.directory, "localVolumes", name);
  }
}
