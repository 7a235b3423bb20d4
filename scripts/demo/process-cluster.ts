/** Runs the demo's nodes as local processes, each on its own loopback address, in one temporary directory. */
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "#test/support/free-ports.ts";
import { agentPath, AgentCli, type DemoCluster, type DemoNode, type KeptCluster } from "./cluster.ts";
import { dim, waitFor } from "./terminal.ts";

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
  readonly #logPath: string;
  #process: Bun.Subprocess | undefined;

  constructor(options: NodeOptions) {
    this.#options = options;
    this.name = options.name;
    this.agent = new AgentCli((words) => this.#command(words), options.removal);
    this.dataDirectory = join(options.directory, options.name);
    this.kubeconfig = join(this.dataDirectory, "admin.kubeconfig");
    this.#logPath = `${this.dataDirectory}.log`;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  /** Runs `agent up` or `agent join …`, waits until the node is ready, and prints its startup output. */
  async start(words: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<void> {
    const { name, flags, removal } = this.#options;
    removal.throwIfAborted();
    console.log(dim(`$ agent ${words.join(" ")} --node-name ${name}`));
    // The log is a file, because with --keep the agent outlives the demo, and a pipe would keep its reader waiting.
    const log = openSync(this.#logPath, "a");
    const startsAt = this.log().length;
    const child = Bun.spawn([agentPath, ...words, "--node-name", name, "--data-dir", this.dataDirectory, ...flags], {
      stdio: ["ignore", log, log],
      env: { ...process.env, ...environment },
      // Ctrl-C only reaches the demo, which then stops the agent.
      detached: true,
    });
    this.#process = child;
    closeSync(log);
    const output = await waitFor(`${name} is ready`, async () => {
      if (child.exitCode !== null || child.signalCode !== null) throw new Error(`${name} did not start`);
      return /^[^]* is ready after \d+ ms\./.exec(this.log().slice(startsAt).trimStart())?.[0];
    });
    console.log(output);
  }

  log(): string {
    return existsSync(this.#logPath) ? readFileSync(this.#logPath, "utf8").trimEnd() : "";
  }

  restart(): Promise<void> {
    return this.start(["up"]);
  }

  kill(): Promise<void> {
    console.log(`$ kill -9 ${this.pid}`);
    return this.#end();
  }

  async #end(): Promise<void> {
    this.#process?.kill("SIGKILL");
    await this.#process?.exited;
  }

  release(): void {
    this.#process?.unref();
  }

  /**
   * Kills and resets the node. Its data is discarded, so it needs no graceful shutdown. Returns an error message on
   * failure.
   */
  async remove(): Promise<string | undefined> {
    await this.#end();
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
