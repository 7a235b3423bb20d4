/** A timeline that the event loop drives, one action in each turn: along with the real time, in jumps, or not at all. */
import { Timeline } from "#lab/sim/index.ts";
import type { Cancel } from "#lib/base/index.ts";
import type { Platform } from "./platform.ts";

interface Jump {
  readonly toMs: number;
  readonly done: PromiseWithResolvers<void>;
}

/** Time that is lost beyond this, at a breakpoint or on a sleeping laptop, is not caught up. */
const lagMsMax = 2_000;

export class DrivenTimeline extends Timeline {
  readonly #platform: Pick<Platform, "realClock" | "nextTurn">;
  readonly #ending = new AbortController();
  readonly #jumps = new Set<Jump>();
  #speed = 0;
  /** The timeline should have reached `#dueMs` at the real time `#dueAtMs`. */
  #dueMs = 0;
  #dueAtMs = 0;
  #holds = 0;
  #isAwake = false;
  #cancelAlarm: Cancel | undefined;

  constructor(platform: Pick<Platform, "realClock" | "nextTurn">) {
    super(() => undefined);
    this.#platform = platform;
  }

  /** The signal aborts with the error of a component, or with the reason given to `fail`. */
  get ended(): AbortSignal {
    return this.#ending.signal;
  }

  get speed(): number {
    return this.#speed;
  }

  set speed(speed: number) {
    this.#speed = speed;
    this.#dueMs = this.nowMs;
    this.#dueAtMs = this.#platform.realClock.monotonicMs();
    this.#wake();
  }

  override after(delayMs: number, action: () => void): Cancel {
    this.#wake();
    return super.after(delayMs, action);
  }

  /** Resolves when all actions of the next `ms` have run. Rejects if the timeline ends. */
  async jump(ms: number): Promise<void> {
    this.ended.throwIfAborted();
    const done = Promise.withResolvers<void>();
    this.#jumps.add({ toMs: this.nowMs + ms, done });
    this.#wake();
    await done.promise;
  }

  /** While something outside of the simulation works, the time passes at its real speed. So timeouts are fair to it. */
  async hold<T>(work: Promise<T>): Promise<T> {
    this.#followRealTime();
    this.#holds++;
    try {
      return await work;
    } finally {
      this.#holds--;
      this.#wake();
    }
  }

  override fail(error: unknown): void {
    this.#ending.abort(error);
    this.#cancelAlarm?.();
    for (const { done } of this.#jumps) done.reject(error);
    this.#jumps.clear();
  }

  get #currentSpeed(): number {
    if (this.#holds === 0) return this.#speed;
    return this.#jumps.size > 0 ? 1 : Math.min(this.#speed, 1);
  }

  #followRealTime(): void {
    const realMs = this.#platform.realClock.monotonicMs();
    const speed = this.#currentSpeed;
    const dueMs = Math.max(this.#dueMs, this.nowMs) + (realMs - this.#dueAtMs) * speed;
    this.#dueMs = Math.min(dueMs, this.nowMs + lagMsMax * speed);
    this.#dueAtMs = realMs;
  }

  readonly #wake = (): void => {
    if (this.#isAwake || this.ended.aborted) return;
    this.#isAwake = true;
    this.#cancelAlarm?.();
    this.#cancelAlarm = undefined;
    this.#platform.nextTurn(this.#turn);
  };

  readonly #turn = (): void => {
    this.#isAwake = false;
    if (this.ended.aborted) return;
    this.#followRealTime();
    let jumpMs = Infinity;
    for (const { toMs } of this.#jumps) jumpMs = Math.min(jumpMs, toMs);
    const isJumping = jumpMs < Infinity && this.#holds === 0;
    if (this.step(isJumping ? jumpMs : Math.min(this.#dueMs, jumpMs))) return this.#wake();
    for (const jump of this.#jumps) {
      if (jump.toMs > this.nowMs) continue;
      this.#jumps.delete(jump);
      jump.done.resolve();
      this.#wake();
    }
    const speed = this.#currentSpeed;
    if (this.#isAwake || speed === 0) return;
    const waitMs = Math.min((this.nextMs - this.nowMs) / speed, lagMsMax / 2);
    this.#cancelAlarm = this.#platform.realClock.after(Math.ceil(waitMs), this.#wake);
  };
}
