/**
 * Restarts a part of this process when an error escapes from it. The runtime remembers, for each timer and promise, the
 * part that has created it (`AsyncLocalStorage`), so an uncaught error names its part.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { type KeepRunning, type Running, sleep, type World } from "#lib/base/index.ts";
import { exitCodes } from "./exit-codes.ts";
import { countFailure, restartDelayMs } from "./restart-delay.ts";

export interface SupervisorOptions {
  readonly world: Pick<World, "clock" | "log">;
  /** The error comes from no supervised part, so the state of the process is unknown. */
  readonly onUnknown: (error: unknown) => void;
}

interface Origin {
  readonly name: string;
  fail(error: unknown): void;
}

/** A part that does not stop within this time is left behind. */
const stopMsMax = 5_000;

export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #origin = new AsyncLocalStorage<Origin>();
  readonly #restarts = new Map<string, number>();
  readonly #parts = new Map<string, SupervisedPart>();

  constructor(options: SupervisorOptions) {
    this.#options = options;
  }

  /** By name of the part. Parts that never failed are absent. */
  get restarts(): ReadonlyMap<string, number> {
    return this.#restarts;
  }

  /** For parts that have a process of their own. */
  countRestart(name: string): void {
    this.#restarts.set(name, (this.#restarts.get(name) ?? 0) + 1);
  }

  /** Handles the uncaught errors of this process until the returned function is called. */
  handleUncaughtErrors(): () => void {
    const handle = (error: unknown): void => {
      const origin = this.#origin.getStore();
      if (origin === undefined) this.#options.onUnknown(error);
      else origin.fail(error);
    };
    const events = ["uncaughtException", "unhandledRejection"] as const;
    for (const event of events) process.on(event, handle);
    return () => events.forEach((event) => process.off(event, handle));
  }

  /**
   * Runs `work`. Errors that escape from what it starts are logged, and nothing is restarted. This is for requests,
   * which are independent of each other.
   */
  tolerate<T>(name: string, work: () => T): T {
    const fail = (error: unknown): void => this.#options.world.log.error(`an error escaped from ${name}`, { error });
    return this.#origin.run({ name, fail }, work);
  }

  /** Starts a part, and starts it again after each error that escapes from it. */
  readonly keepRunning: KeepRunning = async (name, start) => {
    const part: SupervisedPart = new SupervisedPart(name, {
      ...this.#options,
      start: () => this.#origin.run(part, start),
      onRestart: () => this.countRestart(name),
      onStop: () => this.#parts.get(name) === part && this.#parts.delete(name),
    });
    await part.start();
    this.#parts.set(name, part);
    return part;
  };

  /** Lets an error escape from a part. For tests with faults; false if no such part runs here. */
  injectError(name: string): boolean {
    const part = this.#parts.get(name);
    if (part !== undefined) this.#origin.run(part, () => void Promise.reject(new Error("an injected error")));
    return part !== undefined;
  }
}

/** For a process that is replaced when it ends. */
export function superviseProcess(world: Pick<World, "clock" | "log">): Supervisor {
  const onUnknown = (error: unknown): never => {
    world.log.error("an unexpected error ends the process", { error });
    process.exit(exitCodes.failed);
  };
  const supervisor = new Supervisor({ world, onUnknown });
  supervisor.handleUncaughtErrors();
  return supervisor;
}

interface PartOptions extends Pick<SupervisorOptions, "world"> {
  readonly start: () => Promise<Running>;
  readonly onRestart: () => void;
  readonly onStop: () => void;
}

class SupervisedPart implements Origin, Running {
  readonly name: string;
  readonly #options: PartOptions;
  #running: Running | undefined;
  #restarting: Promise<void> | undefined;
  #isStopped = false;
  #startedMs = 0;
  #failures = 0;

  constructor(name: string, options: PartOptions) {
    this.name = name;
    this.#options = options;
  }

  async start(): Promise<void> {
    this.#startedMs = this.#options.world.clock.monotonicMs();
    this.#running = await this.#options.start();
  }

  /** Further errors of a part that is being restarted are only logged: they are consequences of the first one. */
  fail(error: unknown): void {
    const { log } = this.#options.world;
    if (this.#isStopped || this.#restarting !== undefined) return log.warn(`${this.name}: another error`, { error });
    log.error(`${this.name} failed and starts again`, { error });
    this.#options.onRestart();
    this.#restarting = this.#restart().finally(() => (this.#restarting = undefined));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#options.onStop();
    await this.#restarting;
    await this.#running?.stop();
  }

  async #restart(): Promise<void> {
    const { clock, log } = this.#options.world;
    for (;;) {
      this.#failures = countFailure(this.#failures, clock.monotonicMs() - this.#startedMs);
      await this.#stopBroken();
      await sleep(clock, restartDelayMs(this.#failures));
      if (this.#isStopped) return;
      try {
        return await this.start();
      } catch (error) {
        log.error(`${this.name} did not start`, { error });
      }
    }
  }

  async #stopBroken(): Promise<void> {
    const { clock, log } = this.#options.world;
    const broken = this.#running;
    this.#running = undefined;
    const stopping = (async () => broken?.stop())().catch((error: unknown) => {
      log.warn(`${this.name} did not stop in order`, { error });
    });
    await Promise.race([stopping, sleep(clock, stopMsMax)]);
  }
}
