import { describe, expect, test } from "bun:test";
import { formatIndexes, formatTime, readIndexes } from "#api/index.ts";
import type { Job, JobStatus } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { startMs, testPod } from "../shared/test-objects.ts";
import type { RecentFailures } from "./backoff.ts";
import { finishedAtMs, newJobPod } from "./job-pod.ts";
import { planJob } from "./plan.ts";

const second = 1_000;

/** A Job and its pods. Each `step` carries out a plan, as the controller does. */
class Play {
  job: Job;
  pods: Pod[] = [];
  nowMs = startMs;
  events: string[] = [];
  recentFailures: RecentFailures | undefined;
  #made = 0;

  constructor(spec: Partial<Job["spec"]> = {}, status: JobStatus = {}) {
    const template = { metadata: { labels: { job: "j" } }, spec: { containers: [{ name: "c", image: "i" }] } };
    this.job = {
      apiVersion: "batch/v1",
      kind: "Job",
      metadata: { name: "j", namespace: "default", uid: "uid-j" },
      spec: { parallelism: 1, completions: 1, backoffLimit: 6, template, ...spec },
      status,
    };
  }

  /** Steps until nothing changes any more. */
  settle(): this {
    for (let before = ""; before !== JSON.stringify([this.job, this.pods]);) {
      before = JSON.stringify([this.job, this.pods]);
      this.step();
    }
    return this;
  }

  step(): void {
    const plan = planJob(this);
    this.recentFailures = plan.recentFailures;
    const gone = new Set<Pod>(plan.deleteUncounted);
    const finalizers = (pod: Pod) => (plan.untrack.includes(pod) ? [] : pod.metadata.finalizers!);
    const deletionTimestamp = formatTime(this.nowMs);
    this.pods = this.pods
      .filter((pod) => !gone.has(pod))
      .map((pod) => ({ ...pod, metadata: { ...pod.metadata, finalizers: finalizers(pod) } }))
      .map((pod, index) => {
        const isEnded = plan.deleteCounted.some((each) => each.metadata.uid === this.pods[index]?.metadata.uid);
        return isEnded ? { ...pod, metadata: { ...pod.metadata, deletionTimestamp } } : pod;
      })
      .filter((pod) => !pod.metadata.deletionTimestamp || pod.metadata.finalizers.length > 0);
    for (const made of plan.create) {
      const name = `p${this.#made++}`;
      const { labels = {}, annotations = {}, finalizers: held } = made.metadata;
      const pod = testPod(name, { ready: true, createdMs: this.nowMs, labels, annotations });
      this.pods.push({ ...pod, metadata: { ...pod.metadata, finalizers: held! }, spec: made.spec! });
    }
    this.job = { ...this.job, status: plan.status };
    this.events.push(...plan.events.map((each) => each.reason));
  }

  /** Ends all active pods, or those with these names. */
  end(phase: "Succeeded" | "Failed", names?: readonly string[], exitCode = phase === "Failed" ? 1 : 0): this {
    this.nowMs += second;
    const finishedAt = formatTime(this.nowMs);
    this.pods = this.pods.map((pod) => {
      const isMeant = pod.status!.phase === "Running" && (names?.includes(pod.metadata.name) ?? true);
      if (!isMeant) return pod;
      const terminated = { exitCode, finishedAt };
      const state = { name: "c", ready: false, restartCount: 0, image: "", imageID: "", state: { terminated } };
      return { ...pod, status: { ...pod.status, phase, containerStatuses: [state] } };
    });
    return this.settle();
  }

  later(seconds: number): this {
    this.nowMs += seconds * second;
    return this.settle();
  }

  get active(): string[] {
    const running = this.pods.filter((pod) => pod.status!.phase === "Running" && !pod.metadata.deletionTimestamp);
    return running.map((pod) => pod.metadata.labels?.["batch.kubernetes.io/job-completion-index"] ?? pod.metadata.name);
  }

  get is(): string {
    const conditions = this.job.status?.conditions ?? [];
    return conditions
      .filter((each) => each.status === "True")
      .map((each) => `${each.type}:${each.reason}`)
      .join(" ");
  }
}

test("a single-pod Job completes when its pod succeeds", () => {
  const play = new Play().settle();
  expect(play.active).toEqual(["p0"]);
  play.end("Succeeded");
  expect(play.is).toBe("SuccessCriteriaMet:CompletionsReached Complete:CompletionsReached");
  expect(play.job.status).toMatchObject({ succeeded: 1, completionTime: formatTime(play.nowMs) });
  expect(play.pods[0]!.metadata.finalizers).toEqual([]);
  expect(play.events).toEqual(["Completed"]);
});

test("runs pods in parallel, but never more than the remaining completions", () => {
  const play = new Play({ parallelism: 3, completions: 4 }).settle();
  expect(play.active).toHaveLength(3);
  expect(play.end("Succeeded").active).toHaveLength(1);
  expect(play.end("Succeeded").job.status).toMatchObject({ succeeded: 4 });
});

