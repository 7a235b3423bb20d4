/** A cluster that runs dist/agent, with commands for it. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { run as runProgram, type RunOptions, type RunResult } from "#scripts/run.ts";

export const agentPath = resolve(process.env.KUBUN_AGENT ?? "dist/agent");
export const kubectlPath = process.env.KUBUN_KUBECTL;

/** Like `run` in scripts, with a timeout that only a hung command reaches. */
export const run = (command: readonly string[], options: RunOptions = {}): Promise<RunResult> =>
  runProgram(command, { timeoutMs: 180_000, ...options });

export interface ClusterOptions {
  readonly bind?: string;
  /** The binary of this node. Default: dist/agent. */
  readonly binary?: string;
  /** The binary for `cli` and the final reset. Default: dist/agent. */
  readonly cliBinary?: string;
  readonly wrap?: (command: readonly string[]) => readonly string[];
}

export class Cluster {
  readonly dataDirectory = mkdtempSync(join(tmpdir(), "kubun-cluster-"));
  readonly kubeconfig = join(this.dataDirectory, "admin.kubeconfig");
  readonly #kubectlCache = `${this.dataDirectory}-kubectl`;
  readonly flags: readonly string[];
  readonly bind: string;
  binary: string;
  readonly #cliBinary: string;
  /** Wraps a command so that it runs on the agent's host. */
  readonly #wrap: (command: readonly string[]) => readonly string[];
  agent: Bun.Subprocess<"ignore", "pipe", "pipe"> | undefined;
  /** The agent's output since its first start. */
  output = "";

  constructor(flags: readonly string[] = [], options: ClusterOptions = {}) {
    this.flags = flags;
    this.#wrap = options.wrap ?? ((command) => command);
    this.bind = options.bind ?? "127.0.0.1";
    this.binary = options.binary ?? agentPath;
    this.#cliBinary = options.cliBinary ?? agentPath;
  }

  /** Waits until the agent is ready, and returns the milliseconds since its exec. */
  start(): Promise<number> {
    return this.#run(["up"]);
  }

  /** Like `start`, for a node that joins a cluster. A restart needs neither peer nor token. */
  join(peer?: string, token?: string): Promise<number> {
    return this.#run(["join", ...(peer ? [peer] : []), ...(token ? ["--token", token] : [])]);
  }

  /** Like `start`, for a node created by `agent backup restore` with these flags. */
  restore(flags: readonly string[]): Promise<number> {
    return this.#run(["backup", "restore", ...flags]);
  }

  async #run(command: readonly string[]): Promise<number> {
    const started = performance.now();
    const flags = ["--data-dir", this.dataDirectory, "--bind", this.bind, ...this.flags];
    const child = Bun.spawn([...this.#wrap([this.binary, ...command, ...flags])], {
      env: process.env,
      stdin: "ignore",
      stdout: "pipe",
      stderr: "pipe",
    });
    this.agent = child;
    const { promise, resolve: ready, reject } = Promise.withResolvers<void>();
    const follow = async (stream: ReadableStream<Uint8Array>) => {
      const decoder = new TextDecoder();
      let own = "";
      for await (const chunk of stream) {
        const text = decoder.decode(chunk, { stream: true });
        own += text;
        this.output += text;
        if (own.includes("is ready")) ready();
      }
    };
    const streams = Promise.all([follow(child.stdout), follow(child.stderr)]);
    void child.exited.then(async (code) => {
      await streams;
      reject(new Error(`agent ${command[0]} ended with code ${code}:\n${this.output}`));
    });
    await promise;
    return performance.now() - started;
  }

  /** Kills the agent with SIGKILL. */
  async crash(): Promise<void> {
    this.agent?.kill("SIGKILL");
    await this.agent?.exited;
  }

  async stop(): Promise<number> {
    this.agent?.kill("SIGTERM");
    return (await this.agent?.exited) ?? 0;
  }

  /** Stops the agent and removes everything that it has created. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    const reset = await run(
      this.#wrap([this.#cliBinary, "reset", "--yes", "--delete-volumes", "--data-dir", this.dataDirectory]),
    );
    for (const path of [this.dataDirectory, this.#kubectlCache]) rmSync(path, { recursive: true, force: true });
    if (reset.code !== 0) throw new Error(`agent reset failed: ${reset.stderr}`);
  }

  kubectl(
    args: readonly string[],
    options: { readonly stdin?: string; readonly timeoutMs?: number } = {},
  ): Promise<RunResult> {
    // kubectl's cache is per address, and all clusters of these tests have the same address.
    const env = { KUBECONFIG: this.kubeconfig, KUBECACHEDIR: this.#kubectlCache };
    return run(this.#wrap([kubectlPath ?? "kubectl", ...args]), { ...options, env });
  }

  /** Like `kubectl`, but throws with the output if the command fails. */
  async must(
    args: readonly string[],
    options: { readonly stdin?: string; readonly timeoutMs?: number } = {},
  ): Promise<string> {
    const result = await this.kubectl(args, options);
    if (result.code !== 0)
      throw new Error(`kubectl ${args.join(" ")}: code ${result.code}\n${result.stderr}${result.stdout}`);
    return result.stdout;
  }

  cli(args: readonly string[], options: { readonly stdin?: string } = {}): Promise<RunResult> {
    return run(this.#wrap([this.#cliBinary, ...args]), { ...options, env: { KUBECONFIG: this.kubeconfig } });
  }
}
