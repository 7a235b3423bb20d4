/** Workloads with volumes. */
import type { PersistentVolumeSpec } from "#api/types/core.v1.ts";
import {
  type Attachable,
  before,
  highPriority,
  lowPriority,
  measured,
  ordinary,
  requesting,
  sameInBoth,
  size,
  type Workload,
} from "./workload.ts";

const driver = "ebs.csi.aws.com";
const attachable: Attachable = { driver, count: 39 };

const volume = (source: Partial<PersistentVolumeSpec>): PersistentVolumeSpec => ({
  accessModes: ["ReadOnlyMany"],
  capacity: { storage: "1Gi" },
  persistentVolumeReclaimPolicy: "Retain",
  ...source,
});
const inTree = (index: number) => volume({ awsElasticBlockStore: { volumeID: `vol-${index}` } });
const csi = (index: number) => volume({ csi: { driver, volumeHandle: `vol-${index}` } });

export const volumeWorkloads: readonly Workload[] = [
  {
    name: "SchedulingSecrets",
    size: size(5_000, 1_000, 10_000),
    floorPodsPerSecond: 790,
    ...sameInBoth(requesting("100m", { volumes: [{ name: "secret", secret: { secretName: "secret" } }] })),
  },
  {
    name: "SchedulingInTreePVs",
    size: size(5_000, 1_000, 2_000),
    floorPodsPerSecond: 290,
    ...sameInBoth(ordinary, { volume: inTree }),
  },
  {
    name: "SchedulingMigratedInTreePVs",
    size: size(5_000, 5_000, 5_000),
    floorPodsPerSecond: 100,
    attachable: { ...attachable, replaces: "kubernetes.io/aws-ebs" },
    ...sameInBoth(ordinary, { volume: inTree }),
  },
  {
    name: "SchedulingCSIPVs",
    size: size(5_000, 5_000, 5_000),
    floorPodsPerSecond: 100,
    attachable,
    ...sameInBoth(ordinary, { volume: csi }),
  },
  {
    name: "PreemptionPVs",
    size: size(1_000, 4_000, 1_000),
    before: [before(lowPriority)],
    measured: measured(highPriority, { volume: inTree }),
  },
];
