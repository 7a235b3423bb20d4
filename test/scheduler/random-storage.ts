/** PersistentVolumeClaims that random pods use. Claims and volumes are fixed; only the limits of nodes are random. */
import * as fc from "fast-check";
import type { PersistentVolume, PersistentVolumeClaim, PersistentVolumeSpec } from "#api/types/core.v1.ts";
import type { StorageClass } from "#api/types/storage.v1.ts";
import type { StorageLister } from "#control/scheduler/storage/claims.ts";
import { liveMeta, namespacedMeta } from "#test/support/live-objects.ts";

const driver = "example.test/disk";
const csi = (name: string): PersistentVolumeSpec => ({ csi: { driver, volumeHandle: name } });
const zone = "topology.kubernetes.io/zone";

const volumes: Readonly<Record<string, PersistentVolume>> = {
  one: { metadata: liveMeta(), spec: csi("one") },
  two: { metadata: liveMeta(), spec: csi("two") },
  alone: { metadata: liveMeta(), spec: csi("alone") },
  zonal: { metadata: liveMeta({ labels: { [zone]: "a" } }), spec: csi("zonal") },
  near: {
    metadata: liveMeta(),
    spec: {
      ...csi("near"),
      nodeAffinity: {
        required: {
          nodeSelectorTerms: [{ matchExpressions: [{ key: "zone", operator: "In", values: ["a", "b"] }] }],
        },
      },
    },
  },
};

const late: StorageClass = {
  metadata: liveMeta({ name: "late" }),
  provisioner: driver,
  volumeBindingMode: "WaitForFirstConsumer",
  allowedTopologies: [{ matchLabelExpressions: [{ key: "zone", values: ["a", "c"] }] }],
};

/** One claim for each volume, one that waits for its first consumer, and one that does not exist. */
export const volumeClaimNames = [...Object.keys(volumes), "late", "missing"] as const;

function claimOf(name: string): PersistentVolumeClaim | undefined {
  if (name === "missing") return undefined;
  if (name === "late") return { metadata: namespacedMeta({ name }), spec: { storageClassName: name } };
  return {
    metadata: namespacedMeta({ name, annotations: { "pv.kubernetes.io/bind-completed": "yes" } }),
    spec: { volumeName: name, accessModes: [name === "alone" ? "ReadWriteOncePod" : "ReadWriteOnce"] },
  };
}

const claims = new Map(volumeClaimNames.map((name) => [name as string, claimOf(name)]));

/** Volume attachment limits by node name. Other nodes have no limit. */
export const randomLimits = (names: readonly string[]): fc.Arbitrary<Readonly<Record<string, number>>> =>
  fc.dictionary(fc.constantFrom(...names), fc.integer({ min: 1, max: 2 }), { noNullPrototype: true });

export function storageWith(limits: Readonly<Record<string, number>>): StorageLister {
  const csiNodes = new Map(
    Object.entries(limits).map(([name, count]) => {
      return [
        name,
        { metadata: liveMeta({ name }), spec: { drivers: [{ name: driver, nodeID: name, allocatable: { count } }] } },
      ];
    }),
  );
  return {
    claim: (key) => claims.get(key.slice(key.indexOf("/") + 1)),
    volume: (name) => volumes[name],
    freeVolumes: () => [],
    storageClass: (name) => (name === "late" ? late : undefined),
    csiNode: (name) => csiNodes.get(name),
    attachableMin: () => Math.min(...Object.values(limits)),
    csiDriver: () => undefined,
    capacities: () => [],
  };
}
