/** `--encryption-provider-config`: every provider, wildcards, changes of the file, and a KMS plugin that fails. */
import { afterEach, describe, expect, test } from "bun:test";
import * as grpc from "@grpc/grpc-js";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { kmsDecryptMethod, kmsEncryptMethod, kmsStatusMethod } from "#apiserver/encryption/kms/kms-api.ts";
import type { ClientMethod, MessageInit } from "#lib/grpc/index.ts";
import { eventually } from "../../support/eventually.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { createTestCluster, startEncryptedServer, type TestCluster, world } from "./cluster.ts";

const secrets = "/api/v1/namespaces/default/secrets";
const secret = (name: string) => ({ apiVersion: "v1", kind: "Secret", metadata: { name }, data: { n: "c2VjcmV0" } });
const head = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\nresources:\n";
const key = Buffer.alloc(32, 7).toString("base64");
const other = Buffer.alloc(32, 8).toString("base64");
const keys = (type: string, ...named: readonly (readonly [string, string])[]) =>
  `{ ${type}: { keys: [${named.map(([name, text]) => `{ name: ${name}, secret: "${text}" }`).join()}] } }`;
const rule = (resources: string, ...providers: readonly string[]) =>
  `  - resources: [${resources}]\n    providers: [${providers.join()}]\n`;

/** Returns a world whose long timers fire on demand. */
function impatientWorld() {
  const timers = new Set<() => void>();
  const after = (delayMs: number, run: () => void) => {
    if (delayMs < 4_500) return world.clock.after(delayMs, run);
    timers.add(run);
    return () => void timers.delete(run);
  };
  return {
    world: { ...world, clock: { ...world.clock, after } },
    passTime() {
      const due = [...timers];
      timers.clear();
      for (const run of due) run();
    },
  };
}

const start = (
  cluster: TestCluster,
  file: { text: string; reloads?: boolean },
  { name = "m1", ...of }: { name?: string; world?: typeof world } = {},
) =>
  cluster.start(name, {
    ...of,
    configuration: { reloads: file.reloads ?? false, read: async () => file.text },
  });

describe("upstream encryption providers", () => {
  for (const [type, prefix] of [
    ["aesgcm", "k8s:enc:aesgcm:v1:k1:"],
    ["aescbc", "k8s:enc:aescbc:v1:k1:"],
    ["secretbox", "k8s:enc:secretbox:v1:k1:"],
  ] as const) {
    test(`${type} round-trips values in upstream's format`, async () => {
      using cluster = createTestCluster();
      const text = head + rule("secrets", keys(type, ["k1", key], ["k2", other]), "{ identity: {} }");
      await using api = await startEncryptedServer(await start(cluster, { text }));
      await api.call("POST", secrets, secret("a"));
      expect(await cluster.raw("/registry/secrets/default/a")).toStartWith(prefix);
      expect((await api.call("GET", `${secrets}/a`)).body.data).toEqual({ n: "c2VjcmV0" });
    });
  }

  test("decrypt values written by upstream", async () => {
    using cluster = createTestCluster();
    // Generated with Go's crypto/aes and crypto/cipher: AES-GCM with the key's path as additional data.
    const { createCipheriv } = await import("node:crypto");
    const nonce = Buffer.alloc(12, 1);
    const cipher = createCipheriv("aes-256-gcm", Buffer.alloc(32, 7), nonce);
    cipher.setAAD(Buffer.from("/registry/secrets/default/a"));
    const plain = JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name: "a", namespace: "default" } });
    const sealed = Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
    await cluster.put("/registry/secrets/default/a", Buffer.concat([Buffer.from("k8s:enc:aesgcm:v1:k1:"), sealed]));
    const text = head + rule("secrets", keys("aesgcm", ["k1", key]));
    await using api = await startEncryptedServer(await start(cluster, { text }));
    expect((await api.call("GET", `${secrets}/a`)).body.metadata.name).toBe("a");
  });

  test("a wildcard encrypts all resources, but not internal allocation records", async () => {
    using cluster = createTestCluster();
    const text =
      head +
      rule("secrets", keys("secretbox", ["k1", key])) +
      rule(`"*.*"`, keys("aesgcm", ["k1", key]), "{ identity: {} }");
    await using api = await startEncryptedServer(await start(cluster, { text }));
    await api.call("POST", secrets, secret("a"));
    await api.call("POST", "/api/v1/namespaces/default/services", {
      metadata: { name: "s" },
      spec: { type: "NodePort", ports: [{ port: 80 }] },
    });
    const { kvs } = await cluster.storage.range({ key: "/registry/", rangeEnd: "/registry0" });
    const forms = new Set(
      kvs.map(({ key: at, value }) => {
        const form = /^k8s:enc:\w+/.exec(Buffer.from(value).toString("latin1"))?.[0] ?? "plain";
        return `${at.startsWith("/registry/kubun.dev/") ? "claim" : at.startsWith("/registry/secrets/") ? "secret" : "other"} ${form}`;
      }),
    );
    expect([...forms].sort()).toEqual(["claim plain", "other k8s:enc:aesgcm", "secret k8s:enc:secretbox"]);
  });

  test("without the identity provider, plaintext values are rejected, as upstream does", async () => {
    using cluster = createTestCluster();
    await using plain = await startEncryptedServer({ storage: cluster.storage });
    await plain.call("POST", secrets, secret("a"));
    await using api = await startEncryptedServer(
      await start(cluster, { text: head + rule("secrets", keys("aesgcm", ["k1", key])) }),
    );
    const { code, body } = await api.call("GET", `${secrets}/a`);
    expect([code, body.message]).toEqual([500, expect.stringContaining("no matching prefix found")]);
  });
});

