/** Runs stock etcdctl 3.5 against kubun's server over mTLS, and restores a real etcd from kubun's snapshot. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { dirname, join } from "node:path";
import { createSystemWorld } from "#lib/base/io.ts";
import { createEtcdStorage, serveEtcd } from "#store/etcd/index.ts";
import type { EtcdServer } from "#store/etcd/index.ts";
import { bytes, dumpStorage, createTestWorld, put, write } from "../conformance/storage/harness.ts";
import { noLongRun } from "../support/long-run.ts";
import { createTestCertificates } from "./certificates.ts";
import type { TestCertificates } from "./certificates.ts";
import { cachedTool } from "#scripts/tools.ts";
import { EtcdProcess } from "./etcd-process.ts";
import { createLeasedStorage } from "./memory.ts";
import { etcdStatus } from "./status.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun, noTool } from "../support/skip.ts";

const etcdctl = cachedTool("etcdctl");
const etcd = cachedTool("etcd");

const world = { ...createSystemWorld({ level: "error" }), log: createTestWorld().log };
let certificates: TestCertificates;
let storage: ReturnType<typeof createLeasedStorage>;
let server: EtcdServer;
const directory = testDirectory();

beforeAll(async () => {
  certificates = await createTestCertificates();
});

afterAll(async () => {
  await server?.close();
  await certificates[Symbol.asyncDispose]();
});

/** Each test gets its own store. */
async function serve(): Promise<void> {
  await server?.close();
  storage = createLeasedStorage(world);
  server = await serveEtcd({
    world,
    storage,
    address: "127.0.0.1",
    port: 0,
    tls: { key: certificates.server.key, cert: certificates.server.certificate, clientCa: certificates.ca.certificate },
    readOnlyPrefixes: ["/registry/"],
    status: () => ({
      ...etcdStatus,
      members: etcdStatus.members.map((member) => ({
        ...member,
        clientUrls: [`https://127.0.0.1:${server.port}`],
      })),
    }),
  });
}

function start(args: readonly string[], as = "client"): Bun.Subprocess<"pipe", "pipe", "pipe"> {
  const tls = ["--cacert", certificates.file("ca.pem"), "--cert", certificates.file(`${as}.pem`)];
  const command = [etcdctl!, "--endpoints", `https://127.0.0.1:${server.port}`, ...tls];
  command.push("--key", certificates.file(`${as}.key`), ...args);
  return Bun.spawn(command, { stdin: "pipe", stdout: "pipe", stderr: "pipe", env: { ETCDCTL_API: "3" } });
}

async function run(args: readonly string[], { input = "", as = "client" } = {}): Promise<string> {
  const child = start(args, as);
  void child.stdin.write(input);
  void child.stdin.end();
  const [stdout, stderr, code] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  // etcdctl logs each failed attempt. The last line is its error message.
  return code === 0 ? stdout.trim() : `exit ${code}: ${stderr.trim().split("\n").at(-1)}`;
}

const json = async (...args: readonly string[]) => JSON.parse(await run([...args, "-w", "json"]));
const base64 = (text: string): string => Buffer.from(text).toString("base64");

