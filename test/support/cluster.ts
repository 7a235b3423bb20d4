/** A cluster that runs dist/agent, with commands for it. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type Client, createClient, loadKubeconfig } from "#api/client/index.ts";
import { AgentProcess } from "#lab/chaos/agent-process.ts";
import { systemClock } from "#lib/base/io.ts";
import { run as runProgram, type RunOptions, type RunResult } from "#scripts/run.ts";
import { kubectlEnv } from "./kubectl-env.ts";
import { testMsMax } from "./timeout.ts";

export const agentPath = resolve(process.env.KUBUN_AGENT ?? "dist/agent");
export const kubectlPath = process.env.KUBUN_KUBECTL;

/** Like `run` in scripts, with a timeout that only a hung command reaches. */
export const run = (command: readonly string[], options: RunOptions = {}): Promise<RunResult> =>
  runProgram(command, { timeoutMs: 180_000, ...options });

const requestMsMax = 30_000;

export interface ClusterOptions {
  /** Where `client` and `fetch` reach a node in another network namespace. They fail while it is disconnected. */
  readonly address?: string;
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
  /** Acts as the administrator. Use it for setup and polling, because each kubectl process costs 0.1 s of CPU time. */
  readonly client: Client = createClient({ transport: (request) => this.fetch(request), userAgent: "test" });
  readonly #address: string | undefined;
  readonly #kubectlCache = `${this.dataDirectory}-kubectl`;
  readonly flags: readonly string[];
  readonly bind: string;
  binary: string;
  readonly #cliBinary: string;
  /** Wraps a command so that it runs on the agent's host. */
  readonly #wrap: (command: readonly string[]) => readonly string[];
  readonly #logFile = `${this.dataDirectory}.log`;
  readonly #process = new AgentProcess({
    name: "the agent",
    clock: systemClock,
    logFile: this.#logFile,
    readyWithinMs: testMsMax,
  });

  constructor(flags: readonly string[] = [], options: ClusterOptions = {}) {
    this.flags = flags;
    this.#address = options.address;
    this.#wrap = options.wrap ?? ((command) => command);
    this.bind = options.bind ?? "127.0.0.1";
    this.binary = options.binary ?? agentPath;
    this.#cliBinary = options.cliBinary ?? agentPath;
  }

  get agent(): Bun.Subprocess | undefined {
    return this.#process.child;
  }

  get isUp(): boolean {
    return this.#process.isUp;
  }

  /** The agent's output since its first start. */
  get output(): string {
    return this.#process.readLog();
  }

  /** Waits until the agent is ready, and returns the milliseconds since its exec. */
  start(): Promise<number> {
    return this.#run(["up"]);
  }

  /** Like `start`, for a node that joins a cluster. A restart needs neither peer nor token. */
  join(peer?: string, token?: string): Promise<number> {
    return this.#run(["join", ...(peer ? [peer] : []), ...(token ? ["--token", token] : [])]);
  }

  /** A node that reaches no server never becomes ready, so this waits for its proxy. Needs `--log-level info`. */
  restartOffline(): Promise<number> {
    return this.#run(["join"], "the HTTP proxy for Ingresses is ready");
  }

  /** A server with a damaged store may never become ready, so this waits until it reports the damage. */
  startDamaged(): Promise<number> {
    return this.#run(["up"], "store failed");
  }

  /** Like `start`, for a node created by `agent backup restore` with these flags. */
  restore(flags: readonly string[]): Promise<number> {
    return this.#run(["backup", "restore", ...flags]);
  }

  async #run(command: readonly string[], readyText?: string): Promise<number> {
    const started = performance.now();
    const flags = ["--data-dir", this.dataDirectory, "--bind", this.bind, ...this.flags];
    await this.#process.start(this.#wrap([this.binary, ...command, ...flags]), { readyText });
    return performance.now() - started;
  }

  /** Kills the agent with SIGKILL. */
  async crash(): Promise<void> {
    await this.#process.stop("SIGKILL");
  }

  stop(): Promise<number> {
    return this.#process.stop("SIGTERM");
  }

  /** Stops the agent and removes everything that it has created. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    const reset = await run(
      this.#wrap([this.#cliBinary, "reset", "--yes", "--delete-volumes", "--data-dir", this.dataDirectory]),
    );
    for (const path of [this.dataDirectory, this.#kubectlCache, this.#logFile])
      rmSync(path, { recursive: true, force: true });
    if (reset.code !== 0) throw new Error(`agent reset failed: ${reset.stderr}`);
  }

  /**
   * Sends a request to this node as the administrator, whatever the host of its URL. Reads the kubeconfig each time,
   * because a restore or a rotation replaces it.
   */
  async fetch(request: Request): Promise<Response> {
    const { connection, transport } = await loadKubeconfig(this.kubeconfig);
    const { pathname, search } = new URL(request.url);
    const url = new URL(pathname + search, connection.server);
    url.hostname = this.#address ?? url.hostname;

    const { method, headers } = request;
    const body = request.body && (await request.bytes());
    const timeouts = url.searchParams.has("watch") ? [] : [AbortSignal.timeout(requestMsMax)];
    const signal = AbortSignal.any([request.signal, ...timeouts]);
    return transport(new Request(url.href, { method, headers, body, signal }));
  }

  kubectl(
    args: readonly string[],
    options: { readonly stdin?: string; readonly timeoutMs?: number } = {},
  ): Promise<RunResult> {
    // kubectl's cache is per address, and all clusters of these tests have the same address.
    const env = { ...kubectlEnv, KUBECONFIG: this.kubeconfig, KUBECACHEDIR: this.#kubectlCache };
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
