/** Marks the directories of deleted claims on their nodes, and erases them when they expire. */
import { type Informer, type InformerSet, resourceReferences } from "#api/client/index.ts";
import {
  type DeletedClaim,
  deletedClaims,
  eraseFilesFinalizer,
  erasureCauseOf,
  formatTime,
  isNodeReady,
  keyOf,
  localVolumeInventories,
  type LocalVolumeInventory,
  retentionNamespace,
  unlistedExpiryMsOf,
} from "#api/index.ts";
import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { errorMessage, shortLine } from "#lib/base/index.ts";
import { defineController, type PolicyRule, watch, watchChanges } from "../controller.ts";
import { createExpiryTimer } from "../shared/expiry.ts";
import {
  deleteObject,
  ignoreConflictOrNotFound,
  removeFinalizer,
  undefinedIfNotFound,
  writeAll,
  writeStatus,
} from "../shared/writes.ts";
import { localVolumePermissions, type NodeCaller, removeVolumeFromNode } from "./node-disks.ts";
import {
  belongsToVolume,
  directoriesIn,
  type DirectoryView,
  keptBy,
  nodeNameIn,
  planRetention,
  surplusDeletedClaimOf,
} from "./retention-plan.ts";

const { namespaces: namespaceResource, nodes: nodeResource, persistentVolumes: volumeResource } = resourceReferences;

const permissions: readonly PolicyRule[] = [
  { apiGroups: ["kubun.dev"], resources: ["deletedclaims"], verbs: ["delete", "patch", "update"] },
  { apiGroups: ["kubun.dev"], resources: ["deletedclaims/status"], verbs: ["update"] },
  { apiGroups: ["kubun.dev"], resources: ["localvolumeinventories"], verbs: ["get"] },
  { apiGroups: [""], resources: ["persistentvolumes"], verbs: ["list"] },
  ...localVolumePermissions,
];

const byKept = "kept directory";
const byDirectory = "directory";
const byNode = "node";
/** Each write causes another attempt, whose error may differ again. */
const errorIntervalMs = 5_000;

