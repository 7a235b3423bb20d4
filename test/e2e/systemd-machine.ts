/**
 * Machines that run a real systemd in namespaces. Each has its own ext4 root, host name, machine ID and boot ID, and
 * cannot change its host's settings. Directories from `testDirectory` and this repository have the same paths inside.
 */
import { closeSync, existsSync, openSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { shutDownFileSystem } from "#lab/chaos/loop-disk.ts";
import type { SegmentMachine } from "#lab/chaos/segment.ts";
import { runProgram } from "#lib/base/io.ts";
import { signals } from "#lib/linux/index.ts";
import { identifyProcess, signalProcess } from "#lib/linux/io.ts";
import { eventually } from "../support/eventually.ts";
import { testDirectory } from "../support/test-directory.ts";
import { run } from "./harness.ts";
import { processes } from "./node-inspection.ts";

export const noSystemd =
  (!existsSync("/lib/systemd/systemd") && "systemd is not installed") ||
  (!existsSync("/dev/loop-control") && "this machine has no loop devices");

const droppedCapabilities = "-sys_boot,-sys_time,-sys_module,-sys_rawio,-syslog,-audit_control,-audit_read,-wake_alarm";
const waitMs = 300_000;

export class SystemdMachine implements AsyncDisposable {
  readonly name: string;
  readonly #directory = testDirectory();
  readonly #network: SegmentMachine | undefined;
  /** The first disk is the root. The kernel detaches a loop device when its descriptor is closed. */
  readonly #disks: { readonly device: string; readonly fd: number }[] = [];
  #unshare: Bun.Subprocess<"ignore", "ignore", "pipe"> | undefined;
  #init = 0;

  /** @param network a machine of a `Segment`; by default, the machine shares the test's network namespace */
  constructor(network?: SegmentMachine) {
    this.#network = network;
    this.name = network?.name ?? "machine";
    if (network) writeFileSync(join(this.#directory, "own-network"), "");
  }

  get address(): string {
    return this.#network?.address ?? "127.0.0.1";
  }

  setConnected(isConnected: boolean): void {
    this.#network?.setConnected(isConnected);
  }

  /** Resolves once commands can run. Services may still be starting. */
  async boot(): Promise<void> {
    if (this.#disks.length === 0) await this.#createDisk(8192);
    this.#network?.setConnected(true);
    const devices = this.#disks.map(({ device }) => device);
    const command = ["sh", join(import.meta.dir, "boot-systemd.sh"), this.#directory, this.name, ...devices];
    const unshare = Bun.spawn([...(this.#network?.inside(command) ?? command)], {
      env: { ...process.env, CAPABILITIES: droppedCapabilities },
      stdout: "ignore",
      stderr: "pipe",
    });
    this.#unshare = unshare;
    await eventually(
      "systemd has started the journal",
      async () => {
        if (this.#hasExited) return true;
        const init = processes().find(({ parent, command }) => parent === unshare.pid && command.startsWith("/lib/"));
        this.#init = init?.pid ?? 0;
        return init && (await this.run("systemctl", "is-active", "systemd-journald")).code === 0;
      },
      60_000,
      100,
    );
    if (this.#hasExited) throw new Error(`systemd has exited: ${await unshare.stderr.text()}`);
    if ((await this.run("test", "-s", "/canary")).code === 0) throw new Error("an unsynced write survived a power cut");
    await this.must("sync", "--file-system", "/");
  }

  /** Throws if the machine is off. */
  run(...command: readonly string[]) {
    if (this.#hasExited) throw new Error(`${this.name} is off`);
    const enter = ["nsenter", `--target=${this.#init}`, "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--net"];
    const confine = ["setpriv", `--bounding-set=${droppedCapabilities}`];
    const environment = ["env", "-i", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"];
    return run([...enter, ...confine, ...environment, ...command], { timeoutMs: waitMs });
  }

  /** Throws with the output if the command fails. */
  async must(...command: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...command);
    if (code !== 0) throw new Error(`${command.join(" ")}: code ${code}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Attaches an empty ext4 disk to the running machine, and returns its device. It stays attached across boots. */
  async addDisk(sizeMiB = 4096): Promise<string> {
    const device = await this.#createDisk(sizeMiB);
    await runProgram(["cp", "-a", device, `/proc/${this.#init}/root${device}`]);
    await this.must("sh", "-c", 'ln -s "$0" "/dev/disk/by-uuid/$(blkid -p -s UUID -o value "$0")"', device);
    return device;
  }

  /** Mounts `what` now and at each boot, and returns the mount unit's name. In a container, systemd ignores disks in fstab. */
  async mountAtBoot(what: string, where: string, options = "defaults"): Promise<string> {
    const unit = (await this.must("systemd-escape", "--path", "--suffix=mount", where)).trim();
    const text = `[Mount]\nWhat=${what}\nWhere=${where}\nOptions=${options}\n[Install]\nWantedBy=local-fs.target\n`;
    writeFileSync(`/proc/${this.#init}/root/etc/systemd/system/${unit}`, text);
    await this.must("systemctl", "enable", "--now", unit);
    return unit;
  }

  /** Shuts down in order, and waits until the machine is off. */
  async shutDown(verb: "poweroff" | "reboot" = "poweroff"): Promise<void> {
    // The shutdown may kill systemctl itself, so its exit code means nothing.
    await this.run("systemctl", verb);
    await this.untilOff();
  }

  /** Waits for the end of a shutdown that has been started. */
  async untilOff(): Promise<void> {
    await eventually(`${this.name} has shut down`, async () => this.#hasExited, waitMs, 20);
    await this.#kill();
  }

  /** Runs `systemctl reboot`, and boots again. */
  async reboot(): Promise<void> {
    await this.shutDown("reboot");
    await this.boot();
  }

  /** Disconnects the machine, kills all of its processes, and discards the unsynced writes to its root disk. */
  async cutPower(): Promise<void> {
    if (this.#hasExited) return this.#kill();
    this.#network?.setConnected(false);
    // Running processes would see I/O errors that a power cut does not cause.
    await eventually("all processes are stopped", async () => {
      const lists = this.#cgroupFiles("cgroup.procs").map((path) => readFileSync(path, "utf8"));
      for (const pid of new Set(lists.join().match(/\d+/g)))
        signalProcess(identifyProcess(Number(pid)), signals.SIGSTOP);
      return true;
    });
    const root = `/proc/${this.#init}/root`;
    // A test may have made the disk read-only.
    await Promise.allSettled([writeFile(`${root}/canary`, "unsynced")]);
    const fd = openSync(root, "r");
    shutDownFileSystem(fd);
    closeSync(fd);
    await this.#kill();
    const mounted = `/sys/fs/ext4/${basename(this.#disks[0]!.device)}`;
    await eventually(`the disk of ${this.name} is unmounted`, async () => !existsSync(mounted));
  }

  /** Call this before disposing of the `Segment`. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kill();
    for (const { fd } of this.#disks.splice(0)) closeSync(fd);
  }

  get isOn(): boolean {
    return !this.#hasExited;
  }

  async #kill(): Promise<void> {
    if (this.#unshare === undefined) return;
    this.#network?.setConnected(false);
    this.#unshare.kill("SIGKILL");
    await this.#unshare.exited;
    this.#unshare = undefined;
    // With cgroup v1, a frozen pod delays SIGKILL.
    for (const path of this.#cgroupFiles("freezer.state")) writeFileSync(path, "THAWED");
    for (const path of this.#cgroups()) await eventually(`${path} is empty`, async () => removeGroup(path));
    this.#network?.reset();
  }

  #cgroupFiles(name: string): readonly string[] {
    return this.#cgroups().flatMap((cwd) => [...new Bun.Glob(`**/${name}`).scanSync({ cwd, absolute: true })]);
  }

  #cgroups(): readonly string[] {
    return readFileSync(join(this.#directory, "groups"), "utf8").trim().split("\n");
  }

  get #hasExited(): boolean {
    return this.#unshare?.exitCode !== null || this.#unshare.signalCode !== null;
  }

  async #createDisk(sizeMiB: number): Promise<string> {
    const image = join(this.#directory, `disk-${this.#disks.length}`);
    await runProgram(["mkfs.ext4", "-q", "-E", "lazy_journal_init=1", image, `${sizeMiB}M`]);
    const device = (await runProgram(["losetup", "--find", "--show", image])).stdout.trim();
    this.#disks.push({ device, fd: openSync(device, "r") });
    // For an open device, this only sets the autoclear flag, so a killed test leaks nothing.
    await runProgram(["losetup", "--detach", device]);
    return device;
  }
}

function removeGroup(path: string): true {
  if (!existsSync(path)) return true;
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) removeGroup(join(path, entry.name));
  }
  rmdirSync(path);
  return true;
}
