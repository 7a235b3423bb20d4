import { callAdminSocket, dataPaths } from "#app/index.ts";
import { withOptionalTimeout } from "#cli/connection/follow.ts";
import { findDataDirectory } from "#cli/connection/local-node.ts";
import { formatData, isDataFormat } from "#cli/output/format.ts";
import { formatTable } from "#cli/output/table.ts";
import { dataDirFlag, defineCommand, type OptionsOf } from "#cli/program/syntax.ts";
import type { Io } from "#cli/terminal/io.ts";
import { withProgress } from "#cli/terminal/progress.ts";
import { formatBytes } from "#lib/base/index.ts";
import {
  filterSnapshotFiles,
  type SnapshotScheduleStatus,
  type StoredSnapshot,
} from "#store/cluster-snapshot/index.ts";
import { snapshotLocationOf, s3Flags } from "./location.ts";

const syntax = defineCommand("list [location]", "list snapshots, including scheduled ones")
  .outputs("table", "json", "yaml")
  .with(s3Flags)
  .with(dataDirFlag)
  .examples("agent snapshot list", "agent snapshot list s3://backups/home");

type Options = OptionsOf<typeof syntax>;

export const snapshotListCommand = syntax.runs("non-destructive", listSnapshots);

const targetAnswersWithinMs = 30_000;

/** Without a location, lists the snapshots in the data directory and in the schedule's target. */
async function listSnapshots(io: Io, target: string | undefined, options: Options): Promise<number> {
  const location = snapshotLocationOf(target ?? defaultDirectory(options), options);
  const [stored, schedule] = await withProgress(io, "listing the snapshots", () =>
    Promise.all([location.list(), target === undefined ? askForSchedule(io, options) : undefined]),
  );
  const targets = new Map<string, readonly StoredSnapshot[]>([[location.description, stored]]);
  if (schedule) targets.set(schedule.target, schedule.files);
  const listed = [...targets]
    .flatMap(([target, files]) => filterSnapshotFiles(files).map((snapshot) => ({ ...snapshot, target })))
    .sort((a, b) => a.time.localeCompare(b.time));
  if (isDataFormat(options.output)) {
    io.out(formatData(listed, options.output));
  } else {
    if (schedule) io.out(formatSchedule(schedule.status));
    const rows = listed.map(({ name, time, sizeBytes, target }) => [name, time, formatBytes(sizeBytes), target]);
    if (rows.length > 0) io.out(formatTable(["NAME", "TIME", "SIZE", "LOCATION"], rows));
    else if (!schedule?.problem)
      io.error(`No snapshots in ${[...targets.keys()].join(" or ")}. Create one with "agent snapshot save".\n`);
  }
  if (schedule?.problem) io.error(`error: the scheduled snapshots cannot be listed: ${schedule.problem}\n`);
  const warnings = schedule?.status.warnings ?? [];
  for (const { reason, message } of warnings) io.error(`Warning: ${reason}: ${message}\n`);
  return schedule?.problem || warnings.length > 0 ? 1 : 0;
}

/** Only warns on failure: listing must work while the agent is down, which is when a restore needs it. */
async function askForSchedule(io: Io, { dataDir }: Options) {
  const agent = {
    dataDirectory: findDataDirectory({ dataDir }),
    signal: withOptionalTimeout(io.signal, targetAnswersWithinMs),
  };
  return callAdminSocket(agent, "snapshotSchedule").catch((error: Error) => {
    io.error(`Warning: the snapshot schedule's target could not be listed: ${error.message}\n`);
    return undefined;
  });
}

function formatSchedule({ schedules, success }: SnapshotScheduleStatus): string {
  if (schedules.length === 0) return "";
  const lines = [...Map.groupBy(schedules, ({ schedule, target }) => `"${schedule}" to ${target}`)].map(
    ([flags, servers]) => `Schedule     ${flags}, on ${servers.map(({ node }) => node).join(", ")}\n`,
  );
  const last = success ? `${success.name}, made on ${success.node}` : "none yet";
  return `${lines.join("")}Last good    ${last}\n\n`;
}

function defaultDirectory({ dataDir }: Options): string {
  return dataPaths(findDataDirectory({ dataDir })).backups;
}
