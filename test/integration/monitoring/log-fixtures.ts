import { lstatSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type LogHistoryQuery, type LogRecord, logTimeOf } from "#features/monitoring/api/index.ts";
import { LogArchive, type LogArchiveOptions } from "#features/monitoring/node/logs/archive.ts";
import type { Run } from "#features/monitoring/node/logs/run.ts";
import { searchLogs } from "#features/monitoring/node/logs/search.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { testDirectory } from "#test/support/test-directory.ts";

export const dayMs = 86_400_000;

/** An archive on a real disk, with a fake clock. */
export function createTestArchive(overrides: Partial<LogArchiveOptions> = {}) {
  const world = createFakeWorld({ startMs: Date.now() });
  const directory = testDirectory();
  const input = join(testDirectory(), "0.log");
  const options = { directory, retentionMs: 7 * dayMs, bytesMax: 2 ** 21, hasSpaceFor: () => true, ...overrides };
  const t = {
    world,
    directory,
    archive: new LogArchive(world, options),
    reopen(changes: Partial<LogArchiveOptions> = {}) {
      t.archive = new LogArchive(world, { ...options, ...changes });
    },
    /** Archives a run that exits now. `log` has lines of text, or else CRI records. */
    async add(
      object: string,
      log: readonly string[] | Buffer,
      {
        namespace = "shop",
        exitCode = 0,
        lossReason,
        ...fields
      }: Partial<Run> & { namespace?: string; exitCode?: number; lossReason?: string } = {},
    ) {
      await world.advance(1);
      const time = logTimeOf(world.clock.now());
      writeFileSync(input, Buffer.isBuffer(log) ? log : log.map((line) => `${time} stdout F ${line}\n`).join(""));
      const exit = { time, exitCode, reason: "" };
      const pod = `${object.split("/")[1]}-1`;
      const run = { id: time, object, pod, container: "app", restartCount: 0, startTime: time, exit, ...fields };
      await t.archive.add(namespace, { run, paths: [input], lossReason });
    },
    async search(fields: Partial<LogHistoryQuery> = {}): Promise<readonly string[]> {
      const query = { namespace: "shop", ...fields };
      const request = { query, nowMs: world.clock.now(), live: [], ...(await t.archive.contentsOf(query.namespace)) };
      return summarize((await Array.fromAsync(searchLogs(request))).join(""));
    },
    files: () => readdirSync(directory, { recursive: true, encoding: "utf8" }).map((name) => join(directory, name)),
    diskBytes: () => t.files().reduce((sum, path) => sum + 512 * lstatSync(path).blocks, 0),
  };
  return t;
}

/** Reduces each record of a response to a short text. */
export const summarize = (response: string): readonly string[] =>
  response
    .split("\n")
    .filter(Boolean)
    .map((line) => {
      const record = JSON.parse(line) as LogRecord;
      if (record.type === "line") return record.text;
      if (record.type === "exit") return `exit ${record.exitCode}`;
      return `${record.type === "gap" ? record.object : record.node}: ${record.reason}`;
    });

/** Returns lines that compress to about this size. */
export const noise = (kilobytes: number): readonly string[] =>
  Array.from({ length: kilobytes }, () => crypto.getRandomValues(Buffer.alloc(1000)).toString("base64"));
