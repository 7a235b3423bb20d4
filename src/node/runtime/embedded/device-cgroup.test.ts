import { afterAll, expect, test } from "bun:test";
import { mkdirSync, readFileSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { run } from "#scripts/run.ts";
import { S_IFBLK, S_IFCHR } from "#lib/linux/index.ts";
import { buildDeviceProgram, deviceRules, formatRule } from "./device-rules.ts";
import { attachBpfProgram } from "./device-cgroup.ts";
import { cannotRun, noRoot } from "#test/support/skip.ts";

const nullDevice = { path: "/dev/null", mode: S_IFCHR | 0o666, device: (1 << 8) | 3 };
/** The cgroup v2 mount point, even on hosts where v1 owns the controllers. */
const root = / (\/\S+) \S+ .*- cgroup2 /.exec(readFileSync("/proc/self/mountinfo", "utf8"))?.[1];
const canRun = !cannotRun(noRoot, root === undefined && "this machine has no cgroup v2");
const group = join(root ?? "", `kubun-device-test-${process.pid}`);

afterAll(() => {
  if (canRun) rmdirSync(group);
});

test("generates cgroup v1 device rules", () => {
  const disk = { path: "/dev/sda1", mode: S_IFBLK | 0o660, device: (8 << 8) | 1 };
  expect(deviceRules([nullDevice, disk]).map(formatRule)).toEqual([
    "c *:* m",
    "b *:* m",
    "c 5:2 rwm",
    "c 136:* rwm",
    "c 1:3 rwm",
    "b 8:1 rwm",
  ]);
});

test.skipIf(!canRun)("the cgroup v2 BPF program lets a process open only its own devices", async () => {
  mkdirSync(group);
  attachBpfProgram(group, buildDeviceProgram(deviceRules([nullDevice])));
  const attempts = [
    ": > /dev/null",
    ": < /dev/zero",
    ": < /dev/kmsg",
    "mknod $0.node c 1 5",
    ": < $0.node",
    "rm $0.node",
  ];
  const script = attempts.map((each) => `(${each}) 2>/dev/null && echo yes || echo no`).join("; ");
  const { stdout } = await run([
    "sh",
    "-c",
    `echo $$ > ${group}/cgroup.procs; ${script}`,
    `/tmp/device-${process.pid}`,
  ]);
  expect(stdout.trim().split("\n")).toEqual(["yes", "no", "no", "yes", "no", "yes"]);
});