export const deletedClaimController = defineController({
  name: "deleted-claim-controller",
  for: deletedClaims,
  concurrency: 4,
  permissions,
  setUp({ client, informers, world }, records) {
    const { volumes, inventories, nodes, cachedView } = watchDirectories(informers);
    records.addIndex(byNode, ({ spec }) => [...new Set(spec.directories.map(nodeNameIn))]);
    const keysOf = (location: string) => records.byIndex(byDirectory, location).map(keyOf);
    const leftMsUntil = createExpiryTimer(world.clock);
    const isReady = (location: string) => isNodeReady(nodes.get(nodeNameIn(location)));
    const errorWrittenMs = new Map<string, number>();

    async function narrow(record: DeletedClaim, directories: readonly string[]): Promise<void> {
      await ignoreConflictOrNotFound(
        client.update(deletedClaims, { ...record, spec: { ...record.spec, directories } }),
      );
    }

    async function keep(record: DeletedClaim): Promise<void> {
      const { directories, toMark, status } = planRetention(record, cachedView, world.clock.now());
      if (directories.length < record.spec.directories.length) return narrow(record, directories);
      const marked = [...status.marked];
      try {
        // A kubelet of an earlier release fails this. It keeps the files all the same, and never frees them early.
        await writeAll(toMark.filter(isReady), async (location) => {
          await setMark({ world, client }, location, record.metadata.creationTimestamp!);
          marked.push(location);
        });
      } finally {
        const inOrder = directories.filter((each) => marked.includes(each));
        await writeStatus(client, deletedClaims, record, { ...record.status, ...status, marked: inOrder });
      }
    }

    async function erase(record: DeletedClaim): Promise<void> {
      const { metadata, spec } = record;
      const view = await readView(client, spec.directories);
      const isShared = (location: string) =>
        records.byIndex(byDirectory, location).some((each) => !each.metadata.deletionTimestamp);
      const toErase = planRetention(record, view, world.clock.now()).toErase.filter((each) => !isShared(each));
      // What stays no longer belongs to the record, so that nothing reports it as erased.
      if (toErase.length < spec.directories.length) return narrow(record, toErase);
      const isDown = (location: string) => nodes.get(nodeNameIn(location)) !== undefined && !isReady(location);
      const { now = [], later = [] } = Object.groupBy(toErase, (each) => (isDown(each) ? "later" : "now"));
      const isRequested = erasureCauseOf(record, world.clock.now()) === "requested";
      const needsMark = (location: string) => !isRequested && (record.status?.marked?.includes(location) ?? false);
      try {
        await writeAll(now, (location) => remove({ world, client }, location, needsMark(location)));
      } catch (error) {
        const status = { ...record.status, error: shortLine(errorMessage(error), 500) };
        const nowMs = world.clock.monotonicMs();
        if (nowMs - (errorWrittenMs.get(metadata.name) ?? -Infinity) >= errorIntervalMs) {
          errorWrittenMs.set(metadata.name, nowMs);
          await writeStatus(client, deletedClaims, record, status);
        }
        throw error;
      }
      if (later.length === 0 && metadata.finalizers)
        await removeFinalizer(client, deletedClaims, record, eraseFilesFinalizer);
    }

    async function evictSurplus(): Promise<void> {
      const surplus = surplusDeletedClaimOf([...records.list()]);
      if (surplus === undefined) return;
      const evictionTime = surplus.status?.evictionTime ?? formatTime(world.clock.now());
      await writeStatus(client, deletedClaims, surplus, { ...surplus.status, evictionTime });
      await deleteObject(client, deletedClaims, surplus);
    }

    return {
      watches: [
        watch(volumes, (volume) => keptBy(volume).flatMap(keysOf)),
        watchChanges(inventories, (change, enqueue) => {
          const old = change.type === "updated" ? change.old : undefined;
          for (const key of changedMarksOf(old, change.object).flatMap(keysOf)) enqueue(key);
        }),
        watchReadiness(nodes, (name) => records.byIndex(byNode, name).map(keyOf)),
      ],
      memories: [{ forget: (name) => void errorWrittenMs.delete(name) }],
      async reconcile(record, name) {
        const { metadata, spec } = record;
        await evictSurplus();
        if (metadata.deletionTimestamp) return erase(record);
        const leftMs = spec.directories.length === 0 ? 0 : leftMsUntil(Date.parse(spec.expirationTime));
        if (leftMs > 0) return keep(record).then(() => ({ requeueAfterMs: leftMs }));
        // `agent undelete` postpones the expiration before it relies on the files.
        const preconditions = { resourceVersion: metadata.resourceVersion };
        await ignoreConflictOrNotFound(client.delete(deletedClaims, { name }, { preconditions }));
        return undefined;
      },
    };
  },
});

/**
 * Handles the marks that no DeletedClaim explains, as after a restore of the cluster or the return of a removed node. A
 * volume's directory loses its mark, so that its node cannot free it. Any other expires by the time in its mark.
 */
