/** Time to restart a killed member with a long history or with many keys, and its memory with many keys. */
import type { Storage } from "#store/mvcc/index.ts";
import { memoryMegabytes } from "../support/agent.ts";
import { connectToMembers } from "./clusters.ts";
import type { MeasuredCluster, MeasuredMember } from "./clusters.ts";
import type { StoreBenchResults } from "./results.ts";

const historyBytes = 1024 ** 3;
const historyValueBytes = 4_096;
const historyKeys = 10_000;
const memoryKeys = 1_000_000;
const memoryValueBytes = 256;
/** etcd accepts at most 128 operations in a transaction. */
const opsPerTxn = 100;
const writers = 16;
const patienceMs = 60_000;

/** Expects a single-member cluster. */
export async function measureRecovery(cluster: MeasuredCluster): Promise<StoreBenchResults> {
  const member = cluster.members[0]!;
  const loading = await connectToMembers(member);
  await fill(loading, historyBytes / historyValueBytes, (i) => `history/${i % historyKeys}`, historyValueBytes);
  await loading.close();
  return { recovery1GbHistoryMs: await measureRestart(member) };
}

/** Expects an empty single-member cluster. */
export async function measureMemory(cluster: MeasuredCluster): Promise<StoreBenchResults> {
  const member = cluster.members[0]!;
  const before = Math.round(memoryMegabytes(member.pid));
  const storage = await connectToMembers(member);
  await fill(storage, memoryKeys, (i) => `/registry/pods/namespace-${i % 100}/pod-${i}`, memoryValueBytes);
  const memory = Math.round(memoryMegabytes(member.pid));
  await storage.close();
  const recoveryMs = await measureRestart(member);
  return {
    emptyMegabytes: before,
    millionKeysMegabytes: memory,
    millionKeysRestartedMegabytes: Math.round(memoryMegabytes(member.pid)),
    millionKeysRecoveryMs: recoveryMs,
  };
}

/** Kills and restarts the member, and returns the milliseconds until it accepts a write. */
async function measureRestart(member: MeasuredMember): Promise<number> {
  await member.kill();
  const start = performance.now();
  await member.start();
  await persist(
    () => connectToMembers(member),
    async (storage) => {
      await put(storage, ["recovered"], 1);
      await storage.close();
    },
  );
  return Math.round(performance.now() - start);
}

/** Retries a request while the member is too busy to respond. */
async function persist<T>(open: () => Promise<T>, use: (value: T) => Promise<void>): Promise<void> {
  for (const end = performance.now() + patienceMs; ;) {
    try {
      return await use(await open());
    } catch (error) {
      if (performance.now() > end) throw error;
    }
  }
}

async function fill(storage: Storage, count: number, keyOf: (i: number) => string, valueBytes: number): Promise<void> {
  let next = 0;
  const writer = async (): Promise<void> => {
    while (next < count) {
      const keys = new Set<string>();
      while (keys.size < opsPerTxn && next < count) keys.add(keyOf(next++));
      await persist(
        () => Promise.resolve(storage),
        async () => {
          await put(storage, [...keys], valueBytes);
        },
      );
    }
  };
  await Promise.all(Array.from({ length: writers }, writer));
}

function put(storage: Storage, keys: readonly string[], valueBytes: number): Promise<unknown> {
  const value = new Uint8Array(valueBytes).fill(keys.length);
  const success = keys.map((key) => ({ type: "put", key, value }) as const);
  return storage.txn({ compare: [], success, failure: [] });
}
