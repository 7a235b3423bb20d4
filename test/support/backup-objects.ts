/** Stored objects for the tests of pure backup functions. */
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import type { BackedUpVolume, Backup, BackupRule, BackupStatus } from "#features/backup/api/index.ts";
import { localVolumeAnnotations, localVolumeDriver, volumeNodeAffinityFor } from "#api/index.ts";
import type { FixtureOverrides } from "../integration/controllers/storage-objects.ts";
import { liveMeta, namespacedMeta } from "./live-objects.ts";

/** A complete backup named `bSEQUENCE`. */
export const backupOf = (
  sequence: number,
  status: Partial<BackupStatus> = {},
  spec: Partial<Backup["spec"]> = {},
): Backup => ({
  metadata: liveMeta({ name: `b${sequence}` }),
  spec: { target: { location: "nodes", secretName: "backup" }, ...spec },
  status: { phase: "Completed", sequence, ...status },
});

export const copiesOn = (snapshotId: string, ...nodeNames: string[]) =>
  nodeNames.map((name) => ({ location: `node:${name}`, snapshotId }));

/** A volume of m1 with copies on m2 and m3. */
export const backedUp = (name: string): BackedUpVolume => ({
  name,
  claim: `default/${name}`,
  node: "m1",
  group: name,
  capacityBytes: 1,
  sizeBytes: 1,
  copies: copiesOn(name, "m2", "m3"),
});

export const ruleOf = (action: "Include" | "Exclude", source: string): BackupRule => ({
  metadata: liveMeta(),
  spec: { action, source },
});

export const liveNode = (name: string, { metadata, spec = {}, status }: FixtureOverrides = {}): Node => ({
  metadata: liveMeta({ name, ...metadata }),
  spec,
  status: status ?? { conditions: [{ type: "Ready", status: "True" }] },
});

/** A used local volume on m1, which is bound to the claim of the same name. */
export const liveVolume = (name: string, { metadata, spec, status }: FixtureOverrides = {}): PersistentVolume => ({
  metadata: liveMeta({ name, annotations: { [localVolumeAnnotations.used]: "once" }, ...metadata }),
  spec: {
    claimRef: { namespace: "default", name, uid: `claim-${name}` },
    csi: { driver: localVolumeDriver, volumeHandle: name },
    nodeAffinity: volumeNodeAffinityFor("m1"),
    ...spec,
  },
  status: status ?? { phase: "Bound" },
});

/** Each mount is `CLAIM`, `/HOST-PATH` or `nfs/PATH`, and ends in `:ro` if it is read-only. */
export function podSpecMounting(...mounts: string[]) {
  const sourceOf = (text: string) => {
    if (text.startsWith("nfs/")) return { nfs: { server: "nas", path: text.slice("nfs".length) } };
    return text.startsWith("/") ? { hostPath: { path: text } } : { persistentVolumeClaim: { claimName: text } };
  };
  const volumeMounts = mounts.map((text, index) => ({
    name: `v${index}`,
    mountPath: `/v${index}`,
    readOnly: text.endsWith(":ro"),
  }));
  return {
    containers: [{ name: "main", image: "app", volumeMounts }],
    volumes: mounts.map((text, index) => ({ name: `v${index}`, ...sourceOf(text.replace(":ro", "")) })),
  };
}

/** A running pod on m1. */
export const livePod = (name: string, mounts: string[], { metadata, spec, status }: FixtureOverrides = {}): Pod => ({
  metadata: namespacedMeta({ name, ...metadata }),
  spec: { nodeName: "m1", ...podSpecMounting(...mounts), ...spec },
  status: status ?? { phase: "Running" },
});
