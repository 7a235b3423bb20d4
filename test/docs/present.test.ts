/**
 * Documents must describe the current state. Commits, dates and loads of individual runs may appear only in generated
 * sections.
 */
import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { replaceCodeBlocks } from "#scripts/docs/blocks.ts";
import { formatSection, withoutGeneratedSections } from "#scripts/recording/sections.ts";

const history = [
  /\b(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{7,12}\b/g, // a commit
  /\b20\d\d-\d\d-\d\d\b/g,
  /\bload (?:average )?(?:of |was )?(?:about |mostly |up to )?\d+/g,
  /\b(?:today|yesterday|so far|since then|mended|not run again)\b/gi,
];

/** Ignores code and link targets, which may contain anything. */
function findHistory(markdown: string): readonly string[] {
  const prose = replaceCodeBlocks(withoutGeneratedSections(markdown), () => "")
    .replace(/`[^`]*`|\]\([^)]*\)/g, "")
    .replace(/\s+/g, " ");
  return history.flatMap((pattern) => prose.match(pattern) ?? []);
}

test("no page or README describes individual runs or past behavior", () => {
  const files = [
    "ARCHITECTURE.md",
    "docs/{getting-started,guides,reference,internals}/*.md",
    "{src,test,bench,scripts}/**/*.md",
  ].flatMap((glob) => [...new Bun.Glob(glob).scanSync()]);
  expect(files).toContain("src/lab/sim/README.md");
  expect(files.flatMap((file) => findHistory(readFileSync(file, "utf8")).map((words) => `${file}: ${words}`))).toEqual(
    [],
  );
});

test("findHistory flags dates and commit hashes in prose, but not in code blocks or recorded output", () => {
  const diary = "On 2026-01-31, 1cc64858 ran at a load of\n20. It is mended.";
  expect(findHistory(diary)).toEqual(["1cc64858", "2026-01-31", "load of 20", "mended"]);
  expect(
    findHistory(`${formatSection("run", diary)}\n\n\`\`\`text\n${diary}\n\`\`\`\n\nA defaced page has 1048576 bytes.`),
  ).toEqual([]);
});
