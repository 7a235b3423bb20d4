/** Saves the CPU time of each test file, check and build. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";

/** CPU seconds by test file or job name. */
export type CpuTimes = Readonly<Record<string, number>>;

export const cpuTimesPath = ".cache/test-cpu-seconds.json";

/** Updates these entries, and keeps those of earlier runs. The most expensive entry comes first. */
export function saveCpuTimes(times: CpuTimes, path = cpuTimesPath): void {
  const entries = Object.entries({ ...readCpuTimes(path), ...times })
    .toSorted(([, a], [, b]) => b - a)
    .map(([name, seconds]) => [name, Number(seconds.toFixed(2))]);

  // Another shard may read the file at any time.
  const draft = `${path}.${process.pid}`;
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(draft, JSON.stringify(Object.fromEntries(entries), undefined, 2));
  renameSync(draft, path);
}

export const readCpuTimes = (path: string): CpuTimes =>
  existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : {};
