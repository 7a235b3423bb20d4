/**
 * Runs a part of the node in a process of its own, so that no fault and no load of the part holds up the rest of the
 * agent. A process that ends or hangs is replaced.
 */
import { type Cancel, repeat, type Running, sleep, type World } from "#lib/base/index.ts";
import { countFailure, restartDelayMs } from "../supervision/restart-delay.ts";
import { fromSent, type FromPart, type PartMethods, type ToPart } from "./messages.ts";

export interface PartProcessOptions {
  readonly world: Pick<World, "clock" | "log">;
  /** `agent part <name>` */
  readonly name: string;
  /** The command that starts this program. */
  readonly agentCommand: readonly string[];
  readonly onRestart: () => void;
}

const pingMs = 5_000;
/** A process that leaves so many pings unanswered is killed. */
const unansweredMax = 6;
const stopMsMax = 10_000;

type Argument<Methods extends PartMethods, Name extends keyof Methods> = Parameters<Methods[Name]>[0];
type Result<Methods extends PartMethods, Name extends keyof Methods> = Awaited<ReturnType<Methods[Name]>>;

interface SetupCall {
  readonly method: string;
  readonly argument: unknown;
}

export class PartProcess<Methods extends PartMethods> implements Running {
  readonly #options: PartProcessOptions;
  /** What a new process has to be told, in this order. */
  #setup: readonly SetupCall[] = [];
  #child: Child;
  /** Resolves when the present process has its setup. */
  #ready: Promise<unknown> = Promise.resolve();
  #failures = 0;
  #restarts = 0;
  #isStopped = false;

  constructor(options: PartProcessOptions) {
    this.#options = options;
    this.#child = this.#spawn();
  }

  get name(): string {
    return this.#options.name;
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** How often the process was replaced. */
  get restarts(): number {
    return this.#restarts;
  }

  /** Calls a method that prepares or starts the part. Each later process of the part gets the same call. */
  async setUp<Name extends keyof Methods & string>(
    method: Name,
    argument: Argument<Methods, Name>,
  ): Promise<Result<Methods, Name>> {
    const result = await this.#child.call(method, argument);
    this.#setup = [...this.#setup, { method, argument }];
    return result as Result<Methods, Name>;
  }

  /** Calls a method that changes settings. Each later process of the part gets the last call. */
  async change<Name extends keyof Methods & string>(method: Name, argument: Argument<Methods, Name>): Promise<void> {
    await this.#ready;
    this.#setup = [...this.#setup.filter((each) => each.method !== method), { method, argument }];
    await this.#child.call(method, argument);
  }

  /** Waits while the part starts again. Rejects if the process ends before it has answered. */
  async call<Name extends keyof Methods & string>(
    method: Name,
    argument: Argument<Methods, Name>,
  ): Promise<Result<Methods, Name>> {
    await this.#ready;
    return (await this.#child.call(method, argument)) as Result<Methods, Name>;
  }

  /** Replaces the process, as if it had ended. */
  restart(): void {
    this.#child.kill();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#child.stop();
  }

  #spawn(): Child {
    const child = new Child(this.#options);
    const startedMs = this.#options.world.clock.monotonicMs();
    void child.ended.then((how) => this.#replace(how, startedMs));
    return child;
  }

  async #replace(how: string, startedMs: number): Promise<void> {
    const { world, name } = this.#options;
    if (this.#isStopped || this.#setup.length === 0) return; // A failed first start is reported by `setUp`.
    this.#failures = countFailure(this.#failures, world.clock.monotonicMs() - startedMs);
    this.#restarts += 1;
    this.#options.onRestart();
    const delayMs = restartDelayMs(this.#failures);
    world.log.error(`the process of the ${name} part ended and is replaced; pods keep running`, { how, delayMs });
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#ready = promise;
    await sleep(world.clock, delayMs);
    if (!this.#isStopped) {
      this.#child = this.#spawn();
      await this.#repeatSetup(this.#child);
    }
    resolve();
  }

  async #repeatSetup(child: Child): Promise<void> {
    try {
      for (const { method, argument } of this.#setup) await child.call(method, argument);
    } catch (error) {
      this.#options.world.log.error(`the ${this.#options.name} part did not start again`, { error });
      child.kill();
    }
  }
}

/** One process of a part. */
class Child {
  readonly ended: Promise<string>;
  readonly #process: Bun.Subprocess<"ignore", "inherit", "inherit">;
  readonly #clock: World["clock"];
  readonly #loaded = Promise.withResolvers<void>();
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  readonly #cancelPings: Cancel;
  #nextId = 1;
  #unanswered = 0;

  constructor({ world, name, agentCommand }: PartProcessOptions) {
    this.#clock = world.clock;
    this.#process = Bun.spawn([...agentCommand, "part", name], {
      stdio: ["ignore", "inherit", "inherit"],
      serialization: "advanced",
      ipc: (message: FromPart) => this.#receive(message),
    });
    this.ended = this.#process.exited.then(() => this.#end());
    this.#cancelPings = repeat(world.clock, pingMs, () => this.#ping());
  }

  get pid(): number {
    return this.#process.pid;
  }

  async call(method: string, argument: unknown): Promise<unknown> {
    const caller = Promise.withResolvers<unknown>();
    const id = this.#nextId++;
    this.#waiting.set(id, caller);
    void this.#loaded.promise.then(() => this.#send({ type: "call", id, method, argument }));
    return caller.promise;
  }

  async stop(): Promise<void> {
    void this.#loaded.promise.then(() => this.#send({ type: "stop" }));
    await Promise.race([this.ended, sleep(this.#clock, stopMsMax)]);
    this.kill();
    await this.ended;
  }

  kill(): void {
    this.#process.kill("SIGKILL");
  }

  #send(message: ToPart): void {
    // The process may have ended. `ended` handles that.
    if (this.#process.exitCode === null && this.#process.signalCode === null) this.#process.send(message);
  }

  #receive(message: FromPart): void {
    switch (message.type) {
      case "loaded":
        return this.#loaded.resolve();
      case "pong":
        this.#unanswered = 0;
        return;
      case "result":
        return this.#take(message.id)?.resolve(message.result);
      case "failed":
        return this.#take(message.id)?.reject(fromSent(message.error));
    }
  }

  #take(id: number): PromiseWithResolvers<unknown> | undefined {
    const caller = this.#waiting.get(id);
    this.#waiting.delete(id);
    return caller;
  }

  /** Counts pings instead of time: while this process is paused, it asks nothing. */
  #ping(): void {
    this.#unanswered += 1;
    if (this.#unanswered > unansweredMax) this.kill();
    else this.#send({ type: "ping" });
  }

  #end(): string {
    this.#cancelPings();
    const { exitCode, signalCode } = this.#process;
    const how = String(signalCode ?? `exit code ${exitCode}`);
    for (const caller of this.#waiting.values()) caller.reject(new Error(`the process ended (${how})`));
    this.#waiting.clear();
    return how;
  }
}
