/** Attacks by a namespace editor that need the compiled agent's proxy, controllers or kubelet. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { service } from "../../integration/apiserver/fixtures.ts";
import { Cluster, skipReason } from "../../e2e/harness.ts";
import { forbiddenRejection } from "../refusal.ts";
import { AttackedCluster, victimNamespace, type SendAsUser } from "./attacked-cluster.ts";
import { cannotRun } from "../../support/skip.ts";

const mergePatchType = "application/merge-patch+json";

const residentMiB = (pid: number): number =>
  Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))![1]) / 1024;

describe.skipIf(cannotRun(skipReason))("a namespace editor", () => {
  const node = new Cluster(["--runtime", "simulated", "--disable", "proxy,dns"]);
  let cluster: AttackedCluster;
  let editor: SendAsUser;

  beforeAll(async () => {
    await node.start();
    cluster = await AttackedCluster.of(node);
    editor = await cluster.createUser("team");
  });
  afterAll(async () => {
    cluster.report("a namespace editor, on the agent");
    await node[Symbol.asyncDispose]();
  });

  test("cannot read other tenants' Secrets", async () => {
    await cluster.refuses(forbiddenRejection("list", "secrets"), () =>
      editor(`/api/v1/namespaces/${victimNamespace}/secrets`),
    );
    expect((await editor("/api/v1/namespaces/team/secrets")).status).toBe(200);
  });

  test("cannot take over the nodes' own ports with a Service", async () => {
    const create = (externalIPs: readonly string[]) =>
      editor("/api/v1/namespaces/team/services", {
        method: "POST",
        body: service("nodes", { externalIPs, ports: [{ port: 2380 }] }),
      });
    await cluster.refuses([403, "external IP 192.0.2.10 is not allowed"], () => create(["192.0.2.10"]));
    expect((await create([])).status).toBe(201);
  });

  test("cannot block the deletion of another tenant's object with an owner reference", async () => {
    const objects = { apiVersion: "v1", kind: "ConfigMap" };
    const uid = await node.must([
      "-n",
      victimNamespace,
      "create",
      "configmap",
      "owner",
      "-o",
      "jsonpath={.metadata.uid}",
    ]);
    const reference = { ...objects, name: "owner", uid, controller: true, blockOwnerDeletion: true };
    const body = {
      ...objects,
      metadata: { name: "dependent", finalizers: ["example.com/never"], ownerReferences: [reference] },
    };
    await cluster.besides(async () => {
      expect((await editor("/api/v1/namespaces/team/configmaps", { method: "POST", body })).status).toBe(201);
      await node.must(["-n", victimNamespace, "delete", "configmap", "owner", "--cascade=foreground", "--timeout=30s"]);
    });
  });

  test("cannot exhaust memory with unread watches", async () => {
    const path = "/api/v1/namespaces/team/configmaps";
    const data = { text: "x".repeat(900_000) };
    expect((await editor(path, { method: "POST", body: { metadata: { name: "large" }, data } })).status).toBe(201);
    const before = residentMiB(node.agent!.pid);
    // Buffering all of them for every watch would take 900 MB.
    const answers = await Promise.all(Array.from({ length: 100 }, () => editor(`${path}?watch=1&resourceVersion=0`)));
    await cluster.besides(async () => {
      for (let index = 0; index < 10; index++) {
        const change = { method: "PATCH", body: { data: { index: `${index}` } }, contentType: mergePatchType };
        expect((await editor(`${path}/large`, change)).status).toBe(200);
      }
    });
    expect(residentMiB(node.agent!.pid) - before).toBeLessThan(400);
    for (const { body } of answers) await body?.cancel();
  });
});
