import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { readCpuTimes, saveCpuTimes } from "./cpu-times.ts";
import { executeJob } from "./execute.ts";

test("saved CPU times replace older ones, keep those of other files, and are sorted", () => {
  const path = join(testDirectory(), "cache/times.json");
  saveCpuTimes({}, path);
  saveCpuTimes({ a: 3, b: 2 }, path);
  saveCpuTimes({ a: 1.004 }, path);
  expect(JSON.stringify(readCpuTimes(path))).toBe('{"b":2,"a":1}');
});

test("files that share a process each pay for their own work and their child processes", async () => {
  const directory = relative(".", testDirectory());
  const writeTest = (name: string, body: string) => {
    const file = join(directory, `${name}.test.ts`);
    writeFileSync(file, `import { test } from "bun:test"; test("${name}", () => { ${body} });`);
    return file;
  };
  const busy = writeTest("busy", 'Bun.spawnSync([process.execPath, "-e", "while (process.cpuUsage().user < 4e5);"])');
  const idle = writeTest("idle", "");

  const work = { type: "tests", files: [busy, idle], environment: "shared" } as const;
  const job = { name: "job", stage: "in process", needs: [], isExclusive: false, work } as const;
  const { cpuSecondsByFile } = await executeJob(job, { testArguments: [], isVerbose: false });
  expect(cpuSecondsByFile?.[busy]).toBeGreaterThan(0.35);
  expect(cpuSecondsByFile?.[idle]).toBeLessThan(0.35);
});
