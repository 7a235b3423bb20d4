/**
 * Supervises a single component. `stop` moves every state to `stopped`.
 *
 * ```
 * waiting ──► starting ──► running ──► stopping ──► stopped
 *              ▲   │                      │
 *              │   ▼ start fails          │ component fails or requests a restart
 *             backOff ◄───────────────────┘
 * ```
 */
import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, raceTimeout, type World } from "#lib/base/index.ts";
import type { Component, ComponentEnvironment, ComponentLifecycle, StartedComponent } from "./component.ts";
import { nextFailureCount, restartDelayMs, startDelayMs } from "./restart-delay.ts";

type State =
  | { readonly type: "waiting" | "starting" | "stopping" | "backOff" | "stopped" }
  | { readonly type: "running"; readonly value: unknown };

export type ComponentState = State["type"];

/** How one run of the component ended. */
type Ending =
  | { readonly type: "stopped" }
  | { readonly type: "restarted" }
  | { readonly type: "failed" | "notStarted"; readonly error: unknown };

interface Wait {
  readonly what: string;
  readonly remedy: string | undefined;
}

export interface SupervisorOptions {
  readonly descriptor: Component["descriptor"];
  /** The environment and the values of the component's dependencies. */
  readonly context: ComponentEnvironment & Readonly<Record<string, unknown>>;
  /** If false, a failed first start is not retried and `start` rejects. */
  readonly repeatsFirstStart: boolean;
  /** Returns the result of `work`, and passes uncaught errors from its timers and promises to `onError`. */
  readonly catchingEscapedErrors: (onError: (error: unknown) => void, work: () => unknown) => unknown;
  readonly onRestart: () => void;
  /** Called once if the first start takes longer than `slowStartMs`. */
  readonly onSlowStart: (wait: Wait) => void;
  /** Called when a component whose `onError` is `exit` fails. */
  readonly onFatal: (error: unknown) => void;
}

/** A component that has failed or is still starting is abandoned if it does not stop within this time. */
const stopMsMax = 5_000;
const slowStartMs = 10_000;
const unknownWaitRemedy = "Check the agent log, and check that the disk that holds the data directory is responding.";

