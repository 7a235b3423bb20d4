/** Runs the demo's nodes as local processes, each on its own loopback address, in one temporary directory. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AgentProcess } from "#lab/chaos/agent-process.ts";
import { systemClock } from "#lib/base/io.ts";
import { freePort } from "#test/support/free-ports.ts";
import { agentPath, AgentCli, type DemoCluster, type DemoNode, type KeptCluster } from "./cluster.ts";
import { demoStepMsMax, dim } from "./terminal.ts";

export class ProcessCluster implements DemoCluster {
  readonly #directory = mkdtempSync(join(tmpdir(), "kubun-demo-"));
  readonly nodes: ProcessNode[] = [];
  /** Avoids the default ports, because the host may already run a web server or a cluster. */
  readonly httpsPort = freePort();
  readonly #apiPort = freePort();
  readonly #isReal: boolean;
  readonly #removal = new AbortController();

  constructor({ isReal }: { readonly isReal: boolean }) {
    this.#isReal = isReal;
  }

  async up(): Promise<AgentCli> {
    const ingressPorts = ["--http-port", String(freePort()), "--https-port", String(this.httpsPort)];
    const node = this.#add(this.#isReal ? ingressPorts : simulated);
    await node.start(["up"]);
    return node.agent;
  }

  /** With real containers, simulated nodes are tainted, because their pods could not serve requests. */
  async grow(): Promise<void> {
    if (this.#isReal)
      console.log("A host has only one pod network, so these two nodes replicate data but run no pods.");
    const token = (await this.nodes[0]!.agent.read(["token", "create", "--uses", "2"])).trim();
    while (this.nodes.length < 3) {
      const node = this.#add(this.#isReal ? [...simulated, "--taint", "demo=no-pods:NoSchedule"] : simulated);
      await node.start(["join", `127.0.0.1:${this.#apiPort}`], { KUBUN_TOKEN: token });
    }
  }

  async lastLogLines(): Promise<string> {
    return this.nodes
      .map((node) => `The log of ${node.name} ends with:\n${node.log().split("\n").slice(-12).join("\n")}`)
      .join("\n");
  }

  leaveRunning(): KeptCluster {
    const path = join(this.#directory, "remove.sh");
    const lines = this.nodes.flatMap(({ pid, dataDirectory }) => [
      // The PID may have been reused by the time the script runs.
      `if grep -qsF '${dataDirectory}' /proc/${pid}/cmdline; then kill ${pid}; fi`,
      `while grep -qsF '${dataDirectory}' /proc/${pid}/cmdline; do sleep 0.1; done`,
      `'${agentPath}' reset --yes --delete-volumes --data-dir '${dataDirectory}'`,
    ]);
    writeFileSync(path, ["set -e", ...lines, `rm -r '${this.#directory}'`, ""].join("\n"));
    for (const node of this.nodes) node.release();
    const { kubeconfig, dataDirectory } = this.nodes[0]!;
    return { kubeconfig, imageFlags: ` --data-dir ${dataDirectory}`, removal: `sh ${path}` };
  }

  /** Keeps the files if a node could not be removed. */
  async remove(): Promise<readonly string[]> {
    this.#removal.abort();
    const failures = (await Promise.all(this.nodes.map((node) => node.remove()))).filter((each) => each !== undefined);
    if (failures.length === 0) rmSync(this.#directory, { recursive: true, force: true });
    return failures;
  }

  #add(flags: readonly string[]): ProcessNode {
    const number = this.nodes.length + 1;
    const ports = { "--api-port": this.#apiPort, "--peer-port": freePort(), "--kubelet-port": freePort() };
    const node = new ProcessNode({
      name: `node-${number}`,
      directory: this.#directory,
      removal: this.#removal.signal,
      flags: [
        `--bind=127.0.0.${number}`,
        "--disable=etcd",
        ...Object.entries(ports).map(([flag, port]) => `${flag}=${port}`),
        ...flags,
      ],
    });
    this.nodes.push(node);
    return node;
  }
}

const simulated = ["--runtime=simulated", "--disable=proxy,dns"];

interface NodeOptions {
  readonly name: string;
  readonly directory: string;
  readonly flags: readonly string[];
  /** Aborts when cluster removal begins. No process may start after that. */
  readonly removal: AbortSignal;
}

class ProcessNode implements DemoNode {
  readonly name: string;
  readonly agent: AgentCli;
  readonly dataDirectory: string;
  readonly kubeconfig: string;
  readonly #options: NodeOptions;
  readonly #process: AgentProcess;

  constructor(options: NodeOptions) {
    this.#options = options;
    this.name = options.name;
    this.agent = new AgentCli((words) => this.#command(words), options.removal);
    this.dataDirectory = join(options.directory, options.name);
    this.kubeconfig = join(this.dataDirectory, "admin.kubeconfig");
    this.#process = new AgentProcess({
      name: options.name,
      clock: systemClock,
      logFile: `${this.dataDirectory}.log`,
      // Ctrl-C only reaches the demo, which then stops the agent.
      isDetached: true,
      readyWithinMs: demoStepMsMax,
    });
  }

  get pid(): number | undefined {
    return this.#process.child?.pid;
  }

  /** Runs `agent up` or `agent join …`, waits until the node is ready, and prints its startup output. */
  async start(words: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<void> {
    const { name, flags, removal } = this.#options;
    removal.throwIfAborted();
    console.log(dim(`$ agent ${words.join(" ")} --node-name ${name}`));
    const command = [agentPath, ...words, "--node-name", name, "--data-dir", this.dataDirectory, ...flags];
    const output = await this.#process.start(command, { env: environment });
    console.log(output.replace(/ Next:[^]*/, ""));
  }

  log(): string {
    return this.#process.readLog().trimEnd();
  }

  restart(): Promise<void> {
    return this.start(["up"]);
  }

  async kill(): Promise<void> {
    console.log(`$ kill -9 ${this.pid}`);
    await this.#process.stop("SIGKILL");
  }

  release(): void {
    this.#process.child?.unref();
  }

  /**
   * Kills and resets the node. Its data is discarded, so it needs no graceful shutdown. Returns an error message on
   * failure.
   */
  async remove(): Promise<string | undefined> {
    await this.#process.stop("SIGKILL");
    if (!existsSync(join(this.dataDirectory, "node.json"))) return undefined;
    const command = [agentPath, "reset", "--yes", "--delete-volumes", "--data-dir", this.dataDirectory];
    // Detach, so that a second Ctrl-C does not interrupt the reset.
    const reset = Bun.spawn(command, { stdio: ["ignore", "ignore", "inherit"], detached: true });
    return (await reset.exited) === 0
      ? undefined
      : `${this.name} was not removed. Try again with: ${command.join(" ")}`;
  }

  #command(words: readonly string[]): string[] {
    const asksTheMachine = words[0] === "image" || words[0] === "status";
    return [
      agentPath,
      ...words,
      ...(asksTheMachine ? ["--data-dir", this.dataDirectory] : ["--kubeconfig", this.kubeconfig]),
    ];
  }
}
