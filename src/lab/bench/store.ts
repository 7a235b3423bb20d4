/**
 * Benchmarks durable writes on a single store member, without the network. Each writer waits for its write to be
 * durable. Also measures fsync latency, which limits a single writer, and the time to open an empty and a large store.
 */
import { closeSync, fdatasync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { World } from "#lib/base/index.ts";
import { createFileDisk, type Member, openMember } from "#store/member/index.ts";
import { quantile, roundToSignificant } from "./statistics.ts";

/** Results by name. Names include the unit, as in `put64WritersPerSecond`. */
type Results = Readonly<Record<string, number>>;

const valueBytes = 256;
const keyCount = 100_000;
const secondsPerRun = 3;
const writers = [1, 64, 1000] as const;

export async function runStoreBench(world: World, root: string): Promise<Results> {
  const results: Record<string, number> = { fdatasyncP50Ms: await measureDisk(root) };
  const emptyStart = performance.now();
  const empty = await open(world, join(root, "empty"));
  results["openEmptyMs"] = roundToSignificant(performance.now() - emptyStart);
  await empty.close();
  for (const count of writers) Object.assign(results, await measureWrites(world, root, count));
  Object.assign(results, await measureReopen(world, join(root, "reopen")));
  return results;
}

function open(world: World, directory: string): Promise<Member> {
  return openMember({
    world,
    disk: createFileDisk(),
    directory,
    onFatal: (error) => {
      throw error;
    },
  });
}

async function measureDisk(root: string): Promise<number> {
  const path = join(root, "disk");
  const fd = openSync(path, "w");
  const record = new Uint8Array(valueBytes + 100).fill(1);
  writeSync(fd, new Uint8Array(1024 * 1024), 0, 1024 * 1024, 0);
  const latencies: number[] = [];
  for (let i = 0; i < 1_000; i++) {
    const start = performance.now();
    writeSync(fd, record, 0, record.length, i * record.length);
    await new Promise<void>((resolve, reject) => fdatasync(fd, (error) => (error ? reject(error) : resolve())));
    latencies.push(performance.now() - start);
  }
  closeSync(fd);
  return roundToSignificant(quantile(latencies, 0.5));
}

async function measureWrites(world: World, root: string, count: number): Promise<Results> {
  const member = await open(world, join(root, `writers-${count}`));
  const latencies: number[] = [];
  let next = 0;
  const cpuBefore = process.cpuUsage();
  const start = performance.now();
  const end = start + secondsPerRun * 1_000;
  const writer = async (): Promise<void> => {
    while (performance.now() < end) {
      const begin = performance.now();
      await put(member, next++ % keyCount);
      latencies.push(performance.now() - begin);
    }
  };
  await Promise.all(Array.from({ length: count }, writer));
  const elapsedMs = performance.now() - start;
  const { user, system } = process.cpuUsage(cpuBefore);
  await member.close();
  return {
    [`put${count}WritersPerSecond`]: Math.round((latencies.length / elapsedMs) * 1_000),
    [`put${count}WritersP50Ms`]: roundToSignificant(quantile(latencies, 0.5)),
    [`put${count}WritersP99Ms`]: roundToSignificant(quantile(latencies, 0.99)),
    [`put${count}WritersCpuMicroseconds`]: roundToSignificant((user + system) / latencies.length),
  };
}

async function measureReopen(world: World, directory: string): Promise<Results> {
  let member = await open(world, directory);
  for (let i = 0; i < keyCount; i += 1_000) {
    await Promise.all(Array.from({ length: 1_000 }, (_, j) => put(member, i + j)));
  }
  await member.close();
  const start = performance.now();
  member = await open(world, directory);
  const reopenMs = roundToSignificant(performance.now() - start);
  const keys = member.status().keyCount;
  await member.close();
  return { reopenKeys: keys, reopenMs };
}

function put(member: Member, i: number): Promise<unknown> {
  const key = `/registry/pods/namespace-${i % 100}/pod-${i}`;
  const value = new Uint8Array(valueBytes).fill(i);
  return member.storage.txn({ compare: [], success: [{ type: "put", key, value }], failure: [] });
}
