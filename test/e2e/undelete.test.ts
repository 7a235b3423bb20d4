/** Deletes a namespace with a Compose project and a StatefulSet, and brings it back without a backup. */
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { agentPath, Cluster, run, skipReason } from "./harness.ts";
import { busyboxImage, busyboxTar, importBusybox } from "./images.ts";

const ownImage = "kubun.local/ns/shop/web:1";
const idle = { init: true, command: "sleep 3600", stop_grace_period: "0s" };

const project = {
  name: "shop",
  services: {
    migrate: { image: busyboxImage, command: "true" },
    web: {
      ...idle,
      image: ownImage,
      depends_on: { migrate: { condition: "service_completed_successfully" } },
      environment: { PASSWORD: "correct horse" },
      volumes: ["orders:/data"],
    },
  },
  volumes: { orders: null },
};

const database = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: db}}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - {name: db, image: ${busyboxImage}, command: [sleep, "3600"], volumeMounts: [{name: data, mountPath: /data}]}`;

const writers = ["deploy/web", "db-0", "db-1"];
const rowsOf = (writer: string) => Array.from({ length: 1_000 }, (_, index) => `${writer} ${index + 1}`).join("\n");

test.skipIf(cannotRun(skipReason))(
  "a deleted namespace comes back with every row, and without revoked access",
  async () => {
    await using cluster = new Cluster();
    await cluster.start();
    await importBusybox(cluster);
    const cwd = testDirectory();
    async function agent(...words: string[]): Promise<string> {
      const result = await run([agentPath, ...words], { cwd, env: { KUBECONFIG: cluster.kubeconfig } });
      expect(result).toMatchObject({ code: 0 });
      return result.stdout.trim();
    }
    const exec = (writer: string, script: string) => agent("exec", "-n", "shop", writer, "--", "sh", "-c", script);

    await agent("create", "namespace", "shop");
    writeFileSync(join(cwd, "root.tar"), await busyboxTar({ "etc/release": "shop" }));
    await agent("image", "import", "root.tar", "--name", ownImage, "--data-dir", cluster.dataDirectory);
    writeFileSync(join(cwd, "compose.yaml"), JSON.stringify(project));
    await agent("compose", "up", "--wait");
    await cluster.must(["apply", "-f", "-"], { stdin: database });
    await agent("rollout", "status", "sts/db", "-n", "shop");
    for (const writer of writers) await exec(writer, `seq 1000 | sed "s|^|${writer} |" > /data/rows`);
    for (const user of ["jane", "joe"]) await agent("user", "add", user, "--role", "edit", "-n", "shop");

    await agent("delete", "namespace", "shop");
    await eventually("the volumes are gone", async () => (await agent("get", "pv", "-o", "name")) === "");
    expect((await agent("undelete")).match(/Kept/g)).toHaveLength(4);
    expect((await agent("volume", "list")).match(/ Deleted /g)).toHaveLength(3);
    await agent("user", "revoke", "jane");

    expect(await agent("undelete", "namespace", "shop")).toContain("the files of 3 claims");
    for (const workload of ["sts/db", "deploy/web"])
      await agent("rollout", "status", workload, "-n", "shop", "--timeout=90s");
    for (const writer of writers) expect(await exec(writer, "cat /data/rows")).toBe(rowsOf(writer));
    expect(await exec("deploy/web", "echo $PASSWORD")).toBe("correct horse");
    await eventually("only joe has access", async () => {
      expect(await agent("get", "rolebindings", "-n", "shop", "-o", "name")).toEndWith("/kubun:user:joe:edit");
      return !(await agent("get", "rolebindings", "-n", "shop")).includes("jane");
    });

    const pods = () => agent("get", "pods", "-n", "shop", "--field-selector=status.phase=Running", "-o", "name");
    const before = await pods();
    await agent("compose", "up", "--wait");
    expect(await pods()).toBe(before);
    await eventually("nothing is left to bring back", async () => (await agent("undelete", "-o", "json")) === "[]");
  },
  300_000,
);
