/** Runs the real `bun test` on small files, because the outcome depends on the format of its report. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { executeJob } from "./execute.ts";
import type { JobAction } from "./plan.ts";

async function outcomeOf(work: JobAction) {
  const job = { name: "job", stage: "in process", needs: [], isExclusive: false, work } as const;
  return (await executeJob(job, { testArguments: [], isVerbose: false })).outcome;
}

function outcomeOfFile(body: string) {
  const file = relative(".", join(testDirectory(), "sample.test.ts"));
  const imports = `import { describe, expect, test } from "bun:test";
    import { cannotRun } from "${join(import.meta.dir, "../../test/support/skip.ts")}";`;
  writeFileSync(file, `${imports}\n${body}`);
  return outcomeOf({ type: "tests", files: [file], environment: "shared" });
}

test("the outcome includes the counts, and the reason for each failure and skip", async () => {
  const outcome = await outcomeOfFile(`
    test("passes", () => {});
    describe("a word", () => test("differs", () => expect("left").toBe("right")));
    test.skipIf(cannotRun(false, "it is dark"))("is skipped", () => {});`);
  expect(outcome).toMatchObject({
    passed: 1,
    failures: [
      {
        subject: expect.stringMatching(/sample.test.ts > a word > differs$/),
        reason: expect.stringContaining('"left"'),
      },
    ],
    skips: [{ count: 1, reasons: ["it is dark"] }],
  });
});

test.each([
  ["has no test", "", "has run no test"],
  ["cannot be loaded", 'throw new Error("broken");', "broken"],
  ["exits its process", 'test("exits", () => process.kill(process.pid, "SIGKILL"));', "no report"],
])("a file that %s is a failure", async (_, body, reason) => {
  expect((await outcomeOfFile(body)).failures).toMatchObject([{ reason: expect.stringContaining(reason) }]);
});

test("a failed command is reported with the end of its output", async () => {
  const outcome = await outcomeOf({ type: "command", command: ["sh", "-c", "echo wrong; exit 1"] });
  expect(outcome).toMatchObject({ passed: 0, failures: [{ subject: "job", reason: "wrong" }] });
});
