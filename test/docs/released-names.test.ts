import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { publicNamesPath } from "#scripts/docs/public-names.ts";
import { findUnannouncedRemovals, readReleasedNames, releasedNamesPath } from "#scripts/docs/released-names.ts";
import { releasedCommits } from "#scripts/released-commits.ts";
import { run } from "#scripts/run.ts";

const released = readReleasedNames();
const linesOf = (text: string): readonly string[] => text.split("\n").filter(Boolean);

// reference.test.ts checks that public-names.txt matches the code.
test('every released name still exists, or has a row under "Upgrading from COMMIT" in CHANGELOG.md', () => {
  const current = linesOf(readFileSync(publicNamesPath, "utf8"));
  expect(findUnannouncedRemovals(released, current, readFileSync("CHANGELOG.md", "utf8"))).toEqual([]);
});

test(`${releasedNamesPath} lists each released commit, and has all names that Git history shows for it`, async () => {
  // The changelog's tables for formats 1 and 2 are not checked.
  const expected = releasedCommits.filter(({ format }) => format >= 3).map(({ commit }) => commit.slice(0, 9));
  expect(released.commits).toEqual(expected);
  const names = new Set(released.names);
  for (const commit of released.commits) {
    const { stdout } = await run(["git", "show", `${commit}:${publicNamesPath}`]);
    expect(linesOf(stdout).filter((line) => !names.has(line))).toEqual([]);
  }
});

const step = (row: string, commit = "abc"): string => `### Upgrading from ${commit}\n\n${row}\n`;

test.each<[string, string[], string[], string, string[]]>([
  ["a removed name", ["env A"], [], "", ["env A"]],
  ["a step", ["env A"], [], step("| `A` | set `B` |"), []],
  ["a step without an instruction", ["env A"], [], step("| `A` |  |"), ["env A"]],
  ["a mention as the new name", ["env A"], [], step("| `B` | set `A` |"), ["env A"]],
  ["a step from another commit", ["env A"], [], step("| `A` | set `B` |", "old"), ["env A"]],
  ["a step for a similar name", ["env A", "env AB"], [], step("| `A` | unset it |"), ["env AB"]],
  ["an added short flag", ["cli a --all"], ["cli a --all -A"], "", []],
  ["a removed short flag", ["cli a --all -A"], ["cli a --all"], "", ["cli a -A"]],
  ["a removed command", ["cli a b", "cli a b --all"], [], step("| `a b` | run `a c` |"), []],
  ["a step for a remaining command", ["cli a", "cli a --x"], ["cli a"], step("| `a` | see |"), ["cli a --x"]],
  ["a flag of several commands", ["cli a --x", "cli b --x"], [], step("| `--x` | pass `--y` |"), []],
  ["a moved schema", ["format-field a/node.id"], ["format-field b/node.id"], "", []],
])("unannounced removals after %s", (_title, names, current, changelog, expected) => {
  expect(findUnannouncedRemovals({ commits: ["abc"], names }, current, changelog)).toEqual(expected);
});
