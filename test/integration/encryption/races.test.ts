/** Rotations and imports must lose no key, even while a server is waiting for the store. */
import { expect, test } from "bun:test";
import type { Encryption } from "#apiserver/encryption/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { eventually } from "../../support/eventually.ts";
import { createTestCluster, memoryKeyFile, type TestCluster, nonClosingStorage, world } from "./cluster.ts";

const secretKey = "/registry/secrets/default/a";
const ringKey = "/kubun/encryption/ring";

/** A server with a settable clock, whose store requests the test can block. */
class SlowServer {
  readonly file = memoryKeyFile();
  passedMs = 0;
  encryption!: Encryption;
  #hold: { readonly at: string; readonly meanwhile: () => Promise<void> } | undefined;

  static async start(cluster: TestCluster, name: string): Promise<SlowServer> {
    const server = new SlowServer();
    const inner = cluster.storage;
    const storage: Storage = Object.assign(nonClosingStorage(inner), {
      async range(request) {
        const answer = await inner.range(request);
        await server.#pass(`after reading ${request.key}`);
        return answer;
      },
      async txn(request) {
        await server.#pass(`before changing ${request.compare.map(({ key }) => key).join()}`);
        return inner.txn(request);
      },
    } satisfies Partial<Storage>);
    const clock = { ...world.clock, now: () => world.clock.now() + server.passedMs };
    server.encryption = await cluster.start(name, { storage, file: server.file, world: { ...world, clock } });
    return server;
  }

  /** Pauses the server when it next reaches the point `at`, runs `action`, and resumes it. */
  during<T>(at: string, action: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#hold = { at, meanwhile: () => action().then(resolve, reject) };
    });
  }

  async #pass(point: string): Promise<void> {
    const hold = this.#hold;
    if (hold?.at !== point) return;
    this.#hold = undefined;
    await hold.meanwhile();
  }
}

const settledKeys = (encryption: Encryption) =>
  eventually("all values follow the settings", async () => {
    const { isSettled, keys } = await encryption.status();
    return isSettled && keys.map(({ name }) => name);
  });

const writeSecret = ({ storage }: Encryption) =>
  storage.txn({ compare: [], success: [{ type: "put", key: secretKey, value: Buffer.from("{}") }], failure: [] });

/** Prepares the cluster so that its next leader retires the first of two keys. */
async function beforeRetirement(cluster: TestCluster) {
  const server = await SlowServer.start(cluster, "m1");
  await writeSecret(server.encryption);
  const stop = server.encryption.lead(await cluster.leaderKey());
  await server.encryption.rotate();
  const names = await settledKeys(server.encryption);
  stop();
  server.passedMs += 2 * 3_600_000;
  return { server, encryption: server.encryption, names };
}

test("a rotation during the scan that retires keys takes effect", async () => {
  using cluster = createTestCluster(["m1"]);
  const { server, encryption } = await beforeRetirement(cluster);
  const rotating = server.during("after reading /registry/", () => encryption.rotate());
  const stop = encryption.lead(await cluster.leaderKey());
  const key = await rotating;
  expect((await settledKeys(encryption)).at(-1)).toBe(key);
  expect(await cluster.raw(secretKey)).toStartWith(`k8s:enc:kubun:v1:${key}:`);
  stop();
});

test("a key that is imported during a scan is used for the values that the scan could not read", async () => {
  using cluster = createTestCluster(["m1"]);
  const lost = memoryKeyFile();
  await writeSecret(await cluster.start("m1", { file: lost }));
  cluster.stopAll();
  // These values give the scan a second page, which it reads after it has given up on the Secret.
  for (let index = 0; index < 500; index++) await cluster.put(`/registry/services/${1000 + index}`, "{}");
  const server = await SlowServer.start(cluster, "m1");
  const { encryption } = server;
  const importing = server.during("after reading /registry/services/1498\0", () => encryption.import(lost.keys));
  const stop = encryption.lead(await cluster.leaderKey());
  await importing;
  const names = await settledKeys(encryption);
  expect(await cluster.raw(secretKey)).toStartWith(`k8s:enc:kubun:v1:${names.at(-1)}:`);
  stop();
});

test("a retired key that is imported stays on the disk, even if the file names it twice", async () => {
  using cluster = createTestCluster(["m1"]);
  const { server, encryption, names } = await beforeRetirement(cluster);
  const [old] = server.file.keys;
  const stop = encryption.lead(await cluster.leaderKey());
  await eventually("the first key is retired", async () => server.file.keys.length === 1);
  stop();
  // Any change under /kubun/ makes the server compare its keys with the ring, which still lists the key as retired.
  const compared = server.during(`before changing ${ringKey}`, async () => {
    const { revision } = cluster.storage;
    await cluster.put("/kubun/other", "x");
    await eventually("the server has compared", async () => {
      return server.file.keys.length === 1 || cluster.storage.revision > revision + 1;
    });
  });
  await Promise.all([encryption.import([old!, old!]), compared]);
  expect(server.file.keys).toHaveLength(2);
  expect((await encryption.status()).keys.map(({ name }) => name)).toEqual(names);
});

test("concurrent rotations all add their keys to the keyring, and the last becomes the write key", async () => {
  using cluster = createTestCluster(["m1", "m2", "m3"]);
  const servers = await Promise.all(cluster.servers.map((name) => cluster.start(name)));
  const leader = servers[0]!;
  const stop = leader.lead(await cluster.leaderKey());
  const [first] = await settledKeys(leader);
  await writeSecret(leader);
  const made = await Promise.all([...servers, ...servers].map((server) => server.rotate()));
  const names = await settledKeys(leader);
  expect(names.toSorted()).toEqual([first!, ...made].sort());
  expect(await cluster.raw(secretKey)).toStartWith(`k8s:enc:kubun:v1:${names.at(-1)}:`);
  stop();
});

test("a stale store response does not restore the previous write key", async () => {
  using cluster = createTestCluster(["m1"]);
  const { server, encryption } = await beforeRetirement(cluster);
  const rotating = server.during("after reading /kubun/encryption/", async () => {
    const key = await encryption.rotate();
    const stop = encryption.lead(await cluster.leaderKey());
    await settledKeys(encryption);
    stop();
    return key;
  });
  const { keys } = await encryption.status();
  expect(keys.find(({ isWriteKey }) => isWriteKey)?.name).toBe(await rotating);
});
