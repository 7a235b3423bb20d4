/**
 * The contract that every runtime driver must satisfy. A driver's test file calls `runtimeContract` with a factory.
 * Drivers that only simulate processes skip the second half.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  type ContainerConfig,
  type ContainerSecurity,
  type ContainerStatus,
  type LogRecord,
  type ProcessSession,
  type Runtime,
  RuntimeError,
  type SandboxConfig,
} from "#node/runtime/index.ts";
import { type DefineContractTest, checkPodFeatures } from "./pod-features.ts";
import { cannotRun, type SkipReason } from "../../support/skip.ts";

export interface RuntimeHarness {
  readonly runtime: Runtime;
  /** An image that is already present. It must contain busybox if the runtime runs real processes. */
  readonly image: string;
  /** A host directory for logs and mounts. */
  readonly directory: string;
  /** Returns a new runtime on the same state, as if the agent had been killed. Undefined if no state survives. */
  restart?(): Promise<Runtime>;
  dispose(): Promise<void>;
}

let sandboxCount = 0;

export function sandboxConfig(harness: RuntimeHarness, change: Partial<SandboxConfig> = {}): SandboxConfig {
  const podUid = `uid-${process.pid}-${++sandboxCount}`;
  return {
    podNamespace: "default",
    podName: `pod-${sandboxCount}`,
    podUid,
    attempt: 0,
    hostname: `pod-${sandboxCount}`,
    dns: { servers: ["192.0.2.53"], searches: ["default.svc.cluster.local"], options: ["ndots:5"] },
    portMappings: [],
    labels: { app: "contract" },
    annotations: { note: "kept" },
    hostNetwork: false,
    hostPid: false,
    hostIpc: false,
    hostUsers: true,
    shareProcessNamespace: false,
    cgroupParent: `kubepods/pod${podUid}`,
    pidsLimit: 0,
    sysctls: {},
    isFenced: false,
    logDirectory: join(harness.directory, "logs", podUid),
    ...change,
  };
}

export interface ContainerOverrides extends Partial<Omit<ContainerConfig, "security">> {
  readonly security?: Partial<ContainerSecurity>;
}

export function containerConfig(
  harness: RuntimeHarness,
  name: string,
  change: ContainerOverrides = {},
): ContainerConfig {
  const { security, ...rest } = change;
  return {
    name,
    attempt: 0,
    image: harness.image,
    command: ["sleep", "1000"],
    args: [],
    workingDirectory: "",
    env: [],
    mounts: [],
    labels: { container: name },
    annotations: {},
    resources: {
      cpuShares: 128,
      cpuQuotaUs: 0,
      cpuPeriodUs: 100_000,
      memoryLimitBytes: 0,
      oomScoreAdj: 1000,
      pidsLimit: 0,
    },
    stdin: false,
    stdinOnce: false,
    tty: false,
    logPath: `${name}/0.log`,
    ...rest,
    security: {
      privileged: false,
      allowPrivilegeEscalation: true,
      readOnlyRootFilesystem: false,
      supplementalGroups: [],
      addCapabilities: [],
      dropCapabilities: [],
      seccomp: "runtimeDefault",
      maskedPaths: ["/proc/kcore", "/proc/keys", "/proc/timer_list", "/proc/acpi", "/sys/firmware"],
      readonlyPaths: ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"],
      ...security,
    },
  };
}

export async function containerStatus(runtime: Runtime, id: string): Promise<ContainerStatus> {
  const found = (await runtime.listContainers()).find((container) => container.id === id);
  if (!found) throw new Error(`container ${id} is not listed`);
  return found;
}

/** Waits for a condition, which is rechecked whenever the runtime reports a change. */
export async function until<T>(runtime: Runtime, look: () => Promise<T | undefined>): Promise<T> {
  let wake: () => void = () => undefined;
  const unsubscribe = runtime.onChange(() => wake());
  try {
    for (;;) {
      const changed = new Promise<void>((resolve) => (wake = resolve));
      const value = await look();
      if (value !== undefined) return value;
      await changed;
    }
  } finally {
    unsubscribe();
  }
}

export function untilExited(runtime: Runtime, id: string): Promise<ContainerStatus> {
  return until(runtime, async () => {
    const status = await containerStatus(runtime, id);
    return status.state === "exited" ? status : undefined;
  });
}

export async function collectLog(log: AsyncIterable<LogRecord>): Promise<string> {
  let text = "";
  for await (const { content, partial } of log) text += Buffer.from(content).toString() + (partial ? "" : "\n");
  return text;
}

