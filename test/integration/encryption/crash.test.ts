/**
 * During a key rotation, a server crashes before and after each of its writes to the store or disk. The other server
 * must continue, and no value may be lost.
 */
import { expect, test } from "bun:test";
import type { Encryption, KeyFile } from "#apiserver/encryption/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { eventually } from "../../support/eventually.ts";
import { createTestCluster, memoryKeyFile } from "./cluster.ts";

const names = ["a", "b", "c"];
const keyOf = (name: string) => `/registry/secrets/default/${name}`;
const put = ({ storage }: Encryption, name: string) =>
  storage.txn({
    compare: [],
    success: [{ type: "put", key: keyOf(name), value: Buffer.from(`{${name}}`) }],
    failure: [],
  });

async function valuesOf({ storage }: Encryption): Promise<readonly string[]> {
  const { kvs } = await storage.range({ key: keyOf(""), rangeEnd: keyOf("~") });
  return kvs.map(({ value }) => Buffer.from(value).toString());
}

type Moment = "before" | "after";

/** A process that crashes at its `at`-th write. After that, it neither writes nor gets responses. */
class Process {
  readonly #moment: Moment;
  readonly #at: number;
  writes = 0;
  isDead = false;

  constructor(at: number, moment: Moment) {
    this.#at = at;
    this.#moment = moment;
  }

  storage(inner: Storage): Storage {
    return {
      get revision() {
        return inner.revision;
      },
      range: (request) => (this.isDead ? never() : inner.range(request)),
      txn: async (request) => (this.#write(() => inner.txn(request)) ?? never()) as ReturnType<Storage["txn"]>,
      watch: (request, sink) =>
        inner.watch(request, {
          onEvents: (events, revision) => (this.isDead ? undefined : sink.onEvents(events, revision)),
          onClosed: (reason) => (this.isDead ? undefined : sink.onClosed(reason)),
        }),
      leaseGrant: (request) => inner.leaseGrant(request),
      leaseKeepAlive: (id) => inner.leaseKeepAlive(id),
      leaseRevoke: (id) => inner.leaseRevoke(id),
      compact: (revision) => inner.compact(revision),
    };
  }

  file(inner: KeyFile): KeyFile {
    return {
      read: () => inner.read(),
      write: (keys) => {
        this.#write(() => inner.write(keys));
        if (this.isDead) throw new Error("the process has ended");
      },
    };
  }

  /** Returns undefined if the caller never gets the response. */
  #write<T>(action: () => T): T | undefined {
    if (this.isDead) return undefined;
    if (++this.writes !== this.#at) return action();
    this.isDead = true;
    if (this.#moment === "after") action();
    return undefined;
  }
}

const never = () => new Promise<never>(() => {});

/** Returns the number of writes until the new key was in use, or until the process crashed. */
async function rotate(mortal: "leader" | "follower", at: number, moment: Moment): Promise<number> {
  using cluster = createTestCluster(["m1", "m2"]);
  const file = memoryKeyFile();
  const first = await cluster.start("m1", { file });
  const second = await cluster.start("m2");
  const stop = first.lead(await cluster.leaderKey());
  await eventually("the first key is in use", async () => (await first.status()).isSettled);
  for (const name of names) await put(first, name);
  stop();
  first.close();

  const process = new Process(at, moment);
  const options = { file: process.file(file), storage: process.storage(cluster.storage) };
  const starting = cluster.start("m1", options).then(async (encryption) => {
    const leading = mortal === "leader" ? encryption : second;
    const stopLeading = leading.lead(await cluster.leaderKey());
    await encryption.rotate();
    return stopLeading;
  });
  // The process has crashed.
  starting.catch(() => undefined);
  const isOver = async () => {
    if (process.isDead) return true;
    const { keys, isSettled } = await second.status();
    return keys.length === 2 && isSettled;
  };
  await eventually("the new key is in use, or the process has ended", isOver);
  const { writes } = process;

  // The other server takes over and writes. Then the first one returns.
  await put(second, "late");
  const all = ["{a}", "{b}", "{c}", "{late}"];
  expect(await valuesOf(second)).toEqual(all);
  if (!process.isDead) (await starting)();
  const stopSecond = second.lead(await cluster.leaderKey());
  const again = await cluster.start("m1", { file });
  await eventually("all values have the newest key, on both servers", async () => (await second.status()).isSettled);
  for (const each of [again, second]) expect(await valuesOf(each)).toEqual(all);
  stopSecond();
  return writes;
}

test.each([
  ["leader", "before"],
  ["leader", "after"],
  ["follower", "before"],
  ["follower", "after"],
] as const)("a key rotation completes if the %s crashes %s any write", async (mortal, moment) => {
  const writes = await rotate(mortal, Number.POSITIVE_INFINITY, moment);
  expect(writes).toBeGreaterThan(mortal === "leader" ? 7 : 2);
  for (let at = 1; at <= writes; at++) await rotate(mortal, at, moment);
});
