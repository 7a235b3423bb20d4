/** Three servers with real containers. m1 and m2 can lose power, and all three can be replaced from a backup. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "#api/client/index.ts";
import { NetworkSegment } from "#lab/chaos/segment.ts";
import { Cluster } from "./cluster.ts";
import { eventually } from "./eventually.ts";
import { testDirectory } from "./test-directory.ts";

const newBootId = 'cat /proc/sys/kernel/random/uuid > "$0" && mount --bind "$0" /proc/sys/kernel/random/boot_id';
const restarts = 'while [ -e "$0.next" ]; do mv "$0.next" "$0.now"; sh "$0.now"; done';
/**
 * In its own PID namespace, a node's processes and containers all die with the agent, unless `killAgent` has left a
 * script that restarts it. Each start looks like a boot.
 */
const bootCommand = (bootIdFile: string) => [
  ...["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"],
  ...["sh", "-c", `${newBootId} && "$@"; code=$?; ${restarts}; exit $code`, bootIdFile],
];

export class Servers implements AsyncDisposable {
  readonly #segment = new NetworkSegment(3);
  readonly #directory = testDirectory();
  #nodes: readonly Cluster[] = [];
  #lost: number | undefined;

  /** The name of the node that has no power. */
  get lostNode(): string | undefined {
    return this.#lost === undefined ? undefined : this.#segment.machines[this.#lost]!.name;
  }

  /** The address of m3. */
  get address(): string {
    return this.#segment.machines[2]!.address;
  }

  /** Acts as the administrator on m3. */
  get client(): Client {
    return this.#nodes[2]!.client;
  }

  async start(startFirst = (first: Cluster) => first.start()): Promise<void> {
    const { machines } = this.#segment;
    this.#nodes = machines.map(({ name, address, inside }) => {
      const wrap = (command: readonly string[]) =>
        inside(command.includes("--bind") ? [...bootCommand(join(this.#directory, name)), ...command] : command);
      return new Cluster(["--node-name", name, "--log-level", "warn", "--node-lease-duration-seconds", "15"], {
        address,
        bind: "0.0.0.0",
        wrap,
      });
    });
    const [first, ...others] = this.#nodes;
    await startFirst(first!);
    const { stdout: token } = await first!.cli(["token", "create", "--uses", "2"]);
    for (const node of others) await node.join(machines[0]!.address, token.trim());
    await this.#waitForNodes();
  }

  /** Runs a command as the administrator on m3, and returns its output. Throws if it fails. */
  async admin(...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#nodes[2]!.cli(words);
    if (code !== 0) throw new Error(`agent ${words.join(" ")}: ${stderr}${stdout}`);
    return stdout;
  }

  /** The node stays off until the next loss or restore, so that the steps in between run without it. */
  async lose(index: 0 | 1): Promise<void> {
    await this.recover();
    await this.#powerOff(index);
    this.#lost = index;
  }

  async recover(): Promise<void> {
    if (this.#lost === undefined) return;
    const node = this.#nodes[this.#lost]!;
    this.#segment.machines[this.#lost]!.setConnected(true);
    await (this.#lost === 0 ? node.start() : node.join());
    this.#lost = undefined;
    await this.#waitForNodes();
  }

  async findLeader(): Promise<number> {
    const members = JSON.parse(await this.admin("member", "list", "-o", "json")) as { name: string; role: string }[];
    const leader = members.find(({ role }) => role === "leader")!;
    return this.#segment.machines.findIndex(({ name }) => name === leader.name);
  }

  /** Kills only the agent's process, with SIGKILL, and restarts it as a service manager would. Its containers keep running. */
  async killAgent(index: number): Promise<void> {
    const node = this.#nodes[index]!;
    const startCount = () => node.output.split("is ready after").length;
    const before = startCount();
    const flags = ["--data-dir", node.dataDirectory, "--bind", node.bind, ...node.flags];
    const command = [node.binary, index === 0 ? "up" : "join", ...flags].map(Bun.$.escape).join(" ");
    writeFileSync(join(this.#directory, `${this.#segment.machines[index]!.name}.next`), `exec ${command}\n`);
    process.kill(agentPidOf(node), "SIGKILL");
    await eventually("the agent is ready again", async () => startCount() > before, 170_000, 100);
  }

  /** Stops all agents gracefully, and boots their machines again. */
  async rebootAll(): Promise<void> {
    for (const node of this.#nodes) process.kill(agentPidOf(node), "SIGTERM");
    await Promise.all(this.#nodes.map(({ agent }) => agent!.exited));
    for (const machine of this.#segment.machines) {
      machine.reset();
      machine.setConnected(true);
    }
    await Promise.all(this.#nodes.map((node, index) => (index === 0 ? node.start() : node.join())));
    await this.#waitForNodes();
  }

  async backUpAndRestore(): Promise<void> {
    await this.recover();
    const target = join(this.#directory, "backups");
    const password = join(this.#directory, "password");
    writeFileSync(password, "correct horse battery staple");
    await this.admin("backup", "create", "--to", target, "--password-file", password);
    await this.#destroy();
    await this.start((first) =>
      first.restore(["--from", target, "--password-file", password, "--missing-nodes", "keep"]),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#destroy();
    this.#segment[Symbol.dispose]();
  }

  async #waitForNodes(): Promise<void> {
    await this.admin("wait", "--for=condition=Ready", "--timeout=170s", "node", "m1", "m2", "m3");
  }

  async #destroy(): Promise<void> {
    await Promise.all(this.#nodes.map((_, index) => this.#powerOff(index)));
    await Promise.all(this.#nodes.map((node) => node[Symbol.asyncDispose]()));
    for (const machine of this.#segment.machines) machine.setConnected(true);
  }

  async #powerOff(index: number): Promise<void> {
    const { agent, isUp } = this.#nodes[index]!;
    if (agent && isUp) process.kill(childrenOf(agent.pid)[0]!, "SIGKILL");
    await agent?.exited;
    this.#segment.machines[index]!.reset();
  }
}

const childrenOf = (pid: number): readonly number[] =>
  readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ").map(Number);

/** The shell also inherits the orphans of its PID namespace. */
const agentPidOf = ({ agent }: Cluster): number =>
  childrenOf(childrenOf(agent!.pid)[0]!).find((pid) =>
    readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("\0--bind\0"),
  )!;
