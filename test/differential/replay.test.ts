/** kubun's controllers and scheduler reach the states that upstream's reached in the recorded scenarios. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { ignoredDifferences } from "./ignored.ts";
import { type KubunScenarioRunner, startKubun } from "./kubun.ts";
import { recordingsDirectory, writtenScenarios } from "./scenarios/index.ts";
import { firstDifference, parseTrace } from "./trace.ts";

/** A restart costs as much as several steps. */
const restartEvery = 20;

let kubun: KubunScenarioRunner;
beforeAll(async () => {
  kubun = await startKubun();
});
afterAll(() => kubun[Symbol.asyncDispose]());

test.each(writtenScenarios)("the scenario %s matches its recording", async (name, scenario) => {
  const recording = readFileSync(join(recordingsDirectory, `${name}.txt`), "utf8");
  const expected = parseTrace(recording);
  const actual = await kubun.run(scenario, restartEvery);
  expect(firstDifference(expected, actual)?.report ?? "").toBe("");
});

test("every recording has a scenario", () => {
  expect(readdirSync(recordingsDirectory).sort()).toEqual(writtenScenarios.map(([name]) => `${name}.txt`).sort());
});

test("the reference page explains every ignored difference", () => {
  const page = readFileSync(join(import.meta.dir, "../../docs/reference/differences.md"), "utf8");
  const rows = page.split("\n").filter((line) => line.startsWith("|"));
  expect(ignoredDifferences.filter(({ documentedAs }) => !rows.some((row) => row.includes(documentedAs)))).toEqual([]);
});
