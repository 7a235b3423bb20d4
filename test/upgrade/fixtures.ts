/** The archives in test/testdata/releases, which hold a small cluster of each released commit. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { OldCommit } from "#scripts/released-commits.ts";
import { mustRun } from "#scripts/run.ts";
import { testDirectory } from "../support/test-directory.ts";
import type { Recording } from "./fill.ts";

export const fixturePath = ({ commit }: OldCommit): string =>
  join(import.meta.dir, "../testdata/releases", `${commit.slice(0, 8)}.tar.zst`);

/** Returns a new directory with the archive's contents. */
export async function unpackFixture(old: OldCommit): Promise<string> {
  const cwd = testDirectory();
  await Bun.write(join(cwd, "archive.tar"), Bun.zstdDecompressSync(readFileSync(fixturePath(old))));
  await mustRun(["tar", "--numeric-owner", "--xattrs", "--xattrs-include=*", "-xf", "archive.tar"], { cwd });
  return cwd;
}

/** The archive's file `recording.json`. Beside it are the data directory `data`, and the directory `saved`. */
export interface FixtureRecording extends Recording {
  /** When the node was stopped, in milliseconds since the epoch. */
  readonly stoppedAtMs: number;
}
