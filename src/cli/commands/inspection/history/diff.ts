import { isReason, type KubeObject } from "#api/index.ts";
import { fetchObjects, type NamedResourceTarget } from "#cli/arguments/targets.ts";
import type { Session } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { fieldChangesBetween, type FieldChange } from "#cli/history/fields.ts";
import { defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { fetchVersions, openHistoryTarget } from "./versions.ts";

const syntax = defineCommand("diff <kind/name>", "show the last change, or changes between two times")
  .option("--from <moment>", "start: a revision, a time, or an age such as 10m")
  .option("--to <moment>", "end: a revision, a time, or an age (default: now)")
  .connected()
  .examples("agent history diff deploy/web", "agent history diff deploy/web --from 2h --to 1h");

type Options = OptionsOf<typeof syntax>;

export const historyDiffCommand = syntax.runs("non-destructive", diffHistory);

/** Prints the changes between two points in time, or the last change. */
async function diffHistory(io: Io, word: string, options: Options): Promise<void> {
  const { session, target } = await openHistoryTarget(io, word, options);
  const { from, to } = options;
  if (from === undefined && to === undefined) {
    const [after, before] = await fetchVersions(session, target, 2);
    return io.out(formatChanges(fieldChangesBetween(before?.object, after?.object)));
  }
  if (from === undefined) throw new UsageError("--to needs --from: a revision, a time, or an age such as 10m");
  const [before, after] = await Promise.all([objectAt(session, target, from), objectAt(session, target, to)]);
  if (before === undefined && after === undefined) {
    throw new UsageError(`${target.name} existed at neither time; "agent history list" shows its versions`);
  }
  io.out(formatChanges(fieldChangesBetween(before, after)));
}

async function objectAt(session: Session, target: NamedResourceTarget, at?: string): Promise<KubeObject | undefined> {
  try {
    return (await fetchObjects(session, target, at === undefined ? {} : { at }))[0];
  } catch (error) {
    if (isReason(error, "NotFound")) return undefined;
    throw error;
  }
}

function formatChanges(changes: readonly FieldChange[]): string {
  return changes
    .flatMap(({ path, before, after }) => [
      ...(before === undefined ? [] : [`- ${path}: ${before}\n`]),
      ...(after === undefined ? [] : [`+ ${path}: ${after}\n`]),
    ])
    .join("");
}
