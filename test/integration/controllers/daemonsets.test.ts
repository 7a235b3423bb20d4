/** DaemonSets against the real API server and scheduler. */
import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { DaemonSet } from "#api/types/apps.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { planRevision } from "#control/controllers/shared/revision-plan.ts";
import { addNode, updateWithRetry, newNode, newPod, startFakeKubelet, startCluster } from "./cluster.ts";

const { controllerRevisions, daemonSets, nodes } = resourceReferences;

const newDaemonSet = (name: string): Draft<DaemonSet> => ({
  apiVersion: "apps/v1",
  kind: "DaemonSet",
  metadata: { name, namespace: "default" },
  spec: {
    selector: { matchLabels: { app: name } },
    template: { metadata: { labels: { app: name } }, spec: newPod("p").spec },
  },
});

test("a DaemonSet runs a pod on new nodes, cordoned nodes, and nodes whose taint was removed", async () => {
  await using cluster = await startCluster({ controllers: true, scheduler: true });
  startFakeKubelet(cluster);
  const { client } = cluster;
  const sets = cluster.informers.informer(daemonSets);
  await addNode(cluster, newNode("n1"));
  await addNode(cluster, newNode("n2", { unschedulable: true }));
  const created = await client.create(daemonSets, newDaemonSet("log"));
  const settled = (names: readonly string[], image = "example.test/app:1") =>
    cluster.until(
      () => {
        const pods = [...cluster.pods.list()].filter((pod) => !pod.metadata.deletionTimestamp);
        const { numberAvailable, updatedNumberScheduled, observedGeneration } = sets.get("default/log")?.status ?? {};
        return (
          observedGeneration === sets.get("default/log")?.metadata.generation &&
          numberAvailable === names.length &&
          updatedNumberScheduled === names.length &&
          pods.every((pod) => pod.spec?.containers[0]?.image === image) &&
          Bun.deepEquals(pods.map((pod) => pod.spec?.nodeName).sort(), names)
        );
      },
      sets,
      cluster.pods,
    );
  await settled(["n1", "n2"]);
  const [revision] = (await client.list(controllerRevisions, { namespace: "default" })).items;
  expect([...cluster.pods.list()][0]!.metadata.labels).toMatchObject(revision!.metadata.labels!);
  expect(JSON.stringify(revision!.data)).toStartWith('{"spec":{"template":{"$patch":"replace","metadata":');

  const third = await addNode(cluster, newNode("n3"));
  await settled(["n1", "n2", "n3"]);
  const taints = [{ key: "own", effect: "NoExecute" as const }];
  await updateWithRetry(client, nodes, third, (node) => ({ ...node, spec: { ...node.spec, taints } }));
  await settled(["n1", "n2"]);
  await updateWithRetry(client, nodes, third, (node) => ({ ...node, spec: { ...node.spec, taints: [] } }));
  await settled(["n1", "n2", "n3"]);

  await updateWithRetry(client, daemonSets, created, (each) => {
    each.spec.template.spec.containers[0]!.image = "example.test/app:2";
    return each;
  });
  await settled(["n1", "n2", "n3"], "example.test/app:2");
  await client.delete(daemonSets, { name: "log", namespace: "default" }, { propagationPolicy: "Foreground" });
  await cluster.until(() => [...cluster.pods.list()].length === 0 && !sets.get("default/log"), sets, cluster.pods);
});

test("a DaemonSet picks another revision name after a name collision", async () => {
  await using cluster = await startCluster();
  const { client } = cluster;
  await addNode(cluster, newNode("n1"));
  const created = await client.create(daemonSets, newDaemonSet("log"));
  const { name, namespace } = planRevision(created, daemonSets, []).revision.metadata;
  const other = {
    apiVersion: "apps/v1",
    kind: "ControllerRevision",
    metadata: { name, namespace },
    data: {},
    revision: 1,
  };
  await client.create(controllerRevisions, other);
  await cluster.restartControllers();
  await cluster.until(() => [...cluster.pods.list()].length === 1, cluster.pods);
});
