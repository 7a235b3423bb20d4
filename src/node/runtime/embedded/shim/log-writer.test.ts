import { expect, test } from "bun:test";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { LogWriter } from "./log-writer.ts";

test("a deleted log directory is recreated, and receives the next line", () => {
  const directory = join(testDirectory(), "pod");
  const path = join(directory, "web/0.log");
  const writer = new LogWriter({ path, sizeMax: 1000, filesMax: 2, now: () => "now" });
  writer.write("stdout", Buffer.from("before\n"));
  rmSync(directory, { recursive: true });
  writer.write("stdout", Buffer.from("after\n"));
  writer.close();
  expect(readFileSync(path, "utf8")).toBe("now stdout F after\n");
});