export async function collectProcessOutput(session: ProcessSession) {
  const [stdout, stderr, exitCode] = await Promise.all([
    new Response(session.stdout).text(),
    new Response(session.stderr).text(),
    session.exited,
  ]);
  return { stdout, stderr, exitCode };
}

export async function expectRuntimeError(promise: Promise<unknown>): Promise<RuntimeError> {
  const error = await promise.then(
    () => undefined,
    (reason: unknown) => reason,
  );
  expect(error).toBeInstanceOf(RuntimeError);
  return error as RuntimeError;
}

export interface ContractOptions {
  /** Whether containers are real processes. If not, the checks that need them are skipped. */
  readonly processes: boolean;
  /** Why the runtime cannot run here. */
  readonly skipReason?: SkipReason;
  /** Titles of checks that the runtime is known to fail. They are not run. */
  readonly gaps?: readonly string[];
  /** Additional checks for this runtime. */
  readonly moreChecks?: (check: DefineContractTest) => void;
}

/** One line in the KUBUN_CONTRACT_REPORT file. `scripts/runtime-table.ts` generates the table in the docs from it. */
export interface ContractOutcome {
  readonly runtime: string;
  readonly title: string;
  readonly isSupported: boolean;
}

export function runtimeContract(
  name: string,
  { processes, skipReason, gaps = [], moreChecks }: ContractOptions,
  createHarness: () => Promise<RuntimeHarness>,
): void {
  describe(`runtime contract: ${name}`, () => {
    let harness: RuntimeHarness | undefined;

    beforeAll(async () => {
      if (!skipReason) harness = await createHarness();
    });

    afterAll(async () => {
      await harness?.dispose();
    });

    /** Defines a test with its own sandbox. `real` tests need real processes. */
    function check(title: string, kind: "any" | "real", body: (context: RuntimeTestContext) => Promise<void>): void {
      if (kind === "real" && !processes) return;
      test.skipIf(cannotRun(skipReason))(title, async () => {
        const context = new RuntimeTestContext(harness!);
        try {
          if (gaps.includes(title)) context.lacks();
          else await body(context);
          await report(context, title);
        } finally {
          await context.dispose();
        }
      });
    }

    check("a sandbox is listed with its configuration, until it is removed", "any", async ({ runtime, sandbox }) => {
      const { id, config } = await sandbox();
      const { createdAtMs, ips, ...listed } = (await runtime.listSandboxes()).find((entry) => entry.id === id)!;
      expect(listed).toEqual({
        id,
        podNamespace: config.podNamespace,
        podName: config.podName,
        podUid: config.podUid,
        attempt: 0,
        state: "ready",
        labels: { app: "contract" },
        annotations: { note: "kept" },
      });
      expect(createdAtMs).toBeGreaterThan(0);
      expect(ips.length).toBeGreaterThan(0);
      await runtime.stopSandbox(id);
      expect((await runtime.listSandboxes()).find((entry) => entry.id === id)?.state).toBe("notReady");
      await runtime.removeSandbox(id);
      expect((await runtime.listSandboxes()).some((entry) => entry.id === id)).toBe(false);
    });

    check(
      "making the same sandbox or container again gives the same id",
      "any",
      async ({ harness, runtime, sandbox }) => {
        const { id, config } = await sandbox();
        expect(await runtime.runSandbox(config)).toBe(id);
        const container = containerConfig(harness, "main");
        const containerId = await runtime.createContainer(id, container);
        expect(await runtime.createContainer(id, container)).toBe(containerId);
      },
    );

    check("a container goes from created to running to exited", "any", async ({ harness, runtime, sandbox }) => {
      const { id } = await sandbox();
      const containerId = await runtime.createContainer(id, containerConfig(harness, "main"));
      const created = await containerStatus(runtime, containerId);
      expect(created).toMatchObject({ sandboxId: id, name: "main", attempt: 0, state: "created", startedAtMs: 0 });
      expect(created.labels).toEqual({ container: "main" });
      await runtime.startContainer(containerId);
      await runtime.startContainer(containerId);
      const running = await containerStatus(runtime, containerId);
      expect(running).toMatchObject({ state: "running", image: harness.image, finishedAtMs: 0 });
      expect(running.startedAtMs).toBeGreaterThanOrEqual(running.createdAtMs);
      await runtime.stopContainer(containerId, 0);
      const exited = await containerStatus(runtime, containerId);
      expect(exited).toMatchObject({ state: "exited", exitCode: 137 });
      expect(exited.finishedAtMs).toBeGreaterThanOrEqual(exited.startedAtMs);
      await runtime.removeContainer(containerId);
      expect((await runtime.listContainers()).some((entry) => entry.id === containerId)).toBe(false);
    });

    check(
      "stopping a sandbox ends its containers; removing it forgets them",
      "any",
      async ({ harness, runtime, sandbox }) => {
        const { id } = await sandbox();
        const containerId = await runtime.createContainer(id, containerConfig(harness, "main"));
        await runtime.startContainer(containerId);
        await runtime.stopSandbox(id);
        expect((await containerStatus(runtime, containerId)).state).toBe("exited");
        await runtime.stopSandbox(id);
        await runtime.removeSandbox(id);
        expect((await runtime.listContainers()).some((entry) => entry.sandboxId === id)).toBe(false);
      },
    );

    check("containers in a fenced sandbox run only until the fence expires", "any", async (context) => {
      const { harness, runtime } = context;
      const made = await context.sandbox({ isFenced: true }).catch((error: unknown) => error);
      if (made instanceof RuntimeError) return context.lacks(made);
      const { id } = made as { readonly id: string };
      const start = async (attempt: number) => {
        const containerId = await runtime.createContainer(id, containerConfig(harness, "main", { attempt }));
        await runtime.startContainer(containerId);
        return containerId;
      };
      expect((await expectRuntimeError(start(0))).type).toBe("StartFailed");
      const started = await startBeforeFence(runtime, id, start);
      expect(await untilExited(runtime, started)).toMatchObject({ exitCode: 137, reason: "Fenced" });
      expect((await expectRuntimeError(start(99))).type).toBe("StartFailed");
    });

    check("unknown ids: stop and remove succeed, the rest says NotFound", "any", async ({ harness, runtime }) => {
      const unknown = "0".repeat(64);
      await runtime.stopSandbox(unknown);
      await runtime.removeSandbox(unknown);
      await runtime.stopContainer(unknown, 1);
      await runtime.removeContainer(unknown);
      const execOptions = { command: ["true"], tty: false, stdin: false };
      const failures = await Promise.all([
        expectRuntimeError(runtime.createContainer(unknown, containerConfig(harness, "main"))),
        expectRuntimeError(runtime.startContainer(unknown)),
        expectRuntimeError(runtime.exec(unknown, execOptions)),
        expectRuntimeError(runtime.attach(unknown, { stdin: false, tty: false })),
        expectRuntimeError(runtime.dial(unknown, 80)),
        expectRuntimeError(collectLog(runtime.readLog(unknown, { follow: false }))),
      ]);
      expect(failures.map((error) => error.type)).toEqual(Array(failures.length).fill("NotFound"));
    });

    check("images: status, list, and errors for bad and absent names", "any", async ({ harness, runtime, sandbox }) => {
      const status = await runtime.images.status(harness.image);
      expect(status?.id).toMatch(/^sha256:[0-9a-f]{64}$/);
      expect((await runtime.images.list()).map((image) => image.id)).toContain(status!.id);
      expect(await runtime.images.status("kubun.test/absent:1")).toBeUndefined();
      expect((await expectRuntimeError(runtime.images.pull("Not A Name", {}))).type).toBe("InvalidImageName");
      const { id } = await sandbox();
      const absent = containerConfig(harness, "main", { image: "kubun.test/absent:1" });
      expect((await expectRuntimeError(runtime.createContainer(id, absent))).type).toBe("ImageNotFound");
    });

    check("a container's exit is reported immediately", "real", async ({ runtime, run }) => {
      const { id, containerId } = await run({ command: ["sh", "-c", "exit 3"] });
      const seen: string[] = [];
      const unsubscribe = runtime.onChange((sandboxId) => seen.push(sandboxId));
      expect(await untilExited(runtime, containerId)).toMatchObject({ exitCode: 3, signal: 0, reason: "Error" });
      unsubscribe();
      expect(seen.every((sandboxId) => sandboxId === id)).toBe(true);
      const { containerId: fine } = await run({ name: "fine", command: ["true"] });
      expect(await untilExited(runtime, fine)).toMatchObject({ exitCode: 0, reason: "Completed" });
    });

    check("a container killed by a signal exits with 128 plus the signal number", "real", async ({ runtime, run }) => {
      const { containerId } = await run({ command: ["sh", "-c", "sh -c 'kill -9 $$'; exit $?"] });
      expect((await untilExited(runtime, containerId)).exitCode).toBe(137);
    });

    check("commands that cannot start are StartFailed, with the reason", "real", async ({ runtime, run }) => {
      const cases = [
        [["nosuch"], /exec: "nosuch": executable file not found in \$PATH/],
        [["/bin/nosuch"], /no such file or directory/],
        [["/etc/plain"], /permission denied/],
      ] as const;
      for (const [index, [command, message]] of cases.entries()) {
        const error = await expectRuntimeError(run({ name: `c${index}`, command: [...command] }));
        expect({ type: error.type, message: error.message }).toEqual({
          type: "StartFailed",
          message: expect.stringMatching(message),
        });
      }
      const states = (await runtime.listContainers()).filter(({ name }) => /^c\d$/.test(name));
      expect(states.map(({ state }) => state === "running")).not.toContain(true);
    });

    check("command, args, env and working directory are applied", "real", async ({ output }) => {
      const text = await output({
        command: ["sh", "-c", 'echo "$0 $1"; pwd; echo "$GREETING"; echo "$PATH" | grep -c /bin'],
        args: ["zero", "one two"],
        workingDirectory: "/home/app",
        env: [{ name: "GREETING", value: "hello world" }],
      });
      expect(text).toBe("zero one two\n/home/app\nhello world\n1\n");
    });

    check("a working directory that is missing is made", "real", async ({ output }) => {
      expect(await output({ command: ["pwd"], workingDirectory: "/data/deep" })).toBe("/data/deep\n");
    });

    check("hostname, resolv.conf and shared memory belong to the sandbox", "real", async ({ runtime, run, config }) => {
      const { id, containerId } = await run({
        name: "first",
        command: ["sh", "-c", "echo shared > /dev/shm/note; hostname; cat /etc/resolv.conf; sleep 1000"],
      });
      const lines = async () => {
        const text = await collectLog(runtime.readLog(containerId, { follow: false }));
        return text.trim().split("\n");
      };
      await followLogUntil(runtime, containerId, (text) => text.includes("options"));
      const [hostname, ...resolv] = await lines();
      expect(hostname).toBe(config(id).hostname);
      expect(resolv).toContain("nameserver 192.0.2.53");
      expect(resolv).toContain("search default.svc.cluster.local");
      expect(resolv).toContain("options ndots:5");
      const second = await run({ name: "second", command: ["cat", "/dev/shm/note"] }, id);
      await untilExited(runtime, second.containerId);
      expect(await collectLog(runtime.readLog(second.containerId, { follow: false }))).toBe("shared\n");
    });

    check("disk usage lists the writable files that the runtime mounts", "real", async ({ runtime, run }) => {
      const { containerId } = await run({ command: ["sh", "-c", "echo a > /etc/resolv.conf; echo b > /etc/hostname"] });
      await untilExited(runtime, containerId);
      const { addedMounts = [] } = await runtime.containerDiskUsage(containerId, { pauseMs: 0 });
      const contents = await Promise.all(addedMounts.map((path) => Bun.file(path).text()));
      expect(contents).toEqual(expect.arrayContaining(["a\n", "b\n"]));
    });

    check("mounts: directories, single files, read-only", "real", async ({ harness, output }) => {
      const source = join(harness.directory, `mount-${++sandboxCount}`);
      mkdirSync(source);
      writeFileSync(join(source, "file"), "content\n");
      const mount = { readOnly: false, propagation: "private" } as const;
      const text = await output({
        command: ["sh", "-c", "cat /rw/file /etc/single; touch /rw/new && echo ok; touch /ro/new || echo refused"],
        mounts: [
          { ...mount, hostPath: source, containerPath: "/rw" },
          { ...mount, hostPath: source, containerPath: "/ro", readOnly: true },
          { ...mount, hostPath: join(source, "file"), containerPath: "/etc/single" },
        ],
      });
      expect(text.split("\n").filter((line) => !line.includes("Read-only"))).toEqual([
        "content",
        "content",
        "ok",
        "refused",
        "",
      ]);
      expect(readFileSync(join(source, "new"), "utf8")).toBe("");
    });

    check("logs: streams, long lines, tail, since, follow", "real", async ({ runtime, run }) => {
      const script = "echo out; echo err >&2; read x; head -c 40000 /dev/zero | tr '\\0' x; echo; printf tail";
      const { containerId } = await run({ command: ["sh", "-c", script], stdin: true });
      // The two streams are copied independently, so the error could otherwise become the last line of the log.
      await followLogUntil(runtime, containerId, (text) => text.includes("err"));
      const session = await runtime.attach(containerId, { stdin: true, tty: false });
      void collectProcessOutput(session).catch(() => undefined);
      await session.writeStdin(Buffer.from("go\n"));
      await untilExited(runtime, containerId);
      const records: LogRecord[] = [];
      for await (const record of runtime.readLog(containerId, { follow: true })) records.push(record);
      const text = (stream: string) =>
        records
          .filter((record) => record.stream === stream)
          .map((record) => Buffer.from(record.content).toString() + (record.partial ? "" : "\n"))
          .join("");
      expect(text("stderr")).toBe("err\n");
      expect(text("stdout")).toBe(`out\n${"x".repeat(40000)}\ntail`);
      for (const { time } of records) expect(time).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z$/);
      expect(await collectLog(runtime.readLog(containerId, { follow: false, tailLines: 1 }))).toBe("tail");
      expect(await collectLog(runtime.readLog(containerId, { follow: false, tailLines: 0 }))).toBe("");
      const after = Date.parse(records.at(-1)!.time) + 1;
      expect(await collectLog(runtime.readLog(containerId, { follow: false, sinceMs: after }))).toBe("");
    });

    check("a followed log continues until told to stop", "real", async ({ runtime, run }) => {
      const { containerId } = await run({
        command: ["sh", "-c", "i=0; while [ $i -lt 5 ]; do echo $i; i=$((i+1)); done; sleep 1000"],
      });
      const controller = new AbortController();
      const seen: string[] = [];
      for await (const record of runtime.readLog(containerId, { follow: true, signal: controller.signal })) {
        seen.push(Buffer.from(record.content).toString());
        if (seen.length === 5) controller.abort();
      }
      expect(seen).toEqual(["0", "1", "2", "3", "4"]);
    });

    check("stop sends the stop signal, and kills when the grace has passed", "real", async ({ runtime, run }) => {
      const polite = await run({
        name: "polite",
        command: ["sh", "-c", "trap 'exit 7' TERM; echo ready; while :; do sleep 0.05; done"],
      });
      await followLogUntil(runtime, polite.containerId, (text) => text.includes("ready"));
      await runtime.stopContainer(polite.containerId, 30);
      expect(await containerStatus(runtime, polite.containerId)).toMatchObject({ state: "exited", exitCode: 7 });
      const stubborn = await run(
        { name: "stubborn", command: ["sh", "-c", "trap '' TERM; echo ready; sleep 1000"] },
        polite.id,
      );
      await followLogUntil(runtime, stubborn.containerId, (text) => text.includes("ready"));
      await runtime.stopContainer(stubborn.containerId, 0.2);
      expect(await containerStatus(runtime, stubborn.containerId)).toMatchObject({ state: "exited", exitCode: 137 });
    });

    check("exec: output, exit code, input to its end", "real", async ({ runtime, run }) => {
      const { containerId } = await run();
      const plain = await runtime.exec(containerId, {
        command: ["sh", "-c", "echo out; echo err >&2; exit 5"],
        tty: false,
        stdin: false,
      });
      expect(await collectProcessOutput(plain)).toEqual({ stdout: "out\n", stderr: "err\n", exitCode: 5 });
      const counter = await runtime.exec(containerId, { command: ["wc", "-c"], tty: false, stdin: true });
      const result = collectProcessOutput(counter);
      for (let index = 0; index < 16; index++) await counter.writeStdin(new Uint8Array(256 * 1024));
      counter.closeStdin();
      expect((await result).stdout.trim()).toBe(String(16 * 256 * 1024));
      const missing = await expectRuntimeError(
        runtime.exec(containerId, { command: ["nosuch"], tty: false, stdin: false }).then(({ exited }) => exited),
      );
      expect(missing).toMatchObject({ type: "StartFailed", message: expect.stringContaining("nosuch") });
    });

    check("exec: a slow reader slows the process down, and loses nothing", "real", async ({ runtime, run }) => {
      const { containerId } = await run();
      // Larger than the TCP buffers, which reach 36 MiB on recent kernels.
      const size = 48 * 1024 * 1024;
      const session = await runtime.exec(containerId, {
        command: ["sh", "-c", `head -c ${size} /dev/zero; echo done > /tmp/done`],
        tty: false,
        stdin: false,
      });
      const reader = session.stdout.getReader();
      let received = (await reader.read()).value?.byteLength ?? 0;
      const look = await runtime.exec(containerId, { command: ["test", "-e", "/tmp/done"], tty: false, stdin: false });
      expect((await collectProcessOutput(look)).exitCode).toBe(1);
      for (let part = await reader.read(); !part.done; part = await reader.read()) received += part.value.byteLength;
      expect(received).toBe(size);
      expect(await session.exited).toBe(0);
    });

    check("exec with a terminal handles its size, names and end of input", "real", async ({ runtime, run }) => {
      const { containerId } = await run();
      const session = await runtime.exec(containerId, {
        // The terminal size is sent separately from the input, and can arrive after it.
        command: ["sh", "-c", `read x; tty; until stty size 2>&1 | grep "33 111"; do sleep 0.02; done; exit 9`],
        tty: true,
        stdin: true,
      });
      session.resize({ columns: 111, rows: 33 });
      const result = collectProcessOutput(session);
      await session.writeStdin(Buffer.from("go\n"));
      const { stdout, stderr, exitCode } = await result;
      expect({ stderr, exitCode }).toEqual({ stderr: "", exitCode: 9 });
      expect(stdout).toMatch(/\/dev\/pts\/\d+\r\n33 111\r\n$/);
      const cat = await runtime.exec(containerId, { command: ["cat"], tty: true, stdin: true });
      const ended = collectProcessOutput(cat);
      cat.closeStdin();
      expect((await ended).exitCode).toBe(0);
    });

    check("closing an exec kills its process, and not the container", "real", async ({ runtime, run }) => {
      const { containerId } = await run();
      const session = await runtime.exec(containerId, {
        command: ["sh", "-c", "echo $$; exec sleep 1000"],
        tty: false,
        stdin: false,
      });
      const reader = session.stdout.getReader();
      const pid = Buffer.from((await reader.read()).value!)
        .toString()
        .trim();
      session.close();
      const script = `while kill -0 ${pid} 2>/dev/null; do sleep 0.02; done`;
      const look = await runtime.exec(containerId, { command: ["sh", "-c", script], tty: false, stdin: false });
      expect((await collectProcessOutput(look)).exitCode).toBe(0);
      expect((await containerStatus(runtime, containerId)).state).toBe("running");
    });

    check("exec with a timeout returns its output and leaves no process", "real", async ({ runtime, run }) => {
      const { containerId } = await run();
      const exec = (script: string, timeoutMs = 60_000) =>
        runtime.exec(containerId, { command: ["sh", "-c", script], tty: false, stdin: false, timeoutMs });
      expect(await collectProcessOutput(await exec("echo a; echo b >&2; exit 2"))).toEqual({
        stdout: "a\n",
        stderr: "b\n",
        exitCode: 2,
      });
      const hanging = await exec("touch /tmp/began; exec sleep 4712", 100);
      const look = (script: string) => exec(script).then(collectProcessOutput);
      await Promise.race([look("until [ -e /tmp/began ]; do sleep 0.02; done"), hanging.exited.catch(() => undefined)]);
      hanging.close();
      expect((await look("while ps | grep -q 'sleep 471[2]'; do sleep 0.02; done")).exitCode).toBe(0);
    });

    check("exec in a container that has exited is NotRunning", "real", async ({ runtime, run }) => {
      const { containerId } = await run({ command: ["true"] });
      await untilExited(runtime, containerId);
      const error = await expectRuntimeError(
        runtime.exec(containerId, { command: ["true"], tty: false, stdin: false }),
      );
      expect(error.type).toBe("NotRunning");
    });

    check("attach: input and output of the main process", "real", async ({ runtime, run }) => {
      // containerd attaches stdin before stdout, so the first output can be lost.
      const script = "read x; (while :; do echo got $x; sleep 0.05; done) & read y; exit 4";
      const { containerId } = await run({ command: ["sh", "-c", script], stdin: true });
      const session = await runtime.attach(containerId, { stdin: true, tty: false });
      await session.writeStdin(Buffer.from("word\n"));
      const [first, all] = session.stdout.tee();
      await first.getReader().read();
      await session.writeStdin(Buffer.from("end\n"));
      const answers = expect.stringMatching(/^(got word\n)+$/);
      expect(await Promise.all([new Response(all).text(), session.exited])).toEqual([answers, 4]);
      expect(await collectLog(runtime.readLog(containerId, { follow: false }))).toEqual(answers);
    });

    check("usage: CPU time and memory of running containers", "real", async ({ runtime, run }) => {
      // Allocates 16 MiB and burns CPU before it prints.
      const script =
        "x=$(head -c 16777216 /dev/zero | tr '\\0' a); i=0; while [ $i -lt 99999 ]; do i=$((i+1)); done; echo $i; sleep 99; true";
      const { id, containerId } = await run({ command: ["sh", "-c", script] });
      for await (const { content } of runtime.readLog(containerId, { follow: true })) {
        if (new TextDecoder().decode(content) === "99999") break;
      }
      const ofSandbox = async () => (await runtime.usage()).find(({ sandboxId }) => sandboxId === id)!;
      const { cpu, memory, processes } = (await ofSandbox()).containers.get(containerId)!;
      // The container may still be starting `sleep`, so only a later sandbox sample includes all of its CPU time.
      const { cpuNs } = await ofSandbox();
      expect(cpu.totalNs).toBeGreaterThan(10e6);
      expect(cpuNs ?? cpu.totalNs).toBeGreaterThanOrEqual(cpu.totalNs);
      expect(memory.workingSetBytes).toBeGreaterThan(16 * 2 ** 20);
      expect(processes).toBeGreaterThanOrEqual(1);
      await runtime.stopContainer(containerId, 0);
      expect((await ofSandbox()).containers.size).toBe(0);
    });

    check("dial reaches a port inside the sandbox", "real", async ({ runtime, run }) => {
      const { id, containerId } = await run({
        command: ["sh", "-c", "echo starting; nc -l -p 8080 -e sh -c 'read x; echo answer $x'"],
      });
      const stream = await retry(() => runtime.dial(id, 8080));
      const writer = stream.writable.getWriter();
      await writer.write(Buffer.from("question\n"));
      expect(await new Response(stream.readable).text()).toBe("answer question\n");
      await untilExited(runtime, containerId);
      expect((await expectRuntimeError(runtime.dial(id, 9))).message).toContain("refused");
    });

    check("users: number, name, groups", "real", async ({ output }) => {
      const asNumber = await output({
        command: ["id"],
        security: { runAsUser: 1234, runAsGroup: 1235, supplementalGroups: [1236] },
      });
      expect(asNumber).toMatch(/^uid=1234 gid=1235 groups=.*1236/);
      const asName = await output({
        name: "named",
        command: ["sh", "-c", "id; echo $HOME"],
        security: { runAsUserName: "app" },
      });
      expect(asName).toMatch(/^uid=1000\(app\) gid=1000\(app\) groups=.*2000\(extra\)/);
    });

    check("a read-only root file system rejects writes", "real", async ({ output }) => {
      const script = "touch /x 2>/dev/null || echo refused; touch /dev/shm/x && echo fine";
      const text = await output({ command: ["sh", "-c", script], security: { readOnlyRootFilesystem: true } });
      expect(text).toBe("refused\nfine\n");
    });

    check("capabilities and no_new_privs are applied", "real", async ({ output }) => {
      const command = ["grep", "-E", "^(CapEff|CapBnd|NoNewPrivs|Seccomp):", "/proc/self/status"];
      const parse = (text: string) =>
        Object.fromEntries(
          text
            .trim()
            .split("\n")
            .map((line) => line.split(/:\s+/) as [string, string]),
        );
      expect(parse(await output({ name: "default", command }))).toEqual({
        CapEff: "00000000a80425fb",
        CapBnd: "00000000a80425fb",
        NoNewPrivs: "0",
        Seccomp: "2",
      });
      const security = {
        dropCapabilities: ["ALL"],
        addCapabilities: ["NET_ADMIN"],
        allowPrivilegeEscalation: false,
        seccomp: "unconfined",
      } as const;
      expect(parse(await output({ name: "strict", command, security }))).toEqual({
        CapEff: "0000000000001000",
        CapBnd: "0000000000001000",
        NoNewPrivs: "1",
        Seccomp: "0",
      });
    });

    check("an OOM kill is distinguished from other exits", "real", async ({ runtime, run }) => {
      const { containerId } = await run({
        // containerd starts watching memory after the container starts, and would miss an earlier OOM kill.
        command: ["sh", "-c", "read x; exec tail /dev/zero"],
        stdin: true,
        resources: {
          cpuShares: 128,
          cpuQuotaUs: 0,
          cpuPeriodUs: 100_000,
          memoryLimitBytes: 16 * 1024 * 1024,
          oomScoreAdj: 1000,
          pidsLimit: 0,
        },
      });
      const session = await runtime.attach(containerId, { stdin: true, tty: false });
      await session.writeStdin(Buffer.from("now\n"));
      expect(await untilExited(runtime, containerId)).toMatchObject({ reason: "OOMKilled", exitCode: 137 });
    });

    checkPodFeatures(check);
    moreChecks?.(check);

    check(
      "after a restart, running containers are adopted and exited containers are reported",
      "real",
      async ({ harness, run }) => {
        if (!harness.restart) return;
        const { id, containerId } = await run({ name: "living" });
        const dying = await run({ name: "dying", command: ["sh", "-c", "read x; exit 6"], stdin: true }, id);
        const session = await harness.runtime.attach(dying.containerId, { stdin: true, tty: false });
        await session.writeStdin(Buffer.from("now\n"));
        await session.exited;
        const again = await harness.restart();
        expect((await again.listSandboxes()).find((entry) => entry.id === id)?.state).toBe("ready");
        expect((await containerStatus(again, containerId)).state).toBe("running");
        expect(await untilExited(again, dying.containerId)).toMatchObject({ exitCode: 6 });
        const look = await again.exec(containerId, { command: ["echo", "alive"], tty: false, stdin: false });
        expect((await collectProcessOutput(look)).stdout).toBe("alive\n");
        await again.stopContainer(containerId, 0);
        expect((await untilExited(again, containerId)).exitCode).toBe(137);
        await again.close();
      },
    );
  });
}

