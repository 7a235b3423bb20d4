/** State shared by the scheduler's components. Each picks the fields that it needs. */
import type { Client } from "#api/client/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import type { DeviceBinder } from "../devices/device-binder.ts";
import type { ProfileEngines } from "../engine/profile-engines.ts";
import type { PodGroupLister } from "../gangs/pod-groups.ts";
import type { SchedulingQueue } from "../queue/scheduling-queue.ts";
import type { ClusterEvent, ClusterState } from "../state/cluster-state.ts";
import type { PodInfo } from "../state/pod-template.ts";
import type { VolumeBinder } from "../storage/volume-binder.ts";
import type { SchedulingLoop } from "./scheduling-loop.ts";
import type { StatusReporter } from "./status-reporter.ts";
import type { SchedulerMetrics } from "../metrics.ts";

export interface SchedulerContext {
  readonly client: Client;
  readonly world: World;
  readonly cluster: ClusterState;
  readonly queue: SchedulingQueue;
  readonly loop: SchedulingLoop;
  readonly engines: ProfileEngines;
  readonly groups: PodGroupLister;
  readonly volumes: VolumeBinder;
  readonly devices: DeviceBinder;
  readonly reporter: StatusReporter;
  readonly counts: SchedulerCounts;
  readonly metrics: SchedulerMetrics;
  /** Returns the latest known version of the pod, or undefined if it was deleted. */
  readonly currentPod: (pod: PodInfo) => Pod | undefined;
  /** Requeues the pods that these events may have made schedulable. */
  readonly onEvents: (events: readonly ClusterEvent[]) => void;
}

/** Totals since the scheduler started. */
export interface SchedulerCounts {
  bound: number;
  unschedulable: number;
  errors: number;
}

export function namespacedPodName({ metadata: { namespace, name } }: Pod): string {
  return `${namespace}/${name}`;
}
