/**
 * Runs the storage suite over the etcd API, against kubun's in-process server and against a real etcd. etcd's leases
 * use the real clock, so those tests wait.
 */
import { test } from "bun:test";
import { createSystemWorld } from "#lib/base/io.ts";
import { createEtcdStorage, serveEtcd } from "#store/etcd/index.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";
import { etcdStatus } from "../../etcd/status.ts";
import { cachedTool } from "#scripts/tools.ts";
import { EtcdProcess } from "../../etcd/etcd-process.ts";
import { createTestWorld } from "./harness.ts";
import { storageSuite } from "./suite.ts";
import { cannotRun, noTool } from "../../support/skip.ts";

/** Tests advance the clock by more than necessary; with a real clock this wait is long enough. */
const waitMsMax = 10_000;
/** Tests wait for up to 9 s of a 10 s lease. A real clock also advances during calls, so the waits are shortened. */
const waitShare = 2 / 3;

const binary = cachedTool("etcd");
const world = { ...createSystemWorld({ level: "error" }), log: createTestWorld().log };

storageSuite("memory, through the etcd API", async () => {
  const serverWorld = createTestWorld();
  const memory = createMemoryStorage(serverWorld);
  const options = { address: "127.0.0.1", port: 0, tls: undefined, readOnlyPrefixes: [] };
  const server = await serveEtcd({ world: serverWorld, storage: memory, status: () => etcdStatus, ...options });
  const storage = await createEtcdStorage({ world, endpoints: [`http://127.0.0.1:${server.port}`] });
  return {
    storage,
    clock: serverWorld.clock,
    async [Symbol.asyncDispose]() {
      await storage.close();
      await server.close();
      memory.close();
    },
  };
});

if (binary === undefined) {
  test.skipIf(cannotRun(noTool("etcd")))("storage: external etcd", () => {});
} else {
  storageSuite("external etcd", async () => {
    const etcd = await EtcdProcess.start({ binary });
    const open = () => createEtcdStorage({ world, endpoints: [etcd.endpoint] });
    let storage = await open();
    return {
      get storage() {
        return storage;
      },
      clock: { advance: (ms) => new Promise((resolve) => setTimeout(resolve, Math.min(ms * waitShare, waitMsMax))) },
      compactsPrevKv: true,
      async restart() {
        await storage.close();
        await etcd.stop();
        await etcd.start();
        storage = await open();
        return storage;
      },
      async [Symbol.asyncDispose]() {
        await storage.close();
        await etcd[Symbol.asyncDispose]();
      },
    };
  });
}
