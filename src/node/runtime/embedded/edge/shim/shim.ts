/**
 * The shim: one detached process per sandbox. Edge file.
 *
 * It holds the sandbox's namespaces simply by living in them, is the parent of its containers, writes their logs and
 * exit records, and serves a unix socket. It outlives the agent; an agent that comes back connects again. It loads
 * little and decides nothing that the kubelet should.
 */
import { closeSync, mkdirSync, openSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { dirname, join } from "node:path";
import { formatLogTime } from "../../../logs/cri-log-format.ts";
import {
  architecture,
  kill,
  ownerOfNamespace,
  processControl,
  setHostname,
  setOutOfMemoryScore,
} from "../../../../../lib/linux/edge/index.ts";
import { CLONE, PR, signals } from "../../../../../lib/linux/index.ts";
import { prepareSpawn } from "./spawn.ts";
import { RuntimeError } from "../../../types.ts";
import { detectCgroups } from "../cgroup.ts";
import { type Connection, listenShim } from "../connection.ts";
import { serveDial } from "./dial.ts";
import { Fence } from "./fence.ts";
import { readJson, StateFiles } from "../files.ts";
import { pauseProgram } from "../../../pause-program.ts";
import { planHolder } from "../../plan.ts";
import type { UserNamespace } from "../../user-namespace.ts";
import type { ShimAnswer, ShimRequest, StateEvent } from "../../protocol.ts";
import { ShimContainer, type ShimContext } from "./shim-container.ts";
import { ChildTable } from "./shim-process.ts";
import {
  type ContainerRecord,
  containerRecordPath,
  type ContainerState,
  containerStatePath,
  sandboxPath,
  type SandboxRecord,
  sandboxRecordPath,
  type ShimConfig,
  shimSocketPath,
} from "../../records.ts";

/** Entry point: `shim <path of shim.json>`. Writes one message to stdout: that it serves, or why it cannot. */
export async function runShim(argv: readonly string[]): Promise<void> {
  let shim: Shim | undefined;
  try {
    shim = await serve(argv[0] ?? "");
    greet({ type: "ok" });
  } catch (error) {
    // The agent that wanted this sandbox may have ended. The next agent does not use a sandbox without a record.
    shim?.abandon();
    tryToGreet(asAnswer(error));
    process.exit(1);
  }
}

async function serve(configPath: string): Promise<Shim> {
  const config = readJson<ShimConfig>(configPath);
  const sandbox = config && readJson<SandboxRecord>(sandboxRecordPath(config, config.sandboxId));
  if (!config || !sandbox) throw new Error(`no sandbox at ${configPath}`);
  process.chdir("/");
  const cgroups = detectCgroups();
  processControl(PR.SET_CHILD_SUBREAPER, 1);
  // Children inherit this until their execve: processes of a container cannot read the shim's memory through them.
  processControl(PR.SET_DUMPABLE, 0);
  setOutOfMemoryScore(-998);
  // A failure that concerns one container must not end the others of its pod.
  for (const event of ["uncaughtException", "unhandledRejection"] as const) {
    process.on(event, (error: unknown) =>
      warn(error instanceof Error ? (error.stack ?? error.message) : String(error)),
    );
  }
  // A service manager that ends the agent's group must not end pods.
  for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) process.on(signal, () => undefined);
  prepareNamespaces(sandbox);
  prepareSpawn();
  const children = new ChildTable();
  const users = openUserNamespace(sandbox);
  const sharesProcesses = sandbox.config.shareProcessNamespace && !sandbox.config.hostPid;
  const holder = sharesProcesses ? await startHolder(children, config, users) : undefined;
  const shim = new Shim({ config, sandbox, children, cgroups, users }, holder);
  shim.listen();
  return shim;
}

/** Hostname and sysctls are written here, in the namespaces that they belong to. */
function prepareNamespaces({ config }: SandboxRecord): void {
  if (!config.hostNetwork) {
    setHostname(config.hostname);
    // As other runtimes do: in a pod's own network, ports below 1024 need no privilege.
    writeSysctl("net.ipv4.ip_unprivileged_port_start", "0");
    writeSysctl("net.ipv4.ping_group_range", "0 2147483647");
  }
  for (const [name, value] of Object.entries(config.sysctls)) writeSysctl(name, value);
}

function writeSysctl(name: string, value: string): void {
  try {
    writeFileSync(join("/proc/sys", ...name.split(name.includes("/") ? "/" : ".")), value);
  } catch (error) {
    throw new RuntimeError("CreateFailed", `sysctl ${name}=${value}: ${(error as Error).message}`, error);
  }
}

/** The shim stays outside of it. Its network namespace belongs to it. */
function openUserNamespace({ hostId }: SandboxRecord): UserNamespace | undefined {
  if (hostId === undefined) return undefined;
  const network = openSync("/proc/self/ns/net", "r");
  const namespace = ownerOfNamespace(network);
  closeSync(network);
  return { namespace, hostId };
}

