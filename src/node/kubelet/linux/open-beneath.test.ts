import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { run } from "#scripts/run.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { openBeneath } from "./open-beneath.ts";

let root: string;

beforeAll(() => {
  const outer = testDirectory();
  root = join(outer, "log");
  mkdirSync(join(root, "pods"), { recursive: true });
  writeFileSync(join(outer, "secret"), "secret");
  writeFileSync(join(outer, "log-of-others"), "secret");
  writeFileSync(join(root, "pods/0.log"), "line\n".repeat(50_000));
  symlinkSync(join(root, "pods/0.log"), join(root, "web.log"));
  symlinkSync("../secret", join(root, "out"));
  symlinkSync("../log-of-others", join(root, "neighbour"));
  symlinkSync("/", join(root, "all"));
  symlinkSync("loop", join(root, "loop"));
});

/** Paths only: sockets and pipes of other tests in this process are closed at any time. */
const openFiles = (): readonly string[] =>
  readdirSync("/proc/self/fd").flatMap((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).match(/^\/.*/) ?? [];
    } catch {
      return [];
    }
  });
let before: readonly string[];
beforeAll(() => {
  before = openFiles();
});
afterAll(() => expect(openFiles().filter((path) => !before.includes(path))).toEqual([]));

async function read(path: string): Promise<string | undefined> {
  const found = await openBeneath(root, path);
  return found?.type === "file" ? new Response(found.content).text() : found && found.names.join();
}

describe("opening a path beneath a root directory", () => {
  test("accepts a directory, a file, or a symlink to either", async () => {
    expect(await read("")).toBe("all,loop,neighbour,out,pods/,web.log");
    expect(await read("pods/0.log")).toHaveLength(250_000);
    expect(await read("web.log")).toHaveLength(250_000);
  });

  test("never resolves to a file outside the root, wherever symlinks point", async () => {
    for (const path of ["out", "neighbour", "all", "all/etc/passwd", "../secret", "loop", "web.log/", "absent"]) {
      expect([path, await read(path)]).toEqual([path, undefined]);
    }
  });

  test("never opens a file outside the root, because opening a device can have side effects", async () => {
    // Not even root may open this file for reading, so an attempt would reject.
    const writeOnly = "/proc/sys/vm/drop_caches";
    expect(() => readFileSync(writeOnly)).toThrow("EACCES");
    expect(await read(`all${writeOnly}`)).toBeUndefined();
  });

  test("does not block on a named pipe", async () => {
    await run(["mkfifo", join(root, "pipe")]);
    expect(await read("pipe")).toBeUndefined();
  });

  test("ignores data appended after the file was opened", async () => {
    const found = await openBeneath(root, "pods/0.log");
    if (found?.type !== "file") throw new Error("not a file");
    appendFileSync(join(root, "pods/0.log"), "more");
    expect((await new Response(found.content).text()).length).toBe(found.size);
  });
});
