/** Runs before the files that share a test process, and writes how much CPU time each of them has used. */
import { afterAll, afterEach } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { relative } from "node:path";

const ticksPerSecond = 100;
const root = process.cwd();
const reportPath = process.env.TEST_CPU_REPORT;
const secondsByFile: Record<string, number> = {};
let chargedTicks = 0;

if (reportPath && process.platform === "linux") {
  afterEach(chargeCurrentFile);
  afterAll(() => writeFileSync(reportPath, JSON.stringify(secondsByFile)));
}

/** Bun has no hook between files, so a file also pays for the `afterAll` hooks of the previous file. */
function chargeCurrentFile(): void {
  const file = relative(root, Bun.main);
  const ticks = readCpuTicks();
  secondsByFile[file] = (secondsByFile[file] ?? 0) + (ticks - chargedTicks) / ticksPerSecond;
  chargedTicks = ticks;
}

/** Sums utime, stime, cutime and cstime (proc_pid_stat(5)). `process.cpuUsage` omits child processes. */
function readCpuTicks(): number {
  const stat = readFileSync("/proc/self/stat", "utf8");
  const fieldsAfterName = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return fieldsAfterName.slice(11, 15).reduce((total, field) => total + Number(field), 0);
}
