/** The commits whose data every later binary must open, and their binaries for the tests in test/upgrade. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { build, builds } from "./other-versions.ts";
import { run } from "./run.ts";

export interface OldCommit {
  /** The full hash. */
  readonly commit: string;
  /** The format of its data directories, snapshots and backups. */
  readonly format: number;
}

/** Oldest first. Add each release here, and never remove one. */
export const releasedCommits: readonly OldCommit[] = [
  { commit: "3dbbe6f3dd2145c9b7ad430011221e053aee417d", format: 1 },
  { commit: "3df04795b589c56c7cb4a9545ed1a0e439426c5d", format: 2 },
  { commit: "6773f193d65cbc2a7987a21c105c27896f47f704", format: 3 },
];

/** These commits have the format number of a release, but name some stored fields differently. */
export const unreleasedCommits: readonly OldCommit[] = [
  { commit: "aa6c4204f910815a5d648c02f09684ef5ccf8adf", format: 1 },
  { commit: "bfdd45252eb53bcf1cb8d266fdf5484089d2b59d", format: 2 },
];

/** Returns the path of the commit's bytecode build, which exists after `ensureOldBinaries`. */
export const oldBinaryPath = ({ commit }: OldCommit): string => join(builds, `${commit}-bytecode`);

/** Builds the commits from Git history unless they are cached. Rejects if the history lacks one of them. */
export async function ensureOldBinaries(commits: readonly OldCommit[]): Promise<void> {
  for (const old of commits) {
    const path = oldBinaryPath(old);
    if (existsSync(path)) continue;
    const { code } = await run(["git", "cat-file", "-e", `${old.commit}^{commit}`]);
    if (code !== 0) {
      throw new Error(
        `cannot build commit ${old.commit}: it is not in the Git history of this checkout. ` +
          'Run "git fetch --unshallow", or test in a full clone.',
      );
    }
    await build(old.commit, { path, isBytecode: true });
  }
}
