import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { Secret } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { startCluster, testRootCa, type TestCluster } from "./cluster.ts";

const { secrets, serviceAccounts } = resourceReferences;
const namespace = "default";
const text = (base64: string | undefined) => Buffer.from(base64 ?? "", "base64").toString();

const tokenSecret = (name: string, account: string): Draft<Secret> => ({
  metadata: { name, namespace, annotations: { "kubernetes.io/service-account.name": account } },
  type: "kubernetes.io/service-account-token",
});

async function secretBecomes<T>(
  cluster: TestCluster,
  name: string,
  check: (secret: Secret | undefined) => T | undefined | false,
) {
  const informer = cluster.informers.informer(secrets);
  return cluster.until(() => check(informer.get(`${namespace}/${name}`)), informer);
}

test("a token Secret is populated, and is deleted with its ServiceAccount", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { client } = cluster;
  const account = await client.create(serviceAccounts, { metadata: { name: "robot", namespace } });
  await client.create(secrets, tokenSecret("robot-token", "robot"));
  const { metadata, data = {} } = await secretBecomes(cluster, "robot-token", (secret) =>
    secret?.data?.["token"] && secret ? secret : undefined,
  );
  expect(metadata.annotations!["kubernetes.io/service-account.uid"]).toBe(account.metadata.uid);
  expect([text(data["namespace"]), text(data["ca.crt"])]).toEqual([namespace, testRootCa]);
  const [, payload = ""] = text(data["token"]).split(".");
  expect(JSON.parse(Buffer.from(payload, "base64url").toString())).toMatchObject({
    sub: "system:serviceaccount:default:robot",
    "kubernetes.io": { secret: { name: "robot-token", uid: metadata.uid } },
  });
  await client.delete(serviceAccounts, { name: "robot", namespace });
  await secretBecomes(cluster, "robot-token", (secret) => secret === undefined);
});

test("a Secret without a ServiceAccount is deleted, and no Secret is created automatically", async () => {
  await using cluster = await startCluster({ controllers: true });
  const { metadata } = await cluster.client.create(secrets, tokenSecret("without-account", "missing"));
  const { resourceVersion } = metadata as { resourceVersion: string };
  for await (const { type } of cluster.client.watch(secrets, { namespace, resourceVersion }))
    if (type === "DELETED") break;
  expect((await cluster.client.list(secrets)).items).toEqual([]);
});
