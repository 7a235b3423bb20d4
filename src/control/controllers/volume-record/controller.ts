/**
 * Does what follows from a local volume's record, whoever has changed it: compares it with the disks, stops the pods of
 * a conflict, finishes an abandoned restore, reports rewinds, and marks superseded directories.
 */
import {
  changeVolume,
  type Client,
  finishSwitch,
  reportRewinds,
  resourceReferences,
  stopVolumePods,
} from "#api/client/index.ts";
import {
  firstUidOf,
  isLocalVolume,
  isNodeReady,
  localVolumeInventories,
  markReported,
  parseLocation,
  parseTime,
  unreportedRewindsOf,
  volumeRecordOf,
} from "#api/index.ts";
import { callKubelet, kubeletRoutes } from "#api/kubelet/index.ts";
import type { PersistentVolume, Pod } from "#api/types/core.v1.ts";
import { defineController, watch } from "../controller.ts";
import { undefinedIfNotFound } from "../shared/writes.ts";
import { type LocatedDirectory, reviewedRecordOf, unmarkedCopiesOf, volumeKeysOf } from "./plan.ts";

const { nodes, persistentVolumes } = resourceReferences;

const byVolume = "volume";
const byUid = "uid";
/** A restore releases its volumes within moments, unless it was killed or deleted. */
const abandonedMs = 15_000;
const retryMs = 15_000;

/** A pod on such a node never confirms its deletion, so its replacement would wait forever. */
export const isOnLostNode = async (client: Client, { spec }: Pod): Promise<boolean> =>
  !isNodeReady(await undefinedIfNotFound(client.get(nodes, { name: spec.nodeName! })));

export const volumeRecordController = defineController({
  name: "volume-record-controller",
  for: persistentVolumes,
  filter: isLocalVolume,
  concurrency: 8,
  permissions: [
    { apiGroups: [""], resources: ["persistentvolumes", "persistentvolumeclaims"], verbs: ["get", "patch"] },
    { apiGroups: [""], resources: ["pods"], verbs: ["delete", "list"] },
    { apiGroups: [""], resources: ["nodes"], verbs: ["get"] },
    { apiGroups: [""], resources: ["nodes/proxy"], verbs: ["update"] },
  ],
  setUp({ client, informers, world }, volumes) {
    const inventories = informers.informer(localVolumeInventories);
    volumes.addIndex(byUid, (volume) => (isLocalVolume(volume) ? [firstUidOf(volume)] : []));
    inventories.addIndex(byVolume, ({ spec }) => [...new Set(spec.directories.flatMap(volumeKeysOf))]);
    /** When each restore's hold was first seen, by the volume's name. */
    const heldSince = new Map<string, { readonly epoch: number | undefined; readonly atMs: number }>();
    /** The version of each volume in conflict whose pods were stopped. Their replacements see the hold, and wait. */
    const stoppedAt = new Map<string, string | undefined>();

    function directoriesOf(volume: PersistentVolume): readonly LocatedDirectory[] {
      const { name } = volume.metadata;
      const uid = firstUidOf(volume);
      const former = new Set(volumeRecordOf(volume).former.map(({ location }) => location));
      const holding = new Set([
        ...[name, uid].flatMap((key) => inventories.byIndex(byVolume, key)),
        ...[...former].flatMap((location) => inventories.get(parseLocation(location).nodeName) ?? []),
      ]);
      return [...holding].flatMap(({ metadata, spec }) =>
        spec.directories
          .filter(({ kind }) => kind === "localVolumes")
          .map((each) => ({ ...each, location: `${metadata.name}/${each.name}` }))
          .filter((each) => each.volumeUid === uid || each.setAsideFrom === name || former.has(each.location)),
      );
    }

    /** Returns false if a node could not be told yet. */
    async function markSuperseded(volume: PersistentVolume): Promise<boolean> {
      const record = volumeRecordOf(volume);
      const label = {
        volumeUid: firstUidOf(volume),
        supersededAt: record.epochs.at(-1),
        supersededBy: record.current,
      };
      const marks = unmarkedCopiesOf(volume, directoriesOf(volume)).map(async (location) => {
        const { nodeName, directory: name } = parseLocation(location);
        if (!isNodeReady(await client.get(nodes, { name: nodeName }))) return false;
        return callKubelet({ world, client }, nodeName, kubeletRoutes.labelVolume, { name, ...label });
      });
      return (await Promise.allSettled(marks)).every((each) => each.status === "fulfilled" && each.value);
    }

    return {
      watches: [
        watch(inventories, ({ spec }) => {
          const named = spec.directories
            .flatMap(volumeKeysOf)
            .flatMap((key) => volumes.get(key) ?? volumes.byIndex(byUid, key));
          return [...new Set(named.map((each) => each.metadata.name))];
        }),
      ],
      memories: [heldSince, stoppedAt].map((each) => ({ forget: (name: string) => void each.delete(name) })),
      async reconcile(cached, name) {
        if (!isLocalVolume(cached) || cached.status?.phase === "Released") return undefined;
        const directories = directoriesOf(cached);
        // A label can be newer than the cache, but then the write conflicts, and the latest record is reviewed instead.
        let volume = await changeVolume(client, cached, (record) => reviewedRecordOf(cached, record, directories));
        const { holder, epochs } = volumeRecordOf(volume);
        if (holder?.kind !== "conflict") stoppedAt.delete(name);
        else if (stoppedAt.get(name) !== volume.metadata.resourceVersion) {
          await stopVolumePods(client, holder, [volume], () => false);
          stoppedAt.set(name, volume.metadata.resourceVersion);
        }
        if (holder?.kind === "restore") {
          const epoch = parseTime(epochs.at(-1));
          if (heldSince.get(name)?.epoch !== epoch || !heldSince.has(name))
            heldSince.set(name, { epoch, atMs: world.clock.monotonicMs() });
          const leftMs = heldSince.get(name)!.atMs + abandonedMs - world.clock.monotonicMs();
          if (leftMs > 0) return { requeueAfterMs: leftMs };
          await finishSwitch(client, holder, [volume], () => false);
        } else heldSince.delete(name);
        if (holder !== undefined) return undefined;

        if (unreportedRewindsOf(volumeRecordOf(volume)).length > 0) {
          // A cached record could report a rewind again that the user has acknowledged.
          volume = await client.get(persistentVolumes, { name });
          const reported = await reportRewinds(client, volume);
          volume = await changeVolume(client, volume, (record) => markReported(record, reported));
        }
        const isDone = (await markSuperseded(volume)) && unreportedRewindsOf(volumeRecordOf(volume)).length === 0;
        return isDone ? undefined : { requeueAfterMs: retryMs };
      },
    };
  },
});
