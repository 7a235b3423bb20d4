/** Tests Jobs against the real API server, which validates their status. */
import { expect, test } from "bun:test";
import { type Draft, findCondition } from "#api/index.ts";
import type { Job, JobSpec } from "#api/types/batch.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { newPod, startFakeKubelet, setPodStatus, startCluster, type TestCluster } from "./cluster.ts";

const { cronJobs, jobs } = resourceReferences;

function newJob(name: string, spec: Partial<JobSpec> = {}): Draft<Job> {
  const template = { spec: { ...newPod("p").spec, restartPolicy: "Never" as const } };
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name, namespace: "default" },
    spec: { template, ...spec },
  };
}

/** Finishes every running pod with the phase from `phaseOf`. */
function endPods(cluster: TestCluster, phaseOf: (index: string | undefined) => "Succeeded" | "Failed"): void {
  startFakeKubelet(cluster, { anyPod: true });
  cluster.pods.subscribe(({ type, object }) => {
    if (type === "deleted" || object.status?.phase !== "Running" || object.metadata.deletionTimestamp) return;
    const phase = phaseOf(object.metadata.labels?.["batch.kubernetes.io/job-completion-index"]);
    setPodStatus(cluster.client, object, { ready: false, phase }).catch(() => undefined);
  });
}

test("a Job completes, and its pods are kept", async () => {
  await using cluster = await startCluster({ controllers: true });
  endPods(cluster, () => "Succeeded");
  const all = cluster.informers.informer(jobs);
  await cluster.client.create(jobs, newJob("work", { completions: 12, parallelism: 4 }));
  const finished = () => all.get("default/work")?.status?.completionTime !== undefined;
  await cluster.until(finished, all);
  expect(all.get("default/work")!.status).toMatchObject({ succeeded: 12 });
  const pods = [...cluster.pods.list()];
  expect(pods).toHaveLength(12);
  await cluster.until(() => [...cluster.pods.list()].every((pod) => !pod.metadata.finalizers?.length));
  await cluster.client.delete(jobs, { name: "work", namespace: "default" }, { propagationPolicy: "Background" });
  await cluster.until(() => [...cluster.pods.list()].length === 0);
});

test("resuming a suspended Job resets its startTime", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const all = cluster.informers.informer(jobs);
  const name = { name: "paused", namespace: "default" };
  const status = () => all.get("default/paused")?.status;
  const untilSuspended = (wanted: string) =>
    cluster.until(() => findCondition(status()?.conditions, "Suspended")?.status === wanted, all);
  await client.create(jobs, newJob("paused"));
  await cluster.until(() => status()?.startTime, all);
  await client.patch(jobs, name, { spec: { suspend: true } }, { type: "merge" });
  await untilSuspended("True");
  expect(status()!.startTime).toBeUndefined();
  await client.patch(jobs, name, { spec: { suspend: false } }, { type: "merge" });
  await untilSuspended("False");
  expect(status()!.startTime).toBeDefined();
});

test("a Job's status lists failedIndexes, and deleting the Job releases its pods", async () => {
  await using cluster = await startCluster({ controllers: true });
  endPods(cluster, (index) => (index === "1" ? "Failed" : "Succeeded"));
  const all = cluster.informers.informer(jobs);
  const indexed = { completionMode: "Indexed", completions: 3, parallelism: 3, backoffLimitPerIndex: 0 } as const;
  await cluster.client.create(jobs, newJob("parts", indexed));
  await cluster.until(() => findCondition(all.get("default/parts")?.status?.conditions, "Failed"), all);
  expect(all.get("default/parts")!.status).toMatchObject({ completedIndexes: "0,2", failedIndexes: "1", failed: 1 });

  await cluster.client.create(jobs, newJob("long", { completions: 500, parallelism: 5 }));
  await cluster.until(() => (all.get("default/long")?.status?.succeeded ?? 0) > 5, all);
  await cluster.client.delete(jobs, { name: "long", namespace: "default" }, { propagationPolicy: "Background" });
  const ofLong = () => [...cluster.pods.list()].filter((pod) => pod.metadata.name.startsWith("long-"));
  await cluster.until(() => !all.get("default/long") && ofLong().length === 0, all, cluster.pods);
});

test("a finished Job is deleted after ttlSecondsAfterFinished", async () => {
  await using cluster = await startCluster({ controllers: true });
  endPods(cluster, () => "Succeeded");
  const all = cluster.informers.informer(jobs);
  await cluster.client.create(jobs, newJob("brief", { ttlSecondsAfterFinished: 0 }));
  await cluster.until(() => all.get("default/brief"), all);
  await cluster.until(() => !all.get("default/brief") && [...cluster.pods.list()].length === 0, all, cluster.pods);
});

test("a CronJob creates one Job for each scheduled time", async () => {
  await using cluster = await startCluster({ controllers: true });
  endPods(cluster, () => "Succeeded");
  const crons = cluster.informers.informer(cronJobs);
  await cluster.client.create(cronJobs, {
    apiVersion: "batch/v1",
    kind: "CronJob",
    metadata: { name: "tick", namespace: "default" },
    spec: { schedule: "@every 1s", successfulJobsHistoryLimit: 1, jobTemplate: { spec: newJob("t").spec! } },
  });
  await cluster.until(() => crons.get("default/tick")?.status?.lastSuccessfulTime, crons);
  const [made] = (await cluster.client.list(jobs, { namespace: "default" })).items;
  expect(made!.metadata.ownerReferences![0]).toMatchObject({ kind: "CronJob", name: "tick", controller: true });
});
