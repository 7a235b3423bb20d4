import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { testDirectory } from "#test/support/test-directory.ts";
import { kubepodsCgroupAt } from "./all-pods-cgroup.ts";

test.each([
  [1, ["cpu.shares", "memory.limit_in_bytes", "pids.max"], "1024 4096 9", "1024 -1 max", 70],
  [2, ["cpu.weight", "memory.max", "pids.max"], "39 4096 9", "39 max max", 97],
] as const)("the v%d parent cgroup limits and measures all pods", async (version, files, limited, lifted, used) => {
  const root = testDirectory();
  for (const file of [...files, "memory.current", "memory.usage_in_bytes"]) writeFileSync(`${root}/${file}`, "100\n");
  writeFileSync(
    `${root}/memory.stat`,
    "active_file 1\ninactive_file 2\ntotal_active_file 10\ntotal_inactive_file 20\n",
  );
  const read = () => files.map((file) => readFileSync(`${root}/${file}`, "utf8")).join(" ");
  const cgroup = kubepodsCgroupAt({ version, mounts: { cpu: root, memory: root, pids: root, unified: root } }, ".");
  await cgroup.setLimits({ cpuShares: 1024, memoryBytes: 4096, pids: 9 });
  expect(read()).toBe(limited);
  await cgroup.setLimits({});
  expect([read(), cgroup.usedMemoryBytes()]).toEqual([lifted, used]);
});

test("without a parent cgroup, setting limits fails and clearing them is a no-op", async () => {
  const cgroup = kubepodsCgroupAt(undefined, ".");
  await expect(cgroup.setLimits({ pids: 9 })).rejects.toThrow("no common cgroup");
  await cgroup.setLimits({});
});
