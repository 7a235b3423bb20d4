/** The copies that fill folders of this node. A controller asks for one again and again, until it is complete. */
import { Semaphore, within, type World } from "#lib/base/index.ts";
import { InconsistentCopyError } from "./storage-host.ts";

export interface CopyWork {
  /** A request with another `id` for the same target begins a new copy, after the present one has ended. */
  readonly id: string;
  /** `sources` has the paths of the folders on this node that the copy reads. */
  readonly sources?: readonly string[];
  readonly run: (signal: AbortSignal) => Promise<void>;
}

interface Copy {
  readonly work: CopyWork;
  readonly done: Promise<void>;
  readonly abort: AbortController;
  state: "waiting" | "running" | "ended";
}

/** Most copies are complete within one request. */
const waitMs = 2_000;
/** Each copy is a process. Further ones wait, however many snapshots a tenant asks for. */
const copiesAtOnce = 2;
/**
 * An outcome is kept for this long. A copy that could not be made consistent is not tried again meanwhile, because each
 * attempt freezes the pods.
 */
const outcomeMs = 10 * 60_000;

export class LocalCopies {
  readonly #world: World;
  /** The key is the path of the target. */
  readonly #copies = new Map<string, Copy>();
  readonly #turns = new Semaphore(copiesAtOnce);

  constructor(world: World) {
    this.#world = world;
  }

  /** Starts the copy unless it is under way. If the result is false, the caller asks again. Rejects with its failure. */
  async ask(target: string, work: CopyWork): Promise<boolean> {
    const known = this.#copies.get(target);
    const isOutdated = known?.state === "ended" && known.work.id !== work.id;
    const copy = known === undefined || isOutdated ? this.#begin(target, work) : known;
    const result = Promise.allSettled([copy.done]);
    const [outcome] = (await within(this.#world.clock, waitMs, { result, late: undefined })) ?? [];
    if (outcome === undefined || copy.work.id !== work.id) return false;
    if (outcome.status === "rejected" && !(outcome.reason instanceof InconsistentCopyError)) this.#forget(target, copy);
    await copy.done;
    return true;
  }

  /** Resolves when the copy is complete. It first ends another copy to the same target. `signal` ends this one. */
  async run(target: string, work: CopyWork, signal: AbortSignal): Promise<void> {
    while (this.#copies.has(target)) await this.cancel(target);
    signal.throwIfAborted();
    const copy = this.#begin(target, { ...work, run: (own) => work.run(AbortSignal.any([own, signal])) });
    await copy.done.finally(() => this.#forget(target, copy));
  }

  /** Resolves when nothing writes to the target any more. */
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

  #begin(target: string, work: CopyWork): Copy {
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
    resolve(this.#turns.run(run));
    this.#copies.set(target, copy);
    return copy;
  }

  #forget(target: string, copy: Copy): void {
    if (this.#copies.get(target) === copy) this.#copies.delete(target);
  }
}