test("failed pods are replaced with increasing backoff, up to the backoff limit", () => {
  const play = new Play({ backoffLimit: 2 }).settle().end("Failed");
  expect(play.active).toEqual([]);
  expect(planJob(play)).toMatchObject({ requeueAfterMs: 10 * second });
  expect(play.later(10).active).toEqual(["p1"]);
  play.end("Failed");
  expect(planJob(play)).toMatchObject({ requeueAfterMs: 20 * second });
  expect(play.later(20).end("Failed").is).toBe("FailureTarget:BackoffLimitExceeded Failed:BackoffLimitExceeded");
  expect(play.job.status?.failed).toBe(3);
});

test("a backoff ends if the clock was set back", () => {
  expect(new Play({ backoffLimit: 2 }).settle().end("Failed").later(-3_600).active).toEqual(["p1"]);
});

test("when the Job fails, running pods are deleted first and counted as failures", () => {
  const play = new Play({ parallelism: 2, completions: 2, backoffLimit: 0 }).settle().end("Failed", ["p0"]);
  expect(play.is).toStartWith("FailureTarget:BackoffLimitExceeded");
  expect(play.settle().job.status).toMatchObject({ failed: 2, terminating: 0 });
  expect(play.is).toEndWith("Failed:BackoffLimitExceeded");
});

test("a Job does not finish while one of its pods is terminating", () => {
  const { job, pods, nowMs } = new Play().settle().end("Succeeded").settle();
  const unfinished = { ...job, status: { startTime: job.status!.startTime!, succeeded: 1 } };
  const typesWith = (all: readonly Pod[]) =>
    planJob({ job: unfinished, pods: all, nowMs }).status.conditions?.map(({ type }) => type);
  expect(typesWith([...pods, testPod("leaving", { deleting: true })])).toEqual(["SuccessCriteriaMet"]);
  expect(typesWith(pods)).toEqual(["SuccessCriteriaMet", "Complete"]);
});

test("every pod is counted once, even if steps are repeated or delayed", () => {
  const play = new Play({ parallelism: 5, completions: 10, backoffLimit: 100 });
  for (let round = 0; play.is === "" && round < 100; round++) {
    play.step();
    // The deletion of a pod without its finalizer does not change the counts.
    if (round % 3 === 0) play.pods = play.pods.filter((pod) => pod.metadata.finalizers!.length > 0);
    if (round % 4 === 3) play.end(round % 8 === 3 ? "Succeeded" : "Failed", play.active.slice(0, 1));
    play.later(700);
  }
  expect(play.job.status?.succeeded).toBe(10);
});

test("activeDeadlineSeconds fails the Job, measured from when it was last resumed", () => {
  const play = new Play({ activeDeadlineSeconds: 60, suspend: true }).settle();
  expect(play.job.status?.startTime).toBeUndefined();
  play.later(100);
  play.job = { ...play.job, spec: { ...play.job.spec, suspend: false } };
  expect(play.settle().active).toEqual(["p0"]);
  expect(planJob(play).requeueAfterMs).toBe(60 * second);
  expect(play.later(60).is).toEndWith("Failed:DeadlineExceeded");
  expect(play.events).toEqual(["Suspended", "Resumed", "DeadlineExceeded"]);
});

test("a suspended Job deletes its pods without counting them as failed", () => {
  const play = new Play({ parallelism: 2, completions: 2 }).settle();
  play.job = { ...play.job, spec: { ...play.job.spec, suspend: true } };
  expect(play.settle().pods).toEqual([]);
  expect(play.job.status?.failed).toBeUndefined();
});

