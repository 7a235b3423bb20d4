/** One container in the shim: from plan to exit record. Edge file. */
import { chownSync, closeSync, constants, fstatSync, openSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join, relative } from "node:path";
import { type Capability, parseCapabilityMask } from "../../capabilities.ts";
import {
  cloneMountTree,
  createFileSystem,
  kill,
  type MountAttributes,
  openWithoutSymlinks,
  resizeTerminal,
  architecture,
} from "../../../../../lib/linux/edge/index.ts";
import { CLONE, MOUNT_ATTR, MS, signals } from "../../../../../lib/linux/index.ts";
import { LayeredRoot } from "../../../images/edge/layered-root.ts";
import { mountPoints } from "../../mount-points.ts";
import { type HookGate, openHookGate } from "./hooks.ts";
import { type DeviceMapping, type Mount, RuntimeError } from "../../../types.ts";
import {
  type CgroupLayout,
  createCgroup,
  openCgroupProcs,
  readOomKills,
  removeCgroup,
  signalCgroup,
} from "../cgroup.ts";
import { confineDevices } from "../device-cgroup.ts";
import type { Connection } from "../connection.ts";
import type { ExitStatus } from "../../exit-status.ts";
import type { StateFiles } from "../files.ts";
import { LogWriter } from "./log-writer.ts";
import {
  type BindMount,
  type ContainerPlan,
  type DeviceNode,
  permittedDevices,
  planContainer,
  planExec,
  type ProcessPlan,
} from "../../plan.ts";
import { streams } from "../../protocol.ts";
import type { UserNamespace } from "../../user-namespace.ts";
import { InputPump, OutputPump } from "./pump.ts";
import { type ChildTable, closeStdio, openPipes, openTerminalStdio, type Stdio } from "./shim-process.ts";
import {
  type ContainerRecord,
  containerCgroup,
  containerPath,
  type ContainerState,
  containerStatePath,
  createdState,
  layersPath,
  sandboxPath,
  type SandboxRecord,
  type ShimConfig,
  shmPath,
} from "../../records.ts";

export interface ShimContext {
  readonly config: ShimConfig;
  readonly sandbox: SandboxRecord;
  readonly children: ChildTable;
  readonly cgroups: CgroupLayout | undefined;
  /** Pid of the process that holds the shared PID namespace, if the pod has one. */
  readonly pidNamespace: number | undefined;
  /** Undefined when the container does not run. */
  readonly pidOf: (containerId: string) => number | undefined;
  /** Absent: the users of the host. */
  readonly users: UserNamespace | undefined;
  /** Milliseconds since the epoch, with a fraction. */
  readonly now: () => number;
  readonly formatTime: (ms: number) => string;
  /** Whether containers may run: the sandbox has no fence, or its fence has not ended. */
  readonly mayRun: () => boolean;
  readonly changed: (container: ShimContainer) => void;
  readonly stateFiles: StateFiles;
}

export class ShimContainer {
  readonly record: ContainerRecord;
  /** Resolves after the exit has been recorded. */
  readonly exited: Promise<void>;
  state: ContainerState;
  readonly #context: ShimContext;
  readonly #cgroup: string;
  readonly #attached = new Set<Connection>();
  #starting: Promise<void> | undefined;
  #exitRecorded!: () => void;
  #input: InputPump | undefined;
  #controller: number | undefined;
  #killTimer: ReturnType<typeof setTimeout> | undefined;
  #killAt = Infinity;
  #killReason: string | undefined;

