/**
 * Runs the copies that populate this node's volume directories. A controller polls for each copy until it is complete.
 */
import { FairSemaphore, raceTimeout, type World } from "#lib/base/index.ts";
import { InconsistentCopyError } from "./storage-host.ts";

export interface VolumeCopyTask {
  /** A request with a different `id` for the same target starts a new copy, once the current copy has finished. */
  readonly id: string;
  /** Copies wait only for others in the same queue. A tenant can stall a copy of its volume with a file lease. */
  readonly queue: "snapshots" | "exports" | "backups" | "restores" | "moves";
  /** The local directories that the copy reads. */
  readonly sources?: readonly string[];
  readonly run: (signal: AbortSignal) => Promise<void>;
}

interface Copy {
  readonly work: VolumeCopyTask;
  readonly done: Promise<void>;
  readonly abort: AbortController;
  state: "waiting" | "running" | "ended";
}

/** How long a request waits for the copy. Most copies finish within this time. */
const waitMs = 2_000;
/** Each copy is a process. A queue gets at most half of these, however many snapshots a tenant requests. */
const copiesAtOnce = 4;
/**
 * How long a result is remembered. A copy that could not be made consistent is not retried during that time, because
 * every attempt freezes the pods.
 */
const outcomeMs = 10 * 60_000;

export class VolumeCopyTasks {
  readonly #world: World;
  /** Keyed by target path. */
  readonly #copies = new Map<string, Copy>();
  readonly #turns = new FairSemaphore(copiesAtOnce);

  constructor(world: World) {
    this.#world = world;
  }

  /**
   * Starts the copy unless it is already running. Returns false if the copy has not finished yet and the caller should
   * poll again. Rejects if the copy failed.
   */
  async ask(target: string, work: VolumeCopyTask): Promise<boolean> {
    const known = this.#copies.get(target);
    const isOutdated = known?.state === "ended" && known.work.id !== work.id;
    const copy = known === undefined || isOutdated ? this.#begin(target, work) : known;
    const result = Promise.allSettled([copy.done]);
    const [outcome] = (await raceTimeout(this.#world.clock, waitMs, { result, late: undefined })) ?? [];
    if (outcome === undefined || copy.work.id !== work.id) return false;
    if (outcome.status === "rejected" && !(outcome.reason instanceof InconsistentCopyError)) this.#forget(target, copy);
    await copy.done;
    return true;
  }

  /** Runs a copy to completion, after canceling any other copy to the same target. `signal` cancels the new copy. */
  async run(target: string, work: VolumeCopyTask, signal: AbortSignal): Promise<void> {
    while (this.#copies.has(target)) await this.cancel(target);
    signal.throwIfAborted();
    const copy = this.#begin(target, { ...work, run: (own) => work.run(AbortSignal.any([own, signal])) });
    await copy.done.finally(() => this.#forget(target, copy));
  }

  /** Cancels the copy to `target`, and waits until it has stopped writing. */
  async cancel(target: string): Promise<void> {
    const copy = this.#copies.get(target);
    if (copy === undefined) return;
    copy.abort.abort();
    if (copy.state === "running") await Promise.allSettled([copy.done]);
    this.#forget(target, copy);
  }

  isRead(source: string): boolean {
    return this.#copies.values().some(({ work, state }) => work.sources?.includes(source) && state !== "ended");
  }

  #begin(target: string, work: VolumeCopyTask): Copy {
    const abort = new AbortController();
    const { promise: done, resolve } = Promise.withResolvers<void>();
    const copy: Copy = { work, done, abort, state: "waiting" };
    const run = async (): Promise<void> => {
      try {
        abort.signal.throwIfAborted();
        copy.state = "running";
        await work.run(abort.signal);
      } finally {
        copy.state = "ended";
        this.#world.clock.after(outcomeMs, () => this.#forget(target, copy));
      }
    };
    resolve(this.#turns.run(work.queue, run));
    this.#copies.set(target, copy);
    return copy;
  }

  #forget(target: string, copy: Copy): void {
    if (this.#copies.get(target) === copy) this.#copies.delete(target);
  }
}
