import type { Client } from "#api/client/index.ts";
import { awaitObject, openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, type Plan, UsageError } from "#cli/index.ts";
import { oneLine } from "#cli/output/index.ts";
import { type Backup, backups } from "../api/kinds/backup.ts";

const syntax = defineCommand("delete <backup>", "delete a backup and its data")
  .connected()
  .examples("agent backup delete backup-20261226-150000");

type Options = OptionsOf<typeof syntax>;

export const backupDeleteCommand = syntax.plans(planDeletion);

const merge = { type: "merge" } as const;
const retryMsMax = 90_000;

async function planDeletion(io: Io, name: string, options: Options): Promise<Plan> {
  const { client } = await openSession(io, options);
  const backup = await client.get(backups, { name });
  const { location } = backup.spec.target;
  const data = { backup: name, location };
  return {
    interaction: "confirm",
    describe: () => ({ text: `This permanently deletes the backup ${name} in ${location}.\n`, data }),
    async apply(print) {
      await discard(io, client, backup);
      print({ text: `backup/${name} deleted\n`, data });
    },
  };
}

async function discard(io: Io, client: Client, { metadata: { name, uid } }: Backup): Promise<void> {
  const asked = await client.patch(backups, { name }, { metadata: { uid }, spec: { discard: true } }, merge);
  // The error of an earlier attempt stays in the status, so wait for the next attempt.
  const retriedMs = io.clock.monotonicMs() + (asked.status?.discardError === undefined ? 0 : retryMsMax);
  const left = await awaitObject(io, client, backups, asked, {
    activity: `deleting ${name}`,
    isDone: ({ status }) => status?.discardError !== undefined && io.clock.monotonicMs() >= retriedMs,
  });
  if (left) throw new UsageError(`${oneLine(left.status!.discardError!)}. The cluster retries every minute.`);
}
