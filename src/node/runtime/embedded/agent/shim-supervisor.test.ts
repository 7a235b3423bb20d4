/** All pods on a node share one shim. No pod may depend on the shim staying up, or on how another pod uses it. */
import { afterAll, beforeAll, describe, expect, spyOn, test } from "bun:test";
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import {
  collectLog,
  containerConfig,
  containerStatus,
  RuntimeTestContext,
  collectProcessOutput,
  followLogUntil,
  expectRuntimeError,
  untilExited,
  startBeforeFence,
} from "#test/conformance/runtime/contract.ts";
import {
  createEmbeddedHarness,
  type EmbeddedHarness,
  testAgentCommand,
  testImage,
} from "#test/conformance/runtime/embedded-harness.ts";
import { containersSkipReason } from "#test/conformance/runtime/packages.ts";
import { until } from "#test/support/eventually.ts";
import { cannotRun, type SkipReason } from "#test/support/skip.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { identifyProcess, isProcessAlive, mount, type ProcessIdentity, signalProcess, unmount } from "#lib/linux/io.ts";
import { signals } from "#lib/linux/index.ts";
import { readJsonFile } from "#lib/base/io.ts";
import type { Runtime } from "../../index.ts";
import {
  type ContainerState,
  containerStatePath,
  controlSocketPath,
  monitorRecordPath,
  type RuntimePaths,
  pauseRecordPath,
  shimLogPath,
  shimRecordPath,
  shimSocketPath,
} from "../records.ts";
import { writeJson } from "../files.ts";
import { defaultRunDirectory } from "./embedded-runtime.ts";
import { ShimSupervisor } from "./shim-supervisor.ts";

const canRun = !cannotRun(containersSkipReason());
let embedded: EmbeddedHarness;
let paths: RuntimePaths;

beforeAll(async () => {
  if (!canRun) return;
  embedded = await createEmbeddedHarness();
  paths = { directory: embedded.directory, runDirectory: defaultRunDirectory(embedded.directory) };
});

afterAll(() => embedded?.dispose());

function check(title: string, body: (context: RuntimeTestContext) => Promise<void>, skipReason?: SkipReason): void {
  test.skipIf(!canRun || cannotRun(skipReason))(title, async () => {
    const context = new RuntimeTestContext({ ...embedded, image: testImage });
    await body(context).finally(() => context.dispose());
    expect(readFileSync(shimLogPath(paths), "utf8")).toBe("");
    await until(() => processesOfPods() === "");
    const hierarchies = ["", ...readdirSync("/sys/fs/cgroup")].map((name) => join("/sys/fs/cgroup", name));
    expect(hierarchies.filter((path) => existsSync(join(path, embedded.cgroupRoot)))).toEqual([]);
  });
}

const shim = () => readJsonFile<ProcessIdentity>(shimRecordPath(paths))!;
const pidOf = (containerId: string) => readJsonFile<ContainerState>(containerStatePath(paths, containerId))!.pid;
const processesOfPods = () =>
  Bun.spawnSync(["pgrep", "-f", `${paths.directory}/(containers|sandboxes)/`]).stdout.toString();

async function kill(identity: ProcessIdentity | undefined): Promise<void> {
  signalProcess(identity);
  await until(() => !isProcessAlive(identity));
}

/** Runs `body` while neither an agent nor a shim is running. */
async function unattended(runtime: Runtime, body: () => Promise<void>): Promise<void> {
  await runtime.close();
  await kill(shim());
  await body().finally(() => runtime.start());
}

async function type(runtime: Runtime, containerId: string, text: string, tty = false): Promise<void> {
  const session = await runtime.attach(containerId, { stdin: true, tty });
  await session.writeStdin(Buffer.from(text));
  session.close();
}