  constructor(context: ShimContext, record: ContainerRecord, state: ContainerState | undefined) {
    this.#context = context;
    this.record = record;
    this.state = state ?? createdState;
    this.#cgroup = containerCgroup(context.config.cgroupRoot, context.sandbox.config, record.id);
    this.exited = new Promise((resolve) => (this.#exitRecorded = resolve));
    if (this.state.state === "exited") this.#exitRecorded();
  }

  /** Idempotent; a second caller waits for the first. */
  start(): Promise<void> {
    if (this.state.state !== "created") return Promise.resolve();
    this.#starting ??= this.#start();
    return this.#starting;
  }

  async #start(): Promise<void> {
    const { config } = this.record;
    const opened: number[] = [];
    let stdio: Stdio | undefined;
    try {
      if (!this.#context.mayRun()) throw new RuntimeError("StartFailed", "the node is out of touch with the cluster");
      const { cgroups, children, users } = this.#context;
      const pidNamespace = this.#context.pidNamespace ?? this.#openTarget(opened);
      if (cgroups) createCgroup(cgroups, this.#cgroup, config.resources);
      const devices = (config.devices ?? []).map((each) => givenDevice(each, this.record.process.user));
      if (cgroups && !config.security.privileged) confineDevices(cgroups, this.#cgroup, permittedDevices(devices));
      const hostId = users?.hostId ?? 0;
      const terminals = { ptmxmode: "0666", mode: "0620", gid: String(hostId + 5) };
      const devptsFd = createFileSystem("devpts", terminals, deviceAttributes);
      opened.push(devptsFd);
      const uid = hostId + this.record.process.user.uid;
      stdio = config.tty ? openTerminalStdio(devptsFd, uid) : openPipes({ stdin: config.stdin, uid });
      const gate = this.#openGate();
      const plan = {
        ...this.#containerPlan(
          opened,
          pidNamespace,
          config.security.privileged ? [...hostDevices(), ...devices] : devices,
        ),
        ...this.#processPlan(stdio, opened),
        ...{ devptsFd, gate: gate?.child },
      };
      let prepared: Promise<void> | undefined;
      const starting = children.start(
        {
          cloneFlags: users ? CLONE.NEWNS : this.#ownNamespaces(),
          ...(pidNamespace === undefined || users ? {} : { pidNamespace }),
          steps: (statusFd) => planContainer({ ...plan, statusFd }),
        },
        this.record.process.argv[0] ?? "",
        (born) => (prepared = gate?.run(born)),
      );
      const [{ pid, exited }] = await Promise.all([starting, prepared]);
      closeStdio(stdio, "child");
      this.#update({ state: "running", pid, startedAtMs: Math.floor(this.#context.now()) });
      this.#pump(stdio, exited);
      // The fence may have ended in the meantime.
      if (!this.#context.mayRun()) this.kill("Fenced");
    } catch (error) {
      if (stdio) closeStdio(stdio, "all");
      const failure = asStartFailed(error);
      this.#removeCgroup();
      this.#update({
        state: "exited",
        finishedAtMs: Math.floor(this.#context.now()),
        exitCode: exitCodeOfFailure(failure),
        reason: "StartError",
        message: failure.message,
      });
      this.#exitRecorded();
      throw failure;
    } finally {
      for (const fd of opened) closeSync(fd);
    }
  }

  #ownNamespaces(): number {
    return CLONE.NEWNS | (this.#sharesProcesses() ? 0 : CLONE.NEWPID);
  }

  #sharesProcesses(): boolean {
    const { pidNamespace, sandbox } = this.#context;
    return pidNamespace !== undefined || sandbox.config.hostPid || this.record.config.targetContainerId !== undefined;
  }

  /** The PID namespace of the target container, if there is one. */
  #openTarget(opened: number[]): number | undefined {
    const { targetContainerId } = this.record.config;
    if (targetContainerId === undefined || this.#context.sandbox.config.hostPid) return undefined;
    const pid = this.#context.pidOf(targetContainerId);
    if (pid === undefined)
      throw new RuntimeError("StartFailed", `target container ${targetContainerId} is not running`);
    opened.push(openSync(`/proc/${pid}/ns/pid`, "r"));
    return opened.at(-1);
  }

  #openGate(): HookGate | undefined {
    const { config: shim, children } = this.#context;
    const { id, config } = this.record;
    if (!config.hooks?.length) return undefined;
    return openHookGate({ children, containerId: id, directory: containerPath(shim, id), hooks: config.hooks });
  }

  #containerPlan(
    opened: number[],
    pidNamespace: number | undefined,
    devices: readonly DeviceNode[],
  ): Omit<ContainerPlan, keyof ProcessPlan | "devptsFd" | "gate"> {
    const { cgroups, config: shim, sandbox, users } = this.#context;
    const { security } = this.record.config;
    const open = (path: string, attributes: Partial<MountAttributes> = {}) => {
      const fd = cloneMountTree(path, { set: 0, propagation: MS.PRIVATE, ...attributes });
      opened.push(fd);
      return fd;
    };
    const layers = layersPath(shim);
    const directory = containerPath(shim, this.record.id);
    const own = relative(layers, directory);
    const mounts = [...this.#openMounts(opened)];
    if (users) {
      // Changed files belong to the users of the host: the kernel cannot translate the upper directory of an overlay.
      chownSync(join(directory, "upper"), users.hostId, users.hostId);
      for (const { path, hostPath = path } of permittedDevices(devices)) {
        mounts.push({ fd: open(hostPath), containerPath: path, isDirectory: false, source: hostPath });
      }
    }
    return {
      layersDirectory: layers,
      lowerDirectories: this.record.layers,
      upperDirectory: `${own}/upper`,
      workDirectory: `${own}/work`,
      rootDirectory: `${own}/root`,
      ...{ security, mounts, devices, cgroups },
      imageMounts: this.record.imageMounts,
      shmFd: open(sandbox.config.hostIpc ? "/dev/shm" : shmPath(shim, shim.sandboxId)),
      users: users && {
        ...users,
        layers: open(layers, { userNamespace: users.namespace }),
        cloneFlags: this.#ownNamespaces(),
        pidNamespace,
      },
    };
  }

  #processPlan(stdio: Stdio, opened: number[]): Omit<ProcessPlan, "statusFd"> {
    const { cgroups } = this.#context;
    const cgroupProcs = cgroups ? openCgroupProcs(cgroups, this.#cgroup) : [];
    opened.push(...cgroupProcs);
    return {
      architecture: architecture(),
      // A host that is a container itself lacks some capabilities and cannot grant them.
      process: { ...this.record.process, capabilities: this.record.process.capabilities.filter(isHeld) },
      cgroupProcs,
      stdio: stdio.child,
      terminal: stdio.terminal,
      oomScoreAdj: this.record.config.resources.oomScoreAdj,
      filesMax: Math.min(filesMaxWanted, Number(readFileSync("/proc/sys/fs/nr_open", "utf8"))),
    };
  }

  #openMounts(opened: number[]): readonly BindMount[] {
    const { config: shim, sandbox, users } = this.#context;
    const { config } = this.record;
    const { security } = config;
    const given = new Set(config.mounts.map((mount) => mount.containerPath));
    const own = sandboxPath(shim, shim.sandboxId);
    const defaults = ["/etc/resolv.conf", "/etc/hostname"]
      .filter((path) => !given.has(path) && !(path === "/etc/hostname" && sandbox.config.hostNetwork))
      .map((path) => ({
        hostPath: join(own, path.slice("/etc/".length)),
        containerPath: path,
        readOnly: security.readOnlyRootFilesystem,
        propagation: "private" as const,
      }));
    const mounts: readonly Mount[] = [...defaults, ...config.mounts];
    const root = new LayeredRoot(this.record.layers.map((layer) => join(layersPath(shim), layer)));
    const points = mountPoints(
      mounts.map((mount) => mount.containerPath),
      (path) => root.resolve(path),
    );
    return mounts.map((mount) => {
      const set = (mount.readOnly ? MOUNT_ATTR.RDONLY : 0) | (security.privileged ? 0 : MOUNT_ATTR.NODEV);
      const userNamespace = users?.namespace;
      const { isRecursiveReadOnly, propagation } = mount;
      const fd = cloneSource(mount, {
        set,
        propagation: propagations[propagation],
        userNamespace,
        isRecursiveReadOnly,
      });
      opened.push(fd);
      const isDirectory = fstatSync(fd).isDirectory();
      return { fd, containerPath: points.get(mount.containerPath)!, isDirectory, source: mount.hostPath };
    });
  }

