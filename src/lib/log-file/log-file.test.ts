import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gunzipSync } from "node:zlib";
import { testDirectory } from "#test/support/test-directory.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { LogFile, type LogFileOptions } from "./log-file.ts";

const { log } = createFakeWorld();
let count = 0;

async function openLog(options: Partial<LogFileOptions> = {}) {
  const path = options.path ?? join(testDirectory(), `${count++}`, "audit.log");
  const file = new LogFile({ path, bytesMax: 0, ageMaxMs: 0, backupsMax: 0, compresses: false, log, ...options });
  await file.open();
  const backups = () =>
    readdirSync(dirname(path))
      .filter((name) => name !== "audit.log")
      .sort();
  return { path, file, backups, text: () => readFileSync(path, "utf8") };
}

test("only the owner can read the file", async () => {
  const { path, file, text } = await openLog();
  await Promise.all([file.write(["a", "b"]), file.write(["c"])]);
  expect(text()).toBe("a\nb\nc\n");
  expect([statSync(path).mode & 0o777, statSync(dirname(path)).mode & 0o777]).toEqual([0o600, 0o700]);
  await file.close();
});

test("a line truncated by a crash does not corrupt the next line", async () => {
  const path = join(testDirectory(), `${count++}`, "audit.log");
  mkdirSync(dirname(path));
  writeFileSync(path, '{"a":1}\n{"a":');
  const { file, text } = await openLog({ path });
  await file.write(['{"a":3}']);
  expect(text()).toBe('{"a":1}\n{"a":\n{"a":3}\n');
  await file.close();
});

test("a full file is rotated, and the oldest backups are removed", async () => {
  const { file, backups, text } = await openLog({ bytesMax: 10, backupsMax: 2 });
  for (const each of "abcdef") await file.write([each.repeat(7)]);
  await file.write(["longer than the limit"]);
  await file.close();
  expect(text()).toBe("longer than the limit\n");
  expect(backups()).toHaveLength(2);
  expect(backups()[0]).toMatch(/^audit-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/);
});

test("backups are compressed and expire; other files are untouched", async () => {
  const path = join(testDirectory(), `${count++}`, "audit.log");
  mkdirSync(dirname(path));
  const others = ["audit-2020-01-01T00-00-00.000.txt", "audit-notes.log", "other.log"];
  const old = ["audit-2020-01-01T00-00-00.000.log", "audit-2020-01-02T00-00-00.000.log.gz", "audit-x.log.gz.tmp"];
  for (const name of [...others, ...old]) writeFileSync(join(dirname(path), name), "");
  const { file, backups } = await openLog({ path, bytesMax: 10, ageMaxMs: 86_400_000, compresses: true });
  await file.write(["first one"]);
  await file.write(["second"]);
  await file.close();
  const [backup = "", ...rest] = backups().filter((name) => !others.includes(name));
  expect(rest).toEqual([]);
  expect(backup).toEndWith(".log.gz");
  expect(gunzipSync(readFileSync(join(dirname(path), backup))).toString()).toBe("first one\n");
  expect(backups().filter((name) => others.includes(name))).toEqual(others.sort());
});

test("a file that another process moved is recreated", async () => {
  const { path, file, text } = await openLog();
  await file.write(["a"]);
  renameSync(path, `${path}.1`);
  // The file's existence is checked once a second.
  for (let tries = 0; tries < 500 && readdirSync(dirname(path)).length < 2; tries++) {
    await file.write(["b"]);
    await Bun.sleep(10);
  }
  await file.write(["c"]);
  expect(text()).toEndWith("c\n");
  await file.close();
});

test("a write that fails is reported", async () => {
  const file = new LogFile({ path: "/dev/full", bytesMax: 0, ageMaxMs: 0, backupsMax: 0, compresses: false, log });
  expect(await file.write(["a"]).catch((error: NodeJS.ErrnoException) => error.code)).toBe("ENOSPC");
  await file.close();
});
