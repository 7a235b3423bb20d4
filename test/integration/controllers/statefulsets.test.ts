/** StatefulSets and ReplicationControllers against the real API server. */
import { expect, test } from "bun:test";
import { type Draft, isControlledBy } from "#api/index.ts";
import type { StatefulSet, StatefulSetSpec } from "#api/types/apps.v1.ts";
import type { ReplicationController } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { updateWithRetry, newPod, startFakeKubelet, startCluster, type TestCluster } from "./cluster.ts";

const { statefulSets, controllerRevisions, persistentVolumeClaims, pods, replicationControllers } = resourceReferences;

function newStatefulSet(spec: Partial<StatefulSetSpec> = {}): Draft<StatefulSet> {
  return {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name: "db", namespace: "default" },
    spec: {
      replicas: 3,
      serviceName: "db",
      selector: { matchLabels: { app: "db" } },
      template: {
        metadata: { labels: { app: "db" } },
        spec: { containers: [{ name: "c", image: "example.test/db:1" }] },
      },
      ...spec,
    },
  };
}

const imageOf = (cluster: TestCluster, name: string) =>
  cluster.pods.get(`default/${name}`)?.spec?.containers[0]?.image?.slice(-1);

test("a StatefulSet creates pods in order with stable names and PVCs, and supports rollout, undo and scaling", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const sets = cluster.informers.informer(statefulSets);
  const order: string[] = [];
  cluster.pods.subscribe(({ type, object }) => {
    if (type !== "updated") order.push(`${type === "added" ? "+" : "-"}${object.metadata.name.slice(3)}`);
  });
  const rolledOut = (replicas: number, image: string) =>
    cluster.until(
      () => {
        const { status, metadata } = sets.get("default/db") ?? {};
        const names = Array.from({ length: replicas }, (_, ordinal) => `db-${ordinal}`);
        return (
          status?.observedGeneration === metadata?.generation &&
          status?.currentRevision === status?.updateRevision &&
          status?.readyReplicas === replicas &&
          status.replicas === replicas &&
          names.every((name) => imageOf(cluster, name) === image)
        );
      },
      sets,
      cluster.pods,
    );

  const claim = {
    metadata: { name: "data" },
    spec: { accessModes: ["ReadWriteOnce" as const], resources: { requests: { storage: "1Gi" } } },
  };
  const created = await client.create(statefulSets, newStatefulSet({ volumeClaimTemplates: [claim] }));
  await rolledOut(3, "1");
  expect(order.splice(0)).toEqual(["+0", "+1", "+2"]);

  const setImage = (version: number) =>
    updateWithRetry(client, statefulSets, created, (each) => {
      each.spec.template.spec.containers[0]!.image = `example.test/db:${version}`;
      return each;
    });
  await setImage(2);
  await rolledOut(3, "2");
  expect(order.splice(0)).toEqual(["-2", "+2", "-1", "+1", "-0", "+0"]);
  await setImage(1);
  await rolledOut(3, "1");
  const history = await client.list(controllerRevisions, { namespace: "default" });
  expect(history.items.map((each) => each.revision).sort()).toEqual([2, 3]);

  order.length = 0;
  await updateWithRetry(client, statefulSets, created, (each) => ({ ...each, spec: { ...each.spec, replicas: 1 } }));
  await rolledOut(1, "1");
  expect(order.splice(0)).toEqual(["-2", "-1"]);
  const claims = await client.list(persistentVolumeClaims, { namespace: "default" });
  expect(claims.items.map((each) => each.metadata.name)).toEqual(["data-db-0", "data-db-1", "data-db-2"]);
});

test("PVCs are deleted according to persistentVolumeClaimRetentionPolicy", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const claims = cluster.informers.informer(persistentVolumeClaims);
  const names = () => [...claims.list()].map((each) => each.metadata.name).sort();
  const created = await client.create(
    statefulSets,
    newStatefulSet({
      podManagementPolicy: "Parallel",
      persistentVolumeClaimRetentionPolicy: { whenDeleted: "Delete", whenScaled: "Delete" },
      volumeClaimTemplates: [
        {
          metadata: { name: "data" },
          spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
        },
      ],
    }),
  );
  await cluster.until(() => names().length === 3, claims);
  await updateWithRetry(client, statefulSets, created, (each) => ({ ...each, spec: { ...each.spec, replicas: 2 } }));
  await cluster.until(() => names().length === 2, claims);
  expect(names()).toEqual(["data-db-0", "data-db-1"]);
  await client.delete(statefulSets, { name: "db", namespace: "default" }, { propagationPolicy: "Background" });
  await cluster.until(() => names().length === 0, claims);
});

test("a ReplicationController maintains its replicas like a ReplicaSet", async () => {
  await using cluster = await startCluster({ controllers: true });
  startFakeKubelet(cluster, { anyPod: true });
  const { client } = cluster;
  const controllers = cluster.informers.informer(replicationControllers);
  const wanted: Draft<ReplicationController> = {
    apiVersion: "v1",
    kind: "ReplicationController",
    metadata: { name: "old", namespace: "default" },
    spec: {
      replicas: 2,
      selector: { app: "old" },
      template: { metadata: { labels: { app: "old" } }, spec: newPod("p").spec },
    },
  };
  const stray = newPod("stray");
  await client.create(pods, { ...stray, metadata: { ...stray.metadata, labels: { app: "old" } } });
  const created = await client.create(replicationControllers, wanted);
  await cluster.until(() => controllers.get("default/old")?.status?.readyReplicas === 2, controllers);
  await cluster.until(() => cluster.pods.get("default/stray")?.metadata.ownerReferences !== undefined);
  expect([...cluster.pods.list()].filter((pod) => isControlledBy(pod, created))).toHaveLength(2);
});