describe("when the shim is killed", () => {
  for (const [name, change] of Object.entries({
    "a container": {},
    "a container that shares processes": { shareProcessNamespace: true },
    "a container with users of its own": { hostUsers: false },
  })) {
    check(`${name} keeps its process, input, log, sessions and exit code`, async ({ runtime, sandbox, run }) => {
      const { id, config } = await sandbox(change);
      const script = "echo before; read line; echo $line; echo error >&2; read line; exit 7";
      const { containerId } = await run({ command: ["sh", "-c", script], stdin: true }, id);
      await followLogUntil(runtime, containerId, (text) => text.includes("before"));
      const before = await containerStatus(runtime, containerId);
      await kill(shim());
      await type(runtime, containerId, "after\n");
      const session = await runtime.exec(containerId, { command: ["hostname"], tty: false, stdin: false });
      expect((await collectProcessOutput(session)).stdout).toBe(`${config.hostname}\n`);
      expect(await containerStatus(runtime, containerId)).toEqual(before);
      await type(runtime, containerId, "end\n");
      expect(await untilExited(runtime, containerId)).toMatchObject({ exitCode: 7, reason: "Error" });
      const log = await collectLog(runtime.readLog(containerId, { follow: false }));
      expect(log.trim().split("\n").sort()).toEqual(["after", "before", "error"]);
      await run({ name: "next", command: ["true"] }, id);
    });
  }

  check("a container's terminal stays open", async ({ runtime, run }) => {
    const { containerId } = await run({ command: ["sh", "-c", "read code; exit $code"], stdin: true, tty: true });
    await kill(shim());
    await type(runtime, containerId, "9\n", true);
    expect((await untilExited(runtime, containerId)).exitCode).toBe(9);
  });

  check("an in-progress stop still terminates the container", async ({ runtime, run }) => {
    const script = "trap 'echo ignored' TERM; echo ready; while :; do sleep 1000 & wait; done";
    const { containerId } = await run({ command: ["sh", "-c", script] });
    await followLogUntil(runtime, containerId, (text) => text.includes("ready"));
    const stopping = runtime.stopContainer(containerId, 2);
    await followLogUntil(runtime, containerId, (text) => text.includes("ignored"));
    await kill(shim());
    await stopping;
    expect((await containerStatus(runtime, containerId)).exitCode).toBe(137);
  });

  check("a partially started container is killed, and not started twice", async (context) => {
    const { runtime, sandbox, harness } = context;
    const [reached, open] = ["reached", "open"].map((name) => join(paths.directory, name)) as [string, string];
    const hook = { path: "/bin/sh", args: ["sh", "-c", `touch ${reached}; until [ -e ${open} ]; do sleep 0.02; done`] };
    const config = containerConfig(harness, "main", { hooks: [{ ...hook, env: [] }] });
    const containerId = await runtime.createContainer((await sandbox()).id, config);
    const starting = runtime.startContainer(containerId);
    await until(() => existsSync(reached));
    await kill(shim());
    await starting.finally(() => Bun.write(open, ""));
    expect(await containerStatus(runtime, containerId)).toMatchObject({ state: "exited", reason: "Unknown" });
  });

  check("at an arbitrary time, pods still start and stop without leaks", async ({ runtime, sandbox, run }) => {
    let isDone = false;
    const podCounts = [0, 0, 0, 0];
    const live = async (index: number) => {
      const { id } = await sandbox({ hostUsers: index % 2 === 0, shareProcessNamespace: index % 3 === 0 });
      const { containerId } = await run({ command: ["sh", "-c", "exit 5"] }, id);
      expect([5, 255]).toContain((await untilExited(runtime, containerId)).exitCode);
      await runtime.removeSandbox(id);
    };
    const lives = podCounts.map(async (_, index) => {
      for (; !isDone; podCounts[index]!++) await live(index + 5 * (podCounts[index]! + 1));
    });
    // Each shim survives one more change than the previous one, so that the kills hit different steps.
    for (let changes = 1; changes <= 10; changes++) {
      let seen = 0;
      const unsubscribe = runtime.onChange(() => {
        if (++seen === changes) signalProcess(shim());
      });
      await Promise.race([until(() => seen >= changes), ...lives]);
      unsubscribe();
      // A request gives up on shims that keep exiting, so none may see more than two kills.
      if (changes % 2 === 1) continue;
      const before = [...podCounts];
      await Promise.race([until(() => podCounts.every((count, index) => count > before[index]!)), ...lives]);
    }
    isDone = true;
    await Promise.all(lives);
    expect(readdirSync(paths.runDirectory).filter((name) => /\.(sock|shm)$/.test(name))).toEqual([]);
  });
});

