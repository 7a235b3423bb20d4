/** Secrets must be encrypted in the store, transparently to clients. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { HistoryRecorder, openArchive } from "#store/history/index.ts";
import { eventually } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { createTestCluster, startEncryptedServer, world } from "./cluster.ts";

const secrets = "/api/v1/namespaces/default/secrets";
const secret = (name: string, value = "hunter2") => ({
  apiVersion: "v1",
  kind: "Secret",
  metadata: { name },
  stringData: { password: value },
});
const keyOf = (name: string, namespace = "default") => `/registry/secrets/${namespace}/${name}`;
const encoded = Buffer.from("hunter2").toString("base64");

describe("cluster-managed encryption keys", () => {
  test("encrypt all Secrets and no other resources", async () => {
    using cluster = createTestCluster();
    await using api = await startEncryptedServer(await cluster.start("m1"));
    expect((await api.call("POST", secrets, secret("a"))).code).toBe(201);
    await api.call("POST", "/api/v1/namespaces/default/configmaps", { metadata: { name: "a" }, data: { n: encoded } });
    expect(await cluster.raw(keyOf("a"))).toMatch(/^k8s:enc:kubun:v1:[0-9a-f]{16}:/);
    expect(await cluster.raw(keyOf("a"))).not.toContain(encoded);
    expect(await cluster.raw("/registry/configmaps/default/a")).toContain(encoded);

    const found = await api.call("GET", `${secrets}/a`);
    expect(found.body.data).toEqual({ password: encoded });
    const list = await api.call("GET", secrets);
    expect(list.body.items.map(({ data }: { data: unknown }) => data)).toEqual([{ password: encoded }]);
    const watch = await api.watch(`${secrets}?watch=true&resourceVersion=${found.body.metadata.resourceVersion}`);
    await api.call("PATCH", `${secrets}/a`, { data: { more: encoded } }, mergePatch);
    expect((await watch.next())?.object.data).toEqual({ password: encoded, more: encoded });
    expect((await api.call("DELETE", `${secrets}/a`)).code).toBe(200);
    expect((await watch.next())?.type).toBe("DELETED");
  });

  test("bind each ciphertext to its storage key", async () => {
    using cluster = createTestCluster();
    await using api = await startEncryptedServer(await cluster.start("m1"));
    await api.call("POST", secrets, secret("admin", "strong"));
    await api.call("POST", secrets, secret("mine", "known"));
    const mine = await cluster.storage.range({ key: keyOf("mine") });
    await cluster.put(keyOf("admin"), mine.kvs[0]!.value);
    const answer = await api.call("GET", `${secrets}/admin`);
    expect([answer.code, answer.body.reason]).toEqual([500, "InternalError"]);
    expect(answer.body.message).toStartWith(
      `Internal error occurred: unable to transform key "/registry/secrets/default/admin": `,
    );
  });
});

const mergePatch = { headers: { "content-type": "application/merge-patch+json" } };

describe("a value that cannot be decrypted", () => {
  test("fails only its own reads: every flipped bit is detected, and other objects are served", async () => {
    using cluster = createTestCluster();
    await using api = await startEncryptedServer(await cluster.start("m1"));
    await api.call("POST", "/api/v1/namespaces", { metadata: { name: "other" } });
    await api.call("POST", "/api/v1/namespaces/other/secrets", secret("b"));
    await api.call("POST", secrets, secret("a"));
    const { kvs } = await cluster.storage.range({ key: keyOf("a") });
    const value = kvs[0]!.value;
    // The prefix identifies the encryption. Changing any later byte must be detected.
    for (let at = "k8s:enc:kubun:v1:".length; at < value.length; at += 7) {
      const flipped = Uint8Array.from(value);
      flipped[at]! ^= 1 << (at % 8);
      await cluster.put(keyOf("a"), flipped);
      expect((await api.call("GET", `${secrets}/a`)).code).toBe(500);
    }
    expect((await api.call("GET", secrets)).code).toBe(500);
    expect((await api.call("GET", "/api/v1/secrets")).code).toBe(500);
    expect((await api.call("GET", `${secrets}?watch=true`)).code).toBe(500);
    expect((await api.call("GET", `${secrets}?fieldSelector=metadata.name%3Dc`)).body.items).toEqual([]);
    expect((await api.call("GET", "/api/v1/namespaces/other/secrets")).body.items).toHaveLength(1);
    expect((await api.call("GET", "/api/v1/namespaces/other/secrets/b")).code).toBe(200);

    await cluster.put(keyOf("a"), value);
    expect((await api.call("GET", `${secrets}/a`)).code).toBe(200);
    await eventually("the list is complete", async () => (await api.call("GET", secrets)).body.items?.length === 1);
  });

  test("does not block the re-encryption of other values, even if it is unreadable", async () => {
    using cluster = createTestCluster(["m1"]);
    const encryption = await cluster.start("m1");
    await using api = await startEncryptedServer(encryption);
    await api.call("POST", secrets, secret("a"));
    await cluster.put(keyOf("damaged"), `k8s:enc:kubun:v1:${"x".repeat(100)}`);
    const stop = encryption.lead(await cluster.leaderKey());
    const key = await encryption.rotate();
    await eventually("the other value has the new key", async () => (await encryption.status()).isSettled);
    expect(await cluster.raw(keyOf("a"))).toStartWith(`k8s:enc:kubun:v1:${key}:`);
    expect((await encryption.status()).unreadable).toEqual([keyOf("damaged")]);
    stop();
  });

  test("can be deleted by authorized users; a readable object keeps its finalizers", async () => {
    using cluster = createTestCluster();
    await using api = await startEncryptedServer(await cluster.start("m1"));
    const held = { ...secret("a"), metadata: { name: "a", finalizers: ["example.com/held"] } };
    await api.call("POST", secrets, held);
    const unsafe = `${secrets}/a?ignoreStoreReadErrorWithClusterBreakingPotential=true`;
    expect((await api.call("DELETE", unsafe)).body.metadata.deletionTimestamp).toBeString();
    await cluster.put(keyOf("a"), "k8s:enc:kubun:v1:gone:x");
    expect((await api.call("DELETE", `${secrets}/a`)).code).toBe(500);

    const editor = { username: "editor", groups: [] };
    const resources = ["secrets"];
    const grant = async (verb: string): Promise<void> => {
      const rules = [{ apiGroups: [""], resources, verbs: [verb] }];
      const roles = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
      await api.call("POST", `${roles}/roles`, { metadata: { name: verb }, rules });
      const subjects = [{ kind: "User", name: "editor", apiGroup: "rbac.authorization.k8s.io" }];
      const roleRef = { kind: "Role", name: verb, apiGroup: "rbac.authorization.k8s.io" };
      await api.call("POST", `${roles}/rolebindings`, { metadata: { name: verb }, subjects, roleRef });
    };
    await grant("delete");
    const deletion = () => api.call("DELETE", unsafe, undefined, { user: editor });
    await eventually("the role is known", async () => (await deletion()).body.message.includes("unsafe-delete"));
    expect((await deletion()).code).toBe(403);
    expect((await api.call("DELETE", `${unsafe}&gracePeriodSeconds=0`)).code).toBe(400);
    await grant("unsafe-delete-ignore-read-errors");
    await eventually("the object is deleted", async () => (await deletion()).code === 200);
    expect((await api.call("DELETE", unsafe)).code).toBe(404);
    expect((await api.call("GET", secrets)).body.items).toEqual([]);
  });
});

test("the history stores values encrypted, and returns them decrypted", async () => {
  using cluster = createTestCluster();
  const limits = { ageMsMax: 3_600_000, bytesMax: 1e9 };
  const path = join(testDirectory(), "history.db");
  const history = new HistoryRecorder({
    revisionAtStart: Infinity,
    onLostWrites: async () => {},
    world,
    storage: cluster.storage,
    open: () => openArchive({ path, cluster: "test", limits }, () => {}),
  });
  await history.start();
  const encryption = await cluster.start("m1");
  await using api = await startEncryptedServer(encryption, { history: encryption.history(history) });
  const created = await api.call("POST", secrets, secret("a"));
  await api.call("PATCH", `${secrets}/a`, { data: { password: "bmV3" } }, mergePatch);
  const at = created.body.metadata.resourceVersion;
  expect((await api.call("GET", `${secrets}/a?at=${at}`)).body.data).toEqual({ password: encoded });
  expect((await api.call("GET", `${secrets}?at=${at}`)).body.items[0].data).toEqual({ password: encoded });
  const versions = await api.call("GET", `${secrets}/a?history=true`);
  expect(versions.body.items.map((item: { object: { data: unknown } }) => item.object.data)).toEqual([
    { password: "bmV3" },
    { password: encoded },
  ]);
  const recorded = await history.versions({ key: keyOf("a"), limit: 10 });
  expect(recorded.map(({ value }) => Buffer.from(value!).toString("latin1", 0, 17))).toEqual([
    "k8s:enc:kubun:v1:",
    "k8s:enc:kubun:v1:",
  ]);
  await history.close();
});
