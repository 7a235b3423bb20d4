/** Tests key distribution to a cluster's servers, and key rotation while clients write. */
import { describe, expect, test } from "bun:test";
import type { Encryption } from "#apiserver/encryption/index.ts";
import { eventually } from "../../support/eventually.ts";
import type { TestServer } from "../apiserver/harness.ts";
import { createTestCluster, memoryKeyFile, startEncryptedServer, type TestCluster, world } from "./cluster.ts";

const secrets = "/api/v1/namespaces/default/secrets";
const mergePatch = { headers: { "content-type": "application/merge-patch+json" } };
const secret = (name: string) => ({ apiVersion: "v1", kind: "Secret", metadata: { name }, data: { n: "MA==" } });

const isSettled = (encryption: Encryption) => () => encryption.status().then((status) => status.isSettled);

/** Returns the prefix of each stored Secret, without the parts that vary per value. */
async function formsOf({ storage }: TestCluster): Promise<readonly string[]> {
  const { kvs } = await storage.range({ key: "/registry/secrets/", rangeEnd: "/registry/secrets0" });
  const texts = kvs.map(({ value }) => Buffer.from(value).toString("latin1"));
  return [...new Set(texts.map((text) => /^(k8s:enc:kubun:v1:\w+:|\{)/.exec(text)?.[0] ?? text))];
}

describe("an upgrade from a version without encryption", () => {
  test("encrypts nothing until all servers can decrypt, and then everything", async () => {
    using cluster = createTestCluster(["m1", "m2"]);
    await using old = await startEncryptedServer({ storage: cluster.storage });
    for (const name of ["a", "b", "c"]) await old.call("POST", secrets, secret(name));

    const first = await cluster.start("m1");
    const stop = first.lead(await cluster.leaderKey());
    await eventually("the key is made", async () => (await first.status()).keys.length === 1);
    await using one = await startEncryptedServer(first);
    await one.call("POST", secrets, secret("d"));
    expect(await formsOf(cluster)).toEqual(["{"]);
    expect((await first.status()).keys[0]!.missingOn).toEqual(["m2"]);
    expect((await old.call("GET", `${secrets}/d`)).code).toBe(200);

    const second = await cluster.start("m2");
    await eventually("every value is encrypted", isSettled(first));
    const [{ name } = { name: "" }] = (await first.status()).keys;
    expect(await formsOf(cluster)).toEqual([`k8s:enc:kubun:v1:${name}:`]);
    await using two = await startEncryptedServer(second);
    expect((await two.call("GET", secrets)).body.items).toHaveLength(4);
    // The keys are on disk, and no longer in the store.
    const { count } = await cluster.storage.range({
      key: "/kubun/encryption/handover/",
      rangeEnd: "/kubun/encryption/handover0",
      countOnly: true,
    });
    expect(count).toBe(0);
    stop();
  });
});

describe("a new encryption key", () => {
  test("replaces the old key on two servers under load and leader changes, without lost updates", async () => {
    using cluster = createTestCluster(["m1", "m2"]);
    const encryptions = [await cluster.start("m1"), await cluster.start("m2")] as const;
    const [first, second] = encryptions;
    let stop = first.lead(await cluster.leaderKey());
    await eventually("the first key is in use", isSettled(first));
    await using one = await startEncryptedServer(first);
    await using two = await startEncryptedServer(second);
    const names = Array.from({ length: 40 }, (_, i) => `s${i}`);
    for (const name of names) await one.call("POST", secrets, secret(name));

    let isOver = false;
    const counts = new Map(names.map((name) => [name, 0]));
    const writes = () => [...counts.values()].reduce((sum, count) => sum + count, 0);
    const increment = async (api: TestServer, offset: number): Promise<void> => {
      for (let i = offset; !isOver; i += 7) {
        const name = names[i % names.length]!;
        const { body } = await api.call("GET", `${secrets}/${name}`);
        body.data.n = Buffer.from(String(Number(atob(body.data.n)) + 1)).toString("base64");
        const { code } = await api.call("PUT", `${secrets}/${name}`, body);
        expect([200, 409]).toContain(code);
        if (code === 200) counts.set(name, counts.get(name)! + 1);
        // The in-memory store responds without yielding to the event loop, which would starve timers.
        await Bun.sleep(0);
      }
    };
    const writers = [one, two, one, two].map((api, i) => increment(api, i));
    for (let round = 0; round < 4; round++) {
      const leading = encryptions[round % 2]!;
      const key = await encryptions[(round + 1) % 2]!.rotate();
      // The leader is deposed midway, and another one takes over.
      stop();
      stop = leading.lead(await cluster.leaderKey());
      await eventually(`key ${round} is in use everywhere`, async () => {
        const { isSettled: isDone, keys } = await leading.status();
        return isDone && keys.at(-1)?.name === key && writes() > 50 * (round + 1);
      });
    }
    isOver = true;
    await Promise.all(writers);
    const { keys } = await first.status();
    expect(keys).toHaveLength(5);
    expect(await formsOf(cluster)).toEqual([`k8s:enc:kubun:v1:${keys.at(-1)!.name}:`]);
    const { body } = await two.call("GET", secrets);
    const found = body.items.map((item: ReturnType<typeof secret>) => [item.metadata.name, Number(atob(item.data.n))]);
    expect(new Map(found)).toEqual(counts);
    stop();
  });

  test("is not used until an offline server returns and receives it", async () => {
    using cluster = createTestCluster(["m1", "m2"]);
    const first = await cluster.start("m1");
    const file = memoryKeyFile();
    const before = await cluster.start("m2", { file });
    const stop = first.lead(await cluster.leaderKey());
    await eventually("the first key is in use", isSettled(first));
    before.close();
    const key = await first.rotate();
    await using api = await startEncryptedServer(first);
    await api.call("POST", secrets, secret("a"));
    expect((await first.status()).keys.map(({ isWriteKey }) => isWriteKey)).toEqual([true, false]);
    expect(await formsOf(cluster)).not.toContain(`k8s:enc:kubun:v1:${key}:`);

    await cluster.start("m2", { file });
    await eventually("the new key is in use", isSettled(first));
    expect(await formsOf(cluster)).toEqual([`k8s:enc:kubun:v1:${key}:`]);
    expect(file.keys).toHaveLength(2);
    stop();
  });

  test("reaches servers whose shared secret was replaced while they run, one after the other", async () => {
    using cluster = createTestCluster(["m1", "m2"]);
    const first = await cluster.start("m1");
    const second = await cluster.start("m2");
    const stop = first.lead(await cluster.leaderKey());
    await eventually("the first key is in use", isSettled(first));
    first.share("the key of the next authority");
    const key = await first.rotate();
    second.share("the key of the next authority");
    await eventually("the new key is in use", async () => {
      return (await first.status()).keys.some(({ name, isWriteKey }) => name === key && isWriteKey);
    });
    stop();
  });

  test("replaces a key that all servers lost; restoring the lost key makes old values readable", async () => {
    using cluster = createTestCluster(["m1", "m2"]);
    const lost = memoryKeyFile();
    const before = await cluster.start("m1", { file: lost });
    const stopBefore = before.lead(await cluster.leaderKey());
    await cluster.start("m2");
    await eventually("the first key is in use", isSettled(before));
    await using old = await startEncryptedServer(before);
    await old.call("POST", secrets, secret("a"));
    stopBefore();
    cluster.stopAll();

    const first = await cluster.start("m1");
    const second = await cluster.start("m2");
    const stop = first.lead(await cluster.leaderKey());
    await eventually("another key is in use", async () => {
      const { isSettled: isDone, keys } = await first.status();
      return isDone && keys.length === 2;
    });
    await using one = await startEncryptedServer(first);
    await using two = await startEncryptedServer(second);
    expect((await one.call("POST", "/api/v1/namespaces", { metadata: { name: "other" } })).code).toBe(201);
    expect((await one.call("POST", "/api/v1/namespaces/other/secrets", secret("b"))).code).toBe(201);
    expect((await two.call("GET", "/api/v1/namespaces/other/secrets/b")).code).toBe(200);
    const refused = await two.call("GET", `${secrets}/a`);
    expect([refused.code, refused.body.message]).toEqual([500, expect.stringContaining('"agent encryption import"')]);
    expect((await second.status()).unreadable).toEqual(["/registry/secrets/default/a"]);

    await second.import(lost.keys);
    await eventually("the key is no longer needed", async () => {
      const { isSettled: isDone, unreadable } = await first.status();
      return isDone && unreadable.length === 0 && (await formsOf(cluster)).length === 1;
    });
    for (const api of [one, two]) expect((await api.call("GET", `${secrets}/a`)).code).toBe(200);
    stop();
  });

  test("retires the old key, which is deleted everywhere after the history retention period", async () => {
    using cluster = createTestCluster(["m1"]);
    let passedMs = 0;
    const timers = new Set<() => void>();
    const clock = {
      ...world.clock,
      now: () => world.clock.now() + passedMs,
      after(delayMs: number, run: () => void) {
        if (delayMs < 59_000) return world.clock.after(delayMs, run);
        timers.add(run);
        return () => void timers.delete(run);
      },
    };
    const file = memoryKeyFile();
    const encryption = await cluster.start("m1", { file, world: { ...world, clock }, keepKeysMs: 48 * 3_600_000 });
    await using api = await startEncryptedServer(encryption);
    await api.call("POST", secrets, secret("a"));
    const stop = encryption.lead(await cluster.leaderKey());
    const key = await encryption.rotate();
    await eventually("the new key is in use", isSettled(encryption));
    const pass = async (hours: number): Promise<void> => {
      passedMs += hours * 3_600_000;
      await eventually("the leader waits", async () => timers.size > 0);
      for (const run of timers) run();
    };
    await pass(24);
    expect(file.keys).toHaveLength(2);
    await pass(25);
    await eventually("the old key is gone", async () => file.keys.length === 1);
    expect((await encryption.status()).keys.map(({ name }) => name)).toEqual([key]);
    expect((await api.call("PATCH", `${secrets}/a`, { data: { n: "MQ==" } }, mergePatch)).code).toBe(200);
    stop();
  });
});
