/** Starts and stops a real agent, for chaos runs, tests, benchmarks and the demo. */
import { closeSync, existsSync, openSync, readFileSync, statSync } from "node:fs";
import { type Clock, sleep } from "#lib/base/index.ts";

export interface AgentProcessOptions {
  /** Names the agent in errors. */
  readonly name: string;
  readonly clock: Clock;
  /** Receives the output of every start. Unlike a pipe, a file lets the agent outlive its parent. */
  readonly logFile: string;
  /** A detached agent does not get the Ctrl-C of the terminal. */
  readonly isDetached?: boolean;
  /** The default is a minute. */
  readonly readyWithinMs?: number;
}

interface StartOptions {
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** The output to wait for. The default is the only sign that startup has finished. */
  readonly readyText?: string;
}

/** Short, because benchmarks measure the time until the agent is ready. */
const pollMs = 5;

export class AgentProcess {
  readonly #options: AgentProcessOptions;
  #child: Bun.Subprocess | undefined;

  constructor(options: AgentProcessOptions) {
    this.#options = options;
  }

  /** The process of the latest start. */
  get child(): Bun.Subprocess | undefined {
    return this.#child;
  }

  get isUp(): boolean {
    return this.#child?.exitCode === null && this.#child.signalCode === null;
  }

  /**
   * Runs a command such as `agent up`, and returns its output once the node is ready. Rejects if the process exits
   * first. After a timeout, the process keeps running.
   */
  async start(command: readonly string[], { env, readyText = "is ready after" }: StartOptions = {}): Promise<string> {
    const { name, clock, logFile, isDetached = false, readyWithinMs = 60_000 } = this.#options;
    const log = openSync(logFile, "a");
    const offset = statSync(logFile).size;
    const child = Bun.spawn([...command], {
      stdio: ["ignore", log, log],
      env: { ...process.env, ...env },
      detached: isDetached,
    });
    closeSync(log);
    this.#child = child;

    const deadlineMs = clock.monotonicMs() + readyWithinMs;
    for (;;) {
      // Check for an exit before reading, so that an error includes the last lines.
      const { exitCode, signalCode } = child;
      const output = await Bun.file(logFile).slice(offset).text();
      if (output.includes(readyText)) return output;
      if (exitCode !== null) throw new Error(`${name} exited with code ${exitCode}: ${output}`);
      if (signalCode !== null) throw new Error(`${name} was killed during startup: ${output}`);
      if (clock.monotonicMs() > deadlineMs) throw new Error(`${name} was not ready in time: ${output}`);
      await sleep(clock, pollMs);
    }
  }

  /** Returns the exit code, or 0 if the agent has never started. */
  async stop(signal: "SIGKILL" | "SIGTERM"): Promise<number> {
    this.#child?.kill(signal);
    return (await this.#child?.exited) ?? 0;
  }

  readLog(): string {
    const { logFile } = this.#options;
    return existsSync(logFile) ? readFileSync(logFile, "utf8") : "";
  }
}