describe("while the agent and shim are down", () => {
  check("a container's final output and exit status are preserved", async ({ runtime, run }) => {
    const script = "trap 'echo last words; exit 21' TERM; echo ready; sleep 1000 & wait";
    const { containerId } = await run({ command: ["sh", "-c", script] });
    await followLogUntil(runtime, containerId, (text) => text.includes("ready"));
    const process = identifyProcess(pidOf(containerId));
    await unattended(runtime, async () => {
      signalProcess(process, signals.SIGTERM);
      await until(() => !isProcessAlive(process));
    });
    expect(await untilExited(runtime, containerId)).toMatchObject({ exitCode: 21, reason: "Error" });
    expect(await collectLog(runtime.readLog(containerId, { follow: false }))).toBe("ready\nlast words\n");
  });

  check("a sandbox's containers are killed when its pause process exits", async ({ runtime, run }) => {
    const { id, containerId } = await run();
    const process = identifyProcess(pidOf(containerId));
    await unattended(runtime, async () => {
      await kill(readJsonFile(pauseRecordPath(paths, id)));
      await until(() => !isProcessAlive(process));
    });
    expect(await untilExited(runtime, containerId)).toMatchObject({ exitCode: 255, reason: "Unknown" });
    expect((await runtime.listSandboxes()).map(({ state }) => state)).toEqual(["notReady"]);
    await runtime.removeContainer(containerId);
  });

  check("a pod's containers are killed at its fencing deadline", async ({ runtime, sandbox, run }) => {
    const { id } = await sandbox({ isFenced: true });
    const { containerId, process } = await startBeforeFence(runtime, id, async (attempt) => {
      const started = await run({ command: ["sleep", "1000"], attempt }, id);
      const identity = identifyProcess(pidOf(started.containerId));
      if (!identity) throw new Error("the container has ended already");
      return { containerId: started.containerId, process: identity };
    });
    await unattended(runtime, () => until(() => !isProcessAlive(process)));
    expect(await untilExited(runtime, containerId)).toMatchObject({ exitCode: 137, reason: "Fenced" });
  });
});

describe("fault isolation between pods", () => {
  check("killing the pause process stops its sandbox, and is reported", async ({ runtime, run }) => {
    const victim = await run();
    const other = await run();
    await kill(readJsonFile(pauseRecordPath(paths, victim.id)));
    expect((await untilExited(runtime, victim.containerId)).exitCode).toBe(137);
    await until(async () => (await runtime.listSandboxes()).find(({ id }) => id === victim.id)?.state === "notReady");
    expect((await containerStatus(runtime, other.containerId)).state).toBe("running");
  });

  check("killing a monitor stops only its container", async ({ runtime, run }) => {
    const { id, containerId } = await run();
    const other = await run({ name: "other" }, id);
    const process = identifyProcess(pidOf(containerId));
    await kill(readJsonFile(monitorRecordPath(paths, containerId)));
    expect(await untilExited(runtime, containerId)).toMatchObject({ exitCode: 255, reason: "Unknown" });
    await until(() => !isProcessAlive(process));
    expect((await containerStatus(runtime, other.containerId)).state).toBe("running");
  });

  check("cgroups that a privileged container created are removed with it", async ({ output }) => {
    const script = "cd /sys/fs/cgroup; cd pids 2>/dev/null; mkdir -p own/inner && echo made";
    expect(await output({ command: ["sh", "-c", script], security: { privileged: true } })).toBe("made\n");
  });

  check("while pods flood their logs, another pod starts and its output is logged", async ({ run, output }) => {
    for (let index = 0; index < 3; index++) await run({ command: ["yes"] });
    expect(await output({ command: ["echo", "heard"] })).toBe("heard\n");
  });

  check(
    "a volume with an unresponsive server delays only its own container",
    async (context) => {
      const target = join(paths.directory, "silent");
      mkdirSync(target);
      const server = openSync("/dev/fuse", "r+");
      mount({ source: "silent", target, type: "fuse", data: `fd=${server},rootmode=40000,user_id=0,group_id=0` });
      try {
        const { id } = await context.sandbox();
        const mounts = [{ hostPath: target, containerPath: "/v", readOnly: false, propagation: "private" as const }];
        const starting = expectRuntimeError(context.run({ mounts }, id));
        expect(await context.output({ command: ["echo", "heard"] })).toBe("heard\n");
        await context.runtime.stopSandbox(id);
        expect((await starting).type).toBe("StartFailed");
      } finally {
        closeSync(server);
        unmount(target);
      }
    },
    !existsSync("/dev/fuse") && "this machine has no /dev/fuse",
  );

  check("a container with a /dev of its own cannot block the shim with a FIFO", async ({ runtime, run }) => {
    const hostPath = mkdtempSync(join(paths.directory, "dev"));
    Bun.spawnSync(["mkfifo", join(hostPath, "pts")]);
    const mounts = [{ hostPath, containerPath: "/dev", readOnly: false, propagation: "private" as const }];
    const { containerId } = await run({ command: ["sleep", "1000"], mounts, security: { maskedPaths: [] } });
    const error = await expectRuntimeError(runtime.exec(containerId, { command: ["true"], tty: true, stdin: false }));
    expect(error.message).toContain("/dev/pts in the container is not devpts");
  });

  check("a process orphaned by a closed exec session leaks no shim file descriptors", async ({ runtime, run }) => {
    const { containerId } = await run();
    const exec = (script: string) =>
      runtime.exec(containerId, { command: ["sh", "-c", script], tty: false, stdin: false });
    const session = await exec("setsid sh -c 'echo $$ > /tmp/pid; while echo more; do sleep 0.02; done' & wait");
    await session.stdout.getReader().read();
    session.close();
    const hasEnded = "while grep -qs '^State:.[RSD]' /proc/$(cat /tmp/pid)/status; do sleep 0.02; done";
    expect((await collectProcessOutput(await exec(hasEnded))).exitCode).toBe(0);
  });

  check("a starting process holds no file descriptors from another pod", async ({ runtime, run }) => {
    const other = await run();
    const pipe = `ls -l /proc/${pidOf(other.containerId)}/fd/1 | sed 's/.*pipe:.//; s/.$//'`;
    const own = 'sed "s/.*\\"pid\\":\\([0-9]*\\).*/\\1/"';
    const script = `files=$(ls -l /proc/$(${own})/fd) && ! echo "$files" | grep -e socket: -e "pipe:.$(${pipe})]"`;
    const { containerId } = await run({ hooks: [{ path: "/bin/sh", args: ["sh", "-c", script], env: [] }] });
    expect((await containerStatus(runtime, containerId)).state).toBe("running");
  });
});