  #pump(stdio: Stdio, exited: Promise<ExitStatus>): void {
    const { config } = this.#context;
    const log = this.record.config.logPath
      ? new LogWriter({
          path: join(this.#context.sandbox.config.logDirectory, this.record.config.logPath),
          sizeMax: config.logSizeMax,
          filesMax: config.logFilesMax,
          now: () => this.#context.formatTime(this.#context.now()),
        })
      : undefined;
    const take = (name: "stdout" | "stderr") => async (bytes: Uint8Array) => {
      log?.write(name, bytes);
      await Promise.all([...this.#attached].map((connection) => forward(connection, streams[name], bytes)));
    };
    const pumps = [new OutputPump(stdio.stdout, take("stdout"))];
    if (stdio.stderr !== undefined) pumps.push(new OutputPump(stdio.stderr, take("stderr")));
    if (stdio.stdin !== undefined) this.#input = new InputPump(stdio.stdin, { terminal: stdio.terminal });
    if (stdio.terminal) this.#controller = stdio.stdout;
    void this.#finish(exited, pumps, log);
  }

  async #finish(exited: Promise<ExitStatus>, pumps: readonly OutputPump[], log: LogWriter | undefined): Promise<void> {
    const status = await exited;
    const finishedAtMs = Math.floor(this.#context.now());
    clearTimeout(this.#killTimer);
    this.#killRest();
    this.#controller = undefined;
    this.#input?.close();
    for (const pump of pumps) pump.processEnded();
    await Promise.all(pumps.map((pump) => pump.done));
    for (const name of ["stdout", "stderr"] as const) log?.end(name);
    log?.close();
    const { cgroups } = this.#context;
    const outOfMemory = cgroups !== undefined && status.exitCode !== 0 && readOomKills(cgroups, this.#cgroup) > 0;
    const reason = this.#killReason ?? (outOfMemory ? "OOMKilled" : status.exitCode === 0 ? "Completed" : "Error");
    this.#removeCgroup();
    this.#update({ state: "exited", pid: 0, finishedAtMs, ...status, reason });
    for (const connection of this.#attached) {
      connection.sendMessage({ type: "exit", exitCode: status.exitCode });
      connection.end();
    }
    this.#exitRecorded();
  }

  /** The kernel ends all processes of an own PID namespace. In a shared one they are killed here. */
  #killRest(): void {
    const { cgroups } = this.#context;
    if (!cgroups || !this.#sharesProcesses()) return;
    while (signalCgroup(cgroups, this.#cgroup, signals.SIGKILL) > 0);
  }

  #removeCgroup(): void {
    const { cgroups } = this.#context;
    // The group is busy only while a process is still dying. Removing the sandbox tries again.
    if (cgroups) removeCgroup(cgroups, this.#cgroup);
  }

  /** Stop signal now, SIGKILL when the grace has passed. An earlier deadline wins over a later one. */
  stop(graceMs: number): void {
    if (this.state.state !== "running") return;
    const { now } = this.#context;
    if (graceMs <= 0) return this.kill();
    if (this.#killAt === Infinity) kill(this.state.pid, this.record.stopSignal);
    if (now() + graceMs >= this.#killAt) return;
    this.#killAt = now() + graceMs;
    clearTimeout(this.#killTimer);
    this.#killTimer = setTimeout(() => this.kill(), graceMs);
  }

  /** `reason` appears in the container's state. */
  kill(reason?: string): void {
    if (this.state.state !== "running" || this.state.pid <= 0) return;
    this.#killReason ??= reason;
    kill(this.state.pid, signals.SIGKILL);
  }

  /** Serves one exec session on the connection, up to its exit. Rejects when it cannot start. */
  async exec(
    connection: Connection,
    request: { readonly command: readonly string[]; readonly tty: boolean; readonly stdin: boolean },
  ): Promise<void> {
    if (this.state.state !== "running")
      throw new RuntimeError("NotRunning", `container ${this.record.id} is not running`);
    const root = `/proc/${this.state.pid}`;
    const opened: number[] = [];
    const openFile = (path: string) => {
      const fd = openSync(path, "r");
      opened.push(fd);
      return fd;
    };
    const { user, env } = this.record.process;
    const { users } = this.#context;
    const uid = (users?.hostId ?? 0) + user.uid;
    let stdio: Stdio | undefined;
    try {
      stdio = request.tty
        ? openTerminalStdio(openFile(`${root}/root/dev/pts`), uid)
        : openPipes({ stdin: request.stdin, uid });
      const process = this.#processPlan(stdio, opened);
      const spec = {
        ...process.process,
        argv: request.command,
        env: request.tty && !env.some((entry) => entry.startsWith("TERM=")) ? [...env, "TERM=xterm"] : env,
      };
      const kinds = this.#context.cgroups ? (["cgroup", "mnt"] as const) : (["mnt"] as const);
      const namespaces = kinds.map((kind) => ({ kind, fd: openFile(`${root}/ns/${kind}`) }));
      const pidNamespace = openFile(`${root}/ns/pid`);
      const { pid, exited } = await this.#context.children.start(
        {
          cloneFlags: 0,
          pidNamespace,
          steps: (statusFd) => planExec({ ...process, process: spec, statusFd, namespaces, users }),
        },
        request.command[0] ?? "",
      );
      closeStdio(stdio, "child");
      serveSession({ connection, stdio, pid, exited });
    } catch (error) {
      if (stdio) closeStdio(stdio, "all");
      throw asStartFailed(error);
    } finally {
      for (const fd of opened) closeSync(fd);
    }
  }

  attach(connection: Connection, request: { readonly stdin: boolean }): void {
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

  #update(change: Partial<ContainerState>): void {
    this.state = { ...this.state, ...change };
    this.#context.stateFiles.write(containerStatePath(this.#context.config, this.record.id), this.state);
    this.#context.changed(this);
  }
}

interface SessionOptions {
  readonly connection: Connection;
  readonly stdio: Stdio;
  readonly pid: number;
  readonly exited: Promise<ExitStatus>;
}

function serveSession({ connection, stdio, pid, exited }: SessionOptions): void {
  const input = stdio.stdin === undefined ? undefined : new InputPump(stdio.stdin, { terminal: stdio.terminal });
  let running = true;
  connection.sendMessage({ type: "ok" });
  connection.handle({
    data: (stream, bytes) => {
      void (input?.write(bytes) ?? Promise.resolve())
        // The peer has closed this stream. The bytes are dropped.
        .catch(() => undefined)
        .then(() => connection.acknowledge(stream, bytes.byteLength));
    },
    end: () => input?.end(),
    resize: (size) => {
      if (running && stdio.terminal) resizeTerminal(stdio.stdout, size);
    },
    close: () => {
      // The process leads its own session, so its whole process group is killed.
      if (running) kill(-pid, signals.SIGKILL);
    },
  });
  const outputs = [{ stream: streams.stdout, fd: stdio.stdout }];
  if (stdio.stderr !== undefined) outputs.push({ stream: streams.stderr as 1, fd: stdio.stderr });
  const pumps = outputs.map(({ stream, fd }) => {
    const pump = new OutputPump(fd, (bytes) => forward(connection, stream, bytes));
    void pump.done.then(() => connection.sendEnd(stream));
    return pump;
  });
  void exited.then(async ({ exitCode }) => {
    running = false;
    input?.close();
    for (const pump of pumps) pump.processEnded();
    await Promise.all(pumps.map((pump) => pump.done));
    connection.sendMessage({ type: "exit", exitCode });
    connection.end();
  });
}

/**
 * Waits for room, so that at most one window of bytes is under way. After the connection is lost, bytes are dropped.
 */
async function forward(connection: Connection, stream: number, bytes: Uint8Array): Promise<void> {
  if (connection.closed) return;
  try {
    void connection.send(stream, bytes).catch(() => undefined);
    await connection.room(stream);
  } catch {
    return;
  }
}

const filesMaxWanted = 1048576;
const deviceAttributes = MOUNT_ATTR.NOSUID | MOUNT_ATTR.NOEXEC;
const propagations = { private: MS.PRIVATE, hostToContainer: MS.SLAVE, bidirectional: MS.SHARED } as const;

let held: ReadonlySet<Capability> | undefined;

function isHeld(capability: Capability): boolean {
  const mask = /^CapPrm:\s*([0-9a-f]+)$/m;
  held ??= new Set(parseCapabilityMask(mask.exec(readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0"));
  return held.has(capability);
}

/** All devices of the host, for privileged containers. */
function hostDevices(): readonly DeviceNode[] {
  const left = new Set(["pts", "shm", "mqueue", "fd", "ptmx", "console"]);
  const found: DeviceNode[] = [];
  const visit = (directory: string) => {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const path = join(directory, entry.name);
      if (directory === "/dev" && left.has(entry.name)) continue;
      if (entry.isDirectory()) visit(path);
      else if (entry.isCharacterDevice() || entry.isBlockDevice()) {
        const { mode, rdev } = statSync(path);
        found.push({ path, mode, device: rdev });
      }
    }
  };
  visit("/dev");
  return found;
}

function givenDevice(
  { hostPath, containerPath, mode = 0o666, uid, gid }: DeviceMapping,
  user: { readonly uid: number; readonly gid: number },
): DeviceNode {
  const { mode: type, rdev } = statSync(hostPath);
  if (rdev === 0) throw new RuntimeError("StartFailed", `${hostPath} is no device`);
  const owner = { uid: uid ?? user.uid, gid: gid ?? user.gid };
  return { path: containerPath, hostPath, mode: (type & constants.S_IFMT) | mode, device: rdev, owner };
}

function asStartFailed(error: unknown): RuntimeError {
  if (error instanceof RuntimeError) return error;
  return new RuntimeError("StartFailed", error instanceof Error ? error.message : String(error), error);
}

/** The exit codes of a shell: 127 for a missing command, 126 for one that cannot be executed. */
function exitCodeOfFailure({ cause }: RuntimeError): number {
  const code = (cause as { readonly code?: string } | undefined)?.code;
  if (code === "ENOENT") return 127;
  return code === "EACCES" || code === "ENOEXEC" || code === "EISDIR" ? 126 : 128;
}

function cloneSource({ hostPath, isResolved }: Mount, attributes: MountAttributes): number {
  if (isResolved !== true) return cloneMountTree(hostPath, attributes);
  const source = openWithoutSymlinks(hostPath);
  try {
    return cloneMountTree(source, attributes);
  } finally {
    closeSync(source);
  }
}
