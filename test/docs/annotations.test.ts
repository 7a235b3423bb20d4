import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { pagePath, withAnnotationTable } from "#scripts/annotation-table.ts";

test('the table of annotations is that of the code; "bun scripts/annotation-table.ts" writes it', () => {
  const page = readFileSync(pagePath, "utf8");
  expect(page).toContain("`server-alias`");
  expect(page).toBe(withAnnotationTable(page));
});
