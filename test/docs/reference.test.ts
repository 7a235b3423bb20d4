import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { listPublicNames, publicNamesPath } from "#scripts/docs/public-names.ts";
import { generateReference, referenceGeneratorName } from "#scripts/docs/reference.ts";
import { readSection } from "#scripts/recording/sections.ts";

const sections = await generateReference();

test.each([...sections.keys()])('%s is up to date; "npm run docs" regenerates it', (path) => {
  expect(readSection(readFileSync(path, "utf8"), referenceGeneratorName)).toBe(sections.get(path));
});

test.each([
  ["cli", "### agent backup restore"],
  ["configuration", "`--audit-log-batch-max-size"],
  ["kinds", "### NodePool"],
  ["problems", "## PodCrashing"],
  ["compatibility", "`server-alias`"],
])("the %s page has %s", (name, text) => {
  expect(sections.get(`docs/reference/${name}.md`)).toContain(text);
});

test('the list of public names is up to date; "npm run docs" regenerates it', async () => {
  expect(await listPublicNames()).toEqual(readFileSync(publicNamesPath, "utf8").trimEnd().split("\n"));
});
