/** One agent of the cluster under test: a process of this binary in its own network namespace. */
import { mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sleep, type World } from "#lib/base/index.ts";
import { createEtcdStorage, type EtcdStorage } from "#store/etcd/index.ts";
import type { Machine, SegmentMachine } from "./segment.ts";

export interface AgentOptions<Place extends Machine> {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly machine: Place;
  /** `command` is the command that starts this program. */
  readonly command: readonly string[];
  readonly directory: string;
  /**
   * `flags` has further flags. By default, the store and the control plane are tested, without containers and their
   * network.
   */
  readonly flags?: readonly string[];
  /** The default is `agent.log` beside the data directory. */
  readonly logFile?: string;
}

const withoutPods = ["--bind", "0.0.0.0", "--runtime", "simulated", "--disable", "proxy,dns", "--replace-after", "20s"];

const readyWithinMs = 60_000;
const pollMs = 20;
/** The disk is filled in steps of this size. */
const fillerStepBytes = 1024 * 1024;

export class Agent<Place extends Machine = SegmentMachine> {
  readonly machine: Place;
  readonly #options: AgentOptions<Place>;
  readonly #root: string;
  #process: Bun.Subprocess | undefined;
  #disks = 0;
  isStopped = false;

  constructor(options: AgentOptions<Place>) {
    this.machine = options.machine;
    this.#options = options;
    this.#root = join(options.directory, options.machine.name);
    mkdirSync(this.#root, { recursive: true });
  }

  get name(): string {
    return this.machine.name;
  }

  /** After `loseDisk`, the data directory is another, empty folder. */
  get dataDirectory(): string {
    return join(this.#root, `disk-${this.#disks}`);
  }

  get isUp(): boolean {
    return this.#process !== undefined && this.#process.exitCode === null && this.#process.signalCode === null;
  }

  /** Resolves when the agent reports that it is ready. `join`: the cluster to join at the first start. */
  async start(join?: { readonly peer: string; readonly token: string }): Promise<void> {
    const { command, machine } = this.#options;
    const how = join === undefined ? ["up"] : ["join", join.peer, "--token", join.token];
    await this.#spawn([...command, ...how, ...this.#flags(machine)]);
  }

  /** Starts the agent again on its data. */
  async restart(): Promise<void> {
    const { command, machine } = this.#options;
    await this.#spawn([...command, "join", ...this.#flags(machine)]);
  }

  #flags({ name, address }: Machine): readonly string[] {
    return [
      "--data-dir",
      this.dataDirectory,
      "--node-name",
      name,
      "--etcd-listen",
      address,
      ...(this.#options.flags ?? withoutPods),
    ];
  }

  async #spawn(command: readonly string[]): Promise<void> {
    const log = this.#options.logFile ?? join(this.#root, "agent.log");
    const file = openSync(log, "a");
    const from = readFileSync(log).length;
    const child = Bun.spawn([...this.machine.inside(command)], { stdin: "ignore", stdout: file, stderr: file });
    this.#process = child;
    this.isStopped = false;
    const { clock } = this.#options.world;
    const untilMs = clock.monotonicMs() + readyWithinMs;
    for (;;) {
      const said = readFileSync(log, "utf8").slice(from);
      // The agent has no other sign of a finished start than this line.
      if (said.includes("is ready after")) return;
      if (child.exitCode !== null) throw new Error(`${this.name} ended with code ${child.exitCode}: ${said}`);
      if (child.signalCode !== null) throw new Error(`${this.name} was killed while it started`);
      if (clock.monotonicMs() > untilMs) throw new Error(`${this.name} was not ready in time: ${said}`);
      await sleep(clock, pollMs);
    }
  }

  async signal(signal: "SIGKILL" | "SIGTERM" | "SIGSTOP" | "SIGCONT"): Promise<void> {
    if (!this.isUp) return;
    this.#process!.kill(signal);
    this.isStopped = signal === "SIGSTOP";
    if (signal === "SIGKILL" || signal === "SIGTERM") await this.#process!.exited;
  }

  /** Replaces the data directory by an empty one. */
  loseDisk(): void {
    rmSync(this.dataDirectory, { recursive: true, force: true });
    this.#disks++;
  }

  /** Flips a bit in the last record of the store's log, as a disk does that has confirmed an unfinished write. */
  damageLastRecord(): void {
    const directory = join(this.dataDirectory, "member");
    const segments = readdirSync(directory).filter((name) => name.endsWith(".log"));
    const path = join(directory, segments.sort().at(-1)!);
    const bytes = readFileSync(path);
    const at = bytes.findLastIndex((byte) => byte !== 0);
    // The header of the file is in its first sector. A log without a record has nothing to lose.
    if (at < 512) return;
    bytes[at]! ^= 0x10;
    writeFileSync(path, bytes);
  }

  /** Mounts a small file system for the data, before the first start. Returns false when that fails. */
  limitDisk(megabytes: number): boolean {
    mkdirSync(this.dataDirectory, { recursive: true });
    const { exitCode } = Bun.spawnSync([
      "mount",
      "-t",
      "tmpfs",
      "-o",
      `size=${megabytes}m,mode=700`,
      "tmpfs",
      this.dataDirectory,
    ]);
    return exitCode === 0;
  }

  unlimitDisk(): void {
    Bun.spawnSync(["umount", "-l", this.dataDirectory]);
  }

  /** Writes until the disk is full. */
  fillDisk(): void {
    const path = join(this.dataDirectory, "filler");
    const file = Buffer.alloc(fillerStepBytes);
    try {
      for (;;) writeFileSync(path, file, { flag: "a" });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    }
  }

  freeDisk(): void {
    rmSync(join(this.dataDirectory, "filler"), { force: true });
  }

  get kubeconfig(): string {
    return join(this.dataDirectory, "admin.kubeconfig");
  }

  pem(name: string): string {
    return readFileSync(join(this.dataDirectory, "pki", name), "utf8");
  }

  /** Runs a command of the program on this machine, as its administrator. */
  async run(words: readonly string[]): Promise<string> {
    const { command } = this.#options;
    const child = Bun.spawn([...this.machine.inside([...command, ...words, "--kubeconfig", this.kubeconfig])], {
      stdin: "ignore",
      stdout: "pipe",
      stderr: "pipe",
    });
    const [stdout, stderr, code] = await Promise.all([
      new Response(child.stdout).text(),
      new Response(child.stderr).text(),
      child.exited,
    ]);
    if (code !== 0) throw new Error(`${words.join(" ")}: ${stderr}`);
    return stdout;
  }

  /** Returns a client of its etcd API. Rejects when the agent does not answer. */
  async openStorage(): Promise<EtcdStorage> {
    const tls = { ca: this.pem("etcd-ca.crt"), cert: this.pem("etcd-client.crt"), key: this.pem("etcd-client.key") };
    return createEtcdStorage({ world: this.#options.world, endpoints: [`https://${this.machine.address}:2379`], tls });
  }
}

/** The first agent begins a new cluster, and the others join it. */
export async function startAll([first, ...others]: readonly Agent[]): Promise<void> {
  await first!.start();
  const token = (await first!.run(["token", "create", "--uses", "0"])).trim();
  for (const agent of others) await agent.start({ peer: first!.machine.address, token });
}
