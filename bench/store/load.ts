/** Closed-loop load generator: each client sends its next request after the previous response. */
import type { Storage } from "#store/mvcc/index.ts";
import { percentile } from "./results.ts";
import type { StoreBenchResults } from "./results.ts";

export interface LoadPlan {
  readonly puts: readonly number[];
  readonly reads: boolean;
  readonly secondsPerRun: number;
}

const valueBytes = 256;
const keyCount = 10_000;
/** Number of clients for reads and transactions. */
const readers = 64;

export async function runLoad(storage: Storage, plan: LoadPlan): Promise<StoreBenchResults> {
  const results: Record<string, number> = {};
  const runMs = plan.secondsPerRun * 1_000;
  // Create all keys before measuring, which also warms up the JIT.
  let next = 0;
  await repeatConcurrently(64, () => (next < keyCount ? putBenchKey(storage, next++) : undefined));
  for (const clients of plan.puts) {
    const run = await timed(clients, runMs, () => putBenchKey(storage, next++));
    results[`put${clients}ClientsPerSecond`] = run.perSecond;
    results[`put${clients}ClientsP50Ms`] = run.p50Ms;
    results[`put${clients}ClientsP99Ms`] = run.p99Ms;
  }
  if (plan.reads) {
    const get = await timed(readers, runMs, () => storage.range({ key: keyOf(next++) }));
    results[`get${readers}ClientsPerSecond`] = get.perSecond;
    results[`get${readers}ClientsP99Ms`] = get.p99Ms;
    const list = await timed(1, runMs, () => storage.range({ key: "bench/", rangeEnd: "bench0", limit: 1_000 }));
    results["range1000KeysP50Ms"] = list.p50Ms;
    const txn = await timed(readers, runMs, () => transact(storage, next++));
    results[`txn${readers}ClientsPerSecond`] = txn.perSecond;
    results[`txn${readers}ClientsP99Ms`] = txn.p99Ms;
  }
  return results;
}

function keyOf(i: number): string {
  return `bench/${i % keyCount}`;
}

export function putBenchKey(storage: Storage, i: number): Promise<unknown> {
  const value = new Uint8Array(valueBytes).fill(i);
  return storage.txn({ compare: [], success: [{ type: "put", key: keyOf(i), value }], failure: [] });
}

/** Sends a conditional write, as an API server does for an update. */
async function transact(storage: Storage, i: number): Promise<unknown> {
  const key = keyOf(i);
  const value = new Uint8Array(valueBytes).fill(i);
  return storage.txn({
    compare: [{ target: "version", key, result: ">", value: 0 }],
    success: [{ type: "put", key, value }],
    failure: [{ type: "range", key }],
  });
}

async function timed(
  clients: number,
  ms: number,
  action: () => Promise<unknown>,
): Promise<{ readonly perSecond: number; readonly p50Ms: number; readonly p99Ms: number }> {
  const latencies: number[] = [];
  const start = performance.now();
  await repeatConcurrently(
    clients,
    async () => {
      const begin = performance.now();
      await action();
      latencies.push(performance.now() - begin);
    },
    () => performance.now() - start < ms,
  );
  const seconds = (performance.now() - start) / 1_000;
  return {
    perSecond: Math.round(latencies.length / seconds),
    p50Ms: percentile(latencies, 0.5),
    p99Ms: percentile(latencies, 0.99),
  };
}

export async function repeatConcurrently(
  clients: number,
  action: () => Promise<unknown> | undefined,
  goesOn: () => boolean = () => true,
): Promise<void> {
  const client = async (): Promise<void> => {
    while (goesOn()) {
      const done = action();
      if (done === undefined) return;
      await done;
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
}
