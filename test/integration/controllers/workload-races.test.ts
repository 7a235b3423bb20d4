/** Workload controllers with stale informers and failing requests, one reconciliation at a time. */
import { expect, test } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { formatTime, type KubeObject, newControllerRef } from "#api/index.ts";
import { cronJobController } from "#control/controllers/cronjob/controller.ts";
import { daemonSetController } from "#control/controllers/daemonset/controller.ts";
import { deploymentController } from "#control/controllers/deployment/controller.ts";
import { jobController } from "#control/controllers/job/controller.ts";
import { replicaSetController } from "#control/controllers/replicaset/controller.ts";
import { trackingFinalizer } from "#control/controllers/job/job-pod.ts";
import { newDeployment, newNode, newPod } from "./cluster.ts";
import { SharedApiServer, startMs, ControllerStepper } from "./stepper.ts";

const { controllerRevisions, cronJobs, daemonSets, deployments, jobs, nodes, pods, replicaSets } = resourceReferences;
const api = new SharedApiServer();
const metadata = { name: "w" };
const { selector, template } = newDeployment("w", 1).spec!;
const jobSpec = { template: { spec: newPod("w", { restartPolicy: "Never" }).spec } };

test("suspending a Job counts no failure, even if its pod has just changed", async () => {
  await api.add(jobs, { metadata, spec: jobSpec });
  const controller = new ControllerStepper(api, jobController);
  await controller.settle();
  await api.patch(jobs, "w", { spec: { suspend: true } });
  await controller.sync();
  await api.patch(pods, (await api.names(pods))[0]!, { status: { phase: "Running" } });
  await controller.reconcileStale("default/w");
  await controller.settle();
  expect([await api.names(pods), (await api.get(jobs, "w")).status?.failed]).toEqual([[], undefined]);
});

async function startDaemonSet(): Promise<ControllerStepper> {
  await api.add(nodes, newNode("n"));
  await api.patch(nodes, "n", { spec: { taints: null } });
  await api.add(daemonSets, { metadata, spec: { selector, template } });
  const controller = new ControllerStepper(api, daemonSetController);
  await controller.settle();
  return controller;
}

test("a DaemonSet does not replace a pod until it observes the deletion", async () => {
  const controller = await startDaemonSet();
  await api.patch(pods, (await api.names(pods))[0]!, { status: { phase: "Failed" } });
  await controller.reconcile("default/w");
  await controller.reconcileStale("default/w");
  expect(controller.writes).toEqual([]);
  expect(await controller.settle()).toContain("POST pods");
});

test("a deleted ControllerRevision is recreated", async () => {
  const controller = await startDaemonSet();
  await api.remove(controllerRevisions, (await api.names(controllerRevisions))[0]!);
  expect(await controller.settle()).toEqual(["POST controllerrevisions"]);
});

test("a ReplicaSet that was just deleted does not replace the pods that it orphaned", async () => {
  await api.add(replicaSets, { metadata, spec: { selector, template } });
  await api.add(pods, { ...newPod("a"), metadata: { name: "a", ...template.metadata } });
  const controller = new ControllerStepper(api, replicaSetController);
  await controller.sync();
  await api.remove(replicaSets, "w");
  await Promise.allSettled([controller.reconcileStale("default/w")]);
  expect(controller.writes).toEqual([]);
});

test("a CronJob runs even if it cannot delete an old Job", async () => {
  const spec = { schedule: "* * * * *", failedJobsHistoryLimit: 0, jobTemplate: { spec: jobSpec } };
  const owner = newControllerRef(await api.add(cronJobs, { metadata, spec }), {
    apiVersion: "batch/v1",
    kind: "CronJob",
  });
  const conditions = ["FailureTarget", "Failed"].map((type) => ({ type, status: "True" }));
  await api.add(jobs, {
    metadata: { name: "old", ownerReferences: [owner] },
    spec: jobSpec,
    status: { startTime: formatTime(startMs), conditions },
  });
  const controller = new ControllerStepper(api, cronJobController);
  controller.intercept = (line) => line === "DELETE jobs/old" && new Response("denied", { status: 403 });
  await controller.world.advance(60_000);
  await controller.reconcile("default/w");
  expect(controller.writes).toEqual(["DELETE jobs/old", "POST jobs", "PUT cronjobs/w/status"]);
});

test("a Deployment's generation increments for user annotations, but not the revision annotation", async () => {
  await api.add(deployments, newDeployment("w", 1));
  await new ControllerStepper(api, deploymentController).settle();
  const annotated = await api.patch(deployments, "w", { metadata: { annotations: { a: "b" } } });
  expect(annotated.metadata).toMatchObject({
    generation: 2,
    annotations: { "deployment.kubernetes.io/revision": "1" },
  });
});

