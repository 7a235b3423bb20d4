/** Tests an external etcd with TLS, with failures, and with several members. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { createSystemWorld } from "#lib/base/io.ts";
import { createEtcdStorage, serveEtcd } from "#store/etcd/index.ts";
import type { EtcdStorage } from "#store/etcd/index.ts";
import { createMemoryStorage, StorageError } from "#store/mvcc/index.ts";
import { createTestWorld, put, WatchRecorder, text, write } from "../conformance/storage/harness.ts";
import { createTestCertificates } from "./certificates.ts";
import type { TestCertificates } from "./certificates.ts";
import { cachedTool } from "#scripts/tools.ts";
import { EtcdProcess } from "./etcd-process.ts";
import { etcdStatus } from "./status.ts";
import { cannotRun, noTool } from "../support/skip.ts";

const binary = cachedTool("etcd");
const world = { ...createSystemWorld({ level: "error" }), log: createTestWorld().log };
let certificates: TestCertificates;

beforeAll(async () => {
  certificates = await createTestCertificates();
});
afterAll(() => certificates[Symbol.asyncDispose]());

type Pair = "client" | "outsider";

/** Returns the revision of a write, or the error message. */
async function reach(
  endpoint: string,
  as: Pair | undefined,
  ca = certificates.ca.certificate,
): Promise<number | string> {
  const pair = as === undefined ? undefined : certificates[as];
  const tls = { ca, ...(pair === undefined ? {} : { cert: pair.certificate, key: pair.key }) };
  try {
    const storage = await createEtcdStorage({ world, endpoints: [endpoint], tls });
    const { revision } = await write(storage, put("a", "1"));
    await storage.close();
    return revision;
  } catch (error) {
    return error instanceof StorageError ? error.message : `unexpected: ${String(error)}`;
  }
}

/** Runs concurrently, because each rejected client retries until it times out. */
async function reachByAllPaths(endpoint: string): Promise<readonly (number | string)[]> {
  return Promise.all([
    reach(endpoint, "client"),
    reach(endpoint, "outsider"),
    reach(endpoint, undefined),
    reach(endpoint, "client", certificates.outsider.certificate),
    reach(endpoint.replace("127.0.0.1", "127.0.0.2"), "client"),
  ]);
}

function expectOnlyTheFirst([first, ...others]: readonly (number | string)[]): void {
  expect(first).toBe(2);
  expect(others.map((each) => String(each).startsWith("no etcd member can be reached"))).toEqual([
    true,
    true,
    true,
    true,
  ]);
  expect(others[2]).toContain("certificate");
}

describe("TLS", () => {
  test.skipIf(cannotRun(noTool("etcd")))("etcd requires a client certificate", async () => {
    const tls = {
      cert: certificates.file("server.pem"),
      key: certificates.file("server.key"),
      clientCa: certificates.file("ca.pem"),
    };
    await using etcd = await EtcdProcess.start({ binary: binary!, tls });
    expectOnlyTheFirst(await reachByAllPaths(etcd.endpoint));
  });

  test("kubun's server requires a client certificate; a server certificate for another name is rejected", async () => {
    const storage = createMemoryStorage(world);
    const serve = (pair: TestCertificates["server"], address: string) =>
      serveEtcd({
        world,
        storage,
        status: () => etcdStatus,
        readOnlyPrefixes: [],
        address,
        port: 0,
        tls: { key: pair.key, cert: pair.certificate, clientCa: certificates.ca.certificate },
      });
    const server = await serve(certificates.server, "0.0.0.0");
    const misnamed = await serve(certificates.misnamed, "127.0.0.1");
    const [methods, other] = await Promise.all([
      reachByAllPaths(`https://127.0.0.1:${server.port}`),
      reach(`https://127.0.0.1:${misnamed.port}`, "client"),
    ]);
    expectOnlyTheFirst(methods);
    // The certificate is valid, but not for this name.
    expect(methods[4]).toContain("does not match certificate's altnames");
    expect(other).toContain("does not match certificate's altnames");
    expect(storage.revision).toBe(2);
    await server.close();
    await misnamed.close();
  });
});

/** Eight writers each increment their own key during a fault. A watch must see every write exactly once. */
async function writeThrough(
  storage: EtcdStorage,
  disturb: (isDone: () => boolean) => Promise<void>,
): Promise<{ readonly acknowledged: number; readonly unknown: number }> {
  const watch = new WatchRecorder(storage, { key: "w", rangeEnd: "x", prevKv: true });
  let isOver = false;
  let acknowledged = 0;
  let unknown = 0;
  /** Each writer's last acknowledged and last attempted values. */
  const last = new Map<string, { readonly acknowledged: number; readonly tried: number }>();
  const writer = async (key: string): Promise<void> => {
    let done = 0;
    for (let i = 1; !isOver; i++) {
      try {
        await write(storage, put(key, `${i}`));
        done = i;
        acknowledged++;
      } catch (error) {
        if (!(error instanceof StorageError)) throw error;
        expect(["OutcomeUnknown", "ProposalDropped", "NotLeader"]).toContain(error.type);
        if (error.type === "OutcomeUnknown") unknown++;
      }
      last.set(key, { acknowledged: done, tried: i });
    }
  };
  const writers = Array.from({ length: 8 }, (_, i) => writer(`w${i}`));
  await disturb(() => acknowledged > 0);
  isOver = true;
  await Promise.all(writers);
  await write(storage, put("w-end", ""));
  await watch.until(({ events }) => events.some(({ kv }) => kv.key === "w-end"));
  // No gaps or reordering: each event's previous value must match the preceding event for its key.
  const revisions = watch.events.map(({ kv }) => kv.modRevision);
  expect(revisions).toEqual([...new Set(revisions)].sort((left, right) => left - right));
  const seen = new Map<string, string>();
  for (const { kv, prevKv } of watch.events) {
    expect(prevKv === undefined ? undefined : text(prevKv.value)).toBe(seen.get(kv.key));
    seen.set(kv.key, text(kv.value));
  }
  for (const [key, { acknowledged: least, tried }] of last) {
    const value = Number(text((await storage.range({ key })).kvs[0]?.value ?? new Uint8Array()));
    expect(value).toBeGreaterThanOrEqual(least);
    expect(value).toBeLessThanOrEqual(tried);
    expect(Number(seen.get(key) ?? 0)).toBe(value);
  }
  return { acknowledged, unknown };
}

