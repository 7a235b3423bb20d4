import { expect, test } from "bun:test";
import { defaultRollbackTarget, expiredReleases, type Release } from "./release.ts";

type Entry = Release["status"] | Partial<Release>;
const releaseOf = (entry: Entry, index: number): Release => ({
  number: index + 1,
  time: "",
  user: "",
  status: "Succeeded",
  changes: [],
  configNames: [],
  ...(typeof entry === "string" ? { status: entry } : entry),
});

test.each<[Entry[], number | undefined, number[]]>([
  [[], undefined, []],
  [["Succeeded"], undefined, []],
  [["Succeeded", "Applied", "Failed", "Succeeded"], 2, [1, 3]],
  [["Succeeded", "Succeeded", "Applied", "Failed", "Interrupted"], 3, [1, 4]],
  [["Succeeded", "Succeeded", "Failed", { rollbackTo: 2, sameAs: 2 }], 1, [2, 3]],
  [["Applied", "Applied", "Applied", { rollbackTo: 2, status: "Failed" }], 2, [1]],
  [["Succeeded", "Succeeded", { rollbackTo: 1, sameAs: 1 }], undefined, [1, 2]],
  [["Succeeded", "Succeeded", "Succeeded", { rollbackTo: 2, sameAs: 2 }], 1, [2, 3]],
  [["Succeeded", "Succeeded", { rollbackTo: 1, status: "Interrupted" }, "Succeeded"], 1, [2, 3]],
  [["Succeeded", "Succeeded", { rollbackTo: 1, sameAs: 1 }, { rollbackTo: 2, sameAs: 2 }, "Succeeded"], 4, [1, 2, 3]],
  [["Succeeded", "Failed", { mixed: ["worker"] }, "Succeeded"], 1, [2, 3]],
  [["Succeeded", "Succeeded", "Succeeded", { rollbackTo: 2, keptVariables: true }], 1, [2, 3]],
  [["Succeeded", "Failed", { rollbackTo: 2, status: "Failed" }], 1, [2]],
])("after %j, a rollback restores %p, and a limit of one deletes %j", (entries, target, expired) => {
  const history = entries.map(releaseOf);
  expect([defaultRollbackTarget(history)?.number, expiredReleases(history, 1).map(({ number }) => number)]).toEqual([
    target,
    expired,
  ]);
});
