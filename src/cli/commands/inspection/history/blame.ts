import { UsageError } from "#cli/errors.ts";
import { blame } from "#cli/history/fields.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { fetchVersions, openHistoryTarget, formatShortTime, historyVersionsMax } from "./versions.ts";

const syntax = defineCommand(
  "blame <kind/name>",
  "show when each field was last changed, and by whom",
  "For each field of an object, show when it got its current value and which field manager wrote it.",
)
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent history blame deploy/web");

type Options = OptionsOf<typeof syntax>;

export const historyBlameCommand = syntax.runs("non-destructive", blameHistory);

async function blameHistory(io: Io, word: string, options: Options): Promise<void> {
  const { session, target } = await openHistoryTarget(io, word, options);
  const versions = await fetchVersions(session, target, historyVersionsMax);
  const fields = blame(versions);
  if (fields.length === 0) throw new UsageError(`${target.name} is deleted; "agent history list" shows its versions`);
  const found = fields.map(({ path, value, since, by }) => ({
    revision: since.revision,
    time: since.time,
    by,
    path,
    value,
  }));
  if (isDataFormat(options.output)) return io.out(formatData(found, options.output));
  const rows = found.map(({ revision, time, by, path, value }) => [
    revision,
    formatShortTime(time),
    by,
    `${path}: ${value}`,
  ]);
  io.out(formatTable(["REVISION", "TIME", "BY", "FIELD"], rows));
}
