import { expect, test } from "bun:test";
import { workerGroup } from "#apiserver/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { beginStoreConversion } from "./store-record.ts";
import { convertObjects, convertRecords } from "./store.ts";
import { convertedHeaders, listUnconvertedWorkers, refusingUnconvertedWorkers } from "./workers.ts";

const world = createFakeWorld();

async function storeWith(entries: readonly (readonly [string, object])[]) {
  const storage = createMemoryStorage(world);
  const put = (key: string, json: object) =>
    storage.txn({
      compare: [],
      success: [{ type: "put", key, value: Buffer.from(JSON.stringify(json)) }],
      failure: [],
    });
  for (const [key, json] of entries) await put(key, json);
  const read = async (key: string) => JSON.parse(Buffer.from((await storage.range({ key })).kvs[0]!.value).toString());
  return { storage, put, read };
}

const volume = (name: string) => ({
  apiVersion: "v1",
  kind: "PersistentVolume",
  metadata: { annotations: { [name]: "x" } },
});

test("servers convert all pages together, and a late server changes nothing", async () => {
  const keys = Array.from({ length: 450 }, (_, index) => `/registry/persistentvolumes/${index}`);
  const { storage, put, read } = await storeWith(keys.map((key) => [key, volume("local.kubun.dev/folder")]));
  const [first, second, slow] = await Promise.all([1, 2, 3].map(() => beginStoreConversion(storage, 1)));
  await Promise.all([convertObjects(world, first!), convertObjects(world, second!)]);
  for (const key of keys) expect(await read(key)).toEqual(volume("local.kubun.dev/directory"));

  await put(keys[0]!, volume("local.kubun.dev/folder"));
  const { revision } = storage;
  await convertObjects(world, slow!);
  expect([await beginStoreConversion(storage, 1), storage.revision]).toEqual([undefined, revision]);
});

test("a worker is refused as if the server were down, until it reports its conversion", async () => {
  const fields = { memberId: 0, peerAddress: "", address: "", endpoint: "", apiPort: 1, etcdAddress: "", zone: "" };
  const record = (name: string, role: string): [string, object] => [
    `/kubun/nodes/${name}`,
    { name, role, wants: "auto", isEligible: true, ...fields },
  ];
  const { storage } = await storeWith([record("m1", "server"), record("w1", "worker"), record("w2", "worker")]);
  await convertRecords((await beginStoreConversion(storage, 1))!);
  const check = refusingUnconvertedWorkers(storage, async () => true);
  const ofOtherServer = refusingUnconvertedWorkers(storage, async () => true);
  const ask = (server: typeof check, name: string, headers: [string, string][] = []) =>
    server({ username: "kubun:dns", groups: [workerGroup(name)] }, new Request("https://m1/", { headers }));

  for (const server of [check, ofOtherServer]) await expect(ask(server, "w1")).rejects.toMatchObject({ code: 503 });
  expect(await ask(check, "w1", convertedHeaders)).toBe(true);
  expect(await ask(ofOtherServer, "w1")).toBe(true);
  await expect(ask(check, "w2")).rejects.toMatchObject({ code: 503 });
  expect(await listUnconvertedWorkers(storage)).toEqual(["w2"]);
});
