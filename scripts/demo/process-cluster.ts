/** The nodes of the demo. Each has a loopback address of its own, and all their files are in one temporary folder. */
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { ReplicaStatus } from "#app/index.ts";
import { freePort } from "#test/support/free-ports.ts";
import { run } from "../run.ts";
import { dim, waitFor, waitMsMax } from "./terminal.ts";

const agent = resolve("dist/agent");

export class DemoCluster {
  readonly folder = mkdtempSync(join(tmpdir(), "kubun-demo-"));
  readonly nodes: DemoNode[] = [];
  /** This machine may have a web server or a cluster of its own, so no port is the usual one. */
  readonly httpsPort = freePort();
  readonly #apiPort = freePort();
  readonly #isReal: boolean;
  readonly #removal = new AbortController();

  constructor({ isReal }: { readonly isReal: boolean }) {
    this.#isReal = isReal;
  }

  async up(): Promise<DemoNode> {
    const ingressPorts = ["--http-port", String(freePort()), "--https-port", String(this.httpsPort)];
    const node = this.#add(this.#isReal ? ingressPorts : simulated);
    await node.start(["up"]);
    return node;
  }

  /** Beside real containers, a simulated node must get no pods, because they could not answer. */
  async join(token: string): Promise<void> {
    const node = this.#add(this.#isReal ? [...simulated, "--taint", "demo=no-pods:NoSchedule"] : simulated);
    await node.start(["join", `127.0.0.1:${this.#apiPort}`], { KUBUN_TOKEN: token });
  }

  async leader(): Promise<DemoNode> {
    return waitFor("a node leads", async () => {
      const { leader, members } = await this.nodes[0]!.replica();
      const name = members.find(({ id }) => id === leader)?.name;
      return this.nodes.find((node) => node.name === name);
    });
  }

  lastLogLines(): string {
    return this.nodes
      .map((node) => `The log of ${node.name} ends with:\n${node.log().split("\n").slice(-12).join("\n")}`)
      .join("\n");
  }

  /** Lets the nodes outlive the demo. Returns the path of a script that removes them. */
  leaveRunning(): string {
    const path = join(this.folder, "remove.sh");
    const lines = this.nodes.flatMap(({ pid, dataDirectory }) => [
      // The pid may belong to another program by then.
      `if grep -qsF '${dataDirectory}' /proc/${pid}/cmdline; then kill ${pid}; fi`,
      `while grep -qsF '${dataDirectory}' /proc/${pid}/cmdline; do sleep 0.1; done`,
      `'${agent}' reset --yes --delete-volumes --data-dir '${dataDirectory}'`,
    ]);
    writeFileSync(path, ["set -e", ...lines, `rm -r '${this.folder}'`, ""].join("\n"));
    for (const node of this.nodes) node.release();
    return path;
  }

  /** Removes containers, rules and files. Resolves with a message for each node that is left, whose files then stay. */
  async remove(): Promise<readonly string[]> {
    this.#removal.abort();
    const failures = (await Promise.all(this.nodes.map((node) => node.remove()))).filter((each) => each !== undefined);
    if (failures.length === 0) rmSync(this.folder, { recursive: true, force: true });
    return failures;
  }

  #add(flags: readonly string[]): DemoNode {
    const number = this.nodes.length + 1;
    const ports = { "--api-port": this.#apiPort, "--peer-port": freePort(), "--kubelet-port": freePort() };
    const node = new DemoNode({
      name: `node-${number}`,
      folder: this.folder,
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
  readonly folder: string;
  readonly flags: readonly string[];
  /** It aborts when the cluster is being removed. Nothing may start afterwards. */
  readonly removal: AbortSignal;
}

export class DemoNode {
  readonly name: string;
  readonly dataDirectory: string;
  readonly kubeconfig: string;
  readonly #options: NodeOptions;
  readonly #logPath: string;
  #process: Bun.Subprocess | undefined;

  constructor(options: NodeOptions) {
    this.#options = options;
    this.name = options.name;
    this.dataDirectory = join(options.folder, options.name);
    this.kubeconfig = join(this.dataDirectory, "admin.kubeconfig");
    this.#logPath = `${this.dataDirectory}.log`;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  /** `words` are `up` or `join` with its argument. Resolves when the node is ready, and prints what has started. */
  async start(words: readonly string[], environment: Readonly<Record<string, string>> = {}): Promise<void> {
    const { name, flags, removal } = this.#options;
    removal.throwIfAborted();
    console.log(dim(`$ agent ${words.join(" ")} --node-name ${name}`));
    // The log is a file, because with --keep the agent outlives the demo, and a pipe would keep its reader waiting.
    const log = openSync(this.#logPath, "a");
    const startsAt = this.log().length;
    const child = Bun.spawn([agent, ...words, "--node-name", name, "--data-dir", this.dataDirectory, ...flags], {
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

  /** Runs a command of `agent` against this node, and prints the command and its output. */
  async show(words: readonly string[], { stdin }: { readonly stdin?: string } = {}): Promise<void> {
    console.log(dim(`$ agent ${words.join(" ")}`));
    const child = Bun.spawn(this.#command(words), {
      stdio: [stdin === undefined ? "ignore" : new Blob([stdin]), "inherit", "inherit"],
      signal: this.#options.removal,
      timeout: waitMsMax,
    });
    if ((await child.exited) !== 0) throw new Error(`agent ${words.join(" ")} failed`);
  }

  /** Runs a command of `agent` against this node, and resolves with its output. */
  async read(words: readonly string[], input: { readonly stdin?: string } = {}): Promise<string> {
    const { code, stdout, stderr } = await run(this.#command(words), { ...input, timeoutMs: waitMsMax });
    if (code !== 0) throw new Error(`agent ${words.join(" ")} failed: ${stderr.trim()}`);
    return stdout;
  }

  async replica(): Promise<ReplicaStatus> {
    // The exit code says whether the cluster has a problem, which it may have while it changes.
    const { stdout } = await run(this.#command(["status", "-o", "json"]));
    const { node } = JSON.parse(stdout) as { readonly node: { readonly replica?: ReplicaStatus } };
    if (node.replica === undefined) throw new Error(`${this.name} does not answer`);
    return node.replica;
  }

  async kill(): Promise<void> {
    this.#process?.kill("SIGKILL");
    await this.#process?.exited;
  }

  release(): void {
    this.#process?.unref();
  }

  /** Resolves with what to do if that fails. The data is thrown away, so the node need not stop in order. */
  async remove(): Promise<string | undefined> {
    await this.kill();
    if (!existsSync(join(this.dataDirectory, "node.json"))) return undefined;
    const command = [agent, "reset", "--yes", "--delete-volumes", "--data-dir", this.dataDirectory];
    // A second Ctrl-C must not reach it.
    const reset = Bun.spawn(command, { stdio: ["ignore", "ignore", "inherit"], detached: true });
    return (await reset.exited) === 0
      ? undefined
      : `${this.name} was not removed. Try again with: ${command.join(" ")}`;
  }

  #command(words: readonly string[]): string[] {
    const asksTheMachine = words[0] === "image" || words[0] === "status";
    return [
      agent,
      ...words,
      ...(asksTheMachine ? ["--data-dir", this.dataDirectory] : ["--kubeconfig", this.kubeconfig]),
    ];
  }
}
