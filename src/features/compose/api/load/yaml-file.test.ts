import { expect, test } from "bun:test";
import { LoadBudget } from "./budget.ts";
import { parseYamlFile } from "./yaml-file.ts";

test.each<[string, unknown]>([
  ["[\nyes, 1_000, 0b11, 017, 22:22, -,\n]", ["yes", 1000, 3, 15, "22:22", "-"]],
  ["'b\nc'", "b c"],
  ["123456789012345678", "123456789012345678"],
  ["{b: 1, <<: [{b: 2, c: 1}, {c: 3}]}", { b: 1, c: 1 }],
  ["[1, !reset 2]", [1]],
  ["{b: &reset {c: !reset 1}, d: {<<: *reset}}", { b: {}, d: {} }],
])("reads %j as Docker Compose does", (text, a) => {
  expect(parseYamlFile("compose.yaml", `a: ${text}`, new LoadBudget())[0]!.value).toEqual({ a });
});
