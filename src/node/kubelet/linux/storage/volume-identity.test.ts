import { expect, test } from "bun:test";
import * as fs from "node:fs";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { prepareLocalVolume, replaceLocalVolume } from "./local-disk.ts";
import { isStandIn } from "./volume-identity.ts";

/** Returns a volume that has been seen empty for a long time. */
function createVolume() {
  const root = testDirectory();
  const path = join(root, "volumes/v");
  prepareLocalVolume(path, { sizeBytes: 0, mayCreate: true });
  fs.utimesSync(path, 1000, 1000);
  expect([isStandIn(path), fs.readdirSync(path)]).toEqual([false, []]);
  return { path, shell: (script: string) => mustRun(["sh", "-ec", `cd ${root}/volumes; ${script}`]) };
}

test.each([
  ["a new directory", "touch v/rows; mv v old; mkdir v", true],
  ["a new disk", "touch v/rows; mv v old; mkdir -p v/lost+found", true],
  ["a copy without the files", "touch v/rows; mv v old; cp -a old v; rm v/rows; touch -r old v", true],
  ["an empty directory without a marker", "rm .v.identity", true],
  ["a volume that its pod has emptied", "touch v/rows; rm v/rows", false],
  ["a copy of an empty volume", "mv v old; cp -a old v", false],
  ["a directory into which the files were put back", "mv v old; mkdir v; touch v/rows", false],
  ["a volume with a damaged marker", "touch v/rows; echo x > .v.identity", false],
])("%s (%s) is missing: %p", async (_, script, isMissing) => {
  const { path, shell } = createVolume();
  await shell(script);
  expect(prepareLocalVolume(path, { sizeBytes: 0, mayCreate: false })).toEqual(
    isMissing ? undefined : { isNew: false },
  );
});

test("a directory that was put back stays the volume when its pod empties it", async () => {
  const { path, shell } = createVolume();
  await shell("mv v old; mkdir v; touch v/rows");
  isStandIn(path);
  await shell("rm v/rows");
  expect(isStandIn(path)).toBe(false);
});

test("an import without files is not a stand-in", async () => {
  const { path } = createVolume();
  await replaceLocalVolume({ path, capacityBytes: 0, direction: "import" }, async () => {});
  expect(isStandIn(path)).toBe(false);
});
