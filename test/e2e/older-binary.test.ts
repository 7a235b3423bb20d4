/**
 * Creates a data directory, a snapshot and a backup with the binary at `KUBUN_OLDER_AGENT`, and opens them with the
 * current binary. Without that variable, the current binary plays both parts.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { copyFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { KubeList, KubeObject } from "#api/index.ts";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { database, secret, shopFixtureOf } from "./backup/shop.ts";
import { agentPath, Cluster, run, skipReason } from "./harness.ts";
import { importBusybox } from "./images.ts";

const olderPath = resolve(process.env.KUBUN_OLDER_AGENT ?? agentPath);
const flags = ["--node-name", "m1", "--log-level", "warn", "--disable", "proxy,dns,ingress"];
const claim = "default/data-db-0";
const openAPIV3Schema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
const crd = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "widgets.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { plural: "widgets", kind: "Widget" },
    versions: [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema } }],
  },
};
const widget = (size: number) => ({ apiVersion: "example.com/v1", kind: "Widget", metadata: { name: "a" }, size });

/** Omits the status and most of the metadata, which a restart may change. */
async function readObjects(cluster: Cluster) {
  const names = ["secret/shop", "statefulset/db", "pvc/data-db-0", "widget/a"];
  const { items } = JSON.parse(await cluster.must(["get", ...names, "-o", "json"])) as KubeList<KubeObject>;
  return items.map((object) => ({ ...object, metadata: { uid: object.metadata.uid }, status: undefined }));
}

describe.skipIf(cannotRun(skipReason))("data from an older binary", () => {
  const directory = testDirectory();
  const snapshot = join(directory, "snapshot.db");
  const keys = join(directory, "encryption.keys");
  const backups = join(directory, "backups");
  const passwordFile = join(directory, "password");
  let original: Cluster;
  let objects: Awaited<ReturnType<typeof readObjects>>;
  let orders: number;
  let firstVersion: string;

  beforeAll(async () => {
    original = new Cluster(flags, { binary: olderPath });
    const { apply, takesOrders } = shopFixtureOf({ m1: original });
    await original.start();
    await importBusybox(original);
    for (const object of [crd, secret, database("db", { node: "m1" })]) await apply(object);
    await original.must(["wait", "--for=condition=Established", "crd", crd.metadata.name]);
    await apply(widget(1));
    firstVersion = await original.must(["get", "widget/a", "-o", "jsonpath={.metadata.resourceVersion}"]);
    await apply(widget(2));
    ({ orders } = await takesOrders(claim));
    objects = await readObjects(original);
    writeFileSync(passwordFile, "correct horse");
    for (const words of [
      ["snapshot", "save", snapshot, "--data-dir", original.dataDirectory],
      ["backup", "create", "--to", backups, "--password-file", passwordFile],
    ])
      expect(await run([olderPath, ...words], { env: { KUBECONFIG: original.kubeconfig } })).toMatchObject({ code: 0 });
    copyFileSync(join(original.dataDirectory, "encryption.keys"), keys);
    await original.stop();
  });

  afterAll(() => original[Symbol.asyncDispose]());

  test("a data directory keeps its objects, history, images and volumes", async () => {
    await using cluster = original;
    const { read, takesOrders } = shopFixtureOf({ m1: cluster });
    cluster.binary = agentPath;
    await cluster.start();
    expect(await readObjects(cluster)).toMatchObject(objects);
    const former = await eventually("the history is open", () => read<object>("get", "widget/a", "--at", firstVersion));
    expect(former).toMatchObject(widget(1));
    // The replacement pod needs the stored image.
    await cluster.must(["delete", "pod", "db-0"]);
    await takesOrders(claim, orders);
  });

  test("a snapshot restores its objects", async () => {
    await using cluster = new Cluster(flags);
    const { agent } = shopFixtureOf({ m1: cluster });
    await agent("snapshot", "restore", snapshot, "--data-dir", cluster.dataDirectory, "--node-name", "m1");
    await cluster.start();
    await agent("encryption", "import", keys, "--data-dir", cluster.dataDirectory);
    expect(await readObjects(cluster)).toMatchObject(objects);
  });

  test("a backup restores its objects, images and volumes", async () => {
    await using cluster = new Cluster(flags);
    await cluster.restore(["--from", backups, "--password-file", passwordFile]);
    expect(await readObjects(cluster)).toMatchObject(objects);
    await shopFixtureOf({ m1: cluster }).takesOrders(claim, orders);
  });
});
