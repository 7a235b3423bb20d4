import { expect, test } from "bun:test";
import type { MissingNodePolicy } from "#app/index.ts";
import type { Io } from "../../terminal/io.ts";
import { promptForMissingNodes } from "./other-nodes.ts";

test.each<[string[], MissingNodePolicy | undefined]>([
  [["none"], { missingNodes: "keep" }],
  [[" all "], { missingNodes: "remove" }],
  [["m2, m4", "m2, m3"], { exclude: ["m2", "m3"] }],
  [[""], undefined],
])("the prompt answers %p about missing nodes are parsed as %j", async (answers, choice) => {
  const io = { error() {}, ask: async () => answers.shift()! } as Partial<Io> as Io;
  const nodes = ["m2", "m3"].map((name) => ({ name, role: "worker", isExcluded: false }) as const);
  expect(await promptForMissingNodes(io, nodes)).toEqual(choice);
});