export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #stopping = new AbortController();
  #state: State = { type: "waiting" };
  /** The last failure. Cleared when the component is running again. */
  #problem: ComponentProblem | undefined;
  /** What the current start is waiting for. A slow start gets a generic value if it declares none. */
  #wait: Wait | undefined;
  /** Ends the current run. Returns false if it has already ended. */
  #endRun: (ending: Ending) => boolean = () => false;
  /** Resolves when the current or next start attempt finishes. */
  #attempt = Promise.withResolvers<void>();
  #hasStarted = false;
  #life: Promise<void> = Promise.resolve();

  constructor(options: SupervisorOptions) {
    this.#options = options;
  }

  get descriptor(): Component["descriptor"] {
    return this.#options.descriptor;
  }

  get state(): ComponentState {
    return this.#state.type;
  }

  /** Undefined unless the component is running. */
  get value(): unknown {
    return this.#state.type === "running" ? this.#state.value : undefined;
  }

  /** Waits for the first start attempt, or returns immediately if the component has a condition. */
  async start(): Promise<void> {
    const firstAttempt = this.#attempt.promise;
    this.#life = this.#live().finally(() => {
      this.#state = { type: "stopped" };
      this.#attempt.resolve();
    });
    if (this.descriptor.condition === undefined) await firstAttempt;
  }

  /** Waits for the next start attempt if the component is restarting. */
  async restarted(): Promise<void> {
    if (this.#hasStarted && this.#state.type !== "running") await this.#attempt.promise;
  }

  /** Never rejects. */
  async stop(): Promise<void> {
    const isStarting = this.#state.type === "starting";
    this.#stopping.abort();
    this.#endRun({ type: "stopped" });
    if (!isStarting) return this.#life;
    await raceTimeout(this.#world.clock, stopMsMax, { result: this.#life, late: undefined });
  }

  /** Returns the last failure, or the result of the component's `health`. Never rejects. */
  async problems(): Promise<readonly ComponentProblem[]> {
    const state = this.#state;
    if (state.type === "stopped") return [];
    if (state.type !== "running") {
      if (this.#problem !== undefined) return [this.#problem];
      const wait = this.#wait;
      return wait ? [{ code: "ComponentStarting", detail: `it is waiting for ${wait.what}`, remedy: wait.remedy }] : [];
    }
    try {
      return [(await this.descriptor.health?.(state.value)) ?? []].flat();
    } catch (error) {
      return [{ code: "HealthUnknown", detail: errorMessage(error) }];
    }
  }

  /** Raises an uncaught error in the component, for fault injection. */
  injectError(): void {
    this.#guard(() => void Promise.reject(new Error("an injected error")));
  }

  get #world(): World {
    return this.#options.context.world;
  }

  async #live(): Promise<void> {
    const { descriptor, context, repeatsFirstStart } = this.#options;
    const { clock } = this.#world;
    const { signal } = this.#stopping;
    try {
      if (descriptor.condition !== undefined) await descriptor.condition(context, signal);
    } catch (error) {
      return this.#options.onFatal(error);
    }
    let failures = 0;
    while (!signal.aborted) {
      const startedMs = clock.monotonicMs();
      const ending = await this.#run();
      if (ending.type === "notStarted" && !this.#hasStarted && !repeatsFirstStart) {
        return this.#attempt.reject(ending.error);
      }
      if (ending.type === "stopped" || signal.aborted) return;
      if (ending.type === "restarted") continue;
      failures = nextFailureCount(failures, clock.monotonicMs() - startedMs);
      if (ending.type === "notStarted") this.#reportFailedStart(ending.error);
      const delayMs = ending.type === "notStarted" ? startDelayMs : restartDelayMs;
      await this.#backOff(delayMs(failures, this.#world.random));
    }
  }

  /** Starts the component, waits until it must end, and stops it. */
  async #run(): Promise<Ending> {
    const over = new AbortController();
    const ending = Promise.withResolvers<Ending>();
    const endRun = (how: Ending): boolean => {
      if (over.signal.aborted) return false;
      // Clear the value first, so that no dependent sees it after learning that the run ended.
      if (this.#state.type === "running") this.#state = { type: "stopping" };
      ending.resolve(how);
      over.abort();
      return true;
    };
    const lifecycle: ComponentLifecycle = {
      signal: over.signal,
      fail: (error) => {
        if (!over.signal.aborted) this.#fail(error);
      },
      waitsFor: (what, remedy) => {
        this.#wait = { what, remedy };
      },
      isBlockedBy: (problem) => {
        this.#problem = problem;
      },
      restart: () => void endRun({ type: "restarted" }),
    };
    this.#endRun = endRun;
    this.#state = { type: "starting" };
    const cancelAnnouncement = this.#world.clock.after(slowStartMs, () => {
      this.#wait ??= { what: `the component "${this.descriptor.name}" to start`, remedy: unknownWaitRemedy };
      if (!this.#hasStarted && !over.signal.aborted && this.#problem === undefined)
        this.#options.onSlowStart(this.#wait);
    });
    let running: StartedComponent<unknown>;
    try {
      running = await this.#guard(() => this.descriptor.start(this.#options.context, lifecycle));
    } catch (error) {
      over.abort();
      return { type: "notStarted", error };
    } finally {
      cancelAnnouncement();
      this.#wait = undefined;
    }
    this.#hasStarted = true;
    this.#problem = undefined;
    this.#state = over.signal.aborted ? { type: "stopping" } : { type: "running", value: running.value };
    this.#finishAttempt();
    const how = await ending.promise;
    if (how.type === "failed") this.#reportFailure(how.error);
    await this.#dispose(running, how);
    return how;
  }

  #guard<T>(work: () => T): T {
    const { onError = "exit" } = this.descriptor;
    // Skip the async context, which slows down every promise. For these components, the process-wide error handler
    // already does what `onError: "exit"` requires.
    if (onError === "exit") return work();
    return this.#options.catchingEscapedErrors((error) => this.#fail(error), work) as T;
  }

  #fail(error: unknown): void {
    const { name, onError = "exit" } = this.descriptor;
    const { log } = this.#world;
    switch (onError) {
      case "exit":
        return this.#options.onFatal(error);
      case "log":
        return log.error(`uncaught error in ${name}`, { error });
      case "restart":
        // Further errors from a run that is already ending are consequences of the first.
        if (!this.#endRun({ type: "failed", error })) log.warn(`further error while stopping ${name}`, { error });
    }
  }

  #reportFailure(error: unknown): void {
    this.#problem = { code: "ComponentUnhealthy", detail: `it failed and is restarting: ${errorMessage(error)}` };
    this.#world.log.error(`${this.descriptor.name} failed, restarting`, { error });
    this.#options.onRestart();
  }

  #reportFailedStart(error: unknown): void {
    this.#problem = { code: "ComponentUnhealthy", detail: `it cannot start: ${errorMessage(error)}` };
    this.#world.log.error(`failed to start ${this.descriptor.name}, retrying`, { error });
    if (this.#hasStarted) this.#options.onRestart();
    this.#finishAttempt();
  }

  #finishAttempt(): void {
    this.#attempt.resolve();
    this.#attempt = Promise.withResolvers();
  }

  async #dispose(running: AsyncDisposable, how: Ending): Promise<void> {
    const { clock, log } = this.#world;
    const disposed = Promise.try(() => running[Symbol.asyncDispose]()).catch((error: unknown) => {
      log.error(`failed to stop ${this.descriptor.name} cleanly`, { error });
    });
    await (how.type === "failed" ? raceTimeout(clock, stopMsMax, { result: disposed, late: undefined }) : disposed);
  }

  async #backOff(delayMs: number): Promise<void> {
    this.#state = { type: "backOff" };
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.#world.clock.after(delayMs, resolve);
    this.#endRun = (how) => {
      if (how.type === "stopped") resolve();
      return false;
    };
    await promise;
    cancel();
  }
}
