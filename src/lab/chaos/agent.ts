/** One agent of the cluster under test: a process of this binary in its own network namespace. */
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { World } from "#lib/base/index.ts";
import { runProgram } from "#lib/base/io.ts";
import { removeTreeSync, unmountTree } from "#lib/linux/io.ts";
import { createEtcdStorage, type EtcdStorage } from "#store/etcd/index.ts";
import { lastPayloadOffsetOf } from "#store/member/index.ts";
import { AgentProcess, type AgentProcessOptions } from "./agent-process.ts";
import { killProcessesOf, stopProcessesOf } from "./machine-processes.ts";
import type { Machine, SegmentMachine } from "./segment.ts";
import { commandTimeoutMs, runProgramSync, searchPath } from "./programs.ts";
import { LoopDisk } from "./loop-disk.ts";
import { createBootNamespace } from "./boot.ts";

export interface AgentOptions<Host extends Machine> extends Pick<AgentProcessOptions, "isDetached" | "readyWithinMs"> {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly machine: Host;
  /** The command that runs this binary. */
  readonly command: readonly string[];
  readonly directory: string;
  /** Additional flags. */
  readonly flags: readonly string[];
  /** The default is `agent.log` beside the data directory. */
  readonly logFile?: string;
  /**
   * The machine gets a loop device for its data, and a new boot id at each boot. `powerOff` then drops unsynced writes.
   * Call `destroy` in the end.
   */
  readonly hasOwnDisk?: boolean;
  /** The size of that disk. Defaults to 8 GiB. */
  readonly diskBytes?: number | undefined;
}

/** The image that `agent image self` builds. */
export const selfImage = "kubun.local/agent:latest";
/** This is the default of `--dns-address`. */
export const dnsAddress = "10.43.0.10";

const logBytesMax = 64 * 1024 * 1024;
/** The disk is filled in steps of this size. */
const fillerStepBytes = 1024 * 1024;

export class Agent<Host extends Machine = SegmentMachine> {
  readonly machine: Host;
  readonly #options: AgentOptions<Host>;
  readonly #root: string;
  readonly #process: AgentProcess;
  /** Undefined without `hasOwnDisk`. */
  readonly disk: LoopDisk | undefined;
  #boot: Promise<readonly string[]> | undefined;
  #disks = 0;
  #isDiskLimited = false;
  hasPower = true;

  constructor(options: AgentOptions<Host>) {
    this.machine = options.machine;
    this.#options = options;
    this.#root = join(options.directory, options.machine.name);
    mkdirSync(this.#root, { recursive: true });
    this.#process = new AgentProcess({
      ...options,
      name: this.name,
      clock: options.world.clock,
      logFile: this.#logFile,
    });
    this.disk = options.hasOwnDisk ? new LoopDisk(join(this.#root, "fs"), options.diskBytes) : undefined;
  }

  get name(): string {
    return this.machine.name;
  }

  /** After `loseDisk`, this is a new, empty directory. */
  get dataDirectory(): string {
    return join(this.disk?.path ?? this.#root, `disk-${this.#disks}`);
  }

  get #storeDirectory(): string {
    return join(this.dataDirectory, "member");
  }

  get #logFile(): string {
    return this.#options.logFile ?? join(this.#root, "agent.log");
  }

  get isUp(): boolean {
    return this.#process.isUp;
  }

  /** Resolves when the agent reports that it is ready. `join`: the cluster to join at the first start. */
  async start(join?: { readonly peer: string; readonly token: string }): Promise<void> {
    const { command, machine } = this.#options;
    const how = join === undefined ? ["up"] : ["join", join.peer];
    await this.#spawn([...command, ...how, ...this.#flags(machine)], join?.token);
  }

  /** Starts the agent again on its data. */
  async restart(): Promise<void> {
    const { command, machine } = this.#options;
    await this.#spawn([...command, "join", ...this.#flags(machine)]);
  }

  #flags({ name, address }: Machine): readonly string[] {
    // If a flag is repeated, the later value wins.
    return ["--data-dir", this.dataDirectory, "--node-name", name, "--etcd-listen", address, ...this.#options.flags];
  }

