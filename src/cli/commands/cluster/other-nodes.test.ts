import { expect, test } from "bun:test";
import type { MissingNodePolicy } from "#app/index.ts";
import { bufferIo } from "../../terminal/test-io.ts";
import { promptForMissingNodes } from "./other-nodes.ts";

function prompt(answers: string[]) {
  const { io } = bufferIo({ canAsk: true, ask: async () => answers.shift()! });
  const nodes = ["m2", "m3"].map((name) => ({ name, role: "worker", isExcluded: false }) as const);
  return promptForMissingNodes(io, { nodes, isDecided: false });
}

test.each<[string[], MissingNodePolicy]>([
  [["none"], { missingNodes: "keep" }],
  [[" all "], { missingNodes: "remove" }],
  [["m2, m4", "m2, m3"], { exclude: ["m2", "m3"] }],
])("the prompt answers %p about missing nodes are parsed as %j", async (answers, choice) => {
  expect(await prompt(answers)).toEqual(choice);
});

test("an empty answer cancels the command", async () => {
  await expect(prompt([""])).rejects.toThrow("Nothing was changed");
});
