/** Finds the lines that `--since` mutates. */
import { mustRun } from "../run.ts";
import type { Mutant } from "./instrument.ts";

/** Inclusive line ranges, by path. */
export type ChangedLines = ReadonlyMap<string, readonly { readonly first: number; readonly last: number }[]>;

/** Returns the lines in `src` that were added or edited since `commit`, including uncommitted and untracked ones. */
export async function findChangedLines(commit: string, root = "."): Promise<ChangedLines> {
  const git = (...words: readonly string[]) => mustRun(["git", ...words, "--", "src"], { cwd: root });
  // Unlike `git diff`, this command ignores the user's output settings.
  const diff = await git("diff-index", "--unified=0", "--find-renames", "--end-of-options", commit);
  const untracked = await git("ls-files", "--others", "--exclude-standard");

  const changed = new Map(parseDiff(diff));
  for (const path of untracked.match(/.+/g) ?? []) changed.set(path, [{ first: 1, last: Infinity }]);
  return changed;
}

/** A mutant counts if it starts on a changed line, so that one edit does not select every block around it. */
export const isOnChangedLine = (changed: ChangedLines, { file, line }: Pick<Mutant, "file" | "line">): boolean =>
  changed.get(file)?.some(({ first, last }) => first <= line && line <= last) ?? false;

function parseDiff(diff: string): ChangedLines {
  const files = diff.split(/^diff --git /m).flatMap((section) => {
    const path = /^\+\+\+ b\/(.+)$/m.exec(section)?.[1];
    const ranges = [...section.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))? @@/gm)]
      .map(([, start, count = 1]) => ({ first: Number(start), last: Number(start) + Number(count) - 1 }))
      .filter(({ first, last }) => first <= last);
    return path === undefined || ranges.length === 0 ? [] : [[path, ranges] as const];
  });
  return new Map(files);
}
