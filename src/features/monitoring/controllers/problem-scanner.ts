/** Evaluates the cluster's problems on the leader, once for both the timeline and alerts. */
import type { Client } from "#api/client/index.ts";
import type { CoreClusterState, Problem, ProblemCatalog } from "#api/problems/index.ts";
import { type Cancel, sleep, type World } from "#lib/base/index.ts";
import { readProblemState } from "./read-state.ts";

export interface ProblemScan {
  readonly timeMs: number;
  readonly state: CoreClusterState;
  readonly problems: readonly Problem[];
  /** The sources that could not be read. Unless it is empty, an absent problem may still exist. */
  readonly unread: readonly string[];
}

export interface ProblemScannerOptions {
  readonly world: World;
  readonly client: Client;
  readonly catalog: ProblemCatalog;
  /** Calls `listener` when an object next changes. */
  readonly onNextChange: (listener: () => void) => Cancel;
}

/** Slightly less than the interval at which callers ask. */
const busyIntervalMs = 9_000;
/** Some problems begin or end only because time passes, and some sources are not objects. */
const idleIntervalMs = 55_000;
/** Covers the grace period after which a change becomes a problem. */
const settleMs = 45_000;
/** In a large cluster, scans take one part in this many of the time, but are never further apart than the maximum. */
const backoff = { factor: 50, maxMs: 120_000 } as const;
/** A scan of 150,000 pods takes more than a second, so requests are served in between. */
const sliceMs = 20;

export class ProblemScanner {
  readonly #options: ProblemScannerOptions;
  #latest: Promise<ProblemScan> | undefined;
  /** The times are monotonic. */
  #scannedMs = 0;
  #notBeforeMs = 0;
  #changedMs = 0;
  #cancelWatch: Cancel | undefined;

  constructor(options: ProblemScannerOptions) {
    this.#options = options;
  }

  /** Returns the previous result until another scan is due. */
  scan(): Promise<ProblemScan> {
    const nowMs = this.#options.world.clock.monotonicMs();
    const intervalMs = this.#scannedMs - this.#changedMs < settleMs ? busyIntervalMs : idleIntervalMs;
    if (this.#latest === undefined) this.#changedMs = nowMs;
    else if (nowMs < Math.max(this.#scannedMs + intervalMs, this.#notBeforeMs)) return this.#latest;
    this.#scannedMs = nowMs;
    this.#notBeforeMs = nowMs + backoff.maxMs;
    return (this.#latest = this.#evaluate());
  }

  stop(): void {
    this.#cancelWatch?.();
  }

  async #evaluate(): Promise<ProblemScan> {
    const { world, client, catalog, onNextChange } = this.#options;
    const { clock } = world;
    this.#cancelWatch?.();
    this.#cancelWatch = onNextChange(() => {
      this.#changedMs = clock.monotonicMs();
    });
    const { state, unread } = await readProblemState(client, catalog);
    if (unread.length > 0) this.#changedMs = clock.monotonicMs();
    // Only the rules are timed. Reads also wait for other servers, above all during an outage.
    const startMs = clock.monotonicMs();
    const timeMs = clock.now();
    const { problems, tookMs } = await findInSlices(clock, catalog.findInSteps(state, { nowMs: timeMs }));
    // However slow a scan is, it leaves the API server half of the time.
    this.#notBeforeMs = startMs + Math.max(2 * tookMs, Math.min(backoff.maxMs, tookMs * backoff.factor));
    return { timeMs, state, problems, unread };
  }
}

/** Runs the rules of a scan, and lets other work run in between. `tookMs` excludes the pauses. */
export async function findInSlices(clock: World["clock"], steps: Generator<void, readonly Problem[]>) {
  for (let tookMs = 0; ; await sleep(clock, sliceMs)) {
    const startMs = clock.monotonicMs();
    let step = steps.next();
    while (!step.done && clock.monotonicMs() - startMs < sliceMs) step = steps.next();
    tookMs += clock.monotonicMs() - startMs;
    if (step.done) return { problems: step.value, tookMs };
  }
}
