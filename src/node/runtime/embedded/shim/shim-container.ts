/** Manages one container in the shim, from its start plan to its exit record. */
import { chownSync, closeSync, constants, existsSync, fstatSync, openSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { type Capability, parseCapabilityMask } from "../capabilities.ts";
import {
  architecture,
  type CgroupLayout,
  cloneMountTree,
  createFileSystem,
  fileSystemTypeOf,
  hostUserNamespace,
  inNetworkNamespace,
  isSystemdShutdownRunning,
  kill,
  type MountAttributes,
  openWithoutSymlinks,
  pathsOnRemoteFileSystems,
  resizeTerminal,
} from "#lib/linux/io.ts";
import { CLONE, MOUNT_ATTR, MS, O, parseMountInfo, signals } from "#lib/linux/index.ts";
import { LayeredRootfs } from "../../images/layered-rootfs.ts";
import type { ContainerExit } from "../monitor-plan.ts";
import { mountPoints } from "../mount-points.ts";
import { type DeviceNode, permittedDevices } from "../kernel-mounts.ts";
import type { BindMount } from "../mount-steps.ts";
import { findMountViolation } from "../mount-table.ts";
import { runHooks } from "./hooks.ts";
import { type Mount, RuntimeError } from "../../types.ts";
import {
  cgroupDirectories,
  createCgroup,
  destroyCgroup,
  execCgroupOf,
  openCgroupProcs,
  readOomKills,
} from "../cgroup.ts";
import { tunDevice } from "../device-rules.ts";
import { restrictCgroupDevices } from "../device-cgroup.ts";
import type { ShimConnection } from "../connection.ts";
import { unknownExitStatus } from "../exit-status.ts";
import type { StateFiles } from "../files.ts";
import { createLogClock } from "../../logs/cri-log-format.ts";
import { deviceNodesOf, hostDevices } from "./devices.ts";
import { fenceRemainingMs } from "./fence.ts";
import { LogWriter } from "./log-writer.ts";
import { ContainerMonitor } from "./monitor.ts";
import type { PauseProcess } from "./pause.ts";
import type { OpenHelperBinary } from "./helper-binaries.ts";
import { spawnProgram } from "./spawn.ts";
import { sendStreamData, serveSession } from "./session.ts";
import {
  type ContainerPlan,
  type ContainerUserNamespace,
  planContainer,
  planExec,
  planVolumeCheck,
  type ProcessPlan,
} from "../plan.ts";
import { type ShimRequest, stdioStreamIds } from "../protocol.ts";
import { InputPump, OutputPump } from "./pump.ts";
import {
  type ChildProcessTable,
  closeFds,
  closeStdio,
  openPipes,
  openTerminalStdio,
  type Stdio,
} from "./shim-process.ts";
import {
  type ContainerRecord,
  containerCgroup,
  containerPath,
  type ContainerState,
  containerStatePath,
  createdState,
  layersPath,
  monitorRecordPath,
  sandboxMountsOf,
  type SandboxRecord,
  type ShimConfig,
  shmPath,
} from "../records.ts";

export interface ShimContext {
  readonly config: ShimConfig;
  readonly sandbox: SandboxRecord;
  readonly children: ChildProcessTable;
  readonly cgroups: CgroupLayout | undefined;
  readonly pause: PauseProcess;
  readonly openProgram: OpenHelperBinary;
  /** Returns undefined if the container is not running. */
  readonly pidOf: (containerId: string) => number | undefined;
  readonly changed: (container: ShimContainer) => void;
  readonly stateFiles: StateFiles;
  readonly warn: (message: string) => void;
}

type FilesPlan = Omit<ContainerPlan, keyof ProcessPlan | "devptsFd" | "gate" | "users"> & {
  readonly users: Omit<ContainerUserNamespace, "pidFile"> | undefined;
};

interface ContainerEnvironment {
  readonly pidNamespace: number | undefined;
  readonly devices: readonly DeviceNode[];
  /** Whether the cgroup restricts device access. */
  readonly isConfined: boolean;
}

export class ShimContainer {
  readonly record: ContainerRecord;
  state: ContainerState;
  /** The result of `start`, once it has been called. */
  starting: Promise<void> | undefined;
  readonly #context: ShimContext;
  readonly #cgroup: string;
  readonly #attached = new Set<ShimConnection>();
  /** Resolves after the exit has been recorded. */
  #finishing: Promise<void> | undefined;
  #log: LogWriter | undefined;
  #input: InputPump | undefined;
  #controller: number | undefined;
  /** Defined only while it is safe to signal the process. */
  #pid: number | undefined;
  #killTimer: ReturnType<typeof setTimeout> | undefined;
  #killAt = Infinity;
  #isEnding = false;

  constructor(context: ShimContext, record: ContainerRecord, state: ContainerState | undefined) {
    this.#context = context;
    this.record = record;
    this.state = state ?? createdState;
    this.#cgroup = containerCgroup(context.config.cgroupRoot, context.sandbox.config, record.id);
  }

  /** Starts the container. Idempotent; concurrent calls share one start. */
  start(): Promise<void> {
    if (this.state.state !== "created") return Promise.resolve();
    this.starting ??= this.#start();
    return this.starting;
  }

  /** Takes over from a previous shim. Kills the container if that shim did not finish starting it. */
  adopt(): void {
    const { config, cgroups, warn } = this.#context;
    let monitor: ContainerMonitor | undefined;
    try {
      monitor = ContainerMonitor.adopt(config, this.record);
    } catch (error) {
      warn(`failed to adopt container ${this.record.id}: ${String(error)}`);
    }
    if (this.state.state === "exited") return monitor?.discard();
    if (monitor) return this.#follow(monitor);
    const traces = [
      monitorRecordPath(config, this.record.id),
      ...(cgroups ? cgroupDirectories(cgroups, this.#cgroup) : []),
    ];
    if (!traces.some((path) => existsSync(path))) return;
    this.starting = this.#destroyCgroup().then(() =>
      this.#recordExit({ ...unknownExitStatus, finishedAtMs: Date.now() }),
    );
  }

  /**
   * Handles the exit of the pause process, which makes the monitor kill the container. Waits until the exit is
   * recorded.
   */
  async end(): Promise<void> {
    this.#isEnding = true;
    if (this.starting && this.state.state === "created") await this.#destroyCgroup();
    await this.starting?.catch(() => undefined);
    await this.#finishing;
  }

  /** Writes any unterminated lines. */
  flushLog(): void {
    for (const name of ["stdout", "stderr"] as const) this.#log?.end(name);
  }

  async #start(): Promise<void> {
    try {
      const { cgroups } = this.#context;
      if (cgroups) createCgroup(cgroups, this.#cgroup, this.record.config.resources);
      await this.#waitForVolumes();
      this.#follow(await this.#spawn());
    } catch (error) {
      const failure = asStartFailed(error);
      await this.#destroyCgroup();
      const exitCode = exitCodeOfFailure(failure);
      this.#recordExit({ finishedAtMs: Date.now(), exitCode, reason: "StartError", message: failure.message });
      throw failure;
    }
  }

  /**
   * Checks remote volumes in a child process, so that an unreachable server cannot hang the shim. `end` kills the
   * child.
   */
  async #waitForVolumes(): Promise<void> {
    const paths = await pathsOnRemoteFileSystems(this.record.config.mounts.map(({ hostPath }) => hostPath));
    if (paths.length === 0) return;
    const { cgroups } = this.#context;
    const files = cgroups ? openCgroupProcs(cgroups, this.#cgroup) : [];
    try {
      await spawnProgram({ files, steps: () => planVolumeCheck(files, paths) }).started;
    } finally {
      closeFds(files);
    }
  }

  async #spawn(): Promise<ContainerMonitor> {
    const { config, process } = this.record;
    const { cgroups, pause, sandbox } = this.#context;
    if (this.#isEnding) throw new RuntimeError("StartFailed", "the sandbox has ended");
    if (sandbox.config.isFenced && fenceRemainingMs(pause.fence) === 0) {
      throw new RuntimeError("StartFailed", "the node has lost contact with the cluster");
    }
    const opened: number[] = [];
    let stdio: Stdio | undefined;
    try {
      const pidNamespace = pause.pidNamespace ?? this.#openTarget(opened);
      const given = (config.devices ?? []).flatMap((each) => deviceNodesOf(each, process.user));
      const tun = process.capabilities.includes("NET_ADMIN") ? [tunDevice] : [];
      const isConfined =
        cgroups !== undefined &&
        !config.security.privileged &&
        restrictCgroupDevices(cgroups, this.#cgroup, permittedDevices([...given, ...tun]));
      const hostId = pause.users?.hostId ?? 0;
      const terminals = { ptmxmode: "0666", mode: "0620", gid: String(hostId + 5) };
      const devptsFd = createFileSystem("devpts", terminals, deviceAttributes);
      opened.push(devptsFd);
      const uid = hostId + process.user.uid;
      stdio = config.tty ? openTerminalStdio(devptsFd, uid) : openPipes({ stdin: config.stdin, uid });
      const devices = config.security.privileged ? [...hostDevices(), ...given] : given;
      const { users, ...files } = this.#containerPlan(opened, { pidNamespace, devices, isConfined });
      const mayMakeDevices = isConfined && tun.length > 0;
      const plan = { ...files, ...this.#processPlan(stdio, opened), devptsFd, mayMakeDevices };
      const monitor = await ContainerMonitor.start({
        paths: this.#context.config,
        container: this.record,
        pause,
        pidNamespace,
        streams: stdio,
        program: this.#context.openProgram("monitor"),
        cloneFlags: users ? CLONE.NEWNS : this.#ownNamespaces(),
        steps: ({ pidFile, ...fds }) => planContainer({ ...plan, ...fds, users: users && { ...users, pidFile } }),
        files: [...opened, ...stdio.child],
        atGate: (pid) => this.#checkMountsAndRunHooks(pid),
      });
      closeStdio(stdio, "child");
      return monitor;
    } catch (error) {
      if (stdio) closeStdio(stdio, "all");
      throw error;
    } finally {
      closeFds(opened);
    }
  }

  #ownNamespaces(): number {
    return CLONE.NEWNS | (this.#sharesProcesses() ? 0 : CLONE.NEWPID);
  }

  #sharesProcesses(): boolean {
    const { pause, sandbox } = this.#context;
    return (
      pause.pidNamespace !== undefined || sandbox.config.hostPid || this.record.config.targetContainerId !== undefined
    );
  }

  /** Returns the PID namespace of the target container, if there is one. */
  #openTarget(opened: number[]): number | undefined {
    const { targetContainerId } = this.record.config;
    if (targetContainerId === undefined || this.#context.sandbox.config.hostPid) return undefined;
    const pid = this.#context.pidOf(targetContainerId);
    if (pid === undefined)
      throw new RuntimeError("StartFailed", `target container ${targetContainerId} is not running`);
    opened.push(openSync(`/proc/${pid}/ns/pid`, "r"));
    return opened.at(-1);
  }

  /** Hooks run in a private copy of the mount namespace, so the table that is checked here is final. */
  async #checkMountsAndRunHooks(pid: number): Promise<void> {
    const { config: shim, children, pause } = this.#context;
    const { id, config } = this.record;
    const { privileged, maskedPaths, readonlyPaths } = config.security;
    const violation = findMountViolation(parseMountInfo(readFileSync(`/proc/${pid}/mountinfo`, "utf8")), {
      privileged,
      maskedPaths: maskedPaths.filter((path) => existsSync(path)),
      readonlyPaths: readonlyPaths.filter((path) => existsSync(path)),
    });
    if (violation !== undefined) throw new RuntimeError("StartFailed", `unsafe mounts: ${violation}`);
    const directory = containerPath(shim, id);
    await runHooks(pid, { children, pause, containerId: id, directory, hooks: config.hooks ?? [] });
  }

  #containerPlan(opened: number[], { pidNamespace, devices, isConfined }: ContainerEnvironment): FilesPlan {
    const { cgroups, config: shim, sandbox } = this.#context;
    const { users } = this.#context.pause;
    const { security } = this.record.config;
    const isHostInUserNamespace = hostUserNamespace() !== undefined;
    const open = (path: string, attributes: Partial<MountAttributes> = {}) => {
      const fd = cloneMountTree(path, { set: 0, propagation: MS.PRIVATE, ...attributes });
      opened.push(fd);
      return fd;
    };
    const layers = layersPath(shim);
    const directory = containerPath(shim, this.record.id);
    const own = relative(layers, directory);
    const isUpperKept = this.record.keptLayer !== undefined;
    const lower = this.record.layers.map((layer) => join(layers, layer));
    const root = new LayeredRootfs(isUpperKept ? [join(directory, "upper"), ...lower] : lower);
    const mounts = this.#openMounts(opened, root, isConfined);
    const { workingDirectory } = this.record.process;
    const paths = [...this.record.config.mounts.map((mount) => mount.containerPath), workingDirectory];
    // Changed files are stored with host IDs, because the kernel cannot ID-map the upper directory of an overlay.
    if (users) chownSync(join(directory, "upper"), users.hostId, users.hostId);
    const mountOfDevice = ({ path, hostPath = path }: DeviceNode): BindMount => ({
      fd: open(hostPath),
      containerPath: path,
      isDirectory: false,
      source: hostPath,
    });
    return {
      layersDirectory: layers,
      lowerDirectories: this.record.layers,
      upperDirectory: `${own}/upper`,
      isUpperKept,
      workDirectory: `${own}/work`,
      rootDirectory: `${own}/root`,
      security,
      mounts,
      devices,
      hostDeviceMounts: users || isHostInUserNamespace ? permittedDevices(devices).map(mountOfDevice) : undefined,
      hasUserXattrs: isHostInUserNamespace,
      cgroups,
      imageMounts: this.record.imageMounts,
      rootChanges: this.record.rootChanges,
      workingDirectoryTarget: mountPoints(paths, (path) => root.resolve(path)).get(workingDirectory)!,
      shmFd: open(sandbox.config.hostIpc ? "/dev/shm" : shmPath(shim, shim.sandboxId)),
      users: users && {
        ...users,
        layers: open(layers, { userNamespace: users.namespace }),
        cloneFlags: this.#ownNamespaces(),
        pidNamespace,
      },
    };
  }

  #processPlan(stdio: Stdio, opened: number[], cgroup = this.#cgroup): Omit<ProcessPlan, "statusFd"> {
    const { cgroups } = this.#context;
    const cgroupProcs = cgroups ? openCgroupProcs(cgroups, cgroup) : [];
    opened.push(...cgroupProcs);
    return {
      architecture: architecture(),
      // A host that is a container itself lacks some capabilities and cannot grant them.
      process: { ...this.record.process, capabilities: this.record.process.capabilities.filter(isHeld) },
      cgroupProcs,
      stdio: stdio.child,
      terminal: stdio.terminal,
      oomScoreAdj: this.record.config.resources.oomScoreAdj,
      hostLimits: this.record.process.limits?.length ? readHardLimits() : undefined,
      filesMax: Math.min(filesMaxWanted, Number(readFileSync("/proc/sys/fs/nr_open", "utf8"))),
    };
  }

  #openMounts(opened: number[], root: LayeredRootfs, isConfined: boolean): readonly BindMount[] {
    const { config: shim, pause } = this.#context;
    const { config } = this.record;
    const { security } = config;
    const given = new Set(config.mounts.map((mount) => mount.containerPath));
    const defaults = sandboxMountsOf(shim, shim.sandboxId)
      .filter(({ containerPath: path }) => !given.has(path))
      .map((mount) => ({
        ...mount,
        readOnly: security.readOnlyRootFilesystem,
        propagation: "private" as const,
      }));
    const mounts: readonly Mount[] = [...defaults, ...config.mounts];
    const points = mountPoints(
      mounts.map((mount) => mount.containerPath),
      (path) => root.resolve(path),
    );
    return mounts.map((mount) => {
      const hasDevices = security.privileged || (isConfined && isHostDevice(mount));
      const set = (mount.readOnly ? MOUNT_ATTR.RDONLY : 0) | (hasDevices ? 0 : MOUNT_ATTR.NODEV);
      const userNamespace = pause.users?.namespace;
      const { isRecursiveReadOnly, propagation } = mount;
      const fd = cloneSource(mount, {
        set,
        clear: mount.isInDataDirectory ? MOUNT_ATTR.NOEXEC | MOUNT_ATTR.NOSUID : 0,
        propagation: propagations[propagation],
        userNamespace,
        isRecursiveReadOnly,
      });
      opened.push(fd);
      const isDirectory = fstatSync(fd).isDirectory();
      return { fd, containerPath: points.get(mount.containerPath)!, isDirectory, source: mount.hostPath };
    });
  }

  #follow(monitor: ContainerMonitor): void {
    const { config, sandbox } = this.#context;
    const { logPath } = this.record.config;
    const { stdin, stdout, stderr, terminal } = monitor.streams;
    this.#pid = monitor.pid;
    this.#update({ state: "running", pid: monitor.pid, startedAtMs: monitor.startedAtMs });
    if (logPath) {
      this.#log = new LogWriter({
        path: join(sandbox.config.logDirectory, logPath),
        sizeMax: config.logSizeMax,
        filesMax: config.logFilesMax,
        now: createLogClock(Date.now),
      });
    }
    const take = (name: "stdout" | "stderr") => async (bytes: Uint8Array) => {
      this.#log?.write(name, bytes);
      if (this.#attached.size === 0) return;
      await Promise.all(
        [...this.#attached].map((connection) => sendStreamData(connection, stdioStreamIds[name], bytes)),
      );
    };
    const pumps = [new OutputPump(stdout, take("stdout"))];
    if (stderr !== undefined) pumps.push(new OutputPump(stderr, take("stderr")));
    if (stdin !== undefined) this.#input = new InputPump(stdin, { terminal });
    if (terminal) this.#controller = stdout;
    // Once closed, the descriptor number may be reused for another pod's terminal.
    void pumps[0]!.done.then(() => (this.#controller = undefined));
    this.#finishing = this.#finish(monitor, pumps);
  }

  async #finish(monitor: ContainerMonitor, pumps: readonly OutputPump[]): Promise<void> {
    const exit = await monitor.exited;
    if (this.record.config.endsNetwork) await this.#endNetwork();
    this.#pid = undefined;
    clearTimeout(this.#killTimer);
    const { cgroups } = this.#context;
    const isOutOfMemory = cgroups !== undefined && exit?.exitCode !== 0 && readOomKills(cgroups, this.#cgroup) > 0;
    await this.#destroyCgroup();
    this.#input?.close();
    for (const pump of pumps) pump.processEnded();
    await Promise.all(pumps.map((pump) => pump.done));
    this.flushLog();
    this.#log?.close();
    this.#recordExit(exit ? describeExit(exit, isOutOfMemory) : { ...unknownExitStatus, finishedAtMs: Date.now() });
    monitor.release();
    for (const connection of this.#attached) {
      connection.sendMessage({ type: "exit", exitCode: this.state.exitCode });
      connection.end();
    }
  }

  /**
   * Kills any remaining processes, which can exist in a shared PID namespace. A process stuck in the kernel delays only
   * its own container.
   */
  async #destroyCgroup(): Promise<void> {
    const { cgroups } = this.#context;
    if (cgroups) await destroyCgroup(cgroups, this.#cgroup);
  }

  /** Sends the stop signal now and SIGKILL after the grace period. The earliest deadline wins. */
  stop(graceMs: number): void {
    if (this.#pid === undefined) return;
    if (graceMs <= 0) return this.signal(signals.SIGKILL);
    if (this.#killAt === Infinity) this.signal(this.record.stopSignal);
    const killAt = performance.now() + graceMs;
    if (killAt >= this.#killAt) return;
    this.#killAt = killAt;
    clearTimeout(this.#killTimer);
    this.#killTimer = setTimeout(() => this.signal(signals.SIGKILL), graceMs);
  }

  signal(signal: number): void {
    if (this.#pid !== undefined) kill(this.#pid, signal);
  }

  /** Serves an exec session on the connection until it exits. Throws if the process cannot start. */
  async exec(connection: ShimConnection, request: Extract<ShimRequest, { type: "exec" }>): Promise<void> {
    if (this.#pid === undefined) throw new RuntimeError("NotRunning", `container ${this.record.id} is not running`);
    const root = `/proc/${this.#pid}`;
    const opened: number[] = [];
    const openFile = (path: string, flags = 0) => {
      const fd = openSync(path, constants.O_RDONLY | flags);
      opened.push(fd);
      return fd;
    };
    const { user: own, env: ownEnv } = this.record.process;
    const user = request.user ?? own;
    const env = ownEnv.map((entry) => (entry === `HOME=${own.home}` ? `HOME=${user.home}` : entry));
    const { pause, children, cgroups } = this.#context;
    const { users } = pause;
    const uid = (users?.hostId ?? 0) + user.uid;
    let stdio: Stdio | undefined;
    try {
      stdio = request.tty
        ? openTerminalStdio(openDevpts(openFile(`${root}/root`, O.PATH), opened), uid)
        : openPipes({ stdin: request.stdin, uid });
      const process = this.#processPlan(stdio, opened, cgroups && execCgroupOf(cgroups, this.#cgroup, this.#pid));
      const spec = {
        ...process.process,
        user,
        argv: request.command,
        env: request.tty && !env.some((entry) => entry.startsWith("TERM=")) ? [...env, "TERM=xterm"] : env,
      };
      const namespace = (kind: string) => openFile(`${root}/ns/${kind}`);
      const namespaces = { pid: namespace("pid"), mnt: namespace("mnt"), cgroup: cgroups && namespace("cgroup") };
      const steps = (statusFd: number) => planExec({ ...process, process: spec, statusFd, namespaces, users });
      const program = pause.inside({ files: [...opened, ...stdio.child], steps });
      const { pid, exited } = await children.start(program, request.command[0] ?? "");
      closeStdio(stdio, "child");
      serveSession({ connection, stdio, pid, exited });
    } catch (error) {
      if (stdio) closeStdio(stdio, "all");
      throw asStartFailed(error);
    } finally {
      closeFds(opened);
    }
  }

  attach(connection: ShimConnection, request: { readonly stdin: boolean }): void {
    if (this.state.state !== "running")
      throw new RuntimeError("NotRunning", `container ${this.record.id} is not running`);
    this.#attached.add(connection);
    connection.sendMessage({ type: "ok" });
    connection.handle({
      data: (stream, bytes) => {
        const taken = request.stdin && this.#input ? this.#input.write(bytes) : Promise.resolve();
        void taken.catch(() => undefined).then(() => connection.acknowledge(stream, bytes.byteLength));
      },
      end: () => {
        if (request.stdin && this.record.config.stdinOnce) this.#input?.end();
      },
      resize: (size) => {
        if (this.#controller !== undefined) resizeTerminal(this.#controller, size);
      },
      close: () => this.#attached.delete(connection),
    });
  }

  async #endNetwork(): Promise<void> {
    const { pause, warn } = this.#context;
    try {
      const { RouteSocket } = await import("#lib/netlink/index.ts");
      using route = inNetworkNamespace(pause.handle, () => new RouteSocket());
      for (const { name, index } of route.links()) if (name !== "lo") route.setDown(index);
    } catch (error) {
      warn(`failed to end the network of container ${this.record.id}: ${String(error)}`);
    }
  }

  #recordExit(exit: Partial<ContainerState>): void {
    this.#update({ ...exit, state: "exited", pid: 0 });
  }

  #update(change: Partial<ContainerState>): void {
    this.state = { ...this.state, ...change };
    this.#context.stateFiles.write(containerStatePath(this.#context.config, this.record.id), this.state);
    this.#context.changed(this);
  }
}

function describeExit({ isFenced, ...exit }: ContainerExit, isOutOfMemory: boolean): Partial<ContainerState> {
  if (isFenced) return { ...exit, reason: "Fenced" };
  // Every process of the container was signaled, so even the exit code 0 does not mean that its work is complete.
  if (isSystemdShutdownRunning()) return { ...exit, ...unknownExitStatus };
  if (isOutOfMemory) return { ...exit, reason: "OOMKilled" };
  return { ...exit, reason: exit.exitCode === 0 ? "Completed" : "Error" };
}

const filesMaxWanted = 1048576;

const readHardLimits = (): readonly string[] =>
  Array.from(
    readFileSync("/proc/self/limits", "utf8").matchAll(/ (?:\d+|unlimited) +(\d+|unlimited)/g),
    ([, hard]) => hard!,
  );
const deviceAttributes = MOUNT_ATTR.NOSUID | MOUNT_ATTR.NOEXEC;
const propagations = { private: MS.PRIVATE, hostToContainer: MS.SLAVE, bidirectional: MS.SHARED } as const;

let held: ReadonlySet<Capability> | undefined;

function isHeld(capability: Capability): boolean {
  const mask = /^CapPrm:\s*([0-9a-f]+)$/m;
  held ??= new Set(parseCapabilityMask(mask.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0"));
  return held.has(capability);
}

function asStartFailed(error: unknown): RuntimeError {
  if (error instanceof RuntimeError) return error;
  return new RuntimeError("StartFailed", error instanceof Error ? error.message : String(error), error);
}

/** Returns the exit codes of a shell: 127 for a missing command, 126 for one that cannot be executed. */
function exitCodeOfFailure({ cause }: RuntimeError): number {
  const code = (cause as { readonly code?: string } | undefined)?.code;
  if (code === "ENOENT") return 127;
  return code === "EACCES" || code === "ENOEXEC" || code === "EISDIR" ? 126 : 128;
}

/**
 * Opens /dev/pts under the root of a running container and verifies that it is devpts. With a volume or `chroot`, the
 * container controls that path, and a symlink named `ptmx` could make the shim open any host file.
 */
function openDevpts(root: number, opened: number[]): number {
  const directory = openWithoutSymlinks("dev/pts", root);
  opened.push(directory);
  if (fileSystemTypeOf(`/proc/self/fd/${directory}`) === "devpts") return directory;
  throw new RuntimeError("StartFailed", "cannot open a terminal: /dev/pts in the container is not devpts");
}

/**
 * Reports whether a mount's source is in /dev, such as /dev/null over an image file or /dev/urandom over /dev/random.
 */
const isHostDevice = ({ hostPath }: Mount): boolean => `${hostPath}/`.startsWith("/dev/");

function cloneSource({ hostPath, isResolved }: Mount, attributes: MountAttributes): number {
  if (isResolved !== true) return cloneMountTree(hostPath, attributes);
  const source = openWithoutSymlinks(hostPath);
  try {
    return cloneMountTree(source, attributes);
  } finally {
    closeSync(source);
  }
}