const turn = () => new Promise((resolve) => setTimeout(resolve, 5));

describe.skipIf(cannotRun(noTool("etcd")))("faults", () => {
  test("etcd is killed and restarted: no acknowledged write is lost, and watches see every event once", async () => {
    await using etcd = await EtcdProcess.start({ binary: binary! });
    const storage = await createEtcdStorage({ world, endpoints: [etcd.endpoint] });
    let kills = 0;
    const { acknowledged, unknown } = await writeThrough(storage, async (isWriting) => {
      while (!isWriting()) await turn();
      for (; kills < 5; kills++) {
        const { revision } = storage;
        await etcd.stop();
        await etcd.start();
        while (storage.revision < revision + 100) await turn();
      }
    });
    // Every writer has a write in flight at each kill.
    expect(unknown).toBeGreaterThan(0);
    expect(acknowledged).toBeGreaterThan(400);
    await storage.close();
  });

  test("the client fails over when one of three members fails", async () => {
    const members = await EtcdProcess.startCluster({ binary: binary! }, 3);
    try {
      const storage = await createEtcdStorage({ world, endpoints: members.map(({ endpoint }) => endpoint) });
      const { acknowledged } = await writeThrough(storage, async (isWriting) => {
        while (!isWriting()) await turn();
        for (const member of members) {
          const { revision } = storage;
          await member.stop();
          while (storage.revision < revision + 100) await turn();
          await member.start();
          while (storage.revision < revision + 200) await turn();
        }
      });
      expect(acknowledged).toBeGreaterThan(400);
      await storage.close();
    } finally {
      for (const member of members) await member[Symbol.asyncDispose]();
    }
  });

  test("two of three members fail: writes and linearizable reads fail until the members are back", async () => {
    const members = await EtcdProcess.startCluster({ binary: binary! }, 3);
    try {
      const storage = await createEtcdStorage({ world, endpoints: members.map(({ endpoint }) => endpoint) });
      await write(storage, put("a", "1"));
      // Two members suffice for that write. The third has it too once it has served a linearizable read.
      await (await createEtcdStorage({ world, endpoints: [members[2]!.endpoint] })).close();
      await Promise.all(members.slice(0, 2).map((member) => member.stop()));
      const outcome = await write(storage, put("a", "2")).catch((error: unknown) => error);
      expect(["OutcomeUnknown", "NotLeader", "ProposalDropped"]).toContain((outcome as StorageError).type);
      const stale = await storage.range({ key: "a", serializable: true });
      expect(stale.count).toBe(1);
      await expect(storage.range({ key: "a" })).rejects.toMatchObject({ type: "NotLeader" });
      await Promise.all(members.slice(0, 2).map((member) => member.start()));
      const written = async (): Promise<boolean> =>
        write(storage, put("b", "1")).then(
          () => true,
          () => false,
        );
      while (!(await written())) await turn();
      expect((await storage.range({ key: "b" })).count).toBe(1);
      await storage.close();
    } finally {
      for (const member of members) await member[Symbol.asyncDispose]();
    }
  });

  test("closing the client cancels pending calls and watches", async () => {
    await using etcd = await EtcdProcess.start({ binary: binary! });
    const storage = await createEtcdStorage({ world, endpoints: [etcd.endpoint] });
    const watch = new WatchRecorder(storage, { key: "a" });
    await etcd.stop();
    const read = storage.range({ key: "a" }).catch((error: unknown) => error);
    await storage.close();
    await storage.close();
    expect(await read).toMatchObject({ type: "Closed" });
    expect(watch.closed).toMatchObject({ type: "Closed" });
    expect(() => storage.watch({ key: "a" }, { onEvents: () => {}, onClosed: () => {} })).toThrow("closed");
  });
});

test("an invalid endpoint is rejected with an example", async () => {
  await expect(createEtcdStorage({ world, endpoints: ["localhost:2379"] })).rejects.toThrow(
    '"localhost:2379" is not a valid etcd endpoint; use the form https://host:2379',
  );
  await expect(createEtcdStorage({ world, endpoints: [] })).rejects.toThrow("at least one etcd endpoint");
});
