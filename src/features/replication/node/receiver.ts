/** Fetches one snapshot from its primary, and limits its size and the time that it takes. */
import { formatBytes } from "#lib/base/index.ts";
import type { KubeletExtensionContext } from "#node/kubelet/public.ts";
import type { SyncRequest } from "../api/index.ts";
import type { ReplicationHost } from "./host.ts";
import type { ReceivedSnapshot } from "./manifest.ts";
import { CopyTooLargeError, SendStreamChecker } from "./send-stream.ts";
import type { SnapshotTree } from "./snapshot-tree.ts";

export interface Receipt extends Pick<SyncRequest, "name" | "primary"> {
  readonly volume: SyncRequest["volumes"][number];
  readonly previous: ReceivedSnapshot | undefined;
  readonly isIncremental: boolean;
}

/** A transfer ends if the primary sends nothing for this long. */
const silenceMsMax = 120_000;
/** The pool's free space is checked once for each of these. */
const reserveStepBytes = 32 * 2 ** 20;
/** A piece of the stream can take a hundred times its size on disk. */
const checkStepBytes = 2 ** 18;

/** A claim's size is enforced only when space runs short, so a copy may be larger than its claim. */
const sizeLimitOf = (capacityBytes: number): number => 2 * capacityBytes + 64 * 2 ** 20;

export class Receiver {
  readonly #kubelet: KubeletExtensionContext;
  readonly #host: ReplicationHost;
  readonly #tree: SnapshotTree;

  constructor(kubelet: KubeletExtensionContext, host: ReplicationHost, tree: SnapshotTree) {
    this.#kubelet = kubelet;
    this.#host = host;
    this.#tree = tree;
  }

  /** Returns an upper bound for the snapshot's size. The snapshot may still be in the page cache. */
  async receive({ name, primary, volume, previous, isIncremental }: Receipt, abort: AbortController): Promise<number> {
    const { reachPeer, pool } = this.#kubelet;
    if (reachPeer === undefined) throw new Error("this node cannot fetch volumes from other nodes");
    const { directory, generation, capacityBytes } = volume;
    const bytesMax = sizeLimitOf(capacityBytes);
    const checker = new SendStreamChecker(generation, bytesMax);
    await pool.reserve(0);
    await this.#host.ensureSubvolume(this.#tree.pathOf(name, directory));

    using silence = this.#watchSilence(primary.nodeName, abort);
    const peer = await reachPeer({ ...primary, directory });
    const request = { name, directory, generation, parent: isIncremental ? previous?.generation : undefined };
    const chunks = await this.#host.fetchStream(peer, request, abort.signal);
    const checked = this.#check(chunks, checker, silence.restart);
    await this.#host.receive(this.#tree.pathOf(name, directory), checked, abort.signal);

    // The primary can build on the previous snapshot even if it was not asked to.
    let sizeBytes = (previous?.sizeBytes ?? 0) + checker.chargedBytes;
    if (sizeBytes > bytesMax)
      sizeBytes = await this.#host.measure(this.#tree.pathOf(name, directory, generation), abort.signal);
    if (sizeBytes > bytesMax) throw new CopyTooLargeError(`the files exceed ${formatBytes(bytesMax)}`);
    return sizeBytes;
  }

  async *#check(chunks: AsyncIterable<Uint8Array>, checker: SendStreamChecker, onData: () => void) {
    let reservedBytes = 0;
    for await (const chunk of chunks) {
      onData();
      for (let offset = 0; offset < chunk.length; offset += checkStepBytes) {
        const checked = checker.push(chunk.subarray(offset, offset + checkStepBytes));
        if (checker.chargedBytes - reservedBytes >= reserveStepBytes) {
          await this.#kubelet.pool.reserve(0);
          reservedBytes = checker.chargedBytes;
        }
        yield checked;
      }
    }
    checker.end();
  }

  #watchSilence(nodeName: string, abort: AbortController) {
    const { clock } = this.#kubelet.world;
    const giveUp = () => abort.abort(new Error(`node ${nodeName} has sent nothing for ${silenceMsMax / 1000} s`));
    let cancel = clock.after(silenceMsMax, giveUp);
    const restart = (): void => {
      cancel();
      cancel = clock.after(silenceMsMax, giveUp);
    };
    return { restart, [Symbol.dispose]: () => cancel() };
  }
}