describe("an indexed Job", () => {
  const indexed = { completionMode: "Indexed", parallelism: 2, completions: 4 } as const;

  test("each index runs once, the lowest first", () => {
    const play = new Play(indexed).settle();
    expect(play.active).toEqual(["0", "1"]);
    expect(play.end("Succeeded", ["p1"]).active).toEqual(["0", "2"]);
    expect(play.job.status).toMatchObject({ completedIndexes: "1", succeeded: 1 });
    expect(play.end("Succeeded").end("Succeeded").job.status?.completedIndexes).toBe("0-3");
    expect(play.is).toEndWith("Complete:CompletionsReached");
  });

  test("backoffLimitPerIndex fails one index only", () => {
    const play = new Play({ ...indexed, backoffLimitPerIndex: 1, backoffLimit: 2 ** 31 - 1 }).settle();
    expect(play.end("Failed", ["p0"]).active).toEqual(["1"]);
    expect(play.end("Succeeded").end("Succeeded").active).toEqual(["3"]);
    expect(play.later(10).active).toEqual(["3", "0"]);
    play.end("Failed", ["p4"]);
    expect(play.job.status).toMatchObject({ failedIndexes: "0", failed: 2 });
    expect(play.end("Succeeded").is).toEndWith("Failed:FailedIndexes");
    expect(play.job.status).toMatchObject({ completedIndexes: "1-3", failedIndexes: "0" });
  });

  test("successPolicy completes the Job early", () => {
    const successPolicy = { rules: [{ succeededIndexes: "0", succeededCount: 1 }] };
    const play = new Play({ ...indexed, successPolicy }).settle().end("Succeeded", ["p1"]);
    expect(play.is).toBe("");
    expect(play.end("Succeeded", ["p0"]).settle().is).toEndWith("Complete:SuccessPolicy");
    expect(play.job.status?.failed).toBeUndefined();
  });

  test("an ignored failure does not count toward the backoff limit", () => {
    const podFailurePolicy = {
      rules: [{ action: "Ignore" as const, onExitCodes: { operator: "In" as const, values: [42] } }],
    };
    const play = new Play({ ...indexed, completions: 1, backoffLimitPerIndex: 1, podFailurePolicy }).settle();
    expect(play.end("Failed", undefined, 42).later(10).end("Failed").later(19).active).toEqual([]);
    expect(play.later(1).active).toEqual(["0"]);
  });

  test("deleting the Job removes the tracking finalizer from all of its pods", () => {
    const play = new Play({ ...indexed, backoffLimitPerIndex: 1 }).settle().end("Failed", ["p0"]);
    play.job.metadata.deletionTimestamp = formatTime(play.nowMs);
    expect(play.settle().pods.flatMap(({ metadata }) => metadata.finalizers)).toEqual([]);
  });

  test("with podReplacementPolicy Failed, a terminating pod counts for parallelism", () => {
    const play = new Play({ ...indexed, podReplacementPolicy: "Failed" }).settle();
    play.pods[0]!.metadata.deletionTimestamp = formatTime(play.nowMs);
    expect(play.settle().active).toEqual(["1"]);
  });

  test("scaling down stops the removed indexes, even while others wait for a retry", () => {
    const play = new Play(indexed).settle().end("Failed", ["p0"]);
    Object.assign(play.job.spec, { parallelism: 1, completions: 1 });
    expect(play.later(10).active).toEqual(["0"]);
  });

  test("a pod is given its completion index", () => {
    const pod = newJobPod(new Play(indexed).job, { index: 3, failures: 0 });
    expect(pod.spec!.hostname).toBe("j-3");
    expect(pod.metadata.generateName).toBe("j-3-");
    expect(pod.spec!.containers[0]!.env![0]!.name).toBe("JOB_COMPLETION_INDEX");
  });
});

describe("podFailurePolicy", () => {
  const policy = (action: "FailJob" | "Ignore" | "Count") => ({
    podFailurePolicy: { rules: [{ action, onExitCodes: { operator: "In" as const, values: [42] } }] },
    backoffLimit: 0,
  });

  test("fails the Job at once, or ignores a failure", () => {
    expect(new Play(policy("FailJob")).settle().end("Failed", undefined, 42).is).toEndWith("Failed:PodFailurePolicy");
    const ignored = new Play(policy("Ignore")).settle().end("Failed", undefined, 42);
    expect(ignored.job.status?.failed).toBeUndefined();
    expect(ignored.later(10).active).toEqual(["p1"]);
    expect(new Play(policy("Ignore")).settle().end("Failed").is).toEndWith("Failed:BackoffLimitExceeded");
  });

  test("reports the pod, the cause and the matching rule", () => {
    const play = new Play(policy("FailJob")).settle().end("Failed", undefined, 42);
    expect(play.job.status!.conditions!.at(-1)!.message).toBe(
      "Container c for pod default/p0 failed with exit code 42 matching FailJob rule at index 0",
    );
  });
});

test("formats index sets as text", () => {
  expect(formatIndexes([7, 1, 3, 4, 5, 9, 10])).toBe("1,3-5,7,9,10");
  expect([...readIndexes("1,3-5,7,9,10", 10)]).toEqual([1, 3, 4, 5, 7, 9]);
});

test("the backoff persists after the failed pod is deleted", () => {
  const play = new Play().settle();
  play.pods[0]!.metadata.deletionTimestamp = formatTime(play.nowMs);
  expect(play.later(9).pods).toEqual([]);
  expect(play.later(1).active).toEqual(["p1"]);
});

test("the finish time of a pod whose containers never ran is when it became unready", () => {
  expect(finishedAtMs(testPod("a", { phase: "Failed", readySinceMs: startMs + second }))).toBe(startMs + second);
});

test("after a work queue Job's first success, lowering the parallelism stops no pods", () => {
  const play = new Play({ completions: undefined, parallelism: 3 }).settle().end("Succeeded", ["p0"]);
  play.job.spec.parallelism = 1;
  expect(play.settle().active).toEqual(["p1", "p2"]);
});