test("the EncryptionConfiguration is hot-reloaded, and an invalid file is ignored", async () => {
  using cluster = createTestCluster(["m1"]);
  const time = impatientWorld();
  const file = { text: head + rule("secrets", keys("aesgcm", ["k1", key]), "{ identity: {} }"), reloads: true };
  const encryption = await start(cluster, file, time);
  await using api = await startEncryptedServer(encryption);
  await api.call("POST", secrets, secret("a"));
  const stop = encryption.lead(await cluster.leaderKey());
  const reaches = (prefix: string) =>
    eventually(`the value begins with ${prefix}`, async () => {
      time.passTime();
      return (await cluster.raw("/registry/secrets/default/a")).startsWith(prefix);
    });
  file.text = head + rule("secrets", keys("aescbc", ["k2", other]), keys("aesgcm", ["k1", key]));
  await reaches("k8s:enc:aescbc:v1:k2:");
  file.text = "resources: [";
  await eventually("the mistake is noticed", async () => {
    time.passTime();
    return encryption.metrics().includes('{status="failure"} 1');
  });
  expect((await api.call("GET", `${secrets}/a`)).code).toBe(200);
  // Identity first: everything is decrypted in the store.
  file.text = head + rule("secrets", "{ identity: {} }", keys("aescbc", ["k2", other]));
  await reaches('{"apiVersion"');
  stop();
});

test("re-encryption starts only when all servers have the new configuration", async () => {
  using cluster = createTestCluster(["m1", "m2"]);
  const k1 = keys("aesgcm", ["k1", key]);
  const k2 = keys("aesgcm", ["k2", other]);
  const files = ["m1", "m2"].map((name) => ({ name, time: impatientWorld(), text: head + rule("secrets", k1, k2) }));
  const encryptions = files.map((file) =>
    start(cluster, Object.assign(file, { reloads: true }), { ...file.time, ...file }),
  );
  const first = await encryptions[0]!;
  const second = await encryptions[1]!;
  await using late = await startEncryptedServer(second);
  const stop = first.lead(await cluster.leaderKey());
  await eventually("nothing is left to do", async () => (await first.status()).isSettled);

  files[0]!.text = head + rule("secrets", k2, k1);
  await eventually("the first server has the new settings", async () => {
    files[0]!.time.passTime();
    return (await first.status()).differing.join() === "m2";
  });
  expect((await late.call("POST", secrets, secret("a"))).code).toBe(201);
  expect((await first.status()).isSettled).toBe(false);
  files[1]!.text = files[0]!.text;
  await eventually("nothing is left to do", async () => {
    files[1]!.time.passTime();
    return (await first.status()).isSettled;
  });
  expect(await cluster.raw("/registry/secrets/default/a")).toStartWith("k8s:enc:aesgcm:v1:k2:");
  stop();
});

// --- KMS

