/**
 * The agent's handle to a subprocess. The kubelet, the Service proxy and the HTTP proxy run in subprocesses so that
 * their crashes and load cannot stall the rest of the agent.
 */
import { closeSync } from "node:fs";
import { type Clock, repeat, raceTimeout } from "#lib/base/index.ts";
import { sendFd, socketPair } from "#lib/linux/io.ts";
import { RpcChannel } from "#lib/rpc/index.ts";
import { standardKubeletDirectory } from "#node/kubelet/layout/index.ts";
import type { OfflineModeMethods } from "#node/offline-mode/index.ts";
import { agentCommand } from "../config/agent-command.ts";
import type { NodeConfig } from "../config/node-config.ts";
import {
  type AgentMethods,
  type CommonSubprocessMethods,
  subprocessLoadedMessage,
  type SubprocessName,
} from "./protocol.ts";
import type { ServerSockets } from "./server-sockets.ts";

const pingMs = 5_000;
/** A process that misses more pings than this is killed. */
const unansweredMax = 6;
const stopMsMax = 10_000;

type Call<Methods> = <Name extends keyof Methods>(
  name: Name,
  ...parameters: Methods[Name] extends (...of: infer Parameters) => unknown ? Parameters : never
) => Promise<Methods[Name] extends (...of: never) => infer Result ? Awaited<Result> : never>;

export interface SubprocessOptions {
  /** The configuration sent to the process. It must include everything that its components read. */
  readonly config: Partial<NodeConfig>;
  /** Sockets that the process serves, even after the agent has exited. */
  readonly sockets?: ServerSockets | undefined;
  /** Overrides the agent's default methods. */
  readonly methods?: (usual: SocketMethods) => Partial<AgentMethods>;
  /** Methods offered only to this process. */
  readonly exclusiveMethods?: Partial<AgentMethods>;
  readonly offlineMode?: OfflineModeMethods;
  /** If set, the process gets only these environment variables. */
  readonly environment?: Readonly<Record<string, string | undefined>>;
}

type SocketMethods = Pick<AgentMethods, "openSocket" | "closeSocket" | "completeHandover">;

/** `Methods` are the subprocess's methods in addition to `CommonSubprocessMethods`. */
export class Subprocess<Methods> {
  /** Resolves when the process exits, to a description with the signal name or exit code. */
  readonly ended: Promise<string>;
  readonly #process: Bun.Subprocess<"ignore", "inherit", "inherit">;
  readonly #clock: Clock;
  readonly #channel: RpcChannel<Record<string, (...parameters: unknown[]) => unknown>>;
  readonly #isDetached: boolean;
  /** Stops the pings and rejects pending calls. */
  readonly #letGo: (why: string) => void;
  readonly #loaded = Promise.withResolvers<void>();
  #unanswered = 0;
  #isReleased = false;
  #stopped: Promise<void> | undefined;

  /** Spawns the process. Calls may be made immediately; they wait until it has loaded its code. */
  constructor(
    name: SubprocessName,
    clock: Clock,
    { config, sockets, methods, exclusiveMethods, offlineMode, environment }: SubprocessOptions,
  ) {
    this.#clock = clock;
    this.#isDetached = sockets !== undefined;
    const ends = sockets ? [...socketPair()] : [];
    const usual: SocketMethods | undefined = sockets && {
      openSocket(address) {
        sendFd(ends[0]!, sockets.open(address));
        return sockets.hasPredecessor;
      },
      closeSocket: (address) => sockets.close(address),
      completeHandover: () => sockets.completeHandover(),
    };
    this.#channel = new RpcChannel({
      post: (message) => this.#send(message),
      functions: { ...offlineMode, ...usual, ...(usual && methods?.(usual)), ...exclusiveMethods },
    });
    this.#process = Bun.spawn([...agentCommand(), "part", name], {
      // Installers such as Longhorn's look for a process named kubelet. If that process has no --root-dir, they assume
      // the default kubelet directory.
      ...(name === "kubelet" && config.driverDir === standardKubeletDirectory && { argv0: "agent/kubelet" }),
      stdio: ["ignore", "inherit", "inherit", ...ends.slice(1)],
      // The kubelet and the HTTP proxy have a watch for each Secret, and by default Bun allows only 256 requests at once.
      env: { ...(environment ?? process.env), BUN_CONFIG_MAX_HTTP_REQUESTS: "65000" },
      // Use a separate process group. When an upgrade's test run (probation) ends, the agent's whole process group is
      // killed, and this process must survive that.
      detached: this.#isDetached,
      serialization: "advanced",
      ipc: (message: unknown) => {
        if (message !== subprocessLoadedMessage) return this.#channel.receive(message);
        this.#send(config);
        this.#loaded.resolve();
      },
    });
    for (const fd of ends.splice(1)) closeSync(fd);
    sockets?.lendTo(this.pid);
    const cancelPings = repeat(clock, pingMs, () => this.#ping());
    this.#letGo = (why) => {
      cancelPings();
      this.#channel.close(new Error(why));
      this.#loaded.resolve();
      for (const fd of ends.splice(0)) closeSync(fd);
    };
    this.ended = this.#process.exited.then(() => {
      const how = String(this.#process.signalCode ?? `exit code ${this.#process.exitCode}`);
      this.#letGo(`the process exited (${how})`);
      return how;
    });
  }

  get pid(): number {
    return this.#process.pid;
  }

  /** True if the process has not answered a ping for ten seconds. */
  get isSilent(): boolean {
    return this.#unanswered > 2;
  }

  /** Also true for a process that keeps serving its ports after `stop`. */
  get hasEnded(): boolean {
    return this.#isReleased || this.#process.exitCode !== null || this.#process.signalCode !== null;
  }

  /** The result of `stop`, if it was called. */
  get stopped(): Promise<void> | undefined {
    return this.#stopped;
  }

  /** Rejects if the method throws, or if the process exits before responding. */
  readonly call = ((method: string, ...parameters: unknown[]) => this.#call(method, ...parameters)) as Call<Methods> &
    Call<CommonSubprocessMethods>;

  /** Asks the process to stop its components, and kills it if that takes too long. Idempotent, and never rejects. */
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
    const hasAnswered = this.#call("stop").then(
      () => true,
      () => false,
    );
    if ((await raceTimeout(this.#clock, stopMsMax, { result: hasAnswered, late: false })) && this.#isDetached) {
      this.#isReleased = true;
      this.#letGo("the process has been stopped");
      this.#process.disconnect();
      return this.#process.unref();
    }
    this.kill();
    await this.ended;
  }

  #send(message: unknown): void {
    if (!this.hasEnded) this.#process.send(message);
  }

  /**
   * Counts missed pings rather than elapsed time, so that a pause of the agent itself does not count against the
   * process.
   */
  #ping(): void {
    this.#unanswered += 1;
    if (this.#unanswered > unansweredMax) return this.kill();
    this.#call("ping").then(
      () => (this.#unanswered = 0),
      // The process has exited, which `ended` reports.
      () => undefined,
    );
  }
}
