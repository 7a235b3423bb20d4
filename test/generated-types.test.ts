import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { generateTypes } from "#scripts/upstream/types.ts";

test("src/api/types is up to date with the type data", () => {
  const dir = join(import.meta.dir, "../src/api/types");
  const generated = generateTypes();
  expect([...generated.keys()].toSorted()).toEqual(readdirSync(dir).toSorted());
  for (const [file, text] of generated) expect(readFileSync(join(dir, file), "utf8")).toBe(text);
});
