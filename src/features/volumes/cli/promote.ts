/** `agent volume restore --standby`: asks the replication controller for a failover, and waits for it. */
import { type Client, resourceReferences, undefinedIfNotFound } from "#api/client/index.ts";
import { controllerOf, isNodeReady, keyOf, localDirectoryOf, usesVolume } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import { parseClaimName } from "#cli/commands/index.ts";
import {
  awaitResult,
  awaitStoppedPods,
  checkNodeIsReady,
  type ConnectionOptions,
  openSession,
} from "#cli/connection/index.ts";
import { type Io, type Plan, UsageError } from "#cli/index.ts";
import { directoriesOf, otherHolderOf, replicationGroupOf, setsOf, unionOf } from "#features/replication/api/group.ts";
import {
  formerStandbysOf,
  primaryRoutes,
  standbyRoutes,
  volumeCopyOf,
  volumeReplications,
} from "#features/replication/api/index.ts";
import { newestFor, type NodeCopies } from "#features/replication/api/newest-copy.ts";
import { readVolumeOverview } from "./directories.ts";

interface PromotionOptions extends ConnectionOptions {
  readonly path?: string | undefined;
  readonly node?: string | undefined;
  readonly partial?: boolean | undefined;
  readonly force?: boolean | undefined;
}

const { nodes, persistentVolumes, pods } = resourceReferences;

