/** Fixtures for tests of the controllers that bind, move, restore and delete volumes. */
import {
  type Manifest,
  volumeNodeAffinityFor,
  localVolumeAnnotations,
  localDirectoryOf,
  localVolumeNodeOf,
  localVolumeDriver,
} from "#api/index.ts";
import type { Node, PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import { newPod } from "./cluster.ts";

/** Fields that replace a fixture's defaults. */
export interface FixtureOverrides {
  readonly metadata?: object;
  readonly spec?: object;
  readonly status?: object;
}

/** Metadata that makes `SharedApiServer.add` delete the object. */
export const terminating = { deletionTimestamp: "now" };

export const ownedBy = (kind: string) => ({
  ownerReferences: [{ apiVersion: "apps/v1", kind, name: "owner", uid: "owner", controller: true }],
});

export const readiness = (isReady: boolean) => ({
  status: { conditions: [{ type: "Ready", status: isReady ? ("True" as const) : ("Unknown" as const) }] },
});

export const nodeOf = (name: string, isReady = true): Manifest<Node> => ({
  metadata: { name },
  status: { ...readiness(isReady).status, addresses: [{ type: "InternalIP", address: "192.0.2.1" }] },
});

export const claimOf = (
  name: string,
  { metadata, spec, status }: FixtureOverrides = {},
): Manifest<PersistentVolumeClaim> => ({
  metadata: { name, ...metadata },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Ki" } }, storageClassName: "", ...spec },
  status,
});

/** A local volume with files on m1, which is bound to the claim of the same name. */
export const volumeOf = (
  name: string,
  { metadata, spec, status }: FixtureOverrides = {},
): Manifest<PersistentVolume> => ({
  metadata: { name, annotations: { [localVolumeAnnotations.used]: "once" }, ...metadata },
  spec: {
    accessModes: ["ReadWriteOnce"],
    capacity: { storage: "1Ki" },
    claimRef: { namespace: "default", name },
    csi: { driver: localVolumeDriver, volumeHandle: name },
    nodeAffinity: volumeNodeAffinityFor("m1"),
    ...spec,
  },
  status: status ?? { phase: "Bound" },
});

export const thirdPartyCsiSource = { csi: { driver: "disks.example.com", volumeHandle: "disk" } };

/** A running pod on m1 that a ReplicaSet owns. */
export function podOf(
  name: string,
  claims: readonly string[],
  { metadata, spec, status }: FixtureOverrides = {},
): Manifest<Pod> {
  const volumes = claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } }));
  return {
    ...newPod(name, { nodeName: "m1", volumes, ...spec }),
    metadata: { name, ...ownedBy("ReplicaSet"), ...metadata },
    status: status ?? { phase: "Running" },
  };
}

/** Returns `NODE/DIRECTORY`. */
export const localVolumeLocation = (volume: Manifest<PersistentVolume>): string =>
  `${localVolumeNodeOf(volume)}/${localDirectoryOf(volume)}`;

/** An error response of the API server, whose message is its reason. */
export const apiErrorResponse = (code: number, reason: string): Response =>
  Response.json({ kind: "Status", status: "Failure", code, reason, message: reason }, { status: code });