describe("the shim is replaced, and containers keep running,", () => {
  async function expectReplaced({ runtime, run }: RuntimeTestContext, replace: (sandboxId: string) => Promise<void>) {
    const { id, containerId } = await run({
      command: ["sh", "-c", "printf half; read line; echo ' line'"],
      stdin: true,
    });
    const before = shim();
    await replace(id);
    await type(runtime, containerId, "\n");
    expect((await untilExited(runtime, containerId)).exitCode).toBe(0);
    expect(isProcessAlive(before)).toBe(false);
    return containerId;
  }

  check("when an agent with another binary starts", async (context) => {
    const containerId = await expectReplaced(context, async () => {
      await context.runtime.close();
      writeJson(shimRecordPath(paths), { ...shim(), origin: "another binary" });
      await context.runtime.start();
    });
    expect(await collectLog(context.runtime.readLog(containerId, { follow: false }))).toEndWith(" line\n");
  });

  check("when the shim is unresponsive", async (context) => {
    await expectReplaced(context, async () => {
      const stopped = shim();
      signalProcess(stopped, signals.SIGSTOP);
      const supervisor = new ShimSupervisor(paths, testAgentCommand);
      await until(() => supervisor.check());
      await until(() => !isProcessAlive(stopped));
    });
  });

  check("but not for an agent with the same binary, or for a deleted socket", async ({ runtime, run }) => {
    const { id } = await run();
    const before = shim();
    await runtime.close();
    rmSync(shimSocketPath(paths, id));
    await runtime.start();
    await run({ name: "next" }, id);
    expect(shim()).toEqual(before);
  });
});

test("a shim that exits before it is recorded leaves no record without a PID", async () => {
  const directory = testDirectory();
  const supervisor = new ShimSupervisor({ directory, runDirectory: directory }, ["/bin/false"]);
  const { spawn } = Bun;
  using _ = spyOn(Bun, "spawn").mockImplementation(((...parameters: Parameters<typeof spawn>) => {
    const child = spawn(...parameters);
    while (identifyProcess(child.pid)) Bun.sleepSync(1);
    return child;
  }) as typeof spawn);
  await expect(supervisor.call({ type: "ping" })).rejects.toThrow("the shim keeps exiting");
});

test("a request is sent to five shims, even if each takes a while to exit", async () => {
  const directory = testDirectory();
  const own = { directory, runDirectory: directory };
  const script = `
    const server = Bun.listen({ unix: ${JSON.stringify(controlSocketPath(own))}, socket: { data() {
      console.error("dropped");
      server.stop(true);
      setTimeout(process.exit, 100);
    } } });`;
  const supervisor = new ShimSupervisor(own, [process.execPath, "-e", script]);
  await expect(supervisor.call({ type: "ping" })).rejects.toThrow("the shim keeps exiting");
  expect(readFileSync(shimLogPath(own), "utf8")).toBe("dropped\n".repeat(5));
});