export const deletedFilesController = defineController({
  name: "deleted-files-controller",
  identity: deletedClaimController.name,
  for: localVolumeInventories,
  filter: ({ spec }) => spec.directories.some(({ deletedAt }) => deletedAt),
  concurrency: 2,
  permissions,
  setUp({ client, informers, world }) {
    const { volumes, nodes, records, cachedView } = watchDirectories(informers);
    const namespaces = informers.informer(namespaceResource);
    const leftMsUntil = createExpiryTimer(world.clock);
    const leftMsOf = (deletedAt: string) =>
      leftMsUntil(unlistedExpiryMsOf(deletedAt, namespaces.get(retentionNamespace)));
    const nodeNamesIn = (keys: readonly string[]) => keys.filter((each) => each.includes("/")).map(nodeNameIn);

    return {
      watches: [
        watch(volumes, (volume) => nodeNamesIn(keptBy(volume))),
        watch(records, ({ spec }) => nodeNamesIn(spec.directories)),
        watch(namespaces, () => []),
        watchReadiness(nodes, (name) => [name]),
      ],
      async reconcile(inventory, nodeName) {
        if (!isNodeReady(nodes.get(nodeName))) return undefined;
        const marks = [...directoriesIn(inventory)].flatMap(([location, { deletedAt }]) =>
          deletedAt ? { location, deletedAt } : [],
        );
        const { used = [], unlisted = [] } = Object.groupBy(marks, ({ location }) => {
          if (belongsToVolume(location, cachedView)) return "used";
          return records.byIndex(byDirectory, location).length === 0 ? "unlisted" : "listed";
        });
        await writeAll(used, ({ location }) => setMark({ world, client }, location, ""));
        for (const { location, deletedAt } of unlisted.filter((each) => leftMsOf(each.deletedAt) === 0)) {
          const view = await readView(client, [location]);
          const latest = view.inventoryOf(nodeName);
          if (
            latest &&
            directoriesIn(latest).get(location)?.deletedAt === deletedAt &&
            !belongsToVolume(location, view)
          )
            await remove({ world, client }, location, true);
        }
        const waits = unlisted.map(({ deletedAt }) => leftMsOf(deletedAt)).filter((ms) => ms > 0);
        return waits.length > 0 ? { requeueAfterMs: Math.min(...waits) } : undefined;
      },
    };
  },
});

function watchDirectories(informers: InformerSet) {
  const volumes = informers.informer(volumeResource);
  const inventories = informers.informer(localVolumeInventories);
  const records = informers.informer(deletedClaims);
  volumes.addIndex(byKept, keptBy);
  records.addIndex(byDirectory, ({ spec }) => spec.directories);
  const cachedView: DirectoryView = {
    inventoryOf: (nodeName) => inventories.get(nodeName),
    isKept: (key) => volumes.byIndex(byKept, key).length > 0,
  };
  return { volumes, inventories, records, nodes: informers.informer(nodeResource), cachedView };
}

/** Bypasses the informers, because erasing cannot be undone. */
async function readView(client: NodeCaller["client"], locations: readonly string[]): Promise<DirectoryView> {
  const kept = new Set((await client.list(volumeResource, { isShared: true })).items.flatMap(keptBy));
  const inventories = new Map<string, LocalVolumeInventory | undefined>();
  for (const name of new Set(locations.map(nodeNameIn).filter(Boolean)))
    inventories.set(name, await undefinedIfNotFound(client.get(localVolumeInventories, { name })));
  return { inventoryOf: (nodeName) => inventories.get(nodeName), isKept: (key) => kept.has(key) };
}

/** Returns the directories that have appeared, gone, or gained or lost their mark. */
function changedMarksOf(old: LocalVolumeInventory | undefined, next: LocalVolumeInventory): readonly string[] {
  const before = old && directoriesIn(old);
  const after = directoriesIn(next);
  const all = new Set([...(before?.keys() ?? []), ...after.keys()]);
  const stateIn = (directories: typeof before, location: string) =>
    directories?.has(location) ? (directories.get(location)!.deletedAt ?? "") : undefined;
  return [...all].filter((location) => stateIn(before, location) !== stateIn(after, location));
}

const watchReadiness = (nodes: Informer<Node>, keysOf: (nodeName: string) => readonly string[]) =>
  watchChanges(nodes, (change, enqueue) => {
    if (change.type === "updated" && isNodeReady(change.old) === isNodeReady(change.object)) return;
    for (const key of keysOf(change.object.metadata.name)) enqueue(key);
  });

function setMark(caller: NodeCaller, location: string, deletedAt: string): Promise<unknown> {
  const [nodeName = "", name = ""] = location.split("/");
  return callKubelet(caller, nodeName, kubeletRoutes.labelVolume, { name, deletedAt });
}

/** With `ifDeleted`, the node checks the mark, because its inventory can be as old as a restored snapshot. */
function remove(caller: NodeCaller, location: string, ifDeleted: boolean): Promise<void> {
  const [nodeName = "", directory = ""] = location.split("/");
  return removeVolumeFromNode(caller, { nodeName, kind: "localVolumes", directory }, { ifDeleted });
}