describe.skipIf(cannotRun(noTool("etcdctl")))("etcdctl", () => {
  test("put, get and del work", async () => {
    await serve();
    expect(await run(["put", "a", "1"])).toBe("OK");
    expect(await run(["put", "a", "2", "--prev-kv"])).toBe("OK\na\n1");
    for (const [key, value] of ["b 9", "c 5", "d 7"].map((pair) => pair.split(" "))) await run(["put", key, value!]);
    expect(await run(["get", "a"])).toBe("a\n2");
    expect(await run(["get", "a", "--rev", "2", "--print-value-only"])).toBe("1");
    expect(await run(["get", "", "--prefix", "--keys-only"])).toBe("a\n\nb\n\nc\n\nd");
    expect(await run(["get", "b", "--from-key", "--limit", "2", "--sort-by", "VALUE", "--order", "DESCEND"])).toBe(
      "b\n9\nd\n7",
    );
    expect(await run(["get", "a", "d", "--order", "DESCEND"])).toBe("c\n5\nb\n9\na\n2");
    expect(await run(["get", "b", "--from-key", "--count-only", "-w", "fields"])).toContain('"Count" : 3');
    expect(await json("get", "a")).toEqual({
      header: {
        cluster_id: Number(0x1122334455667788n),
        member_id: Number(0x99aabbccddeeff00n),
        revision: 6,
        raft_term: 2,
      },
      kvs: [{ key: base64("a"), create_revision: 2, mod_revision: 3, version: 2, value: base64("2") }],
      count: 1,
    });
    expect(await run(["del", "b", "d", "--prev-kv"])).toBe("2\nb\n9\nc\n5");
    expect(await run(["put", "a", "--ignore-value"], { input: "" })).toBe("OK");
    expect(await run(["put", "absent", "--ignore-value"])).toBe("exit 1: Error: etcdserver: key not found");
    expect(await run(["get", "a", "--rev", "99"])).toBe(
      "exit 1: Error: etcdserver: mvcc: required revision is a future revision",
    );
  });

  test("txn runs transactions", async () => {
    await serve();
    await run(["put", "a", "1"]);
    const txn = 'value("a") = "1"\nversion("b") = "0"\n\nput b "2"\nget a\n\ndel a\n\n';
    expect(await run(["txn"], { input: txn })).toBe("SUCCESS\n\nOK\n\na\n1");
    expect(await run(["txn"], { input: txn })).toBe("FAILURE\n\n1");
    const twice = "\nput b 1\nput b 2\n\n\n";
    expect(await run(["txn"], { input: twice })).toBe("exit 1: Error: etcdserver: duplicate key given in txn request");
  });

  test("Kubernetes keys are read-only", async () => {
    await serve();
    await write(storage, put("/registry/pods/default/a", "pod"));
    expect(await run(["get", "/registry/", "--prefix"])).toBe("/registry/pods/default/a\npod");
    const sentence =
      "keys below /registry/ belong to the Kubernetes API and are read-only here; change them with kubectl";
    const refusal = `exit 1: Error: rpc error: code = PermissionDenied desc = etcdserver: permission denied: ${sentence}`;
    expect(await run(["put", "/registry/pods/default/a", "x"])).toBe(refusal);
    expect(await run(["del", "", "--prefix"])).toBe(refusal);
    expect(await run(["txn"], { input: '\nput x 1\n\nput /registry/y "1"\n\n' })).toBe(refusal);
    expect(await dumpStorage(storage)).toHaveLength(1);
    expect(await run(["put", "/registry0", "x"])).toBe("OK");
  });

  test("watch streams current and past events, with previous values, until compaction", async () => {
    await serve();
    await write(storage, put("a/1", "1"));
    await write(storage, put("a/1", "2"));
    const watch = start(["watch", "a/", "--prefix", "--rev", "2", "--prev-kv"]);
    const lines = readLines(watch.stdout);
    expect(await take(lines, 3)).toEqual(["PUT", "a/1", "1"]);
    expect(await take(lines, 5)).toEqual(["PUT", "a/1", "1", "a/1", "2"]);
    await write(storage, { type: "delete", key: "a/1" });
    expect(await take(lines, 5)).toEqual(["DELETE", "a/1", "2", "a/1", ""]);
    watch.kill();
    await watch.exited;
    await storage.compact(4);
    expect(await run(["watch", "a/", "--prefix", "--rev", "2"])).toBe("exit 5: Error: watch is canceled by the server");
  });

  test("several watches share one stream, with progress notifications", async () => {
    await serve();
    const watch = start(["watch", "-i"]);
    void watch.stdin.write("watch a\nwatch b c\n");
    await watch.stdin.flush();
    const lines = readLines(watch.stdout);
    // etcdctl prints one progress response for each of its watches.
    void watch.stdin.write("progress\n");
    await watch.stdin.flush();
    expect(await take(lines, 2)).toEqual(["progress notify: 1", "progress notify: 1"]);
    // Each watch prints line by line, so simultaneous events would interleave.
    await write(storage, put("a", "1"), put("c", "3"));
    expect(await take(lines, 3)).toEqual(["PUT", "a", "1"]);
    await write(storage, put("b", "2"));
    expect(await take(lines, 3)).toEqual(["PUT", "b", "2"]);
    watch.kill();
    await watch.exited;
  });

  test("the lease commands work", async () => {
    await serve();
    const granted = await run(["lease", "grant", "30"]);
    const id = granted.match(/^lease ([0-9a-f]{16}) granted with TTL\(30s\)$/)?.[1];
    expect(id).toBeDefined();
    expect(await run(["put", "a", "1", "--lease", id!])).toBe("OK");
    expect(await run(["lease", "list"])).toBe(`found 1 leases\n${id}`);
    expect(await run(["lease", "timetolive", id!, "--keys"])).toMatch(
      new RegExp(String.raw`^lease ${id} granted with TTL\(30s\), remaining\([1-3]?\ds\), attached keys\(\[a\]\)$`),
    );
    expect(await run(["lease", "keep-alive", "--once", id!])).toBe(`lease ${id} keepalived with TTL(30)`);
    expect(await run(["lease", "revoke", id!])).toBe(`lease ${id} revoked`);
    expect(await run(["get", "a"])).toBe("");
    expect(await run(["lease", "timetolive", id!])).toBe(`lease ${id} already expired`);
    expect(await run(["lease", "revoke", id!])).toContain("(etcdserver: requested lease not found)");
    expect(await run(["put", "a", "1", "--lease", "7fffffffffffffff"])).toContain("requested lease not found");
  });

  test("a lease attached to Kubernetes API keys cannot be revoked", async () => {
    await serve();
    await storage.leaseGrant({ id: 17, ttlSeconds: 60 });
    await write(storage, put("/registry/events/default/a", "event", { lease: 17 }));
    expect(await run(["lease", "revoke", "11"])).toContain("keys below /registry/ belong to the Kubernetes API");
    expect(await dumpStorage(storage)).toHaveLength(1);
  });

  test("compaction discards old revisions", async () => {
    await serve();
    for (let i = 0; i < 4; i++) await write(storage, put("a", `${i}`));
    expect(await run(["compaction", "4"])).toBe("compacted revision 4");
    const compacted = "exit 1: Error: etcdserver: mvcc: required revision has been compacted";
    expect(await run(["get", "a", "--rev", "3"])).toBe(compacted);
    expect(await run(["compaction", "4"])).toBe(compacted);
    expect(await run(["compaction", "40"])).toBe(
      "exit 1: Error: etcdserver: mvcc: required revision is a future revision",
    );
  });

  test("the endpoint, member, alarm, defrag and auth commands respond", async () => {
    await serve();
    await write(storage, put("a", "1"));
    const endpoint = `https://127.0.0.1:${server.port}`;
    expect(await run(["endpoint", "health"])).toContain("is healthy");
    expect(await json("endpoint", "status", "--cluster")).toMatchObject([
      {
        Endpoint: endpoint,
        Status: {
          header: { member_id: Number(0x99aabbccddeeff00n), revision: 2 },
          version: "3.5.30",
          dbSize: 8192,
          leader: Number(0x99aabbccddeeff00n),
          raftTerm: 2,
          raftIndex: 10,
          raftAppliedIndex: 10,
          dbSizeInUse: 4096,
        },
      },
    ]);
    const [before] = await json("endpoint", "hashkv");
    await write(storage, put("a", "2"));
    const [after] = await json("endpoint", "hashkv");
    expect(after.HashKV.hash).not.toBe(before.HashKV.hash);
    expect((await json("endpoint", "hashkv", "--rev", "2"))[0].HashKV.hash).toBe(before.HashKV.hash);
    expect(await run(["member", "list"])).toBe(
      `99aabbccddeeff00, started, first, https://127.0.0.1:2380, ${endpoint}, false`,
    );
    expect(await run(["member", "remove", "1"])).toContain("manage members with 'agent join'");
    expect(await run(["alarm", "list"])).toBe("");
    expect(await run(["defrag"])).toContain("Finished defragmenting");
    expect(await run(["auth", "status"])).toContain("Authentication Status: false");
    expect(await run(["user", "list"])).toBe("exit 1: Error: etcdserver: authentication is not enabled");
  });

  test.skipIf(cannotRun(noLongRun))("check perf runs", async () => {
    await serve();
    const child = start(["check", "perf", "--load", "s"]);
    const seen = await new Response(child.stdout).text();
    expect(seen).toContain("PASS: Throughput is");
    expect(await child.exited).toBe(0);
  });

  test("clients without a certificate from the CA are rejected", async () => {
    await serve();
    const outsider = await run(["get", "a", "--command-timeout", "2s"], { as: "outsider" });
    expect(outsider).toStartWith("exit 1: Error: context deadline exceeded");
    expect(await run(["get", "a"])).toBe("");
  });

  test.skipIf(cannotRun(noTool("etcd")))(
    "snapshot save writes a snapshot that etcd restores with the same data",
    async () => {
      await serve();
      await storage.leaseGrant({ id: 9, ttlSeconds: 3_600 });
      const big: Uint8Array = new Uint8Array(20_000).fill(7);
      await write(storage, put("big", ""), put("leased", "x", { lease: 9 }));
      await write(storage, { type: "put", key: "big", value: big });
      for (let i = 0; i < 2_000; i += 100) {
        await write(storage, ...Array.from({ length: 100 }, (_, j) => put(`key/${i + j}`, `value ${i + j}`)));
      }
      await write(storage, { type: "delete", key: "key/1", rangeEnd: "key/2" });
      await write(storage, put("b\xff\0", "binary"));
      await write(storage, { type: "delete", key: "b\xff\0" });
      const file = join(directory, "snapshot.db");
      expect(await run(["snapshot", "save", file])).toContain(`Snapshot saved at ${file}`);
      const etcdutl = join(dirname(etcd!), "etcdutl");
      const state = Bun.spawnSync([etcdutl, "snapshot", "status", file, "-w", "json"]);
      const newest = Math.max(...(await storage.range({ key: "\0", rangeEnd: "\0" })).kvs.map((kv) => kv.modRevision));
      expect(JSON.parse(state.stdout.toString())).toMatchObject({ revision: newest });
      const restored = join(directory, "restored");
      const peerUrl = "http://127.0.0.1:2380";
      const name = ["--name", "only", "--initial-cluster", `only=${peerUrl}`, "--initial-advertise-peer-urls", peerUrl];
      const restore = Bun.spawnSync([etcdutl, "snapshot", "restore", file, "--data-dir", restored, ...name]);
      expect(restore.exitCode).toBe(0);
      await using peer = await EtcdProcess.start({ binary: etcd!, dataDirectory: restored });
      const copy = await createEtcdStorage({ world, endpoints: [peer.endpoint] });
      expect(await dumpStorage(copy)).toEqual(await dumpStorage(storage));
      expect(copy.revision).toBe(storage.revision);
      expect((await copy.range({ key: "big" })).kvs[0]?.value).toEqual(big);
      expect((await copy.leaseTimeToLive(9))?.keys).toEqual(["leased"]);
      expect((await write(copy, { type: "put", key: "more", value: bytes("1") })).revision).toBe(storage.revision + 1);
      await copy.close();
    },
  );
});

async function* readLines(stream: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of stream) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split("\n");
    rest = lines.pop()!;
    yield* lines;
  }
}

async function take(lines: AsyncGenerator<string>, count: number): Promise<string[]> {
  const taken: string[] = [];
  while (taken.length < count) {
    const { value, done } = await lines.next();
    if (done === true) throw new Error(`the output ended after ${JSON.stringify(taken)}`);
    taken.push(value);
  }
  return taken;
}
