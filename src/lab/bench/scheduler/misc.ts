/** Workloads with plain pods, preemption, gates, and pods that are created and deleted during the measurement. */
import {
  initPodBatch,
  container,
  highPriorityPod,
  lowPriorityPod,
  measuredPodBatch,
  largeFirstNode,
  largeNodeSelectorTerm,
  defaultBenchPod,
  type PodTemplate,
  podRequestingCpu,
  initAndMeasuredBatches,
  workloadSize,
  type SchedulerWorkload,
} from "./workload.ts";

const tooLarge = podRequestingCpu("9", { priorityClassName: "high" });
const light: PodTemplate = () => ({ spec: { containers: [container()], terminationGracePeriodSeconds: 0 } });
const gated: PodTemplate = () => ({
  spec: { containers: [container()], schedulingGates: [{ name: "example.com/wait" }] },
});

export const miscWorkloads: readonly SchedulerWorkload[] = [
  {
    name: "SchedulingBasic",
    size: workloadSize(5_000, 1_000, 10_000),
    floorPodsPerSecond: 680,
    ...initAndMeasuredBatches(defaultBenchPod),
  },
  {
    name: "SchedulingDaemonset",
    size: workloadSize(15_000, 0, 30_000),
    floorPodsPerSecond: 1_100,
    node: largeFirstNode,
    measured: measuredPodBatch(() => ({
      spec: {
        affinity: {
          nodeAffinity: {
            requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [largeNodeSelectorTerm] },
          },
        },
        containers: [container()],
      },
    })),
  },
  {
    name: "PreemptionBasic",
    size: workloadSize(1_000, 4_000, 1_000),
    before: [initPodBatch(lowPriorityPod)],
    measured: measuredPodBatch(highPriorityPod),
  },
  {
    name: "PreemptionAsync",
    size: workloadSize(5_000, 20_000, 5_000),
    floorPodsPerSecond: 570,
    before: [initPodBatch(lowPriorityPod)],
    measured: measuredPodBatch(defaultBenchPod),
    churn: { everyMs: 200, template: highPriorityPod },
  },
  {
    name: "Unschedulable",
    size: workloadSize(5_000, 100, 10_000),
    floorPodsPerSecond: 590,
    before: [initPodBatch(defaultBenchPod)],
    measured: measuredPodBatch(defaultBenchPod),
    churn: { everyMs: 200, template: tooLarge },
  },
  {
    name: "SchedulingWithMixedChurn",
    size: workloadSize(5_000, 0, 10_000),
    floorPodsPerSecond: 710,
    measured: measuredPodBatch(defaultBenchPod),
    churn: { everyMs: 1_000, template: tooLarge, isRecreated: true },
  },
  {
    name: "SchedulingWhileGated",
    size: workloadSize(1, 30_000, 20_000),
    floorPodsPerSecond: 910,
    node: largeFirstNode,
    before: [
      initPodBatch(gated, { name: "gated", share: 3, staysPending: true }),
      initPodBatch(light, { share: 1.5, deletedPerSecond: 50 }),
    ],
    measured: measuredPodBatch(light),
  },
  {
    name: "SchedulingDeletedPodsWithFinalizers",
    size: workloadSize(5_000, 1_000, 10_000),
    floorPodsPerSecond: 830,
    before: [
      initPodBatch(() => ({ ...light(0), metadata: { finalizers: ["example.com/finalizer"] } }), {
        staysPending: true,
        deletedPerSecond: 100,
      }),
    ],
    measured: measuredPodBatch(light),
  },
  {
    name: "SchedulingWithExtendedResource",
    size: workloadSize(5_000, 0, 5_000),
    floorPodsPerSecond: 180,
    node: (index) => ({
      resources: { cpu: "4", memory: "32Gi", pods: "110", [`example.com/bar-${index}`]: "1" },
    }),
    measured: measuredPodBatch((index) => {
      const amounts = { [`example.com/bar-${index}`]: "1" };
      return { spec: { containers: [container({ requests: amounts, limits: amounts })] } };
    }),
  },
];
