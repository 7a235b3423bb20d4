import { parseIntegerFlag } from "#cli/arguments/whole-number.ts";
import { changedFieldManagers, fieldChangesBetween, type ObjectVersion } from "#cli/history/fields.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { fetchVersions, openHistoryTarget, formatShortTime, historyVersionsMax } from "./versions.ts";

const syntax = defineCommand("list <kind/name>", "list the versions of an object, even a deleted one")
  .option("--limit <number>", "number of versions (default: 20)")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent history list deploy/web", "agent history list pod/web-1 --limit 100 -o yaml");

type Options = OptionsOf<typeof syntax>;

export const historyListCommand = syntax.runs("non-destructive", listHistory);

const pathsShown = 3;

async function listHistory(io: Io, word: string, options: Options): Promise<void> {
  const { session, target } = await openHistoryTarget(io, word, options);
  const limit = parseIntegerFlag("--limit", options.limit ?? "20", { min: 1, max: historyVersionsMax - 1 });
  // One more version than shown, to see what the oldest shown version changed.
  const versions = await fetchVersions(session, target, limit + 1);
  const shown = versions.slice(0, limit);
  if (isDataFormat(options.output)) return io.out(formatData(shown, options.output));
  const rows = shown.map((version, index) => {
    const previous = versions[index + 1];
    return [
      version.revision,
      formatShortTime(version.time),
      changedFieldManagers(version, previous),
      summary(version, previous),
    ];
  });
  io.out(formatTable(["REVISION", "TIME", "BY", "CHANGE"], rows));
  if (versions.length > limit) io.error("There are older versions; raise --limit to see them.\n");
}

function summary(version: ObjectVersion, previous: ObjectVersion | undefined): string {
  if (version.object === undefined) return "deleted";
  if (previous?.object === undefined) return isCreation(version) ? "created" : "oldest version in the history";
  const paths = fieldChangesBetween(previous.object, version.object).map(({ path }) => path);
  if (paths.length === 0) return "only server-managed metadata";
  const more = paths.length - pathsShown;
  return paths.slice(0, pathsShown).join(", ") + (more > 0 ? ` and ${more} more` : "");
}

/** `creationTimestamp` has whole seconds, so the two times can differ slightly. */
function isCreation({ time, object }: ObjectVersion): boolean {
  return Math.abs(Date.parse(time) - Date.parse(object?.metadata.creationTimestamp ?? "")) < 2000;
}
