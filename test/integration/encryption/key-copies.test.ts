/** Tests which keys are reported as needed by snapshots, and without a copy. */
import { afterEach, beforeEach, expect, test } from "bun:test";
import {
  type Encryption,
  keysWithoutCopy,
  recordKeysCopied,
  recordKeysExported,
  recordKeysNeeded,
} from "#apiserver/encryption/index.ts";
import { createTestCluster, memoryKeyFile, type TestCluster } from "./cluster.ts";
import { eventually } from "../../support/eventually.ts";

let cluster: TestCluster;
let encryption: Encryption;
let file: ReturnType<typeof memoryKeyFile>;

beforeEach(async () => {
  cluster = createTestCluster(["m1"]);
  file = memoryKeyFile();
  encryption = await cluster.start("m1", { file });
});
afterEach(() => cluster.stopAll());

async function addSecret(): Promise<void> {
  const put = { type: "put", key: "/registry/secrets/default/s", value: Buffer.from("{}") } as const;
  await encryption.storage.txn({ compare: [], success: [put], failure: [] });
}

async function afterSnapshot(): Promise<readonly string[]> {
  await recordKeysNeeded(cluster.storage);
  return keysWithoutCopy(cluster.storage);
}

test("a key is reported from the first snapshot with a Secret until it is copied, and so is its successor", async () => {
  expect(await afterSnapshot()).toEqual([]);
  await addSecret();
  expect(await keysWithoutCopy(cluster.storage)).toEqual([]);
  expect(await afterSnapshot()).toEqual([(await encryption.status()).keys[0]!.name]);
  expect(await recordKeysExported(cluster.storage, file.keys)).toEqual([]);
  expect(await afterSnapshot()).toEqual([]);

  const earlierExport = file.keys;
  const stop = encryption.lead(await cluster.leaderKey());
  const next = await encryption.rotate();
  await eventually("the rotation ends", async () => (await encryption.status()).isSettled);
  stop();
  await recordKeysCopied(cluster.storage, earlierExport);
  expect(await afterSnapshot()).toEqual([next]);
});

test("an export names a needed key that the server has lost, and ends the report", async () => {
  await addSecret();
  const lost = await afterSnapshot();
  expect(await recordKeysExported(cluster.storage, [new Uint8Array(32)])).toEqual(lost);
  expect([lost.length, await afterSnapshot()]).toEqual([1, []]);
});