async function report({ runtime, isSupported }: RuntimeTestContext, title: string): Promise<void> {
  const path = process.env.KUBUN_CONTRACT_REPORT;
  if (path === undefined) return;
  const { runtimeName, runtimeVersion } = await runtime.version();
  const name = runtime.name === "embedded" ? runtime.name : `${runtimeName} ${/\d+\.\d+/.exec(runtimeVersion)?.[0]}`;
  appendFileSync(path, `${JSON.stringify({ runtime: name, title, isSupported } satisfies ContractOutcome)}\n`);
}

/** Reads the log until its text satisfies the condition. */
export async function followLogUntil(runtime: Runtime, containerId: string, condition: (text: string) => boolean) {
  const controller = new AbortController();
  let text = "";
  for await (const { content } of runtime.readLog(containerId, { follow: true, signal: controller.signal })) {
    text += `${Buffer.from(content).toString()}\n`;
    if (condition(text)) controller.abort();
  }
  return text;
}

/** Polls for a change that another process makes without notification. */
async function retry<T>(attempt: () => Promise<T>, withinMs = 10_000): Promise<T> {
  const until = performance.now() + withinMs;
  for (;;) {
    try {
      return await attempt();
    } catch (error) {
      if (performance.now() > until) throw error;
      await Bun.sleep(10);
    }
  }
}

