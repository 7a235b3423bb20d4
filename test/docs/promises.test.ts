/** Each promise in the threat model and in test/README.md must link to a test that CI runs on each change. */
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { runsOnEachChange } from "#scripts/test/tiers.ts";

/** These files are tables of attacks, which a test file runs. */
const testsOfTables = new Map([
  ["test/attack/agent/in-pod/network.ts", "test/attack/agent/pod.test.ts"],
  ["test/attack/agent/on-node/attacks.ts", "test/attack/agent/other-user.test.ts"],
]);

describe.each([
  ["docs/reference/security.md", 38, ["test/attack/runtime/differential.test.ts", "test/vm/node.test.ts"]],
  ["test/README.md", 13, []],
])("in %s", (page, countMin, exceptions) => {
  const promises = readPromises(page);

  test("each guarantee links to a test, by words of its title", () => {
    expect(promises.length).toBeGreaterThanOrEqual(countMin);
    const unproven = promises.filter(
      ({ links }) => links.length === 0 || links.some(({ title, path }) => !readFileSync(path, "utf8").includes(title)),
    );
    expect(unproven).toEqual([]);
  });

  test("CI covers each guarantee, unless its test needs containerd or a VM", () => {
    const unguarded = promises
      .map(({ links }) => links.map(({ path }) => testsOfTables.get(path) ?? path))
      .filter((files) => !files.some(runsOnEachChange));
    expect(unguarded.flat()).toEqual([...exceptions]);
  });
});

function readPromises(page: string) {
  const tables = readFileSync(page, "utf8").matchAll(/^\| promise +\| test +\|\n.*\n((?:\|.*\n)+)/gm);
  return [...tables]
    .flatMap(([, rows]) => rows!.trim().split("\n"))
    .map((row) => {
      const [promise, tests = ""] = row.split(" | ");
      const links = [...tests.matchAll(/\[([^\]]+)\]\(([^)]+)\)/g)];
      return { promise, links: links.map(([, title, path]) => ({ title: title!, path: join(dirname(page), path!) })) };
    });
}
