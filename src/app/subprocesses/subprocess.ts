/**
 * A subprocess as the agent sees it. Kubelet, Service proxy and HTTP proxy run in subprocesses, so that no fault and no
 * load of theirs holds up the rest of the agent (decision 0045).
 */
import { type Clock, repeat, within } from "#lib/base/index.ts";
import { Channel } from "#lib/rpc/index.ts";
import { agentCommand } from "../config/agent-command.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { type CommonMethods, loadedMessage, type SubprocessName } from "./protocol.ts";

const pingMs = 5_000;
/** A process that leaves more pings than this unanswered is killed. */
const unansweredMax = 6;
const stopMsMax = 10_000;

type Call<Methods> = <Name extends keyof Methods>(
  name: Name,
  ...parameters: Methods[Name] extends (...of: infer Parameters) => unknown ? Parameters : never
) => Promise<Methods[Name] extends (...of: never) => infer Result ? Awaited<Result> : never>;

/** `Methods` are those that the subprocess has besides the common ones. */
export class Subprocess<Methods> {
  /** `ended` resolves with the signal or the exit code, as text. */
  readonly ended: Promise<string>;
  readonly #process: Bun.Subprocess<"ignore", "inherit", "inherit">;
  readonly #clock: Clock;
  readonly #channel = new Channel<Record<string, (...parameters: unknown[]) => unknown>>({
    post: (message) => this.#send(message),
  });
  readonly #loaded = Promise.withResolvers<void>();
  #unanswered = 0;
  #stopped: Promise<void> | undefined;

  /** Starts the process. Calls may be made at once: they wait until it has loaded its code. */
  constructor(name: SubprocessName, clock: Clock, config: NodeConfig) {
    this.#clock = clock;
    this.#process = Bun.spawn([...agentCommand(), "part", name], {
      stdio: ["ignore", "inherit", "inherit"],
      serialization: "advanced",
      ipc: (message: unknown) => {
        if (message !== loadedMessage) return this.#channel.receive(message);
        this.#send(config);
        this.#loaded.resolve();
      },
    });
    const cancelPings = repeat(clock, pingMs, () => this.#ping());
    this.ended = this.#process.exited.then(() => {
      cancelPings();
      const how = String(this.#process.signalCode ?? `exit code ${this.#process.exitCode}`);
      this.#channel.close(new Error(`the process ended (${how})`));
      this.#loaded.resolve();
      return how;
    });
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** `isSilent` is true when the process has answered no ping for ten seconds. */
  get isSilent(): boolean {
    return this.#unanswered > 2;
  }

  get hasEnded(): boolean {
    return this.#process.exitCode !== null || this.#process.signalCode !== null;
  }

  /** Rejects with the error of the method, or if the process ends before it has answered. */
  readonly call = ((method: string, ...parameters: unknown[]) => this.#call(method, ...parameters)) as Call<Methods> &
    Call<CommonMethods>;

  /** Lets the process stop its components, and kills it if that takes too long. Never rejects, and may be called again. */
  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop());
  }

  kill(): void {
    this.#process.kill("SIGKILL");
  }

  async #call(method: string, ...parameters: unknown[]): Promise<unknown> {
    await this.#loaded.promise;
    return this.#channel.call(method, ...parameters);
  }

  async #stop(): Promise<void> {
    const hasExited = this.#call("stop").catch(() => undefined);
    await within(this.#clock, stopMsMax, { result: hasExited, late: undefined });
    this.kill();
    await this.ended;
  }

  #send(message: unknown): void {
    if (!this.hasEnded) this.#process.send(message);
  }

  /** Counts pings instead of time, because the agent asks nothing while it is paused itself. */
  #ping(): void {
    this.#unanswered += 1;
    if (this.#unanswered > unansweredMax) return this.kill();
    this.#call("ping").then(
      () => (this.#unanswered = 0),
      // The process has ended, which `ended` reports.
      () => undefined,
    );
  }
}
