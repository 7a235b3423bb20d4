import { expect } from "bun:test";
import { resourceReferences } from "#api/client/index.ts";
import { run, transcript } from "./harness.ts";
import { add, client, nodes, pods } from "./objects.ts";

const { podDisruptionBudgets, serviceAccounts } = resourceReferences;

const addPod = (name: string, nodeName: string, metadata: object = {}, spec: object = {}) =>
  add(pods, `default/${name}`, {
    metadata,
    spec: { nodeName, terminationGracePeriodSeconds: 0, containers: [{ name: "app", image: "web" }], ...spec },
    status: { phase: "Running" },
  });

transcript("pods that cannot be evicted do not keep the others from leaving", async () => {
  await add(serviceAccounts, "default/default").catch(() => undefined);
  for (const name of ["m1", "m2"]) await add(nodes, name);
  const labels = { app: "a" };
  for (const name of ["one", "two"])
    await add(podDisruptionBudgets, `default/${name}`, { spec: { selector: { matchLabels: labels } } });
  await addPod("budgets", "m1", { labels });
  await addPod("finalizer", "m1", { finalizers: ["example.com/hold"] });
  const ownerReferences = [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: "a/%", uid: "1", controller: true }];
  const nodeSelectorTerms = [{ matchExpressions: [{ key: "a", operator: "DoesNotExist" }] }];
  const affinity = { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } };
  await addPod("owner", "m1", { ownerReferences }, { affinity });
  await addPod("web", "m2");
  await run("drain m1 m2 --force");
  expect((await client.list(pods)).items.map(({ metadata }) => metadata.name)).toEqual(["budgets", "finalizer"]);
});

transcript("a pod with an endless grace period is skipped, and --grace-period ends it", async () => {
  await add(serviceAccounts, "default/default").catch(() => undefined);
  await add(nodes, "m1");
  await addPod("endless", "m1", {}, { terminationGracePeriodSeconds: 1e9 });
  await client.delete(pods, { namespace: "default", name: "endless" });
  await run("drain m1 --force");
  await run("drain m1 --force --grace-period 0");
  expect((await client.list(pods, { fieldSelector: "metadata.name=endless" })).items).toEqual([]);
});
