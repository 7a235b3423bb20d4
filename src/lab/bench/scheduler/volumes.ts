/** Workloads with volumes. */
import type { PersistentVolumeSpec } from "#api/types/core.v1.ts";
import {
  type CsiAttachLimit,
  initPodBatch,
  highPriorityPod,
  lowPriorityPod,
  measuredPodBatch,
  defaultBenchPod,
  podRequestingCpu,
  initAndMeasuredBatches,
  workloadSize,
  type SchedulerWorkload,
} from "./workload.ts";

const driver = "ebs.csi.aws.com";
const attachable: CsiAttachLimit = { driver, count: 39 };

const volume = (source: Partial<PersistentVolumeSpec>): PersistentVolumeSpec => ({
  accessModes: ["ReadOnlyMany"],
  capacity: { storage: "1Gi" },
  persistentVolumeReclaimPolicy: "Retain",
  ...source,
});
const inTree = (index: number) => volume({ awsElasticBlockStore: { volumeID: `vol-${index}` } });
const csi = (index: number) => volume({ csi: { driver, volumeHandle: `vol-${index}` } });

export const volumeWorkloads: readonly SchedulerWorkload[] = [
  {
    name: "SchedulingSecrets",
    size: workloadSize(5_000, 1_000, 10_000),
    floorPodsPerSecond: 790,
    ...initAndMeasuredBatches(
      podRequestingCpu("100m", { volumes: [{ name: "secret", secret: { secretName: "secret" } }] }),
    ),
  },
  {
    name: "SchedulingInTreePVs",
    size: workloadSize(5_000, 1_000, 2_000),
    floorPodsPerSecond: 290,
    ...initAndMeasuredBatches(defaultBenchPod, { volume: inTree }),
  },
  {
    name: "SchedulingMigratedInTreePVs",
    size: workloadSize(5_000, 5_000, 5_000),
    floorPodsPerSecond: 100,
    attachable: { ...attachable, replaces: "kubernetes.io/aws-ebs" },
    ...initAndMeasuredBatches(defaultBenchPod, { volume: inTree }),
  },
  {
    name: "SchedulingCSIPVs",
    size: workloadSize(5_000, 5_000, 5_000),
    floorPodsPerSecond: 100,
    attachable,
    ...initAndMeasuredBatches(defaultBenchPod, { volume: csi }),
  },
  {
    name: "PreemptionPVs",
    size: workloadSize(1_000, 4_000, 1_000),
    before: [initPodBatch(lowPriorityPod)],
    measured: measuredPodBatch(highPriorityPod, { volume: inTree }),
  },
];
