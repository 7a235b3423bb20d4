import { defineCommand, type Io, type OptionsOf, parseIntegerFlag, UsageError } from "#cli/index.ts";
import { formatData, isDataFormat } from "#cli/output/index.ts";
import {
  isCompletedRelease,
  listReleases,
  type Release,
  type ReleaseChange,
  findDrift,
} from "#features/releases/api/index.ts";
import { formatReleaseChanges, formatReleaseHistory } from "#features/releases/cli/index.ts";
import { type ProjectHandle, releaseContextOf } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, projectNameOf } from "./project.ts";

const syntax = defineCommand("history [release]", "list the releases and their changes")
  .inherits(projectFlags)
  .connected()
  .outputs("table", "json", "yaml")
  .examples("agent compose history", "agent compose -p shop history 3");

export const composeHistoryCommand = syntax.runs("non-destructive", composeHistory);

async function composeHistory(io: Io, text: string | undefined, options: OptionsOf<typeof syntax>): Promise<void> {
  const number = text === undefined ? undefined : parseIntegerFlag("RELEASE", text);
  const { handle } = await connectToProject(io, options, projectNameOf(options));
  const history = await withDrift(handle, await listReleases(releaseContextOf(handle)));
  const release = history.find((each) => each.number === number);
  if (number !== undefined && release === undefined)
    throw new UsageError(
      `the project ${handle.project} has no release ${number}; "agent compose history" lists its releases`,
    );
  if (isDataFormat(options.output)) io.out(formatData(release ?? history, options.output));
  else if (release) io.out(`${formatReleaseHistory([release])}\n${formatReleaseChanges(release.changes)}`);
  else if (history.length > 0) io.out(formatReleaseHistory(history) + formatDrift(history.at(-1)!));
  else
    io.error(
      `The project ${handle.project} has no releases in the namespace ${handle.namespace}; "agent compose ls -a" lists the projects.\n`,
    );
}

interface ComparedRelease extends Release {
  /** On the last release, if it completed: the changes that were made to the project since. */
  readonly drift?: readonly ReleaseChange[] | undefined;
}

async function withDrift(handle: ProjectHandle, history: readonly Release[]): Promise<readonly ComparedRelease[]> {
  const last = history.at(-1);
  if (last === undefined || !isCompletedRelease(last)) return history;
  const drift = await findDrift(releaseContextOf(handle));
  if (drift === undefined)
    handle.warn(
      `cannot compare the project with release ${last.number}, because it is damaged or you may not read Secrets`,
    );
  return [...history.slice(0, -1), { ...last, drift }];
}

function formatDrift({ number, drift = [] }: ComparedRelease): string {
  if (drift.length === 0) return "";
  return (
    `\nThe project differs from release ${number}:\n${formatReleaseChanges(drift)}` +
    `To undo these changes, run "agent compose rollback ${number}". To keep them, update your files.\n`
  );
}
