/**
 * Reconciles external state, such as nftables rules, with the desired state: after each change, after a failure, and
 * when another process has undone it.
 */
import { backoffMs } from "./backoff.ts";
import { errorMessageWithCauses } from "../error-message.ts";
import type { Cancel, Logger, World } from "../world.ts";

export interface ApplyLoopOptions {
  readonly world: World;
  readonly log: Logger;
  /** Name for messages, such as `Service rules`. */
  readonly what: string;
  /**
   * Applies the changes since the last call. If `everything` is true, the external state is unknown, as after a
   * failure, and must be applied in full.
   */
  readonly apply: (everything: boolean) => Promise<void> | void;
  /** Returns false if another process has removed or modified the applied state. */
  readonly isIntact: () => Promise<boolean> | boolean;
  readonly verifyMs: number;
}

const backoff = { initialMs: 100, maxMs: 10_000 };
/**
 * Maximum pause after each run. The loop pauses for as long as the run took, so that under constant change it spends
 * only about half of its time applying.
 */
const pauseMsMax = 1000;

export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  readonly #cancels = new Set<Cancel>();
  #mustApplyAll = true;
  #hasChanges = false;
  /** Whether a run is in progress or scheduled. */
  #isScheduled = false;
  #isStopped = false;
  #running: Promise<void> = Promise.resolve();
  #failures = 0;
  #lastError = "";
  #notBeforeMs = 0;
  /** Undefined once all changes are applied. */
  #outstanding: PromiseWithResolvers<void> | undefined = Promise.withResolvers();

  constructor(options: ApplyLoopOptions) {
    this.#options = options;
    this.#after(options.verifyMs, () => void this.#verify());
  }

  /** Why the changes could not be applied, after two consecutive failures. */
  get problem(): string | undefined {
    return this.#failures < 2 ? undefined : `${this.#options.what} cannot be applied: ${this.#lastError}`;
  }

  /** Schedules a run. It starts in a microtask, so that one chunk of a watch stream is applied as one change. */
  request(): void {
    this.#hasChanges = true;
    this.#outstanding ??= Promise.withResolvers();
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    const run = () => {
      this.#running = this.#run();
    };
    const delayMs = this.#notBeforeMs - this.#options.world.clock.monotonicMs();
    if (delayMs > 0) this.#after(delayMs, run);
    else queueMicrotask(run);
  }

  /** Resolves once all changes requested so far are applied. If there has been no request yet, waits for the first. */
  async settled(): Promise<void> {
    await this.#outstanding?.promise;
  }

  /** Resolves once the current run, if any, has finished. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const cancel of this.#cancels) cancel();
    this.#cancels.clear();
    await this.#running;
  }

  async #run(): Promise<void> {
    if (this.#isStopped) return;
    const { world, log, what, apply } = this.#options;
    const { clock } = world;
    const startedMs = clock.monotonicMs();
    this.#hasChanges = false;
    try {
      await apply(this.#mustApplyAll);
      this.#mustApplyAll = false;
      this.#failures = 0;
      const tookMs = clock.monotonicMs() - startedMs;
      this.#notBeforeMs = clock.monotonicMs() + (tookMs < 1 ? 0 : Math.min(tookMs, pauseMsMax));
    } catch (error) {
      this.#mustApplyAll = true;
      this.#notBeforeMs = clock.monotonicMs() + this.#nextRetryMs();
      this.#lastError = errorMessageWithCauses(error);
      log.error(`cannot apply ${what}, trying again`, { error });
    }
    this.#isScheduled = false;
    if (this.#hasChanges || this.#mustApplyAll) return this.request();
    this.#outstanding?.resolve();
    this.#outstanding = undefined;
  }

  #nextRetryMs(): number {
    return backoffMs(backoff, this.#failures++, this.#options.world.random);
  }

  async #verify(): Promise<void> {
    const { log, what, isIntact, verifyMs } = this.#options;
    if (this.#isStopped) return;
    try {
      if (!this.#mustApplyAll && !this.#isScheduled && !(await isIntact())) {
        log.warn(`another process removed ${what}; restoring them`);
        this.#mustApplyAll = true;
        this.request();
      }
    } catch (error) {
      log.warn(`cannot check ${what}`, { error });
    }
    this.#after(verifyMs, () => void this.#verify());
  }

  #after(delayMs: number, callback: () => void): void {
    if (this.#isStopped) return;
    const cancel = this.#options.world.clock.after(delayMs, () => {
      this.#cancels.delete(cancel);
      callback();
    });
    this.#cancels.add(cancel);
  }
}
