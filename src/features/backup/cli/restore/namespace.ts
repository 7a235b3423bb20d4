/** `agent backup restore -n`: restores one namespace into the running cluster. */
import { openSession } from "#cli/connection/index.ts";
import { type Io, type Plan, UsageError } from "#cli/index.ts";
import { type Client, resourceReferences, type ResourceReference } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { isBackupCopyLost } from "../../api/backups.ts";
import { type Restore, restores } from "../../api/kinds/restore.ts";
import { startCommandsOf } from "../../api/stopped-workloads.ts";
import {
  chooseBackup,
  describeBackup,
  followRestore,
  type PartialRestoreOptions,
  reportRestores,
  runRestore,
} from "./run.ts";

export async function planNamespaceRestore(
  io: Io,
  backupName: string | undefined,
  options: PartialRestoreOptions & { readonly namespace: string },
): Promise<Plan> {
  const { namespace: source, as: name = source } = options;
  if (!/^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/.test(name)) throw new UsageError(`${name} is not a valid namespace name`);
  const { client } = await openSession(io, options);
  const backup = await chooseBackup(client, backupName, (each) =>
    (each.status!.objects ?? []).some((copy) => !isBackupCopyLost(each, copy)),
  );
  const spec = { backupName: backup.metadata.name, namespace: { source, name } };
  const text = `This restores ${source} from ${describeBackup(backup)} into the namespace ${name}. Existing objects are not changed.\n`;
  return {
    interaction: "quiet",
    describe: () => ({ text, data: spec }),
    async apply(print) {
      const restore = await runRestore(io, client, spec);
      const isOwned = ({ metadata }: Restore) =>
        metadata.ownerReferences?.some(({ uid }) => uid === restore.metadata.uid);
      const all = [restore];
      for (const each of (await client.list(restores, {})).items.filter(isOwned))
        all.push(await followRestore(io, client, each));
      // A restore must not appear to have failed because of a hint.
      const hint = name === source ? "" : await describeStart(client, name).catch(() => unknownStart);
      return reportRestores(
        io,
        all,
        print,
        `namespace/${name} was restored from ${describeBackup(backup)}: ${restore.status!.message}\n${hint}`,
      );
    },
  };
}

const unknownStart = "Its workloads are stopped. To see how to start them, run this command again.\n";

const workloadResources: readonly ResourceReference<KubeObject>[] = [
  resourceReferences.statefulSets,
  resourceReferences.deployments,
  resourceReferences.daemonSets,
  resourceReferences.replicaSets,
  resourceReferences.replicationControllers,
  resourceReferences.pods,
  resourceReferences.jobs,
  resourceReferences.cronJobs,
];

async function describeStart(client: Client, namespace: string): Promise<string> {
  const lists = await Promise.all(workloadResources.map((resource) => client.list(resource, { namespace })));
  const commands = startCommandsOf(lists.flatMap(({ items }) => items));
  if (commands.length === 0) return "";
  return (
    "Its workloads are stopped and its schedules are suspended, because they have the original's credentials\n" +
    "and could repeat its mail or payments. Review its Secrets, and then start them with:\n" +
    commands.map((command) => `  ${command}\n`).join("")
  );
}
