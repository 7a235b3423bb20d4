/**
 * Controllers must converge to the desired state, whatever happens to pods and in whatever order informers observe it.
 */
import { expect, test } from "bun:test";
import { isReason } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { mulberry32 } from "#lib/base/fake-world.ts";
import { resourceReferences } from "#api/client/index.ts";
import {
  addNode,
  updateWithRetry,
  newDeployment,
  newNode,
  startFakeKubelet,
  setPodStatus,
  startCluster,
} from "./cluster.ts";

const { deployments, endpointSlices, pods, services } = resourceReferences;

for (const seed of [1, 2, 3]) {
  test(`a Deployment behind a Service converges through failures, rollouts and scaling (seed ${seed})`, async () => {
    const random = mulberry32(seed);
    const pick = <T>(of: readonly T[]): T | undefined => of[Math.floor(random() * of.length)];
    await using cluster = await startCluster({ controllers: true, scheduler: true, watchDelayMs: 2 });
    startFakeKubelet(cluster);
    const { client } = cluster;
    for (const name of ["n1", "n2"]) await addNode(cluster, newNode(name));
    const spec = { selector: { app: "web" }, ports: [{ port: 80 }] };
    const service = { apiVersion: "v1", kind: "Service", metadata: { name: "web", namespace: "default" }, spec };
    await client.create(services, service as never);
    const created = await client.create(deployments, newDeployment("web", 4));
    let made = 0;
    cluster.pods.subscribe(({ type }) => {
      if (type === "added") made++;
    });
    let replicas = 4;
    let image = "example.test/app:1";

    const ignoringRaces = async (write: Promise<unknown>) => {
      try {
        await write;
      } catch (error) {
        if (!isReason(error, "Conflict", "NotFound")) throw error;
      }
    };
    const operations: readonly ((pod: Pod | undefined) => Promise<unknown>)[] = [
      async (pod) =>
        pod && client.delete(pods, { name: pod.metadata.name, namespace: "default" }, { gracePeriodSeconds: 0 }),
      async (pod) => pod?.spec?.nodeName && setPodStatus(client, pod, { ready: false, phase: "Failed" }),
      async (pod) => pod?.status?.phase === "Running" && setPodStatus(client, pod, { ready: random() < 0.5 }),
      () => {
        replicas = 1 + Math.floor(random() * 7);
        return updateWithRetry(client, deployments, created, (each) => ({
          ...each,
          spec: { ...each.spec, replicas },
        }));
      },
      () => {
        image = `example.test/app:${Math.floor(random() * 3)}`;
        return updateWithRetry(client, deployments, created, (each) => {
          each.spec.template.spec.containers[0]!.image = image;
          return each;
        });
      },
    ];
    for (let step = 0; step < 60; step++) {
      // Wait until a pod runs, so that faults have a target. Rollouts and scaling are still in progress.
      await cluster.until(() => [...cluster.pods.list()].some((pod) => pod.status?.phase === "Running"));
      await ignoringRaces(pick(operations)!(pick([...cluster.pods.list()])));
    }

    // From here on, every pod is healthy.
    const heal = cluster.pods.subscribe(({ type, object }) => {
      const isUnwell = object.status?.conditions?.some((each) => each.type === "Ready" && each.status !== "True");
      if (type === "deleted" || object.status?.phase !== "Running" || !isUnwell) return;
      void ignoringRaces(setPodStatus(client, object, { ready: true }));
    });
    const slices = cluster.informers.informer(endpointSlices);
    const alive = () =>
      [...cluster.pods.list()].filter((pod) => pod.status?.phase !== "Failed" && !pod.metadata.deletionTimestamp);
    await cluster.until(
      () => {
        const endpoints = [...slices.list()]
          .filter((each) => each.metadata.labels?.["kubernetes.io/service-name"] === "web")
          .flatMap((each) => each.endpoints ?? []);
        const { status } = cluster.deployments.get("default/web")!;
        return (
          alive().length === replicas &&
          alive().every((pod) => pod.spec.containers[0]!.image === image && pod.spec.nodeName) &&
          (status?.availableReplicas ?? 0) === replicas &&
          endpoints.length === replicas &&
          endpoints.every(
            (each) => each.conditions?.ready && alive().some((pod) => pod.metadata.uid === each.targetRef?.uid),
          )
        );
      },
      ...([cluster.pods, cluster.deployments, slices] as never[]),
    );
    heal();
    expect(alive().length).toBe(replicas);
    // Check that the run was busy enough to be meaningful.
    expect(made).toBeGreaterThan(10);
  });
}
