/**
 * Measures how one user's large or numerous requests delay another user, who repeatedly reads a ConfigMap. `heldMs` is
 * the most CPU time that the API thread used while one read waited, which does not depend on other load.
 *
 *     bun bench/neighbours.ts [--only NAME] [-o json]        needs root
 */
import { readFileSync } from "node:fs";
import { formatTable } from "#cli/output/table.ts";
import { Cluster } from "#test/support/cluster.ts";
import { reexecInNetworkNamespace } from "./support/agent.ts";
import { stringFlag, isJsonOutput } from "./support/flags.ts";
import { timeConcurrently } from "./support/timing.ts";
import { Client } from "./upstream/client.ts";
import { benchConfigMapsPath, podOf, benchPodsPath } from "./upstream/workloads.ts";

await reexecInNetworkNamespace();

const many = <T>(count: number, each: (index: number) => T): T[] =>
  Array.from({ length: count }, (_, index) => each(index));
const text = (body: object): Buffer => Buffer.from(JSON.stringify(body));
const keys = Object.fromEntries(many(100_000, (index) => [`key-${index}`, "x"]));
const env = many(20_000, (index) => ({ name: `VARIABLE_${index}`, value: String(index) }));
const idlePod = (name: string, container: object = {}) =>
  podOf(name, { schedulerName: "none", containers: [{ name: "main", image: "none", ...container }] });
const bodies = {
  keys: text({ metadata: { name: "keys" }, data: keys }),
  variables: text(idlePod("variables", { env })),
  batch: text({
    items: many(1_000, (index) => ({
      method: "POST",
      path: benchPodsPath,
      body: idlePod(`item-${index}`, { args: [`${index}`] }),
    })),
  }),
};
const relabel = { metadata: { labels: { changed: "yes" } } };

/** Later rows use the objects of earlier ones. */
const work: Readonly<Record<string, (client: Client) => Promise<unknown>>> = {
  nothing: () => Bun.sleep(500),
  "100,000 keys: create": (client) => client.send("POST", benchConfigMapsPath, bodies.keys),
  "100,000 keys: get as protobuf": (client) =>
    client.send("GET", `${benchConfigMapsPath}/keys`, undefined, "application/vnd.kubernetes.protobuf"),
  "100,000 keys: patch": (client) => client.send("PATCH", `${benchConfigMapsPath}/keys`, relabel),
  "100,000 keys: replace": (client) => client.send("PUT", `${benchConfigMapsPath}/keys`, bodies.keys),
  "100,000 keys: delete": (client) => client.send("DELETE", `${benchConfigMapsPath}/keys`),
  "20,000 variables: create": (client) => client.send("POST", benchPodsPath, bodies.variables),
  "20,000 variables: patch": (client) => client.send("PATCH", `${benchPodsPath}/variables`, relabel),
  "20,000 variables: delete": (client) => client.send("DELETE", `${benchPodsPath}/variables`),
  "pods: a batch of 1,000": (client) => client.send("POST", "/apis/kubun.dev/v1alpha1/batch", bodies.batch),
  "pods: 3,000 creations, 200 at a time": (client) =>
    timeConcurrently(3_000, 200, (index) => client.send("POST", benchPodsPath, idlePod(`pod-${index}`))),
  // This pod is just below the size that is offloaded to the worker thread.
  "400 variables: create": (client) => client.send("POST", benchPodsPath, idlePod("wide", { env: env.slice(0, 400) })),
  "400 variables: 400 reads as YAML, 200 at a time": (client) =>
    timeConcurrently(400, 200, () => client.send("GET", `${benchPodsPath}/wide`, undefined, "application/yaml")),
  "400 variables: 400 patches without effect, 200 at a time": (client) =>
    timeConcurrently(400, 200, () => client.send("PATCH", `${benchPodsPath}/wide`, { metadata: {} })),
  "pods: 60 lists, 20 at a time": (client) =>
    timeConcurrently(60, 20, () => client.send("GET", `${benchPodsPath}?labelSelector=changed`)),
  "pods: 10,000 reads, 200 at a time": (client) =>
    timeConcurrently(10_000, 200, () => client.send("GET", `${benchPodsPath}/pod-1`)),
  "pods: delete all": (client) => client.send("DELETE", benchPodsPath),
};

await using cluster = new Cluster();
await cluster.start();
const pid = cluster.agent!.pid;
const threadMs = () => Number(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e6;
using administrator = new Client(cluster.kubeconfig);
await administrator.send("POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", {
  metadata: { name: "users" },
  roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", name: "cluster-admin" },
  subjects: ["busy", "modest"].map((name) => ({ kind: "User", name })),
});
await administrator.send("POST", benchConfigMapsPath, { metadata: { name: "small" } });
using busy = new Client(cluster.kubeconfig, { "impersonate-user": "busy" });
using modest = new Client(cluster.kubeconfig, { "impersonate-user": "modest" });

const rows: { work: string; tookMs: number; waitedMs: number; heldMs: number }[] = [];
for (const [name, run] of Object.entries(work).filter(([each]) => each.includes(stringFlag("--only", "")))) {
  const startMs = performance.now();
  const row = { work: name, tookMs: 0, waitedMs: 0, heldMs: 0 };
  // Controllers and the history recorder keep working after the response.
  const running = run(busy).then(() => {
    row.tookMs = Math.round(performance.now() - startMs);
    return Bun.sleep(500);
  });
  while (Bun.peek.status(running) === "pending") {
    const before = { ms: performance.now(), threadMs: threadMs() };
    await modest.send("GET", `${benchConfigMapsPath}/small`);
    row.waitedMs = Math.max(row.waitedMs, Math.round(performance.now() - before.ms));
    row.heldMs = Math.max(row.heldMs, Math.round(threadMs() - before.threadMs));
    await Bun.sleep(2);
  }
  await running;
  rows.push(row);
}
const longestOf = (of: typeof rows) => Math.max(0, ...of.map(({ heldMs }) => heldMs));
const isParallel = ({ work: name }: (typeof rows)[number]) => name.includes("at a time");
const longest = {
  besideOneRequestMs: longestOf(rows.filter((each) => !isParallel(each))),
  besideManyMs: longestOf(rows.filter(isParallel)),
};
console.log(
  isJsonOutput
    ? JSON.stringify({ rows, ...longest })
    : formatTable(
        Object.keys(rows[0]!),
        rows.map((row) => Object.values(row).map(String)),
      ),
);
