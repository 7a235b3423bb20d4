/** `agent volume restore`: replaces a claim's files. The current directory is set aside. */
import { type Client, undefinedIfNotFound, resourceReferences } from "#api/client/index.ts";
import {
  describeHolder,
  volumeRecordOf,
  formerDirectoriesOf,
  isConditionTrue,
  keyOf,
  localVolumeAnnotations,
  localDirectoryOf,
  localVolumeNodeOf,
  newVolumeDirectoryName,
  usesVolume,
} from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import { describeSetAside, localVolumeOf, parseClaimName } from "#cli/commands/index.ts";
import { awaitStoppedPods, checkNodeIsReady, openSession } from "#cli/connection/index.ts";
import { defineCommand, type Io, type OptionsOf, type Plan, UsageError } from "#cli/index.ts";
import { backupRules, savedPathAnnotation } from "#features/backup/api/index.ts";
import { planSourceRestore } from "#features/backup/cli/restore/claim-or-path.ts";
import { newClaim } from "#features/backup/cli/restore/new-claim.ts";
import { backupSourceIdOf } from "#features/backup/cli/volume/rules.ts";
import {
  blockingHolderOf,
  createVolume,
  findBarePod,
  type NewLocation,
  switchDirectory,
  usedLocation,
} from "../api/switch-directory.ts";
import type { UnknownDirectory, VolumeOverview } from "../problems/overview.ts";
import { findUnknownDirectory, readVolumeOverview } from "./directories.ts";
import { planPromotion } from "./promote.ts";

const syntax = defineCommand(
  "restore <claim>",
  "replace the files of a claim or a host path",
  "Replace the files of a claim or a host path (NODE:/PATH), by default from its newest backup, and restart its " +
    "pods. If its node is lost, they start elsewhere, and their other local volumes are restored too. " +
    "The current files are set aside, never deleted.",
)
  .option("--backup <name>", "backup to restore (default: the one that agent volume list shows)")
  .option(
    "--directory <node/directory>",
    "use a set-aside or unknown directory from agent volume list; creates the claim if missing",
  )
  .option("--standby", "fail a replicated volume over to its standby copy")
  .option("--empty", "accept an empty volume")
  .option("--path <directory>", "restore the backup into this directory on the node instead")
  .option("--node <node>", "node to restore to (default: the current one, if it is ready)")
  .option("--partial", "restore what is readable from a damaged backup, and list the rest")
  .option("--force", "also delete pods without a controller, which are not recreated")
  .connected()
  .examples(
    "agent volume restore data-db-0",
    "agent volume restore data-db-0 --standby",
    "agent volume restore m1:/srv/shop/pgdata",
    "agent volume restore data-db-0 --directory m2/pvc-1f0c…",
    "agent volume restore cache --empty --node m3",
  );

type Options = OptionsOf<typeof syntax>;

export const volumeRestoreCommand = syntax.plans(planRestore);

const { persistentVolumeClaims: claimResource, pods: podResource } = resourceReferences;
const merge = { type: "merge" } as const;

