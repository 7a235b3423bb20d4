/** Compares the public names with those of the released commits. */
import { readFileSync } from "node:fs";

/** `npm run docs` never writes this file. docs/internals/releasing.md says how a release adds to it. */
export const releasedNamesPath = "test/docs/released-names.txt";

export interface ReleasedNames {
  readonly commits: readonly string[];
  /** The lines of public-names.txt in any of these commits. */
  readonly names: readonly string[];
}

export function readReleasedNames(): ReleasedNames {
  const lines = readFileSync(releasedNamesPath, "utf8").trimEnd().split("\n");
  return {
    commits: lines.flatMap((line) => /^commit (\w+)$/.exec(line)?.[1] ?? []),
    names: lines.filter((line) => !line.startsWith("commit ")),
  };
}

/**
 * Returns the released names that are neither in `current` nor in an upgrade step. A step is a table row in the
 * changelog's section "Upgrading from COMMIT", with the old name in its first cell and what to do in its second.
 *
 * A step for a removed command or field covers its flags or fields. A step for `--flag` covers all commands.
 */
export function findUnannouncedRemovals(
  released: ReleasedNames,
  current: readonly string[],
  changelog: string,
): readonly string[] {
  const existing = new Set(current.flatMap(spellingsOf));
  const removed = released.names.flatMap(spellingsOf).filter((line) => !existing.has(line));
  const steps = namesWithSteps(changelog, released.commits);
  const nameOf = (line: string): string => line.slice(line.indexOf(" ") + 1);
  const announced = removed.filter((line) => steps.has(nameOf(line)) || steps.has(/ (--\S+)$/.exec(line)?.[1]));
  const isAnnounced = (line: string): boolean =>
    announced.some((parent) => line.startsWith(parent) && /^($|[ .=])/.test(line.slice(parent.length)));
  return removed.filter((line) => !isAnnounced(line));
}

/** A flag's long and short forms are separate names. A stored field keeps its name when its schema moves. */
function spellingsOf(line: string): readonly string[] {
  const [, command, long, short] = /^(cli .*) (--\S+) (-\S+)$/.exec(line) ?? [];
  return command ? [`${command} ${long}`, `${command} ${short}`] : [line.replace(/(?<=^format-field )[\w-]+\//, "")];
}

function namesWithSteps(changelog: string, commits: readonly string[]): ReadonlySet<string | undefined> {
  const rows = changelog
    .split(/^#{2,3} /m)
    .filter((section) => commits.some((commit) => section.startsWith(`Upgrading from ${commit}`)))
    .flatMap((section) => [...section.matchAll(/^\|([^|\n]+)\| *[^|\s]/gm)]);
  return new Set(rows.flatMap(([, cell]) => [...cell!.matchAll(/`([^`]+)`/g)].map(([, name]) => name)));
}
