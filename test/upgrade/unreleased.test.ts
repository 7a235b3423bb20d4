/** Fields were renamed between releases without a new format. Such data opens whole or is refused, and is never misread. */
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { type OldCommit, unreleasedCommits } from "#scripts/released-commits.ts";
import { agentPath, skipReason } from "../e2e/harness.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { fill } from "./fill.ts";
import { hashFiles } from "./restore.ts";
import { describeUpgradeFrom } from "./scenario.ts";
import { paths, requireOldBinary, Site } from "./site.ts";

const [beforeFirstRelease, betweenReleases] = unreleasedCommits as [OldCommit, OldCommit];

describeUpgradeFrom(betweenReleases, { servers: 1 });

test.skipIf(cannotRun(skipReason))("data from before the first release is refused untouched", async () => {
  await using site = await Site.create(beforeFirstRelease);
  await fill(site, { isSmall: true });
  const node = site.first;
  await node.stop();
  const files = hashFiles(node.dataDirectory);
  const refusal = /older|before/;

  node.binary = agentPath;
  await expect(node.start()).rejects.toThrow(refusal);
  expect(hashFiles(node.dataDirectory)).toEqual(files);

  const target = testDirectory();
  const restore = await site.run([agentPath, "snapshot", "restore", paths.snapshot, "--data-dir", target]);
  expect(restore).toMatchObject({ code: 1, stderr: expect.stringMatching(refusal) });
  expect(readdirSync(target)).toEqual([]);

  node.binary = requireOldBinary(beforeFirstRelease);
  await node.start();
  expect(await site.json("get secret before")).toMatchObject({ data: { password: btoa("sesame before") } });
});