export class RuntimeTestContext {
  readonly harness: RuntimeHarness;
  readonly runtime: Runtime;
  isSupported = true;
  readonly #sandboxes = new Map<string, SandboxConfig>();

  constructor(harness: RuntimeHarness) {
    this.harness = harness;
    this.runtime = harness.runtime;
  }

  /** Records that the runtime lacks the feature under test. `refusal` is the error that it returned. */
  readonly lacks = (refusal?: RuntimeError): void => {
    if (refusal) expect(refusal.type).toBe("Unsupported");
    this.isSupported = false;
  };

  readonly config = (id: string): SandboxConfig => this.#sandboxes.get(id)!;

  readonly sandbox = async (change: Partial<SandboxConfig> = {}) => {
    const config = sandboxConfig(this.harness, change);
    const id = await this.runtime.runSandbox(config);
    this.#sandboxes.set(id, config);
    return { id, config };
  };

  /** Starts a container, in a new sandbox unless one is given. */
  readonly run = async (change: ContainerOverrides = {}, sandboxId?: string) => {
    const id = sandboxId ?? (await this.sandbox()).id;
    const config = containerConfig(this.harness, change.name ?? "main", change);
    const containerId = await this.runtime.createContainer(id, config);
    await this.runtime.startContainer(containerId);
    return { id, containerId };
  };

  /** Runs a container to completion, and returns its output. */
  readonly output = async (change: ContainerOverrides): Promise<string> => {
    const { containerId } = await this.run(change);
    return collectLog(this.runtime.readLog(containerId, { follow: true }));
  };

  async dispose(): Promise<void> {
    for (const id of this.#sandboxes.keys()) await this.runtime.removeSandbox(id);
  }
}

/**
 * Extends the sandbox's fence briefly, and returns the result of `start`. On a busy machine, the fence can expire
 * before the container starts. In that case `start` is retried with a longer fence. Any other error is thrown.
 */
export async function startBeforeFence<T>(
  runtime: RuntimeHarness["runtime"],
  sandboxId: string,
  start: (attempt: number) => Promise<T>,
): Promise<T> {
  const attemptsMax = 7;
  for (let attempt = 1; ; attempt++) {
    const fenceMs = runtime.fenceClockMs() + 200 * 2 ** attempt;
    await runtime.extendFence(sandboxId, fenceMs);
    try {
      return await start(attempt);
    } catch (error) {
      if (runtime.fenceClockMs() < fenceMs || attempt === attemptsMax) throw error;
    }
  }
}