export async function planRestore(io: Io, argument: string, options: Options): Promise<Plan> {
  if ([options.backup, options.directory, options.standby, options.empty].filter(Boolean).length > 1) {
    throw new UsageError("specify only one of --backup NAME, --directory NODE/DIRECTORY, --standby and --empty");
  }
  if (options.standby) return planPromotion(io, argument, options);
  if (options.directory === undefined && !options.empty)
    return planSourceRestore(io, argument, options.backup, options);
  if (options.path !== undefined) throw new UsageError("--path restores from a backup; omit --directory and --empty");
  if (options.partial) throw new UsageError("--partial restores from a backup; omit --directory and --empty");
  if (options.directory !== undefined && options.node !== undefined)
    throw new UsageError("--directory already specifies the node; omit --node");
  const { client, namespace: usualNamespace } = await openSession(io, options);
  const hostPathPlan =
    options.empty && (await planEmptyHostPath(client, backupSourceIdOf(argument, usualNamespace, options)));
  if (hostPathPlan) return hostPathPlan;

  const { namespace, name: claimName } = parseClaimName(argument, usualNamespace);
  const surveyed = await readVolumeOverview(client);
  const claim = await undefinedIfNotFound(client.get(claimResource, { namespace, name: claimName }));
  const volume = claim && (await localVolumeOf(client, claim));
  // The user keeps the current files in a conflict, or repeats an interrupted run.
  const isSwitched =
    volume !== undefined && options.directory === `${localVolumeNodeOf(volume)}/${localDirectoryOf(volume)}`;
  const dir =
    options.directory === undefined || isSwitched ? undefined : findUnknownDirectory(surveyed, options.directory);
  if (dir?.kind === "localSnapshots") throw new UsageError(`${options.directory} holds a snapshot, not a volume`);
  await checkNodeIsReady(client, isSwitched ? localVolumeNodeOf(volume) : dir?.nodeName);
  if (volume === undefined) {
    if (dir === undefined)
      throw new UsageError(`there is no claim ${claimName} with a volume in the namespace ${namespace}`);
    const data = { namespace, claim: claimName, node: dir.nodeName, directory: dir.name };
    return {
      interaction: "quiet",
      describe: () => ({ text: `This gives the claim ${claimName} the files of ${options.directory}.\n`, data }),
      async apply(print) {
        const receiver = claim ?? (await client.create(claimResource, newClaim({ namespace, name: claimName }, dir)));
        await createVolume(client, receiver, locationOfDirectory(dir), podConstraintsOf(surveyed, options.directory!));
        print({ text: `persistentvolumeclaim/${claimName} has the files of ${options.directory}\n`, data });
      },
    };
  }

  const {
    state,
    nodeName: oldNode,
    directory: oldDirectory,
  } = surveyed.volumes.find((each) => each.volume.metadata.uid === volume.metadata.uid)!;
  const hasFiles = state === "Present" || state === "Conflict";
  const record = volumeRecordOf(volume);
  const blocker = blockingHolderOf(volume);
  if (blocker) throw new UsageError(`the volume ${describeHolder(blocker)}; wait until that has finished`);
  const directory = isSwitched ? { nodeName: oldNode, name: oldDirectory } : dir;
  const location = directory ? locationOfDirectory(directory) : await emptyLocation(client, volume, options.node);
  const bare = findBarePod((await client.list(podResource, { namespace })).items, volume, location.nodeName);
  if (bare !== undefined && !options.force) {
    throw new UsageError(
      `no controller would create the pod ${keyOf(bare)} again; delete it first, or allow that with --force`,
    );
  }

  const data = { namespace, claim: claimName, node: location.nodeName, directory: location.directory };
  const text = isSwitched
    ? `The claim ${claimName} has these files already. Its pods will be restarted.${record.holder?.kind === "conflict" ? " The newer files will be kept, but not used." : ""}\n`
    : `The pods of the claim ${claimName} will restart with ${options.directory ?? "an empty volume"}. Any current files will be set aside.\n`;
  return {
    interaction: hasFiles ? "confirm" : "quiet",
    describe: () => ({ text, data }),
    async apply(print) {
      const pods = await switchDirectory(client, volume, location, Date.now());
      await awaitStoppedPods(io, client, (pod) => usesVolume(pod, volume), namespace);

      const outcome = directory ? `has the files of ${options.directory}` : `is empty, on ${location.nodeName}`;
      print({ text: `persistentvolumeclaim/${claimName} ${outcome}\n`, data });
      if (hasFiles && !isSwitched) io.out(describeSetAside(namespace, claimName, `${oldNode}/${oldDirectory}`));
      if (state === "NodeLost") {
        io.out(`If ${oldNode} returns, its files are kept in ${oldNode}/${oldDirectory}, and are not mounted.\n`);
        if (pods.some(({ spec }) => spec?.nodeName === oldNode)) {
          io.out(`A pod may still run there. When you know that the machine is off: agent delete node ${oldNode}\n`);
        }
      }
    },
  };
}

/** Lets pods start on a node that lacks a backed-up host path. Returns undefined if `id` is not such a path. */
async function planEmptyHostPath(client: Client, id: string): Promise<Plan | undefined> {
  const { items } = await client.list(backupRules, {});
  const rule = items.find(({ metadata, spec }) => spec.source === id && metadata.annotations?.[savedPathAnnotation]);
  if (rule === undefined && id.includes(":")) throw new UsageError(`no pod waits for a backup of ${id}`);
  if (rule === undefined) return undefined;
  const report = {
    text: `pods may start without the saved files of ${id}. Files that it has stay as they are.\n`,
    data: { source: id },
  };
  return {
    interaction: "quiet",
    describe: () => ({ ...report, text: `Afterwards, ${report.text}` }),
    async apply(print) {
      const patch = { metadata: { annotations: { [savedPathAnnotation]: null } } };
      await client.patch(backupRules, { name: rule.metadata.name }, patch, merge);
      print(report);
    },
  };
}

const locationOfDirectory = ({ nodeName, name }: Pick<UnknownDirectory, "nodeName" | "name">): NewLocation =>
  usedLocation({ nodeName, directory: name }, Date.now());

/** Uses a new directory name, so that old files that reappear are reported instead of being mounted. */
async function emptyLocation(
  client: Client,
  volume: PersistentVolume,
  chosen: string | undefined,
): Promise<NewLocation> {
  const nodeName = chosen ?? localVolumeNodeOf(volume);
  const node = await undefinedIfNotFound(client.get(resourceReferences.nodes, { name: nodeName }));
  if (!isConditionTrue(node?.status?.conditions, "Ready")) {
    throw new UsageError(
      `the node ${nodeName} is ${node ? "not ready" : "not in the cluster"}; name another one with --node`,
    );
  }
  const directory = newVolumeDirectoryName(volume, crypto.randomUUID().slice(0, 8));
  return { nodeName, directory, annotations: { [localVolumeAnnotations.used]: null } };
}

/** Without the constraints of the former volume, no standby could be chosen until a pod uses the new claim. */
function podConstraintsOf({ volumes }: VolumeOverview, location: string): Readonly<Record<string, string>> {
  const key = localVolumeAnnotations.podConstraints;
  const former = volumes.find(({ volume }) =>
    [...formerDirectoriesOf(volume, "newerFiles"), ...formerDirectoriesOf(volume, "setAside")].includes(location),
  );
  const constraints = former?.volume.metadata.annotations?.[key];
  return constraints === undefined ? {} : { [key]: constraints };
}
