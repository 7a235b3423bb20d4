import { defineCommand, type Io, type OptionsOf, parseIntegerFlag, UsageError } from "#cli/index.ts";
import { formatData, isDataFormat } from "#cli/output/index.ts";
import { readReleaseHistory } from "#features/releases/api/index.ts";
import { formatReleaseChanges, formatReleaseHistory } from "#features/releases/cli/index.ts";
import { releaseContextOf } from "../api/index.ts";
import { projectFlags } from "./flags.ts";
import { connectToProject, projectNameOf } from "./project.ts";

const syntax = defineCommand("history [release]", "list the releases, or show what one changed")
  .inherits(projectFlags)
  .connected()
  .outputs("table", "json", "yaml")
  .examples("agent compose history", "agent compose -p shop history 3");

export const composeHistoryCommand = syntax.runs(composeHistory);

async function composeHistory(io: Io, text: string | undefined, options: OptionsOf<typeof syntax>): Promise<void> {
  const number = text === undefined ? undefined : parseIntegerFlag("RELEASE", text);
  const { handle } = await connectToProject(io, options, projectNameOf(options));
  const history = await readReleaseHistory(releaseContextOf(handle));
  const release = history.find((each) => each.number === number);
  if (number !== undefined && release === undefined)
    throw new UsageError(
      `the project ${handle.project} has no release ${number}; "agent compose history" lists its releases`,
    );
  if (isDataFormat(options.output)) io.out(formatData(release ?? history, options.output));
  else if (release) io.out(`${formatReleaseHistory([release])}\n${formatReleaseChanges(release.changes)}`);
  else if (history.length > 0) io.out(formatReleaseHistory(history));
  else io.error(`The project ${handle.project} has no releases in the namespace ${handle.namespace}.\n`);
}
