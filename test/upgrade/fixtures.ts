/** The archives in test/testdata/releases, which hold a small cluster of each released commit. */
import { join } from "node:path";
import type { OldCommit } from "#scripts/released-commits.ts";
import type { Recording } from "./fill.ts";

export const fixturePath = ({ commit }: OldCommit): string =>
  join(import.meta.dir, "../testdata/releases", `${commit.slice(0, 8)}.tar.zst`);

/** The archive's file `recording.json`. Beside it are the data directory `data`, and the directory `saved`. */
export interface FixtureRecording extends Recording {
  /** When the node was stopped, in milliseconds since the epoch. */
  readonly stoppedAtMs: number;
}
