/** Keeps one VolumeReplication for each namespace and node that has replicated volumes. */
import { resourceReferences } from "#api/client/index.ts";
import {
  volumeHolderOf,
  formatTime,
  isReplicatedClass,
  isReplicatedVolume,
  localVolumeAnnotations,
  localVolumeInventories,
  replicatedClassName,
  volumeMoves,
} from "#api/index.ts";
import type { PersistentVolume } from "#api/types/core.v1.ts";
import {
  type ControllerDescriptor,
  createIfAbsent,
  deleteObject,
  HeartbeatTracker,
  removeFinalizer,
  watch,
  watchChanges,
  writeStatus,
} from "#control/controllers/public.ts";
import { equalJson } from "#lib/base/index.ts";
import {
  parseReplicationName,
  replicationNameOf,
  type VolumeReplication,
  volumeReplications,
  type VolumeReplicationStatus,
} from "../api/index.ts";
import { absentStandbysOf, awaitAbsentStandbys } from "./absent-standbys.ts";
import { withOldMessages } from "./conditions.ts";
import { type ReplicationGroup, replicationGroupOf, setsOf, sourceOf } from "../api/group.ts";
import { lostDirectoriesOf } from "../api/lost-files.ts";
import { keepNewerCopies } from "./newer-copies.ts";
import { constraintsAnnotationOf } from "./placement.ts";
import { isResponding, replicationPolicyOf } from "./plan.ts";
import { Promoter } from "./promotion.ts";
import { Replicator } from "./replicator.ts";

/** Only the status says where the copy is, so a VolumeReplication outlasts its deletion while the primary is lost. */
const finalizer = "kubun.dev/standby-protection";
const byReplicatedNamespace = "replicated namespace";
const byClaimUserNamespace = "claim user namespace";
/** A message can differ in each cycle, and a cycle must not cause a write to the store. */
const messageIntervalMs = 60_000;
const keepRetryMs = 10_000;

