import { resourceReferences } from "#api/client/index.ts";
import { openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf } from "#cli/index.ts";
import { formatData, isDataFormat } from "#cli/output/index.ts";
import { backupsDeclinedAnnotation, backupSecretNamespace } from "../api/backups.ts";

const syntax = defineCommand(
  "decline",
  "stop the warning about volumes without a copy",
  'Declare that the cluster needs no scheduled backups, so that "agent status" no longer warns about volumes without ' +
    'a copy. Backups and schedules are not affected. For a single volume, use "agent volume exclude".',
)
  .option("--undo", "warn again")
  .outputs("table", "json", "yaml")
  .connected()
  .examples("agent backup decline", "agent backup decline --undo");

export const backupDeclineCommand = syntax.runs("non-destructive", declineBackups);

async function declineBackups(io: Io, options: OptionsOf<typeof syntax>): Promise<void> {
  const { client } = await openSession(io, options);
  const declined = !options.undo;
  const patch = { metadata: { annotations: { [backupsDeclinedAnnotation]: declined ? "true" : null } } };
  await client.patch(resourceReferences.namespaces, { name: backupSecretNamespace }, patch, { type: "merge" });
  if (isDataFormat(options.output)) return io.out(formatData({ declined }, options.output));
  io.out(
    declined
      ? 'Volumes without a copy are no longer reported, and are lost if their disk fails. To undo this, run "agent backup decline --undo".\n'
      : "Volumes without a copy are reported again.\n",
  );
}