export async function planPromotion(io: Io, argument: string, options: PromotionOptions): Promise<Plan> {
  if (options.path !== undefined || options.node !== undefined || options.partial)
    throw new UsageError("--standby uses the copy where it is; omit --path, --node and --partial");
  const { client, namespace: usualNamespace } = await openSession(io, options);
  const { namespace, name: claimName } = parseClaimName(argument, usualNamespace);
  const volumes = (await readVolumeOverview(client)).volumes.filter(
    ({ volume }) => volume.status?.phase === "Bound" && volume.spec.claimRef?.namespace === namespace,
  );
  const found = volumes.find(({ volume }) => volume.spec.claimRef!.name === claimName);
  if (found === undefined)
    throw new UsageError(`there is no claim ${claimName} with a local volume in the namespace ${namespace}`);
  const { replication, nodeName, directory } = found;
  if (replication?.status?.standby === undefined)
    throw new UsageError(`the claim ${claimName} has no standby; omit --standby to restore a backup`);

  await checkNodeIsReady(client, replication.status.standby);
  const { name } = replication.metadata;
  const readCopiesOn = async (standby: string): Promise<NodeCopies & { readonly poolFault: string | undefined }> => {
    const { copy, poolFault } = await callKubelet({ world: io, client }, standby, standbyRoutes.state, { name });
    return { standby, poolFault, volumeCopyOf: (each) => volumeCopyOf(copy, each) };
  };
  const readFormer = async (standby: string): Promise<NodeCopies> => {
    await checkNodeIsReady(client, standby);
    const copies = await readCopiesOn(standby);
    if (copies.poolFault !== undefined) throw new UsageError(`${standby}: ${copies.poolFault}`);
    return copies;
  };
  const formerNames = formerStandbysOf(replication.status);
  const former = await Promise.all(formerNames.map((each) => readFormer(each).catch(() => undefined)));
  const sources = [await readCopiesOn(replication.status.standby), ...former.filter((each) => each !== undefined)];
  const { items: users } = await client.list(pods, { namespace });
  const group = replicationGroupOf(nodeName, { volumes: volumes.map(({ volume }) => volume), pods: users, moves: [] });
  const sets = setsOf(group);
  const ownSet = sets.find((set) => directoriesOf(set).includes(directory));
  const source = (ownSet && newestFor(ownSet, sources)) ?? sources[0]!;
  const { standby } = source;
  const { copyTime } = source.volumeCopyOf(directory) ?? {};
  if (copyTime === undefined)
    throw new UsageError(`${standby} has no copy of ${claimName} yet; omit --standby to restore a backup`);
  // The other volumes of a lost node are of no use either.
  const wanted = sets.filter(
    (set) =>
      set === ownSet || (found.state === "NodeLost" && !otherHolderOf(set) && newestFor(set, sources) === source),
  );
  const copies = unionOf(wanted).members.flatMap(({ volume, ...each }) => {
    const own = source.volumeCopyOf(each.directory);
    return own ? { ...own, volume, claim: volume.spec.claimRef!.name! } : [];
  });
  const members = copies.map(({ volume }) => volume);
  const remainingPods = async () =>
    (await client.list(pods, { namespace })).items.filter(
      (pod) => pod.spec.nodeName === nodeName && members.some((volume) => usesVolume(pod, volume)),
    );
  const bare = (await remainingPods()).find((pod) => controllerOf(pod) === undefined);
  if (bare !== undefined && !options.force)
    throw new UsageError(`no controller would create the pod ${keyOf(bare)} again; allow that with --force`);

  const claims = members.map(({ spec }) => spec.claimRef!.name!);
  const data = { namespace, claims, node: standby, copyTime };
  const alternative =
    found.state === "Present" && !found.damage && !(await hasPoolFault(io, client, nodeName, name))
      ? `${nodeName} is ready, so "agent volume move ${claimName} -n ${namespace}" would lose no writes.\n`
      : "";
  const notes = copies.flatMap((each) => [
    each.copyTime < copyTime ? `The copy of ${each.claim} is older: it has the writes before ${each.copyTime}.\n` : "",
    each.isDamaged ? `Some files in the copy of ${each.claim} are damaged.\n` : "",
    ...sources
      .filter((other) => (other.volumeCopyOf(each.directory)?.copyTime ?? "") > each.copyTime)
      .map((other) => `${other.standby} has a newer copy of ${each.claim}, but not of all the volumes of its pod.\n`),
  ]);
  const unread = formerNames
    .filter((each) => !sources.some(({ standby: read }) => read === each))
    .map((each) => `The former standby ${each} may have a newer copy, which cannot be read now.\n`);
  const text = `The pods of ${claims.join(", ")} will restart on ${standby}, without what they wrote after ${copyTime}. The files on ${nodeName} will be kept.\n${[...notes, ...unread].join("")}${alternative}`;
  return {
    interaction: "confirm",
    describe: () => ({ text, data }),
    async apply(print) {
      // Without that node, the controller would take an older copy than the user has agreed to.
      if (source !== sources[0]) await readFormer(standby);
      const promoteVolumes = members.map(({ metadata }) => metadata.name);
      const patch = { metadata: { uid: replication.metadata.uid }, spec: { promote: true, promoteVolumes } };
      await client.patch(volumeReplications, { name }, patch, { type: "merge" });
      const outcome = await awaitResult(io, {
        activity: `failing over to ${standby}`,
        read: () => undefinedIfNotFound(client.get(volumeReplications, { name })),
        pendingOf: (latest) =>
          latest?.spec.promote || latest?.status?.promotion ? "the failover is not done" : undefined,
        stallMsMax: 10 * 60_000,
        advice: `It continues in the cluster. Follow it with "agent get volumereplication ${name}".`,
      });
      if (localDirectoryOf(await client.get(persistentVolumes, { name: found.volume.metadata.name })) === directory)
        throw new UsageError(`${claimName} has not failed over: ${outcome?.status?.promotionError ?? "try again"}`);

      await awaitStoppedPods(io, client, (pod) => members.some((volume) => usesVolume(pod, volume)), namespace);
      print({ text: claims.map((each) => `persistentvolumeclaim/${each} is on ${standby}\n`).join(""), data });
      const isLost = !isNodeReady(await undefinedIfNotFound(client.get(nodes, { name: nodeName })));
      if (isLost && (await remainingPods()).length > 0)
        io.error(
          `A pod may still run on ${nodeName}. When you know that the machine is off: agent delete node ${nodeName}\n`,
        );
    },
  };
}

/** A move cannot leave such a node. */
const hasPoolFault = (io: Io, client: Client, nodeName: string, name: string): Promise<boolean> =>
  callKubelet({ world: io, client }, nodeName, primaryRoutes.state, { name }).then(
    ({ poolFault }) => poolFault !== undefined,
    () => false,
  );