const volumeReplicationController: ControllerDescriptor = {
  name: "volume-replication-controller",
  // A reconcile waits for kubelets, and one that does not respond must not delay the replications of other nodes.
  concurrency: 1024,
  permissions: [
    { apiGroups: ["kubun.dev"], resources: ["volumereplications"], verbs: ["create", "delete", "get", "patch"] },
    { apiGroups: ["kubun.dev"], resources: ["volumereplications/status"], verbs: ["update"] },
    { apiGroups: ["kubun.dev"], resources: ["localvolumeinventories"], verbs: ["get"] },
    { apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["get"] },
    { apiGroups: [""], resources: ["nodes"], verbs: ["get"] },
    { apiGroups: [""], resources: ["nodes/proxy"], verbs: ["create", "delete", "get"] },
    { apiGroups: [""], resources: ["persistentvolumes", "persistentvolumeclaims"], verbs: ["get", "patch"] },
    { apiGroups: [""], resources: ["pods"], verbs: ["delete", "list"] },
    { apiGroups: [""], resources: ["pods/status"], verbs: ["update"] },
  ],
  setUp({ world, client, informers, options }) {
    const { clock } = world;
    const replications = informers.informer(volumeReplications);
    const volumes = informers.informer(resourceReferences.persistentVolumes);
    const claims = informers.informer(resourceReferences.persistentVolumeClaims);
    const classes = informers.informer(resourceReferences.storageClasses);
    const moves = informers.informer(volumeMoves);
    const pods = informers.informer(resourceReferences.pods);
    const nodes = informers.informer(resourceReferences.nodes);
    const inventories = informers.informer(localVolumeInventories);
    const leases = informers.informer(resourceReferences.leases);
    const heartbeats = new HeartbeatTracker({ client, clock, leases, live: options.liveNodes });
    const namespacesOf = (volume: PersistentVolume) =>
      isReplicatedVolume(volume) || lostDirectoriesOf(volume).length > 0
        ? [volume.spec.claimRef?.namespace ?? []].flat()
        : [];
    volumes.addIndex(byReplicatedNamespace, namespacesOf);

    const replicators = new Map<string, Replicator>();
    const messageWrittenMs = new Map<string, number>();
    let enqueue = (_name: string): void => undefined;
    const storage = { claim: (key: string) => claims.get(key), volume: (name: string) => volumes.get(name) };
    const context = {
      world,
      client,
      options,
      nodes,
      inventories,
      heartbeats,
      storage,
      enqueue: (name: string) => enqueue(name),
    };
    const namesOn = (nodeName: string): readonly string[] =>
      [...replications.list()]
        .filter(({ spec, status }) => spec.nodeName === nodeName || status?.standby === nodeName)
        .map(({ metadata }) => metadata.name);

    function groupOf({ namespace, nodeName }: VolumeReplication["spec"]) {
      // The index is added on first use, so that a cluster without replicated volumes does not maintain it.
      pods.addIndex(byClaimUserNamespace, ({ metadata, spec }) =>
        spec.volumes?.some((each) => each.persistentVolumeClaim ?? each.ephemeral) ? [metadata.namespace] : [],
      );
      return replicationGroupOf(nodeName, {
        volumes: volumes.byIndex(byReplicatedNamespace, namespace),
        pods: pods.byIndex(byClaimUserNamespace, namespace),
        moves: [...moves.list()],
      });
    }

    /** A volume that was converted keeps its former class and its topologies, and also follows the built-in class. */
    function classesOf({ spec }: PersistentVolume) {
      const own = classes.get(spec.storageClassName ?? "");
      return own && isReplicatedClass(own)
        ? [own]
        : [own && { ...own, parameters: {} }, classes.get(replicatedClassName)];
    }

    async function recordConstraints({ members, pods: users }: ReplicationGroup): Promise<void> {
      const key = localVolumeAnnotations.podConstraints;
      for (const { volume } of members) {
        const { name, annotations } = volume.metadata;
        const text = constraintsAnnotationOf(volume, users);
        if (text === (annotations?.[key] ?? null)) continue;
        const patch = { metadata: { annotations: { [key]: text } } };
        await client.patch(resourceReferences.persistentVolumes, { name }, patch, { type: "merge" });
      }
    }

    async function record(replication: VolumeReplication, next: VolumeReplicationStatus): Promise<void> {
      const { metadata, spec, status } = replication;
      const isSameState = next.phase === status?.phase && next.failover === status.failover;
      const isRecent = clock.monotonicMs() - (messageWrittenMs.get(metadata.name) ?? -Infinity) < messageIntervalMs;
      const messagesOf = (of: typeof status) => [of?.message, ...(of?.volumes ?? []).map(({ message }) => message)];
      const written = isRecent ? withOldMessages(next, status) : next;
      if (!equalJson(messagesOf(written), messagesOf(status))) messageWrittenMs.set(metadata.name, clock.monotonicMs());
      const lastTransitionTime = isSameState ? status.lastTransitionTime : formatTime(clock.now());
      const isRefused = spec.promote && !next.promotion;
      const promotionError = isRefused ? next.message : status?.promotionError;
      await writeStatus(client, volumeReplications, replication, { ...written, lastTransitionTime, promotionError });
      // A request that cannot be carried out now must not take effect later.
      const reset = { spec: { promote: null, promoteVolumes: null } };
      if (isRefused) await client.patch(volumeReplications, { name: metadata.name }, reset, { type: "merge" });
    }

    function forget(name: string): void {
      replicators.get(name)?.stop();
      replicators.delete(name);
      messageWrittenMs.delete(name);
    }

    return {
      watches: [
        watch(replications, ({ metadata }) => [metadata.name]),
        watch(volumes, (volume) =>
          namespacesOf(volume).map((namespace) =>
            replicationNameOf({ namespace, nodeName: sourceOf(volume, [...moves.list()]).nodeName }),
          ),
        ),
        watch(inventories, ({ metadata }) => namesOn(metadata.name)),
        watchChanges(nodes, (change, add) => {
          if (change.type === "deleted") heartbeats.forget(change.object.metadata.name);
          if (change.type === "updated" && isResponding(change.old) === isResponding(change.object)) return;
          for (const name of namesOn(change.object.metadata.name)) add(name);
        }),
        {
          synced: heartbeats.watch().synced,
          start(add) {
            enqueue = add;
            return heartbeats.watch().start((nodeName) => namesOn(nodeName).forEach(add));
          },
        },
        ...[claims, classes, moves, pods, leases].map(({ synced }) => ({ synced, start: () => () => undefined })),
      ],
      stop: () => [...replicators.keys()].forEach(forget),
      async reconcile(name) {
        const spec = parseReplicationName(name);
        const replication = replications.get(name);
        const group = groupOf(spec);
        const blocked = group.members
          .map(({ volume }) => volume)
          .filter((each) => volumeHolderOf(each)?.kind === "failover");
        if (replication?.status?.promotion || blocked.length > 0) {
          await Promoter.resume(context, name, { group, blocked });
          return { requeueAfterMs: 1_000 };
        }
        await recordConstraints(group);
        const primary = nodes.get(spec.nodeName);
        // A cycle would delete such a copy, and so would the deletion of the VolumeReplication.
        const all = volumes.byIndex(byReplicatedNamespace, spec.namespace);
        const { unchecked, progress } = await keepNewerCopies(context, replication, all);
        const isEmpty = group.members.length === 0;
        if (replication && unchecked.size > 0 && isEmpty) {
          const [message] = unchecked.values();
          await record(replication, {
            ...replication.status,
            volumes: undefined,
            phase: "Unprotected",
            message,
            ...progress,
          });
          return { requeueAfterMs: keepRetryMs };
        }

        const isDeleted = replication?.metadata.deletionTimestamp !== undefined;
        if (replication === undefined || isEmpty || (isDeleted && isResponding(primary) && unchecked.size === 0)) {
          forget(name);
          const waiting = replication && !isDeleted && (await awaitAbsentStandbys(context, replication));
          if (waiting)
            return record(replication, { ...waiting, ...progress }).then(() => ({ requeueAfterMs: keepRetryMs }));
          if (isDeleted) await removeFinalizer(client, volumeReplications, replication, finalizer);
          else if (replication) await deleteObject(client, volumeReplications, replication);
          else if (!isEmpty)
            await createIfAbsent(client, volumeReplications, { metadata: { name, finalizers: [finalizer] }, spec });
          return undefined;
        }

        // The tracker dates a node's silence from the last change of its Lease that it has seen.
        if (primary) heartbeats.silenceOf(primary);
        const replicator = replicators.getOrInsertComputed(name, () => new Replicator(context, name));
        const policy = replicationPolicyOf(group.members.flatMap(({ volume }) => classesOf(volume)));
        const view = { replication, group, sets: setsOf(group), policy, unchecked };
        const { status, requeueAfterMs } = await replicator.step(view);
        const next = status && { ...status, ...progress };
        if (next) await record(replication, { ...next, absentStandbys: absentStandbysOf(context, replication, next) });
        return { requeueAfterMs };
      },
    };
  },
};

export const replicationControllers = [volumeReplicationController];
