import { expect, test } from "bun:test";
import { importsAny } from "../test/imports.ts";
import { areaNames, globsOfAreas } from "./areas.ts";
import { blankNonNullAssertions, type Mutant } from "./instrument.ts";
import { sampleMutants, type TestFile, testsCoveringMutant } from "./plan.ts";
import { testMutant } from "./verdict.ts";

const mutants = Array.from({ length: 50 }, (_, line): Mutant => ({
  id: String(line),
  file: "src/a.ts",
  line,
  column: 1,
  original: "a",
  replacement: "b",
}));

function testFile(file: string, reached: readonly string[], more: Partial<TestFile> = {}): TestFile {
  return { file, seconds: 1, reached: new Set(reached), loaded: new Set(), ...more };
}

test("every critical path exists, so that a moved module does not silently leave the sample", () => {
  const globs = globsOfAreas(areaNames).flatMap((glob) => Bun.$.braces(glob));
  expect(globs.filter((glob) => [...new Bun.Glob(glob).scanSync()].length === 0)).toEqual([]);
});

test("the baseline finds a test that reaches a command only through dynamic imports", () => {
  const command = ["src/cli/commands/cluster/user/add.ts"];
  expect(importsAny("test/integration/apiserver/kubectl.ts", command)).toBe(true);
  expect(importsAny("test/support/eventually.ts", command)).toBe(false);
});

test("the instrumenter gets a source without non-null assertions, and with every other exclamation mark", () => {
  expect(blankNonNullAssertions("a.ts", '"…!" !== !a?.b!.c?.d!')).toBe('"…!" !== !a?.b .c?.d ');
});

test("the seed alone determines the sample of mutants", () => {
  const sample = sampleMutants(mutants, { size: 5, seed: 1 });
  expect(sample).toHaveLength(5);
  expect(sampleMutants(mutants.toReversed(), { size: 5, seed: 1 })).toEqual(sample);
  expect(sampleMutants(mutants, { size: 5, seed: 2 })).not.toEqual(sample);
});

test("the module's own test runs first, then those that execute most of the module", () => {
  const tests = [
    testFile("loads", [], { loaded: new Set(["0"]) }),
    testFile("misses", ["1", "2", "3"]),
    testFile("narrow", ["0"]),
    testFile("wide", ["0", "1"]),
    testFile("src/a.test.ts", ["0"]),
  ];
  const order = testsCoveringMutant(mutants[0]!, mutants, tests).map(({ file }) => file);
  expect(order).toEqual(["src/a.test.ts", "wide", "narrow", "loads"]);
});

test.each([
  ["no file executes it", "no coverage", [], 1],
  ["all files pass", "survived", [0, 0], 1],
  ["a later file fails", "killed", [0, 1], 1],
  ["a fast file hangs", "timeout", [137], 1],
  ["a slow file runs out of time", "survived", [137], 30],
] as const)("if %s, a mutant's status is %s", async (_, status, exitCodes, seconds) => {
  const codes: number[] = [...exitCodes];
  const tests = codes.map((code) => testFile(`exits-with-${code}`, ["0"], { seconds }));
  const sandbox = { run: async () => ({ code: codes.shift() ?? 0, stdout: "", stderr: "" }) };
  expect(await testMutant(sandbox, mutants[0]!, tests)).toEqual({ status, tests: tests.map(({ file }) => file) });
});

test("an already failing test file does not kill a mutant", async () => {
  const sandbox = { run: async () => ({ code: 1, stdout: "", stderr: "" }) };
  expect((await testMutant(sandbox, mutants[0]!, [testFile("broken", ["0"])])).status).toBe("survived");
});