async function startHolder(
  children: ChildTable,
  config: ShimConfig,
  users: UserNamespace | undefined,
): Promise<number> {
  const path = join(sandboxPath(config, config.sandboxId), "pause");
  writeFileSync(path, pauseProgram(architecture()), { mode: 0o755 });
  const program = openSync(path, "r");
  const steps = () => planHolder({ program, users });
  const { pid } = await children.start({ cloneFlags: users ? 0 : CLONE.NEWPID, steps }, path);
  closeSync(program);
  return pid;
}

class Shim {
  readonly #context: ShimContext;
  readonly #containers = new Map<string, ShimContainer>();
  readonly #watchers = new Set<Connection>();
  readonly #fence = new Fence(() => {
    for (const container of this.#containers.values()) container.kill("Fenced");
  });
  readonly #holder: number | undefined;
  #shutdown: Promise<void> | undefined;

  constructor(
    parts: Pick<ShimContext, "config" | "sandbox" | "children" | "cgroups" | "users">,
    holder: number | undefined,
  ) {
    this.#holder = holder;
    this.#context = {
      ...parts,
      pidNamespace: holder === undefined ? undefined : openSync(`/proc/${holder}/ns/pid`, "r"),
      now: () => Date.now() + (performance.now() % 1),
      pidOf: (containerId) => this.#containers.get(containerId)?.state.pid || undefined,
      formatTime: formatLogTime,
      mayRun: () => !parts.sandbox.config.isFenced || this.#fence.isUp,
      changed: (container) => {
        for (const watcher of this.#watchers) watcher.sendMessage(stateEvent(container));
      },
      stateFiles: new StateFiles(warn),
    };
  }

  listen(): void {
    const { config } = this.#context;
    const path = shimSocketPath(config, config.sandboxId);
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    rmSync(path, { force: true });
    listenShim(path, (connection) => {
      connection.handle({
        message: (message) => void this.#serve(connection, message as ShimRequest),
      });
    });
  }

  /** Ends the shim after a failed start. No container exists yet. */
  abandon(): void {
    const { config } = this.#context;
    rmSync(shimSocketPath(config, config.sandboxId), { force: true });
    if (this.#holder !== undefined) kill(this.#holder, signals.SIGKILL);
  }

  async #serve(connection: Connection, request: ShimRequest): Promise<void> {
    try {
      await this.#answer(connection, request);
    } catch (error) {
      connection.sendMessage(asAnswer(error));
      connection.end();
    }
  }

  async #answer(connection: Connection, request: ShimRequest): Promise<void> {
    const done = () => {
      connection.sendMessage({ type: "ok" } satisfies ShimAnswer);
      connection.end();
    };
    switch (request.type) {
      case "watch":
        this.#watchers.add(connection);
        connection.handle({ close: () => this.#watchers.delete(connection) });
        for (const container of this.#containers.values()) connection.sendMessage(stateEvent(container));
        return;
      case "start":
        await this.#find(request.containerId).start();
        return done();
      case "stop":
        this.#find(request.containerId).stop(request.graceMs);
        return done();
      case "exec":
        return this.#find(request.containerId).exec(connection, request);
      case "attach":
        return this.#find(request.containerId).attach(connection, request);
      case "dial":
        return serveDial(connection, request.port);
      case "fence":
        this.#fence.extend(request.untilMs);
        return done();
      case "forget":
        this.#containers.delete(request.containerId);
        return done();
      case "shutdown":
        this.#shutdown ??= this.#endAll();
        await this.#shutdown;
        connection.handle({ close: () => process.exit(0) });
        return done();
    }
  }

  #find(containerId: string): ShimContainer {
    const known = this.#containers.get(containerId);
    if (known) return known;
    const { config } = this.#context;
    const record = readJson<ContainerRecord>(containerRecordPath(config, containerId));
    if (!record || this.#shutdown) throw new RuntimeError("NotFound", `container ${containerId} not found`);
    const state = readJson<ContainerState>(containerStatePath(config, containerId));
    const container = new ShimContainer(this.#context, record, state);
    this.#containers.set(containerId, container);
    return container;
  }

  async #endAll(): Promise<void> {
    const live = [...this.#containers.values()].filter((container) => container.state.state === "running");
    for (const container of live) container.kill();
    await Promise.all(live.map((container) => container.exited));
    if (this.#holder !== undefined) kill(this.#holder, signals.SIGKILL);
  }
}

function stateEvent(container: ShimContainer): StateEvent {
  return { type: "state", containerId: container.record.id, state: container.state };
}

/** Goes to shim.log, which may be on a full disk. */
function warn(message: string): void {
  try {
    writeSync(2, `${new Date().toISOString()} ${message}\n`);
  } catch {
    // The warning is lost.
  }
}

function greet(answer: ShimAnswer): void {
  writeSync(1, JSON.stringify(answer));
  // The agent reads to the end of this pipe; the number must not be reused for something else.
  closeSync(1);
  openSync("/dev/null", "w");
}

function tryToGreet(answer: ShimAnswer): void {
  try {
    greet(answer);
  } catch {
    // The agent has closed the pipe.
  }
}

function asAnswer(error: unknown): ShimAnswer {
  if (error instanceof RuntimeError) return { type: "error", errorType: error.type, message: error.message };
  const message = error instanceof Error ? error.message : String(error);
  return { type: "error", errorType: "CreateFailed", message };
}
