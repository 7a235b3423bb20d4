import { formatAge } from "#api/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { formatData, formatTable, isDataFormat } from "#cli/output/index.ts";
import { formatBytes } from "#lib/base/index.ts";
import {
  compareBackups,
  incompleteStateTag,
  isInFuture,
  isVerificationPending,
  backupStateOf,
  snapshotTagOf,
  backupTimeOf,
  verificationStateOf,
} from "../api/backups.ts";
import { type Backup, backups, backupSchedules } from "../api/kinds/backup.ts";
import { formatSchedules } from "./backups.ts";
import { isEarlyStateSnapshot, openRestoreSource } from "./source.ts";
import { credentialFlags } from "./target.ts";

const syntax = defineCommand("list", "list backups and schedules")
  .option("--from <target>", "read this directory or URL directly, without a cluster")
  .with(credentialFlags)
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent backup list", "agent backup list --from /mnt/disk/kubun --password-file key");

type Options = OptionsOf<typeof syntax>;

export const backupListCommand = syntax.runs("non-destructive", listBackups);

async function listBackups(io: Io, options: Options): Promise<void> {
  if (options.from !== undefined) return listStoredBackups(io, options.from, options);
  const { client } = await openSession(io, options);
  const [{ items }, schedules] = await Promise.all([client.list(backups, {}), client.list(backupSchedules, {})]);
  const sorted = items.toSorted(compareBackups);
  if (isDataFormat(options.output)) return io.out(formatData(sorted, options.output));
  if (schedules.items.length > 0) io.out(`${formatSchedules(schedules.items)}\n`);
  if (sorted.length === 0)
    return io.error(
      'There are no backups. Run "agent backup create" to make one, or "agent backup schedule" for regular backups.\n',
    );
  const rows = sorted.map((backup) => {
    const { metadata, spec, status } = backup;
    return [
      metadata.name,
      backupStateOf(backup),
      isInFuture(backupTimeOf(backup), Date.now()) ? "in the future" : formatAge(backupTimeOf(backup), Date.now()),
      String(status?.volumes?.length ?? "-"),
      String(status?.skipped?.filter(({ reason }) => reason !== "Special").length ?? "-"),
      status?.sizeBytes === undefined ? "-" : formatBytes(status.sizeBytes),
      verificationOf(backup),
      spec.target.location,
    ];
  });
  io.out(formatTable(["BACKUP", "STATE", "AGE", "VOLUMES", "SKIPPED", "SIZE", "VERIFIED", "LOCATION"], rows));
}

function verificationOf(backup: Backup): string {
  if (isVerificationPending(backup)) return "running";
  if (backup.status?.uncheckedRepositories?.length) return "unreachable";
  const state = verificationStateOf(backup);
  if (state === "Passed") return `${formatAge(backup.status?.verification?.time, Date.now())} ago`;
  return { None: "no", Unknown: "unknown", Failed: "FAILED" }[state];
}

/** Reads a repository without a cluster. */
async function listStoredBackups(io: Io, from: string, options: Options): Promise<void> {
  using source = await openRestoreSource(io, { ...options, from });
  const listed = source.states.map((each) => ({
    name: snapshotTagOf(each, "backup"),
    time: each.time,
    clusterId: snapshotTagOf(each, "cluster"),
    finished: !isEarlyStateSnapshot(each),
    ...(each.tags.includes(incompleteStateTag) && { incomplete: true }),
  }));
  if (isDataFormat(options.output)) return io.out(formatData(listed, options.output));
  io.out(
    formatTable(
      ["BACKUP", "AGE", "CLUSTER", "FINISHED"],
      listed.map(({ name, time, clusterId, finished, incomplete }) => [
        name,
        isInFuture(time, Date.now()) ? "in the future" : formatAge(time, Date.now()),
        clusterId,
        finished ? `yes${incomplete ? ", but incomplete" : ""}` : "no",
      ]),
    ),
  );
}
