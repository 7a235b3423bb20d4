/**
 * Checks that Secrets are encrypted on real servers' disks: in the log, history and backups, after a join, and after a
 * restore.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../support/eventually.ts";
import { directoriesContaining } from "../support/directories-containing.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";
import * as node from "./node-inspection.ts";

const flags = ["--runtime", "simulated", "--disable", "proxy,dns"];
const namespace = "/api/v1/namespaces/default";
/** Base64 without padding, so that it matches at any position. */
const secretText = "c2VjcmV0LXRleHQtb2YtdGhpcy10ZXN0";
const openText = "b3Blbi10ZXh0LW9mLXRoaXMtdGVzdCEh";

describe.skipIf(cannotRun(skipReason))("encryption at rest", () => {
  const directory = testDirectory();
  const first = new Cluster([...flags, "--node-name", "m1"]);
  const local = ["--data-dir", first.dataDirectory];
  beforeAll(() => first.start());
  afterAll(() => first[Symbol.asyncDispose]());

  const dataOf = async (cluster: Cluster) => (await node.ask(cluster, "GET", `${namespace}/secrets/s`)).body.data;

  async function problemsOf(cluster: Cluster): Promise<string[]> {
    const { stdout } = await cluster.cli(["status", "-o", "json", "--data-dir", cluster.dataDirectory]);
    const problems: { code: string; severity: string }[] = JSON.parse(stdout).problems;
    return problems
      .filter(({ code }) => /^(Secrets|Snapshot)/.test(code))
      .map((each) => `${each.severity} ${each.code}`);
  }
  const reports = (cluster: Cluster, ...wanted: string[]) =>
    eventually(`the problems are [${wanted.join()}]`, async () => (await problemsOf(cluster)).join() === wanted.join());

  test("no server file or backup contains a plaintext Secret, and a restored cluster decrypts it", async () => {
    await node.ask(first, "POST", `${namespace}/secrets`, { metadata: { name: "s" }, data: { text: secretText } });
    const created = await node.ask(first, "POST", `${namespace}/configmaps`, {
      metadata: { name: "c" },
      data: { text: openText },
    });
    expect(created.code).toBe(201);
    const file = join(first.dataDirectory, "backups", "kubun-20260101T000000Z.db");
    await reports(first);
    expect(await first.cli(["snapshot", "save", file, ...local])).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("agent encryption export FILE"),
    });
    await reports(first, "warning SnapshotKeysNotExported");
    const keys = join(directory, "exported.keys");
    expect(await first.cli(["encryption", "export", keys, ...local])).toMatchObject({ code: 0, stderr: "" });
    await reports(first);
    // The ConfigMap shows that the search would find a plaintext Secret. The history is compressed.
    expect(directoriesContaining(first.dataDirectory, openText)).toEqual(["backups", "member"]);
    expect(directoriesContaining(first.dataDirectory, secretText)).toEqual([]);
    const past = `${namespace}/secrets/s?at=${created.body.metadata.resourceVersion}`;
    expect((await node.ask(first, "GET", past)).body.data).toEqual({ text: secretText });

    await using restored = new Cluster([...flags, "--node-name", "elsewhere"], { bind: "127.0.0.3" });
    const restore = ["snapshot", "restore", file, "--data-dir", restored.dataDirectory, "--node-name", "elsewhere"];
    expect(await first.cli(restore)).toMatchObject({ code: 0 });
    await restored.start();
    // The keys are not in the backup.
    const { code, body } = await node.ask(restored, "GET", `${namespace}/secrets/s`);
    expect([code, body.message]).toEqual([500, expect.stringContaining("agent encryption import")]);
    await reports(restored, "critical SecretsUnreadable");
    const empty = await first.cli(["encryption", "import", "/dev/null", "--data-dir", restored.dataDirectory]);
    expect(empty).toMatchObject({ code: 1, stderr: expect.stringContaining("contains no key") });
    const imported = await first.cli(["encryption", "import", keys, "--data-dir", restored.dataDirectory]);
    expect(imported).toMatchObject({ code: 0 });
    await reports(restored);
    expect(await dataOf(restored)).toEqual({ text: secretText });
    expect(readFileSync(file).includes(readFileSync(keys, "utf8").trim().split("\n").at(-1)!)).toBe(false);
    expect(directoriesContaining(directory, secretText)).toEqual([]);
  });

  test("a joining server decrypts Secrets, including after key rotation", async () => {
    const { stdout: token } = await first.cli(["token", "create"]);
    await using second = new Cluster([...flags, "--node-name", "m2"], { bind: "127.0.0.2" });
    await second.join("127.0.0.1", token.trim());
    expect(await dataOf(second)).toEqual({ text: secretText });
    const rotated = await first.cli(["encryption", "rotate", "-o", "json", ...local]);
    expect(rotated).toMatchObject({ code: 0 });
    const { keys, isSettled } = JSON.parse(rotated.stdout);
    expect([keys.length, keys[1].isWriteKey, keys[1].missingOn, isSettled]).toEqual([2, true, [], true]);
    expect(await dataOf(second)).toEqual({ text: secretText });
    const keyFile = (cluster: Cluster) => readFileSync(join(cluster.dataDirectory, "encryption.keys"), "utf8");
    expect(keyFile(second)).toBe(keyFile(first));
    expect(statSync(join(second.dataDirectory, "encryption.keys")).mode & 0o777).toBe(0o600);

    // Kill one server as soon as the new key exists, and then the server that created it.
    expect(await first.cli(["encryption", "rotate", "--no-wait", ...local])).toMatchObject({ code: 0 });
    await second.crash();
    await first.crash();
    await Promise.all([first.start(), second.join()]);
    await eventually("the third key is in use", async () => {
      const now = JSON.parse((await first.cli(["encryption", "status", "-o", "json", ...local])).stdout);
      return now.isSettled && now.keys.length === 3 && now.keys[2].isWriteKey;
    });
    for (const server of [first, second]) expect(await dataOf(server)).toEqual({ text: secretText });
    expect(keyFile(second)).toBe(keyFile(first));
  });

  test("a worker has no encryption keys", async () => {
    const { stdout: token } = await first.cli(["token", "create", "--role", "worker"]);
    await using worker = new Cluster([...flags, "--node-name", "w1"], { bind: "127.0.0.4" });
    await worker.join("127.0.0.1", token.trim());
    const [key] = readFileSync(join(first.dataDirectory, "encryption.keys"), "utf8").trim().split("\n").slice(-1);
    expect(directoriesContaining(first.dataDirectory, key!).toSorted()).toEqual([
      "encryption.keys",
      "encryption.keys.mirror",
    ]);
    expect(directoriesContaining(worker.dataDirectory, key!)).toEqual([]);
  });
});
