import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { downloads } from "./downloads.ts";
import {
  findTestFiles,
  isInTier,
  runsOnEachChange,
  testFileConfigOf,
  tierRuleIndexOf,
  tierRules,
  tiers,
} from "./tiers.ts";

const files = findTestFiles();

test.each([
  ["src/new/new.test.ts", "unit", "shared"],
  ["test/integration/new/new.test.ts", "default", "shared"],
  ["test/e2e/new.test.ts", "full", "binary"],
  ["test/attack/agent/new.test.ts", "e2e", "binary"],
])("the new file %s is in the tier %s", (file, tier, environment) => {
  expect(testFileConfigOf(file)).toMatchObject({ tier, environment });
});

test.each([
  ["scripts/test/tiers.test.ts", ["unit", "default", "full"]],
  ["src/api/meta/quantity.test.ts", ["unit", "default", "full", "long"]],
  ["test/e2e/smoke.test.ts", ["default", "full"]],
  ["test/e2e/nodes.test.ts", ["e2e", "full"]],
  ["test/e2e/crash.test.ts", ["e2e", "full", "long"]],
  ["test/attack/overload.test.ts", ["default", "full", "long"]],
  ["test/e2e/docs.test.ts", ["full"]],
  ["test/vm/node.test.ts", ["long"]],
])("%s runs in the tiers %p", (file, expected) => {
  expect<readonly string[]>(tiers.filter((tier) => isInTier(file, tier))).toEqual(expected);
});

test("npm test and npm run test:e2e install no package on the host", () => {
  const needed = new Set(files.filter(runsOnEachChange).flatMap((file) => testFileConfigOf(file).downloads));
  expect([...needed].filter((name) => "changesHost" in downloads[name])).toEqual([]);
});

test("every path in the tier table matches an existing file", () => {
  const filesByRow = Map.groupBy(files, tierRuleIndexOf);
  const unused = tierRules.flatMap(([glob], row) => {
    const own = filesByRow.get(row) ?? [];
    return alternativesOf(glob).filter((each) => !own.some((file) => new Bun.Glob(`${each}.test.ts`).match(file)));
  });
  expect(unused).toEqual([]);
});

test("the unit tier needs no downloads or namespaces", () => {
  const rows = tierRules.filter(([, tier]) => tier === "unit");
  expect(rows.filter(([, , environment, ...downloads]) => environment !== "shared" || downloads.length > 0)).toEqual(
    [],
  );
});

test("in the default tier, only the smoke test needs namespaces", () => {
  const isolated = files.filter((file) => isInTier(file, "default") && testFileConfigOf(file).environment !== "shared");
  expect(isolated).toEqual(["test/e2e/smoke.test.ts"]);
});

test("the tier table lists each test file's required tools", () => {
  const missing = files.flatMap((file) =>
    [...readFileSync(file, "utf8").matchAll(/\b(?:cachedTool|noTool)\("(\w+)"\)/g)]
      .filter(([, tool]) => !(testFileConfigOf(file).downloads as readonly string[]).includes(tool!))
      .map(([, tool]) => `${file}: ${tool}`),
  );
  expect(missing).toEqual([]);
});

test("a test file that needs btrfs gets its tools, and mounts in its own namespace", () => {
  const users = files.filter((file) => /\bcannotRun\([^)]*\bnoBtrfs\b/.test(readFileSync(file, "utf8")));
  expect(users).not.toEqual([]);
  for (const file of users) {
    const { environment, downloads } = testFileConfigOf(file);
    expect([file, environment !== "shared", downloads.includes("btrfs")]).toEqual([file, true, true]);
  }
});

/** Expands braces: `a/{b,c}` becomes `a/b` and `a/c`. */
function alternativesOf(glob: string): readonly string[] {
  const [braces, list] = /\{([^{}]*)\}/.exec(glob) ?? [];
  return braces ? list!.split(",").flatMap((each) => alternativesOf(glob.replace(braces, each))) : [glob];
}
