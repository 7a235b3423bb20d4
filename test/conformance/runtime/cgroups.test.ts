/** The cgroups of the embedded runtime against those of containerd with runc. `test/vm` runs this with cgroup v2. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { signals } from "#lib/linux/index.ts";
import { detectCgroups } from "#lib/linux/io.ts";
import { signalCgroup } from "#node/runtime/embedded/cgroup.ts";
import type { ContainerResources } from "#node/runtime/index.ts";
import { eventually } from "../../support/eventually.ts";
import { firstSeed } from "../../support/seed.ts";
import { cannotRun, noTool } from "../../support/skip.ts";
import { collectProcessOutput, type RuntimeTestContext, untilExited } from "./contract.ts";
import { containersSkipReason } from "./packages.ts";
import { startRuntimePair } from "./runtime-pair.ts";

const mebibyte = 2 ** 20;
const heldMebibytes = 8;

/**
 * `flat` creates no cgroups. `child` moves to a child cgroup. `delegating` also enables a controller for that child, as
 * systemd and dockerd do. Only a privileged container may write to its cgroup.
 */
const nestingScripts = {
  flat: "",
  child: "mkdir init; echo $$ >init/cgroup.procs",
  delegating: "mkdir init; echo $$ >init/cgroup.procs; echo +memory >cgroup.subtree_control",
};

interface Case {
  readonly privileged: boolean;
  readonly nesting: keyof typeof nestingScripts;
  readonly resources: ContainerResources;
}

const generatedResources = fc.record({
  cpuShares: fc.integer({ min: 2, max: 262_144 }),
  cpuQuotaUs: fc.oneof(fc.constant(0), fc.integer({ min: 50_000, max: 400_000 })),
  cpuPeriodUs: fc.constant(100_000),
  memoryLimitBytes: fc.oneof(
    fc.constant(0),
    fc.integer({ min: 64, max: 4096 }).map((count) => count * mebibyte),
  ),
  oomScoreAdj: fc.integer({ min: 2, max: 1000 }),
  pidsLimit: fc.constant(0),
});

const shapes = [
  { privileged: false, nesting: "flat" },
  ...(["flat", "child", "delegating"] as const).map((nesting) => ({ privileged: true, nesting })),
] as const;

const cases: readonly Case[] = (
  await fc.sample(fc.noBias(generatedResources), { seed: firstSeed, numRuns: 3 * shapes.length })
).map((resources, index) => ({ ...shapes[index % shapes.length]!, resources }));

/** containerd gives a privileged container the host's cgroup namespace, so the scripts look up the container's cgroup. */
const startScript = ({ nesting }: Case) => `
  cut -d: -f3 /proc/self/cgroup >/tmp/top; cd /sys/fs/cgroup$(cat /tmp/top)
  ${nestingScripts[nesting]}
  head -c ${heldMebibytes * mebibyte} /dev/zero >/dev/shm/held; touch /tmp/ready
  sleep 1000 & exec sleep 1000`;

const probeScript = `
  top=$(cat /tmp/top); own=$(cut -d: -f3 /proc/self/cgroup); cd /sys/fs/cgroup$top
  echo "exec is in: $(echo "\${own#"$top"}" | tr -d /)"
  grep -H . cgroup.controllers cpu.max cpu.weight memory.max memory.swap.max memory.oom.group /proc/1/oom_score_adj /proc/self/oom_score_adj
  mkdir marker 2>/dev/null && echo writable || echo read-only`;

async function observe({ runtime, run, sandbox }: RuntimeTestContext, given: Case) {
  const { privileged, resources } = given;
  const { id } = await sandbox({ hasPrivilegedContainer: privileged });
  const { containerId } = await run(
    { command: ["sh", "-ec", startScript(given)], resources, security: { privileged } },
    id,
  );
  const exec = async (script: string) =>
    collectProcessOutput(await runtime.exec(containerId, { command: ["sh", "-c", script], tty: false, stdin: false }));
  // An exec that arrived earlier would keep the container from delegating.
  await eventually(
    "the container has started",
    async () => (await usageOf())?.threads === 2 && (await usageOf())!.memory.usageBytes > heldMebibytes * mebibyte,
    300_000,
  );
  await eventually("the container is ready", async () => (await exec("test -e /tmp/ready")).exitCode === 0, 300_000);
  const view = await exec(probeScript);
  const { cgroup, memory } = (await usageOf())!;
  await runtime.removeSandbox(id);
  return {
    view: (view.stdout + view.stderr).split("\n"),
    usageIsOfWholeContainer: cgroup.endsWith(containerId) && memory.workingSetBytes >= heldMebibytes * mebibyte,
    isRemoved: !existsSync(join("/sys/fs/cgroup", cgroup)),
  };

  async function usageOf() {
    return (await runtime.usage()).find(({ sandboxId }) => sandboxId === id)?.containers.get(containerId);
  }
}

const noCgroupV2 = detectCgroups()?.version !== 2 && "this machine has no cgroup v2";

describe.skipIf(cannotRun(containersSkipReason(), noTool("containerd"), noCgroupV2))(
  "cgroups, compared with runc",
  () => {
    let pair: Awaited<ReturnType<typeof startRuntimePair>>;

    beforeAll(async () => {
      pair = await startRuntimePair();
    });
    afterAll(() => pair?.[Symbol.asyncDispose]());

    test.each([...cases])("%j", async (given) => {
      const ours = await observe(pair.kubun, given);
      expect(ours).toEqual(await observe(pair.reference, given));
      expect(ours).toMatchObject({ usageIsOfWholeContainer: true, isRemoved: true });
      expect(ours.view).toContain(`exec is in: ${given.nesting === "delegating" ? "init" : ""}`);
    });

    test("a signal to a cgroup reaches the processes in its children", async () => {
      const { runtime, run } = pair.kubun;
      const given = cases.find(({ nesting }) => nesting === "delegating")!;
      const { id, containerId } = await run({
        command: ["sh", "-ec", startScript(given)],
        security: { privileged: true },
      });
      const usage = await eventually("the usage", async () => (await runtime.usage())[0]?.containers.get(containerId));
      const events = join("/sys/fs/cgroup", usage.cgroup, "init/cgroup.events");
      await eventually("the child cgroup", async () => readFileSync(events, "utf8").includes("populated 1"));
      signalCgroup(detectCgroups()!, usage.cgroup, signals.SIGKILL);
      await untilExited(runtime, containerId);
      await runtime.removeSandbox(id);
    });
  },
);
