// Runs the Kubernetes JavaScript client against the cluster in KUBECONFIG. Needs Node, because under Bun the client
// ignores kubeconfig certificates. Prints one line per check, and exits with 1 if any fails.
import assert from "node:assert/strict";
import * as k8s from "@kubernetes/client-node";

const config = new k8s.KubeConfig();
config.loadFromDefault();
const core = config.makeApiClient(k8s.CoreV1Api);
const apps = config.makeApiClient(k8s.AppsV1Api);
const namespace = `node-${process.pid}`;

const configMap = (name) => ({ metadata: { name, labels: { made: "here" } }, data: { key: "ä value" } });

const checks = {
  async "create, list by label, page"() {
    for (const name of ["a", "b", "c"]) await core.createNamespacedConfigMap({ namespace, body: configMap(name) });
    const first = await core.listNamespacedConfigMap({ namespace, labelSelector: "made=here", limit: 2 });
    const rest = await core.listNamespacedConfigMap({
      namespace,
      labelSelector: "made=here",
      limit: 2,
      _continue: first.metadata._continue,
    });
    assert.deepEqual(
      [...first.items, ...rest.items].map((each) => each.metadata.name),
      ["a", "b", "c"],
    );
    assert.ok(first.items[0].metadata.creationTimestamp instanceof Date);
  },

  async "an informer hears what changes"() {
    const list = () => core.listNamespacedConfigMap({ namespace, labelSelector: "made=here" });
    const path = `/api/v1/namespaces/${namespace}/configmaps`;
    const informer = k8s.makeInformer(config, path, list, "made=here");
    const heard = [];
    const done = Promise.withResolvers();
    informer.on("add", (each) => heard.push(`add ${each.metadata.name}`));
    informer.on("delete", (each) => {
      heard.push(`delete ${each.metadata.name}`);
      done.resolve();
    });
    informer.on("error", done.reject);
    await informer.start();
    await core.createNamespacedConfigMap({ namespace, body: configMap("late") });
    await core.deleteNamespacedConfigMap({ namespace, name: "late" });
    await done.promise;
    await informer.stop();
    assert.deepEqual(heard, ["add a", "add b", "add c", "add late", "delete late"]);
  },

  async "patch by the object API, which finds resources by discovery"() {
    const objects = k8s.KubernetesObjectApi.makeApiClient(config);
    const of = { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "a", namespace } };
    const change = { ...of, data: { more: "1" } };
    const patched = await objects.patch(change, undefined, undefined, "check", undefined, k8s.PatchStrategy.MergePatch);
    assert.deepEqual(patched.data, { key: "ä value", more: "1" });
  },

  async "errors carry the Status"() {
    const error = await apps.readNamespacedDeployment({ namespace, name: "none" }).catch((thrown) => thrown);
    assert.equal(error.code, 404);
    assert.match(error.body, /"reason":"NotFound"/);
  },
};

let failed = 0;
await core.createNamespace({ body: { metadata: { name: namespace } } });
for (const [name, run] of Object.entries(checks)) {
  try {
    await run();
    console.log(`ok ${name}`);
  } catch (error) {
    failed++;
    console.log(`FAIL ${name}: ${error.stack ?? error}`);
  }
}
await core.deleteNamespace({ name: namespace });
process.exit(failed === 0 ? 0 : 1);