interface Plugin {
  readonly path: string;
  keyId: string;
  healthz: string;
  delayMs: number;
  /** The method that returns a wrong result. */
  lie: "encrypt" | "decrypt" | undefined;
  readonly calls: Record<"status" | "encrypt" | "decrypt", number>;
  kill(): void;
  start(): Promise<void>;
}

const cleanups: (() => void)[] = [];
afterEach(() => cleanups.splice(0).forEach((each) => each()));

function handler<Request, Response>(
  plugin: Plugin,
  method: ClientMethod<Request, Response>,
  answer: (request: Request) => MessageInit<Response>,
) {
  const { path } = method;
  const same = (value: Buffer) => value;
  return {
    definition: {
      path,
      requestStream: false,
      responseStream: false,
      requestSerialize: same,
      requestDeserialize: same,
      responseSerialize: same,
      responseDeserialize: same,
    } as const,
    handle: async (call: grpc.ServerUnaryCall<Buffer, Buffer>, done: grpc.sendUnaryData<Buffer>) => {
      if (plugin.delayMs > 0) await Bun.sleep(plugin.delayMs);
      done(null, Buffer.from(method.response.encode(answer(method.request.decode(call.request)))));
    },
  };
}

/** "Encrypts" by reversing the bytes and adding the key's id, so a wrong id is noticed. */
async function startPlugin(): Promise<Plugin> {
  const path = join(testDirectory(), "kms.sock");
  let server: grpc.Server | undefined;
  const plugin: Plugin = {
    path,
    keyId: "key-1",
    healthz: "ok",
    delayMs: 0,
    lie: undefined,
    calls: { status: 0, encrypt: 0, decrypt: 0 },
    kill: () => {
      server?.forceShutdown();
      rmSync(path, { force: true });
    },
    async start() {
      server = new grpc.Server();
      const methods = {
        status: handler(plugin, kmsStatusMethod, () => {
          plugin.calls.status += 1;
          return { version: "v2", healthz: plugin.healthz, keyId: plugin.keyId };
        }),
        encrypt: handler(plugin, kmsEncryptMethod, ({ plaintext }) => {
          plugin.calls.encrypt += 1;
          const annotations = [{ key: "version.example.com", value: Buffer.from("1") }];
          const ciphertext = plugin.lie === "encrypt" ? Buffer.from("not this one") : plaintext.toReversed();
          return { ciphertext, keyId: plugin.keyId, annotations };
        }),
        decrypt: handler(plugin, kmsDecryptMethod, ({ ciphertext, annotations }) => {
          plugin.calls.decrypt += 1;
          if (plugin.lie === "decrypt") return { plaintext: Buffer.alloc(32) };
          return { plaintext: annotations[0]?.key === "version.example.com" ? ciphertext.toReversed() : ciphertext };
        }),
      };
      const entries = Object.entries(methods);
      server.addService(
        Object.fromEntries(entries.map(([name, { definition }]) => [name, definition])),
        Object.fromEntries(entries.map(([name, { handle }]) => [name, handle])),
      );
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const done = (error: Error | null) => (error ? reject(error) : resolve());
      server.bindAsync(`unix:${path}`, grpc.ServerCredentials.createInsecure(), done);
      await promise;
    },
  };
  cleanups.push(() => plugin.kill());
  await plugin.start();
  return plugin;
}

/** The timeout is long enough for a busy machine, but shorter than the timers that `impatientWorld` controls. */
const kmsRule = ({ path }: Plugin, timeout = "4s") =>
  head +
  rule(
    "secrets",
    `{ kms: { apiVersion: v2, name: cloud, endpoint: "unix://${path}", timeout: ${timeout} } }`,
    "{ identity: {} }",
  );

