import { expect, test } from "bun:test";
import { join } from "node:path";
import { run } from "#scripts/run.ts";

test("an uncaught error in a component restarts only that component", async () => {
  const { code, stdout, stderr } = await run([process.execPath, join(import.meta.dir, "escaped-errors.fixture.ts")]);
  expect<object>({ code, lines: stdout.trim().split("\n").sort() }).toEqual({
    code: 0,
    lines: [
      "broken starts 1",
      "broken starts 2",
      "broken starts 3",
      "broken starts 4",
      "broken stops",
      "broken stops",
      "broken stops",
      "healthy starts",
      'restarts [["broken",3]]',
    ].sort(),
  });
  expect(stderr).toContain("uncaught error in a request");
});
