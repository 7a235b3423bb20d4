/** The contract tests for individual pod features: resize, debugging, image volumes, stop signals and groups. */
import { expect } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { CgroupResources, Runtime } from "#node/runtime/index.ts";
import {
  collectLog,
  containerStatus,
  type RuntimeTestContext,
  collectProcessOutput,
  followLogUntil,
  expectRuntimeError,
  untilExited,
} from "./contract.ts";

export type DefineContractTest = (
  title: string,
  kind: "any" | "real",
  body: (context: RuntimeTestContext) => Promise<void>,
) => void;

const mebibyte = 2 ** 20;
const limits = (milliCpu: number, mebibytes: number): CgroupResources => ({
  cpuShares: 128,
  cpuQuotaUs: milliCpu * 100,
  cpuPeriodUs: 100_000,
  memoryLimitBytes: mebibytes * mebibyte,
});

async function shell(runtime: Runtime, containerId: string, script: string): Promise<string> {
  const session = await runtime.exec(containerId, { command: ["sh", "-c", script], tty: false, stdin: false });
  return (await collectProcessOutput(session)).stdout;
}

export function checkPodFeatures(check: DefineContractTest): void {
  check("limits of a running container go up and down", "real", async ({ runtime, run, sandbox }) => {
    const { id } = await sandbox({ resources: limits(200, 40) });
    const { containerId } = await run({ resources: { ...limits(200, 40), oomScoreAdj: 0, pidsLimit: 0 } }, id);
    const files = "cpu.max memory.max cpu/cpu.cfs_quota_us memory/memory.limit_in_bytes";
    const read = () => shell(runtime, containerId, `cd /sys/fs/cgroup; cat ${files} | cut -d' ' -f1`);
    await runtime.updateSandboxResources(id, limits(500, 80));
    await runtime.updateContainerResources(containerId, limits(500, 80));
    expect(await read()).toBe(`50000\n${80 * mebibyte}\n`);
    await runtime.updateContainerResources(containerId, limits(300, 30));
    await runtime.updateSandboxResources(id, limits(300, 30));
    expect(await read()).toBe(`30000\n${30 * mebibyte}\n`);
  });

  check("a seccomp profile holds for the container and its execs", "real", async ({ harness, runtime, run }) => {
    const seccomp = { path: join(harness.directory, "no-mkdir.json") };
    const syscalls = [{ names: ["mkdir", "mkdirat"], action: "SCMP_ACT_ERRNO" }];
    writeFileSync(seccomp.path, JSON.stringify({ defaultAction: "SCMP_ACT_ALLOW", syscalls }));
    const script = "mkdir /tmp/new 2>&1 | grep -o 'not permitted'; grep CapPrm /proc/$$/status | cut -f2";
    for (const [security, capabilities] of [
      [{}, "00000000a80425fb"],
      [{ runAsUser: 1000 }, "0000000000000000"],
      [{ allowPrivilegeEscalation: false }, "00000000a80425fb"],
    ] as const) {
      const command = ["sh", "-c", `echo $(${script}) >/dev/shm/main; echo done; exec sleep 999`];
      const { containerId } = await run({ command, security: { ...security, seccomp } });
      await followLogUntil(runtime, containerId, (text) => text.includes("done"));
      const seen = await shell(runtime, containerId, `cat /dev/shm/main; echo $(${script})`);
      expect(seen).toBe(`not permitted ${capabilities}\n`.repeat(2));
    }
  });

  check("a seccomp profile that is missing or wrong starts nothing", "real", async ({ harness, run }) => {
    const seccomp = { path: join(harness.directory, "wrong.json") };
    expect((await expectRuntimeError(run({ security: { seccomp } }))).message).toContain("no such file");
    for (const text of ["", "unconfined", "{"]) {
      writeFileSync(seccomp.path, text);
      expect((await expectRuntimeError(run({ security: { seccomp } }))).message).toContain("seccomp");
    }
  });

  check("limits of a container that has exited cannot change", "any", async ({ runtime, run }) => {
    const { containerId } = await run();
    await runtime.stopContainer(containerId, 0);
    expect((await expectRuntimeError(runtime.updateContainerResources(containerId, limits(0, 0)))).type).toBe(
      "NotRunning",
    );
  });

  check("the memory limit of a sandbox holds for a container without one", "real", async (context) => {
    const { runtime, run, sandbox } = context;
    if (!(await runtime.version()).podCgroups) return context.lacks();
    const { id } = await sandbox({ resources: limits(0, 16) });
    const { containerId } = await run({ command: ["dd", "if=/dev/zero", "of=/dev/null", "bs=64M", "count=1"] }, id);
    expect((await untilExited(runtime, containerId)).exitCode).toBe(137);
  });

  check("a container sees the processes of its target, and ends with it", "real", async ({ runtime, run }) => {
    const target = await run({ command: ["sleep", "4711"] });
    const { containerId } = await run({ name: "debug", targetContainerId: target.containerId }, target.id);
    expect(await shell(runtime, containerId, "tr '\\0' ' ' </proc/1/cmdline")).toBe("sleep 4711 ");
    await runtime.stopContainer(target.containerId, 0);
    expect((await untilExited(runtime, containerId)).exitCode).toBe(137);
  });

  check("a handler that the runtime lacks is refused", "any", async ({ sandbox }) => {
    await sandbox({ runtimeHandler: "runc" });
    expect((await expectRuntimeError(sandbox({ runtimeHandler: "absent" }))).message).toContain("absent");
  });

  check("the stop signal of the configuration is sent", "real", async ({ runtime, run }) => {
    const command = ["sh", "-c", "trap 'exit 7' USR1; echo ready; while :; do sleep 0.05; done"];
    const { containerId } = await run({ command, stopSignal: "SIGUSR1" });
    await followLogUntil(runtime, containerId, (text) => text.includes("ready"));
    await runtime.stopContainer(containerId, 30);
    expect((await untilExited(runtime, containerId)).exitCode).toBe(7);
  });

  check("images are mounted read-only, whole or in part, or refused", "real", async (context) => {
    const { harness, runtime, run, output } = context;
    const mount = (subPath: string, containerPath: string) => ({ image: harness.image, subPath, containerPath });
    const imageMounts = [mount("", "/all"), mount("bin", "/opt/tools"), mount("../etc/passwd", "/users")];
    if (!(await runtime.version()).imageMounts) {
      return context.lacks(await expectRuntimeError(run({ imageMounts })));
    }
    const script =
      "/opt/tools/busybox echo runs; cmp /users /all/etc/passwd && echo same; touch /all/x || echo refused";
    expect(await output({ command: ["sh", "-c", `(${script}) 2>/dev/null`], imageMounts })).toBe(
      "runs\nsame\nrefused\n",
    );
    expect((await expectRuntimeError(run({ imageMounts: [mount("absent", "/all")] }))).type).toBe("CreateFailed");
  });

  check("a recursive read-only mount protects the mounts below it", "real", async (context) => {
    const { harness, runtime, output } = context;
    if (!(await runtime.version()).recursiveReadOnlyMounts) return context.lacks();
    const hostPath = join(harness.directory, "recursive");
    mkdirSync(join(hostPath, "below"), { recursive: true });
    await Bun.$`mount -t tmpfs none ${hostPath}/below`;
    try {
      const common = { hostPath, readOnly: true, propagation: "private" } as const;
      const mounts = [
        { ...common, containerPath: "/a" },
        { ...common, containerPath: "/b", isRecursiveReadOnly: true },
      ];
      const command = ["sh", "-c", "for d in a b; do touch /$d/below/x 2>/dev/null && echo $d; done"];
      expect(await output({ command, mounts })).toBe("a\n");
    } finally {
      await Bun.$`umount ${hostPath}/below`;
    }
  });

  check("strict groups leave out those of the image, and the status names the user", "real", async (context) => {
    const { runtime, run } = context;
    if (!(await runtime.version()).supplementalGroupsPolicy) return context.lacks();
    const security = { runAsUser: 1000, runAsGroup: 1000, supplementalGroups: [3000], hasStrictGroups: true };
    const { containerId } = await run({ command: ["id", "-G"], security });
    expect(await collectLog(runtime.readLog(containerId, { follow: true }))).toBe("1000 3000\n");
    const { user } = await containerStatus(runtime, containerId);
    expect(user).toMatchObject({ uid: 1000, gid: 1000, groups: [1000, 3000] });
  });
}
