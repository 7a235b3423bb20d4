/**
 * Publishes pod statuses to the API server, the local pods API and the metrics, and deletes the API objects of
 * terminated pods.
 */
import { resourceReferences } from "#api/client/index.ts";
import { formatTime, isReason } from "#api/index.ts";
import type { Pod, PodStatus } from "#api/types/core.v1.ts";
import { backoffMs, sleep } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../base.ts";
import { isStaticPod } from "./pod-spec.ts";
import { failedCallBackoff } from "./restart-backoff.ts";
import type { StatusWriter } from "./status-writer.ts";

export type ReportStatus = (pod: Pod, status: PodStatus) => void;

export interface PodReporterOptions {
  readonly statuses: StatusWriter;
  /** Static pods are handled separately, because they have no API object of their own. */
  readonly staticPods: { readonly report: ReportStatus; removed(podUid: string): void };
  readonly podsApi: { readonly set: ReportStatus; delete(podUid: string): void };
  readonly terminations: { follow(first: PodStatus | undefined): (status: PodStatus) => void };
  readonly onStatus: ReportStatus;
  /** Records that the pod has ended, so that the node will not start it from its offline cache. */
  readonly recordEnd: (podUid: string) => Promise<void>;
}

export class PodReporter {
  readonly #base: KubeletDependencies;
  readonly #options: PodReporterOptions;
  /** The last report of each pod, by UID. */
  readonly #last = new Map<string, Parameters<ReportStatus>>();
  #isStalled = false;
  #isStopped = false;

  constructor(base: KubeletDependencies, options: PodReporterOptions) {
    this.#base = base;
    this.#options = options;
  }

  /** Returns the function through which this pod's statuses are reported. */
  follow(pod: Pod): ReportStatus {
    const { podsApi, terminations } = this.#options;
    const countTerminations = terminations.follow(pod.status);
    const measureStart = this.#base.metrics.followStart(pod);
    podsApi.set(pod, pod.status ?? { phase: "Pending" });
    if (pod.status) this.#last.set(pod.metadata.uid, [pod, pod.status]);
    return (reported, status) => {
      countTerminations(status);
      measureStart(status);
      this.#last.set(pod.metadata.uid, [reported, status]);
      this.#publish(reported, status);
    };
  }

  /** While the kubelet is stalled, no pod is reported as ready. Afterwards, each pod's next report corrects that. */
  setStalled(isStalled: boolean): void {
    this.#isStalled = isStalled;
    if (isStalled) for (const report of this.#last.values()) this.#publish(...report);
  }

  #publish(pod: Pod, observed: PodStatus): void {
    const { statuses, staticPods, podsApi, onStatus } = this.#options;
    const status = this.#isStalled ? withoutReadiness(observed, formatTime(this.#base.world.clock.now())) : observed;
    onStatus(pod, status);
    podsApi.set(pod, status);
    if (isStaticPod(pod)) staticPods.report(pod, status);
    else statuses.set(pod, status);
  }

  /** Deletes the API object of a terminated pod after its last status is written. Retries until `stop`. */
  async deleteObject(pod: Pod): Promise<void> {
    if (isStaticPod(pod)) return;
    const { world, client } = this.#base;
    const { name = "", namespace, uid = "" } = pod.metadata;
    await this.#options.recordEnd(uid);
    for (let retries = 0; !this.#isStopped; retries++) {
      try {
        await this.#options.statuses.written(uid);
        const options = { gracePeriodSeconds: 0, preconditions: { uid } };
        await client.delete(resourceReferences.pods, { name, namespace }, options);
        return;
      } catch (error) {
        // The object is gone, or a new pod has taken its name.
        if (isReason(error, "NotFound", "Conflict")) return;
        world.log.warn("failed to delete a terminated pod from the API", { pod: name, namespace, error });
        await sleep(world.clock, backoffMs(failedCallBackoff, retries, world.random));
      }
    }
  }

  forget(podUid: string): void {
    const { statuses, staticPods, podsApi } = this.#options;
    this.#last.delete(podUid);
    statuses.forget(podUid);
    staticPods.removed(podUid);
    podsApi.delete(podUid);
  }

  stop(): void {
    this.#isStopped = true;
  }
}

const withoutReadiness = (status: PodStatus, lastTransitionTime: string): PodStatus => ({
  ...status,
  conditions: status.conditions?.map((each) =>
    ["Ready", "ContainersReady"].includes(each.type) && each.status === "True"
      ? { ...each, status: "False", reason: "KubeletStalled", lastTransitionTime }
      : each,
  ),
  containerStatuses: status.containerStatuses?.map((each) => ({ ...each, ready: false })),
});