describe("a KMS plugin", () => {
  test("is called once per server start, and its key can be rotated", async () => {
    using cluster = createTestCluster(["m1"]);
    const plugin = await startPlugin();
    const time = impatientWorld();
    const encryption = await start(cluster, { text: kmsRule(plugin) }, time);
    await using api = await startEncryptedServer(encryption);
    for (let i = 0; i < 20; i++) expect((await api.call("POST", secrets, secret(`s${i}`))).code).toBe(201);
    expect(await cluster.raw("/registry/secrets/default/s1")).toStartWith("k8s:enc:kms:v2:cloud:");
    expect(plugin.calls).toEqual({ status: 1, encrypt: 1, decrypt: 1 });

    const again = await start(cluster, { text: kmsRule(plugin) }, { name: "m2" });
    await using second = await startEncryptedServer(again);
    expect((await second.call("GET", secrets)).body.items).toHaveLength(20);
    expect(plugin.calls).toEqual({ status: 2, encrypt: 2, decrypt: 3 });
    // A value with a seed that the first server has not seen reaches its watch.
    await second.call("POST", secrets, secret("late"));
    expect((await api.call("GET", secrets)).body.items).toHaveLength(21);

    const stop = encryption.lead(await cluster.leaderKey());
    plugin.keyId = "key-2";
    await eventually("the values have the new key", async () => {
      time.passTime();
      return (await cluster.raw("/registry/secrets/default/s1")).includes("key-2");
    });
    expect((await api.call("GET", secrets)).body.items).toHaveLength(21);
    stop();
  });

  test("that returns wrong data causes no data loss: only decryptable values are written, and bad responses are not cached", async () => {
    using cluster = createTestCluster();
    const plugin = await startPlugin();
    await using writer = await startEncryptedServer(await start(cluster, { text: kmsRule(plugin) }));
    await writer.call("POST", secrets, secret("a"));

    plugin.lie = "decrypt";
    const time = impatientWorld();
    const encryption = await start(cluster, { text: kmsRule(plugin) }, { name: "m2", ...time });
    await using api = await startEncryptedServer(encryption, { checks: encryption.checks });
    expect((await api.call("GET", `${secrets}/a`)).code).toBe(500);
    plugin.lie = "encrypt";
    expect((await api.call("GET", `${secrets}/a`)).body.data).toEqual({ n: "c2VjcmV0" });
    const { encrypt: before } = plugin.calls;
    // Advance slowly, because connection timeouts elapse too.
    const paceMs = 500;
    const isNoticed = async () => {
      const { code, body } = await api.call("POST", secrets, secret("b"));
      expect(code).toBe(500);
      if (plugin.calls.encrypt > before && body.message.includes("does not decrypt its own ciphertext correctly"))
        return true;
      time.passTime();
      return false;
    };
    await eventually("the next lie is noticed", isNoticed, 30_000, paceMs);
    expect((await api.call("GET", "/livez")).code).toBe(500);
    plugin.lie = undefined;
    const isWritten = async () => {
      if ((await api.call("POST", secrets, secret("b"))).code === 201) return true;
      time.passTime();
      return false;
    };
    await eventually("Secrets can be written again", isWritten, 30_000, paceMs);
    expect((await api.call("GET", "/livez")).code).toBe(200);
  });

  test("that is killed or slow affects only the requests that need it, and fails the health checks", async () => {
    using cluster = createTestCluster();
    const plugin = await startPlugin();
    await using writer = await startEncryptedServer(await start(cluster, { text: kmsRule(plugin) }));
    await writer.call("POST", secrets, secret("a"));
    plugin.kill();

    const encryption = await start(cluster, { text: kmsRule(plugin, "300ms") }, { name: "m2" });
    await using api = await startEncryptedServer(encryption, { checks: encryption.checks });
    const livez = await api.call("GET", "/livez?verbose");
    expect([livez.code, livez.text]).toEqual([500, expect.stringContaining("[-]kms-provider-0 failed: ")]);
    const refused = await api.call("GET", `${secrets}/a`);
    expect([refused.code, refused.body.message]).toEqual([500, expect.stringContaining("failed to decrypt DEK")]);
    expect((await api.call("POST", secrets, secret("b"))).code).toBe(500);
    expect((await api.call("POST", "/api/v1/namespaces/default/configmaps", { metadata: { name: "c" } })).code).toBe(
      201,
    );

    await plugin.start();
    plugin.delayMs = 2_000;
    let isAnswered = false;
    const slow = api.call("GET", `${secrets}/a`).finally(() => (isAnswered = true));
    expect((await api.call("GET", "/api/v1/namespaces/default/configmaps/c")).code).toBe(200);
    expect(isAnswered).toBe(false);
    expect((await slow).body.message).toContain("deadline exceeded");

    plugin.delayMs = 0;
    await eventually("the plugin is back", async () => (await api.call("GET", `${secrets}/a`)).code === 200);
    await eventually("lists are complete again", async () => (await api.call("GET", secrets)).body.items?.length === 1);
  });
});
