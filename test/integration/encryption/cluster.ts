/** A cluster of servers that share an in-memory store. Each has its own keys. */
import { resources } from "#api/index.ts";
import { Encryption, type KeyFile } from "#apiserver/encryption/index.ts";
import type { EncryptionOptions } from "#apiserver/encryption/index.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import type { ApiServerOptions } from "#apiserver/index.ts";
import { createMemoryStorage, type LeaderKey, type MemoryStorage, type Storage } from "#store/mvcc/index.ts";
import { startServer, type TestServer } from "../apiserver/harness.ts";

export const world = createSystemWorld({ level: "error" });
const leader = "/kubun/leader";

export interface TestCluster extends Disposable {
  readonly storage: Storage;
  /** The names of the cluster's servers. */
  readonly servers: string[];
  start(name: string, options?: Partial<EncryptionOptions>): Promise<Encryption>;
  /** Stops encryption on all servers. */
  stopAll(): void;
  leaderKey(): Promise<LeaderKey>;
  /** The stored bytes, as text. */
  raw(key: string): Promise<string>;
  /** Replaces the stored bytes. */
  put(key: string, value: Uint8Array | string): Promise<void>;
}

/** Starts an API server on the encrypted store. */
export function startEncryptedServer(
  { storage }: Pick<Encryption, "storage">,
  options: Partial<ApiServerOptions> = {},
): Promise<TestServer> {
  return startServer({ world, storage: nonClosingStorage(storage), ...options });
}

/** The store must outlive individual servers, and closes only with the cluster. */
export const nonClosingStorage = (storage: Storage): MemoryStorage => ({
  get revision() {
    return storage.revision;
  },
  range: (request) => storage.range(request),
  txn: (request) => storage.txn(request),
  watch: (request, sink) => storage.watch(request, sink),
  leaseGrant: (request) => storage.leaseGrant(request),
  leaseKeepAlive: (id) => storage.leaseKeepAlive(id),
  leaseRevoke: (id) => storage.leaseRevoke(id),
  compact: (revision) => storage.compact(revision),
  close: () => {},
});

export function memoryKeyFile(): KeyFile & { keys: readonly Uint8Array[] } {
  return {
    keys: [],
    read() {
      return this.keys;
    },
    write(keys) {
      this.keys = keys;
    },
  };
}

export function createTestCluster(servers: string[] = []): TestCluster {
  const storage = createMemoryStorage(world);
  const started: Encryption[] = [];
  const put = async (key: string, value: Uint8Array | string): Promise<void> => {
    const bytes = typeof value === "string" ? Buffer.from(value, "latin1") : value;
    await storage.txn({ compare: [], success: [{ type: "put", key, value: bytes }], failure: [] });
  };
  return {
    storage,
    servers,
    put,
    async start(name, options = {}) {
      const encryption = await Encryption.start({
        world,
        storage,
        definitions: resources,
        file: memoryKeyFile(),
        name,
        servers: async () => [...servers],
        sharedSecret: "the key of the authority",
        keepKeysMs: 0,
        ...options,
      });
      started.push(encryption);
      return encryption;
    },
    stopAll() {
      for (const encryption of started.splice(0)) encryption.close();
    },
    async leaderKey() {
      await put(leader, "x");
      const { kvs } = await storage.range({ key: leader });
      return { key: leader, modRevision: kvs[0]!.modRevision };
    },
    async raw(key) {
      const { kvs } = await storage.range({ key });
      return Buffer.from(kvs[0]?.value ?? []).toString("latin1");
    },
    [Symbol.dispose]() {
      this.stopAll();
      storage.close();
    },
  };
}
