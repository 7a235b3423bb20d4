/** Tests StatefulSets, DaemonSets, Jobs and local volumes. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import { busyboxImage, importBusybox } from "./images.ts";

const template = (labels: string, command: string, more = "") => `
  template:
    metadata: {labels: ${labels}}
    spec:
      terminationGracePeriodSeconds: 0
      containers: [{name: main, image: ${busyboxImage}, command: [sh, -c, "${command}"]${more}}]`;

const database = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  serviceName: db
  selector: {matchLabels: {app: db}}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
${template("{app: db}", "hostname >> /data/starts; exec sleep 100000", ", volumeMounts: [{name: data, mountPath: /data}]")}`;

const daemon = `
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: each}
spec:
  selector: {matchLabels: {app: each}}
${template("{app: each}", "exec sleep 100000")}`;

const job = `
apiVersion: batch/v1
kind: Job
metadata: {name: parts}
spec:
  completions: 3
  parallelism: 3
  completionMode: Indexed
  backoffLimitPerIndex: 0
  template:
    spec:
      restartPolicy: Never
      containers: [{name: main, image: ${busyboxImage}, command: [sh, -c, "exit $JOB_COMPLETION_INDEX"]}]`;

describe.skipIf(cannotRun(skipReason))("workloads other than Deployments", () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
  });

  afterAll(async () => {
    await cluster?.[Symbol.asyncDispose]();
  });

  /** Lists the claim directories on the node. */
  const entries = () => {
    const directory = join(cluster.dataDirectory, "kubelet", "volumes");
    return existsSync(directory) ? readdirSync(directory).map((name) => join(directory, name)) : [];
  };

  /** Each volume has a label in a dotfile next to it. */
  const volumes = () => entries().filter((path) => !basename(path).startsWith("."));

  test("pods of a StatefulSet keep their data, and erased PVCs leave no files", async () => {
    await cluster.must(["apply", "-f", "-"], { stdin: database });
    await cluster.must(["rollout", "status", "sts/db", "--timeout=60s"]);
    const starts = () => volumes().map((path) => readFileSync(join(path, "starts"), "utf8"));
    expect(starts().sort()).toEqual(["db-0\n", "db-1\n"]);
    await cluster.must(["delete", "pod", "db-1"]);
    await eventually("db-1 has started again, on the same volume", async () => starts().includes("db-1\ndb-1\n"));
    await cluster.must(["rollout", "status", "sts/db", "--timeout=60s"]);

    await cluster.must(["delete", "sts/db"]);
    expect(volumes()).toHaveLength(2);
    await cluster.must(["delete", "pvc", "--all"]);
    await eventually("the volumes are gone", async () => (await cluster.must(["get", "pv", "-o", "name"])) === "");
    expect(volumes()).toHaveLength(2);
    for (const name of ["data-db-0", "data-db-1"]) await cluster.cli(["erase", "pvc", name, "--yes"]);
    expect(entries()).toEqual([]);
  });

  test("a DaemonSet also runs on a cordoned node", async () => {
    const [node = ""] = (await cluster.must(["get", "nodes", "-o", "name"])).split("\n");
    await cluster.must(["cordon", node]);
    await cluster.must(["apply", "-f", "-"], { stdin: daemon });
    await cluster.must(["rollout", "status", "ds/each", "--timeout=60s"]);
    await cluster.must(["uncordon", node]);
    await cluster.must(["delete", "ds/each"]);
  });

  test("a Job's status lists its failed indexes", async () => {
    await cluster.must(["apply", "-f", "-"], { stdin: job });
    await cluster.must(["wait", "job/parts", "--for=condition=Failed", "--timeout=60s"]);
    const fields = "{.status.completedIndexes} {.status.failedIndexes} {.status.failed}";
    expect(await cluster.must(["get", "job/parts", "-o", `jsonpath=${fields}`])).toBe("0 1,2 2");
  });
});