  async #spawn(command: readonly string[], token?: string): Promise<void> {
    await this.#process.start(await this.#onMachine(command), { env: { KUBUN_TOKEN: token } });
  }

  async #onMachine(command: readonly string[]): Promise<string[]> {
    const enterBoot = this.disk === undefined ? [] : await (this.#boot ??= createBootNamespace(this.machine));
    return [...this.machine.inside([...enterBoot, ...command])];
  }

  async signal(signal: "SIGKILL" | "SIGTERM" | "SIGSTOP" | "SIGCONT"): Promise<void> {
    if (signal === "SIGKILL" || signal === "SIGTERM") await this.#process.stop(signal);
    else this.#process.child?.kill(signal);
  }

  /** Empties the log if it has grown too large. */
  trimLog(): void {
    if (statSync(this.#logFile).size > logBytesMax) truncateSync(this.#logFile);
  }

  /** Kills all of the machine's processes, including containers, and removes their mounts, devices and rules. */
  powerOff(this: Agent): Promise<void> {
    return Agent.powerOffAll([this]);
  }

  /** Cuts the power of these machines at the same moment. */
  static async powerOffAll(agents: readonly Agent[]): Promise<void> {
    for (const agent of agents) {
      agent.hasPower = false;
      agent.machine.setConnected(false);
      stopProcessesOf(agent);
    }
    // Cut the disks first, because a container's exit unmounts its overlay, which syncs the disk.
    for (const { disk } of agents) disk?.cut();
    await Promise.all(agents.map((agent) => agent.#endProcesses()));
  }

  async #endProcesses(this: Agent): Promise<void> {
    const { world } = this.#options;
    await killProcessesOf(world, this);
    await this.#process.child?.exited;
    await unmountTree(this.dataDirectory);
    await this.disk?.remount(world.clock);
    if (this.#isDiskLimited) this.#mountSmallDisk();
    this.machine.reset();
    this.#boot = undefined;
  }

  /** Removes the processes, cgroups, mounts and disks of the machine. */
  async destroy(this: Agent): Promise<void> {
    const { world } = this.#options;
    await this.powerOff();
    await this.loseDisk();
    await killProcessesOf(world, this);
    await this.disk?.destroy(world.clock);
  }

  /** The agent does not start by itself. */
  powerOn(this: Agent): void {
    this.machine.setConnected(true);
    this.hasPower = true;
  }

  /** Replaces the data directory by an empty one. The machine must be without power. */
  async loseDisk(): Promise<void> {
    for (const path of [this.#storeDirectory, this.#smallDisk]) await unmountTree(path);
    this.#isDiskLimited = false;
    // Container cgroups live outside the machine's namespaces.
    await this.execute([
      ...this.#options.command,
      "reset",
      "--yes",
      "--delete-volumes",
      "--data-dir",
      this.dataDirectory,
    ]);
    removeTreeSync(this.dataDirectory);
    this.#disks++;
  }

  /** Flips a bit in the last WAL record, to simulate a disk that acknowledged an incomplete write. */
  damageLastRecord(): void {
    const directory = this.#storeDirectory;
    const segments = readdirSync(directory).filter((name) => name.endsWith(".log"));
    const path = join(directory, segments.sort().at(-1)!);
    const bytes = readFileSync(path);
    const at = lastPayloadOffsetOf(bytes);
    // The file header is in the first sector. If nothing follows it, the log has no record to damage.
    if (at < 512) return;
    bytes[at]! ^= 0x10;
    writeFileSync(path, bytes);
  }

  /** Mounts a small file system for the store, before the first start. It keeps its contents in a power cut. */
  limitDisk(megabytes: number): void {
    mkdirSync(this.#smallDisk);
    runProgramSync(["mount", "-t", "tmpfs", "-o", `size=${megabytes}m,mode=700`, "tmpfs", this.#smallDisk]);
    this.#isDiskLimited = true;
    this.#mountSmallDisk();
  }

  get #smallDisk(): string {
    return join(this.#root, "small-disk");
  }

  #mountSmallDisk(): void {
    mkdirSync(this.#storeDirectory, { recursive: true, mode: 0o700 });
    runProgramSync(["mount", "--bind", this.#smallDisk, this.#storeDirectory]);
  }

  /** Writes until the disk of `limitDisk` is full. */
  fillDisk(): void {
    const path = join(this.#storeDirectory, "filler");
    const file = Buffer.alloc(fillerStepBytes);
    try {
      for (;;) writeFileSync(path, file, { flag: "a" });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    }
  }

  freeDisk(): void {
    rmSync(join(this.#storeDirectory, "filler"), { force: true });
  }

  get kubeconfig(): string {
    return join(this.dataDirectory, "admin.kubeconfig");
  }

  pem(name: string): string {
    return readFileSync(join(this.dataDirectory, "pki", name), "utf8");
  }

  /** Runs an `agent` command on this machine with the admin kubeconfig. */
  run(words: readonly string[]): Promise<string> {
    return this.execute([...this.#options.command, ...words, "--kubeconfig", this.kubeconfig]);
  }

  /** Runs a shell script on this machine. */
  sh(script: string): Promise<string> {
    return this.execute(["sh", "-ec", script]);
  }

  /** Returns a token with which any number of servers can join. */
  async createToken(): Promise<string> {
    return (await this.run(["token", "create", "--uses", "0"])).trim();
  }

  /** Confirms that the disks of removed servers are wiped, so that `agent status` stops warning about their keys. */
  async dismissRotationAdvice(): Promise<void> {
    await this.execute([...this.#options.command, "rotate-credentials", "--dismiss", "--data-dir", this.dataDirectory]);
  }

  /** Runs a command on this machine and returns its output. Rejects if it fails. */
  async execute(command: readonly string[]): Promise<string> {
    const { exitCode, stdout, stderr } = await this.attempt(command);
    if (exitCode !== 0) throw new Error(`${command.join(" ")}: ${stderr || stdout}`);
    return stdout;
  }

  /** Like `execute`, but accepts any exit code. Rejects if `signal` kills the command. */
  async attempt(command: readonly string[], signal?: AbortSignal): ReturnType<typeof runProgram> {
    return runProgram(await this.#onMachine(command), {
      signal,
      timeoutMs: commandTimeoutMs,
      env: { ...process.env, PATH: searchPath },
      isDetached: this.#options.isDetached ?? false,
      exitCodes: "any",
    });
  }

  /** Returns a client of its etcd API. Rejects when the agent does not answer. */
  async openStorage(): Promise<EtcdStorage> {
    const tls = { ca: this.pem("etcd-ca.crt"), cert: this.pem("etcd-client.crt"), key: this.pem("etcd-client.key") };
    return createEtcdStorage({ world: this.#options.world, endpoints: [`https://${this.machine.address}:2379`], tls });
  }
}

/** Starts a new cluster on the first agent, and joins the others to it. */
export async function startAgentCluster([first, ...others]: readonly Agent[]): Promise<void> {
  await first!.start();
  const token = await first!.createToken();
  for (const agent of others) await agent.start({ peer: first!.machine.address, token });
}