test("a Deployment with the longest possible name gets a ReplicaSet", async () => {
  await api.add(deployments, { ...newDeployment("w", 1), metadata: { name: "w".repeat(253) } });
  await new ControllerStepper(api, deploymentController).settle();
  expect(await api.names(replicaSets)).toHaveLength(1);
});

/** Metadata with which an object in another namespace poses as a child of `owner`. */
const impostorOf = (owner: KubeObject, labels = template.metadata!.labels) => ({
  name: "impostor",
  namespace: "kube-public",
  labels,
  ownerReferences: [newControllerRef(owner, { apiVersion: owner.apiVersion!, kind: owner.kind! })],
});

test.each([0, 5])("a ReplicaSet with minReadySeconds %d ignores pods in other namespaces", async (minReadySeconds) => {
  const owner = await api.add(replicaSets, { metadata, spec: { selector, template, minReadySeconds } });
  await api.add(pods, { ...newPod("a"), metadata: impostorOf(owner) });
  await new ControllerStepper(api, replicaSetController).settle();
  expect(await api.names(pods)).toEqual([expect.stringMatching(/^w-/), "impostor"]);
});

test("a pod in another namespace cannot complete a Job", async () => {
  const owner = await api.add(jobs, { metadata, spec: jobSpec });
  await api.add(pods, {
    ...newPod("a"),
    metadata: { ...impostorOf(owner, owner.spec.selector!.matchLabels), finalizers: [trackingFinalizer] },
    status: { phase: "Succeeded" },
  });
  await new ControllerStepper(api, jobController).settle();
  expect((await api.get(jobs, "w")).status?.active).toBe(1);
});

test("a Deployment ignores ReplicaSets in other namespaces", async () => {
  const owner = await api.add(deployments, newDeployment("w", 1));
  await api.add(replicaSets, { metadata: impostorOf(owner), spec: { selector, template } });
  expect(await new ControllerStepper(api, deploymentController).settle()).toContain("POST replicasets");
});

test("ControllerRevisions in other namespaces are not part of a workload's history", async () => {
  const controller = await startDaemonSet();
  await api.add(controllerRevisions, { metadata: impostorOf(await api.get(daemonSets, "w")), revision: 9, data: {} });
  await controller.reconcile("default/w");
  expect(controller.writes).toEqual([]);
});

test("a Job stops at activeDeadlineSeconds even if a pod's finalizer cannot be removed", async () => {
  await api.add(jobs, { metadata, spec: { ...jobSpec, parallelism: 2, activeDeadlineSeconds: 10 } });
  const controller = new ControllerStepper(api, jobController);
  await controller.settle();
  const [done, running] = await api.names(pods);
  await api.patch(pods, done!, { status: { phase: "Succeeded" } });
  await controller.reconcile("default/w");
  controller.intercept = (line) => line === `PATCH pods/${done}` && new Response("denied", { status: 403 });
  await controller.world.advance(10_000);
  await expect(controller.reconcile("default/w")).rejects.toThrow();
  expect(controller.writes).toEqual([`PATCH pods/${done}`, `DELETE pods/${running}`, "PUT jobs/w/status"]);
});

test("a suspended Job deletes only the pods whose finalizer it could remove", async () => {
  await api.add(jobs, { metadata, spec: { ...jobSpec, parallelism: 2 } });
  const controller = new ControllerStepper(api, jobController);
  await controller.settle();
  const [stuck] = await api.names(pods);
  controller.intercept = (line) => line === `PATCH pods/${stuck}` && new Response("denied", { status: 403 });
  await api.patch(jobs, "w", { spec: { suspend: true } });
  await expect(controller.reconcile("default/w")).rejects.toThrow();
  expect(await api.names(pods)).toEqual([stuck!]);
});

test("a pod deletion that a webhook rejects with a conflict is retried", async () => {
  const controller = await startDaemonSet();
  const [name] = await api.names(pods);
  await api.patch(pods, name!, { status: { phase: "Succeeded" } });
  const rejection = { apiVersion: "v1", kind: "Status", status: "Failure", reason: "Conflict", code: 409 };
  controller.intercept = (line) => line === `DELETE pods/${name}` && Response.json(rejection, { status: 409 });
  await expect(controller.reconcile("default/w")).rejects.toThrow();
  controller.intercept = () => undefined;
  await controller.reconcile("default/w");
  expect(await api.names(pods)).toEqual([]);
});
