import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { writeProbe } from "./data-directory.host.ts";

test("the disk probe creates its file once, and then overwrites it in place", async () => {
  const path = join(testDirectory(), ".probe");
  await writeProbe(path);
  expect(readFileSync(path)).toHaveLength(4096);
  writeFileSync(path, "x".repeat(4097));
  await writeProbe(path);
  expect(readFileSync(path, "latin1")).toBe(`${"\0".repeat(4096)}x`);
});
