import { expect, test } from "bun:test";
import { formatSection, markdownTable, readSection, replaceSection, withoutGeneratedSections } from "./sections.ts";

const page = (first: string) => `a\n${formatSection("run", first)}\nb\n${formatSection("run --all", "two")}\nc`;

test("updating a generated section leaves other sections unchanged, and inserts the text literally", () => {
  expect(replaceSection(page("one"), "run", "costs $& more")).toBe(page("costs $& more"));
  expect(readSection(page("one"), "run --all")).toBe("two");
  expect(withoutGeneratedSections(page("one"))).toBe("a\n\nb\n\nc");
});

test("a document without section markers is rejected", () => {
  expect(readSection(page("one"), "other")).toBeUndefined();
  expect(() => replaceSection(page("one"), "other", "")).toThrow("<!-- written by other -->");
});

test("table columns are aligned, and cell contents cannot break a row", () => {
  const table = markdownTable([
    ["name", "n"],
    ["a|b\nc", "1"],
  ]);
  expect(table.split("\n")).toEqual(["| name   |   n |", "| ------ | --: |", "| a\\|b c |   1 |"]);
});
