import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "#scripts/run.ts";
import { readCounts, readFailures } from "#scripts/test-output.ts";

const sample = `import { expect, test } from "bun:test";
test("passes", () => {});
test("differs", () => expect("left").toBe("right"));
test.skipIf(true)("is skipped", () => {});
`;

test("the summary of a run has the counts, and the reason of each failure", async () => {
  const cwd = mkdtempSync(join(tmpdir(), "kubun-output-"));
  using _removal = { [Symbol.dispose]: () => rmSync(cwd, { recursive: true }) };
  writeFileSync(join(cwd, "sample.test.ts"), sample);
  const { stderr } = await run([process.execPath, "test"], { cwd, env: { FORCE_COLOR: "0" } });
  expect(readCounts(stderr)).toEqual({ passed: 1, failed: 1, skipped: 1 });
  expect(readFailures(stderr)).toEqual([
    {
      test: expect.stringMatching(/^differs/),
      reason: expect.arrayContaining(['Expected: "right"', 'Received: "left"']),
    },
  ]);
});
