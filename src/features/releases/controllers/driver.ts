/** What a tool, such as Compose, supplies to the controller, and what it gets. */
import type { KubeObject } from "#api/index.ts";
import type { DeploymentPlan, ManagedApplication, ReleaseContext } from "../api/index.ts";

export interface ReleaseOptions {
  /** Returns why a route of the Ingress does not answer. Unset if this server has no HTTP proxy. */
  readonly checkRoutes?:
    ((ingress: { namespace: string; name: string; generation: number }) => Promise<string | undefined>) | undefined;
}

/** The context's client acts as the release's author. */
export type ReleaseTool = (
  context: Omit<ReleaseContext, "application"> & Pick<ManagedApplication, "name" | "report">,
) => Promise<ReleaseDriver>;

export interface ReleaseDriver extends ManagedApplication {
  /** Plans an order's source against the current state. The source is untrusted. */
  planSource(source: unknown): Promise<SourcePlan>;
  /** Deletes a workload, and waits until its pods are gone. */
  removeWorkload(workload: KubeObject): Promise<void>;
  /** Writes the workloads of a recorded release, without running its tasks, and waits until they work. */
  restore(rollout: Rollout, tasks: readonly KubeObject[]): Promise<void>;
}

export interface SourcePlan {
  readonly plan: DeploymentPlan;
  /** Writes the workloads, and waits until they work. */
  rollOut(rollout: Rollout): Promise<void>;
  /** Runs last if no client waits. Rejects if a workload turns out not to work. */
  monitor?(): Promise<void>;
  /** Reports whether the failure of `rollOut` or `monitor` calls for a rollback. */
  rollsBack?(): boolean;
  /** Returns the names of the tasks, such as migrations, that a rollback would end part-way. */
  unfinishedTasks?(): readonly string[];
}

export interface Rollout {
  /** The same for every leader. */
  readonly startTime: string;
  /** With the replicas and nodes that controllers own. */
  readonly workloads: readonly KubeObject[];
  readonly waits: boolean;
  readonly isResumed: boolean;
  /** Reports whether a workload's pods differ from the live ones, also if that is due to a manual edit. */
  isChanged(workload: KubeObject): boolean;
  /** Reports whether an earlier leader has already given the workload its new pods. */
  isRenewed(workload: KubeObject): boolean;
  /** Does not wait for the pods. */
  write(workload: KubeObject, options?: { readonly restarts?: boolean }): Promise<void>;
  /**
   * Waits until a workload's routes answer, and returns why not if it gives up. Nothing is expected of a workload
   * without replicas, or of a scheduled one.
   *
   * @param isOwn chooses the workload and its Ingresses among those of the release
   */
  awaitRoutes(isOwn: (object: KubeObject) => boolean): Promise<string | undefined>;
  /** Releases a client that does not wait. */
  announceStart(): void;
  /** Reports whether a newer release is waiting for this one. */
  isAwaited(): boolean;
  /** Until it is disposed of, a lack of progress is no sign that the release is stuck. */
  awaitTask(): Disposable;
}
