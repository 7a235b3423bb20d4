/** Reads a run's conditions from the host, and writes the results to documents. */
import { readFileSync, writeFileSync } from "node:fs";
import { cpus, release, totalmem } from "node:os";
import { mustRun } from "../run.ts";
import type { RunConditions } from "./conditions.ts";
import { replaceSection } from "./sections.ts";

const loadWindowMs = 3_000;

/** Samples CPU load for three seconds. Call it before the run. */
export async function readRunConditions(): Promise<RunConditions> {
  return {
    commit: await readCommit(),
    cores: cpus().length,
    cpu: readCpuName(),
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: release().split("-")[0],
    load: await measureLoad(),
    date: new Date().toISOString().slice(0, 10),
  };
}

/** Virtual machines give the same name to CPUs of different generations. Only x86 has a family. */
function readCpuName(): string {
  const [, family, model] = /^cpu family\s*: (\d+)\nmodel\s*: (\d+)/m.exec(readFileSync("/proc/cpuinfo", "utf8")) ?? [];
  return cpus()[0]!.model.trim() + (family ? ` (family ${family}, model ${model})` : "");
}

/** Ignores changes to documents and recorded results, because every recording changes them. */
async function readCommit(): Promise<string> {
  const commit = await mustRun(["git", "rev-parse", "--short", "HEAD"]);
  const changes = await mustRun([
    "git",
    "status",
    "--porcelain",
    "--",
    ".",
    ":!*.md",
    ":!docs",
    ":!bench/results.json",
  ]);
  return commit.trim() + (changes === "" ? "" : "-dirty");
}

/** Samples CPU usage directly, because the load average would still reflect the preceding build or benchmark. */
async function measureLoad(): Promise<number> {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0);
  const idleBeforeMs = idleMs();
  const beganMs = performance.now();
  await Bun.sleep(loadWindowMs);
  return Math.max(0, cpus().length - (idleMs() - idleBeforeMs) / (performance.now() - beganMs));
}

/** Replaces a section of the Markdown file at `path`. */
export async function writeSection(path: string, writer: string, text: string): Promise<void> {
  await writeDocument(path, replaceSection(readFileSync(path, "utf8"), writer, text));
}

export async function writeDocument(path: string, text: string): Promise<void> {
  writeFileSync(path, text);
  if (!path.endsWith(".svg")) await mustRun([process.execPath, "fmt", "--no-script", path]);
  console.log(`recorded in ${path}`);
}
