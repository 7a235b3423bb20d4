/** Opens the small clusters in test/testdata/releases with the current binary. This needs no old binary. */
import { describe, expect, test } from "bun:test";
import { dirname, join } from "node:path";
import { type OldCommit, releasedCommits } from "#scripts/released-commits.ts";
import { mustRun } from "#scripts/run.ts";
import { skipReason } from "../e2e/harness.ts";
import { MovableClock } from "../support/movable-clock.ts";
import { cannotRun, noTool } from "../support/skip.ts";
import type { Source } from "./features/feature.ts";
import { featuresOf } from "./fill.ts";
import { type FixtureRecording, unpackFixture } from "./fixtures.ts";
import { hashFiles, restoreBackup, restoreSnapshot } from "./restore.ts";
import { paths, Site } from "./site.ts";

describe.skipIf(cannotRun(skipReason, noTool("faketime")))("the data of each release opens whole", () => {
  for (const old of releasedCommits) {
    const name = `${old.commit.slice(0, 8)} (format ${old.format})`;

    test(`a data directory of ${name}`, () =>
      checkFixture(old, "data directory", async (site, data) => {
        await mustRun(["cp", "-aT", data, site.add().dataDirectory]);
        await site.first.start();
      }));

    test(`a snapshot of ${name}`, () => checkFixture(old, "snapshot", restoreSnapshot));

    test(`a backup of ${name}`, () => checkFixture(old, "backup", restoreBackup));
  }
});

/** `open` starts a node. It receives the path of the unpacked data directory. */
async function checkFixture(
  old: OldCommit,
  source: Source,
  open: (site: Site, data: string) => Promise<void>,
): Promise<void> {
  const cwd = await unpackFixture(old);
  const recording: FixtureRecording = await Bun.file(join(cwd, "recording.json")).json();

  // The nodes run a minute after the old node has stopped, so no certificate, token or history ever expires.
  const clock = new MovableClock(Number(((recording.stoppedAtMs + 60_000 - Date.now()) / 86_400_000).toFixed(5)));
  await using site = await Site.create(old, clock.wrap);
  await mustRun(["cp", "-aT", join(cwd, "saved"), dirname(paths.snapshot)]);
  await open(site, join(cwd, "data"));

  // An archive lacks the large features, and those that were added to the test after it was written.
  const [first, ...others] = featuresOf(old, source).filter(({ name }) => name in recording.features);
  expect(others.length).toBeGreaterThanOrEqual(9);
  await first!.check(site, recording.features[first!.name], source);
  const results = await Promise.allSettled(
    others.map((each) => each.check(site, recording.features[each.name], source)),
  );
  const failures = results.flatMap((result, index) =>
    result.status === "rejected" ? [new Error(others[index]!.name, { cause: result.reason })] : [],
  );
  if (failures.length > 0) throw new AggregateError(failures, `${failures.length} features differ`);
  expect(hashFiles(paths.backups)).toEqual(hashFiles(join(cwd, "saved/backups")));
}
