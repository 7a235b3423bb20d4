/**
 * Restores a claim's newest backup on another node, once the claim's node has been down for the claim's failover delay.
 * The controller first waits until fencing has removed the lost node's pods from the API.
 */
import { resourceReferences } from "#api/client/index.ts";
import {
  findCondition,
  volumeGroupOf,
  isBoundTo,
  isLocalVolume,
  isNodeReady,
  keyOf,
  localVolumeNodeOf,
  parseTime,
} from "#api/index.ts";
import { hasKeepPodsLabel } from "#api/kubun/index.ts";
import type { PersistentVolume, PersistentVolumeClaim } from "#api/types/core.v1.ts";
import { createIfAbsent, defineController, watchChanges } from "#control/controllers/public.ts";
import { failoverAfterMs, isRestoreFinished, newestBackupOf } from "../../api/backups.ts";
import { backups } from "../../api/kinds/backup.ts";
import { restores } from "../../api/kinds/restore.ts";
import { backupControllerIdentity, backupPermissions } from "../descriptor.ts";
import type { BackupOptions } from "../engine.ts";

const { persistentVolumeClaims: claimResource } = resourceReferences;
const optedIn = "fails over";
/** Poll interval for a claim whose node is down. */
const pollMs = 1_000;

export const volumeFailoverController = defineController<PersistentVolumeClaim, BackupOptions>({
  name: "volume-failover-controller",
  identity: backupControllerIdentity,
  permissions: backupPermissions,
  for: claimResource,
  filter: (claim) => failoverAfterMs(claim) !== undefined,
  concurrency: 1,
  setUp({ world, client, informers, recorder, options }, claims) {
    const nodes = informers.informer(resourceReferences.nodes);
    const volumes = informers.informer(resourceReferences.persistentVolumes);
    const pods = informers.informer(resourceReferences.pods);
    const allBackups = informers.informer(backups);
    const allRestores = informers.informer(restores);
    claims.addIndex(optedIn, (claim) => (failoverAfterMs(claim) === undefined ? [] : [optedIn]));
    const waitOf = ({ spec }: PersistentVolume): number => {
      const claim = claims.get(`${spec.claimRef!.namespace}/${spec.claimRef!.name}`);
      return (claim && failoverAfterMs(claim)) ?? Infinity;
    };
    /** When this leader first saw each claim's node down, by claim key. */
    const lostSince = new Map<string, number>();

    return {
      watches: [
        watchChanges(nodes, (change, enqueue) => {
          if (change.type === "updated" && isNodeReady(change.old) === isNodeReady(change.object)) return;
          for (const claim of claims.byIndex(optedIn, optedIn)) enqueue(keyOf(claim));
        }),
        ...[volumes, pods, allBackups, allRestores].map(({ synced }) => ({ synced, start: () => () => undefined })),
      ],
      memories: [{ forget: (key) => void lostSince.delete(key) }],
      async reconcile(claim, key) {
        const volume = volumes.get(claim.spec?.volumeName ?? "");
        if (volume === undefined || !isLocalVolume(volume) || !isBoundTo(volume, claim)) return undefined;
        const nodeName = localVolumeNodeOf(volume);
        const node = nodes.get(nodeName);
        const ready = findCondition(node?.status?.conditions, "Ready");
        if (ready?.status === "True" || failoverAfterMs(claim) === undefined) return void lostSince.delete(key);
        const nowMs = world.clock.now();
        // A deleted Node has no transition time, and a time in the future comes from a wrong clock.
        const lostAtMs = Math.min(parseTime(ready?.lastTransitionTime) ?? Infinity, lostSince.getOrInsert(key, nowMs));

        const group = volumeGroupOf(volume, [...volumes.list()], [...pods.list()]);
        const names = group.volumes.map(({ metadata }) => metadata.name).sort();
        const isRestoring = [...allRestores.list()].some(
          (each) => !isRestoreFinished(each) && each.spec.volumes?.some(({ volumeName }) => names.includes(volumeName)),
        );
        const backup = newestBackupOf(allBackups.list(), names);
        const isDue = nowMs - lostAtMs >= Math.max(...group.volumes.map(waitOf));
        const mayRun = hasKeepPodsLabel(node) || group.pods.some(({ spec }) => spec?.nodeName === nodeName);
        if (!isDue || mayRun || isRestoring || !backup || options.backups?.isRestorePending())
          return { requeueAfterMs: pollMs };

        const name = `failover-${names[0]!.slice(0, 200)}-${Math.floor(lostAtMs / 1000)}`;
        const restored = names.map((each) => ({ source: each, volumeName: each }));
        const spec = { backupName: backup.metadata.name, volumes: restored, policy: "NodeLost" } as const;
        if (!allRestores.get(name) && (await createIfAbsent(client, restores, { metadata: { name }, spec }))) {
          const message = `The node ${nodeName} is lost. Restoring the claim from the backup ${spec.backupName} on another node`;
          recorder.event(claim, { type: "Warning", reason: "Failover", message });
        }
        return { requeueAfterMs: pollMs };
      },
    };
  },
});
