/**
 * Tests manual and scheduled snapshots of a cluster under load, to files and S3, and restoring a new cluster from one.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { formatVersions } from "#lib/base/index.ts";
import { eventually } from "../support/eventually.ts";
import { Cluster, skipReason, run, agentPath } from "./harness.ts";
import * as node from "./node-inspection.ts";
import { serveS3 } from "./s3-server.ts";
import { testDirectory } from "../support/test-directory.ts";
import { cannotRun } from "../support/skip.ts";

const flags = ["--runtime", "simulated", "--disable", "proxy,dns"];
const configMaps = "/api/v1/namespaces/default/configmaps";

describe.skipIf(cannotRun(skipReason))("agent snapshot", () => {
  const directory = testDirectory();
  const cluster = new Cluster(flags);
  beforeAll(() => cluster.start());
  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
  });

  const snapshot = (...words: string[]) => cluster.cli(["snapshot", ...words]);
  const local = ["--data-dir", cluster.dataDirectory];

  test("saves a consistent state during writes, and a restored cluster has exactly that state", async () => {
    let isDone = false;
    let acknowledged = 0;
    const writing = (async () => {
      while (!isDone) {
        const { code } = await node.ask(cluster, "POST", configMaps, { metadata: { name: `c-${acknowledged}` } });
        if (code === 201) acknowledged++;
      }
    })();
    await eventually("some writes", async () => acknowledged > 30);
    const before = acknowledged;
    const file = join(directory, "loaded.db");
    const saved = await snapshot("save", file, "-o", "json", ...local);
    const after = acknowledged;
    isDone = true;
    await writing;
    expect(saved).toMatchObject({ code: 0, stderr: "" });
    expect(statSync(file).mode & 0o777).toBe(0o600);
    const { stdout: verified } = await snapshot("verify", file, "-o", "json");
    expect(JSON.parse(verified)).toMatchObject({
      revision: JSON.parse(saved.stdout).revision,
      format: formatVersions.backup.writes,
    });

    await using restored = new Cluster([...flags, "--node-name", "elsewhere"]);
    const restore = ["restore", file, "--data-dir", restored.dataDirectory, "--node-name", "elsewhere"];
    expect(await snapshot(...restore)).toMatchObject({
      code: 0,
      stdout: expect.stringContaining("agent up --data-dir"),
    });
    await cluster.stop();
    await restored.start();
    const numbers = (await node.list(restored, configMaps))
      .map(({ metadata }) => /^c-(\d+)$/.exec(metadata.name)?.[1])
      .filter((number) => number !== undefined)
      .map(Number)
      .sort((left, right) => left - right);
    expect(numbers).toEqual(numbers.map((_, i) => i));
    expect(numbers.length).toBeGreaterThanOrEqual(before);
    expect(numbers.length).toBeLessThanOrEqual(after + 1);
    // The CAs are unchanged, so old kubeconfigs are valid. Old resourceVersions are not.
    const { items, metadata } = (await node.ask(restored, "GET", configMaps)).body;
    expect(Number(metadata.resourceVersion)).toBeGreaterThan(1_000_000_000);
    const watched = await node.ask(
      restored,
      "GET",
      `${configMaps}?watch=1&resourceVersion=${items[0].metadata.resourceVersion}&timeoutSeconds=1`,
    );
    expect(watched.body).toMatchObject({ type: "ERROR", object: { reason: "Expired" } });
    const old = await run([agentPath, "get", "nodes", "--kubeconfig", cluster.kubeconfig]);
    expect(old.stdout).toContain("elsewhere");
    await restored.stop();
    await cluster.start();
  });

  test("rejects existing data directories and damaged backups", async () => {
    const file = join(directory, "good.db");
    await snapshot("save", file, ...local);
    const first = statSync(file).ino;
    expect(await snapshot("save", file, ...local)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("--force"),
    });
    expect(statSync(file).ino).toBe(first);
    expect(await snapshot("save", file, "--force", ...local)).toMatchObject({ code: 0 });
    expect(statSync(file).ino).not.toBe(first);
    const occupied = await snapshot("restore", file, ...local);
    expect([occupied.code, occupied.stderr]).toEqual([1, expect.stringContaining("is not empty")]);
    const damaged = join(directory, "damaged.db");
    const bytes = readFileSync(file);
    bytes[5000]! ^= 1;
    writeFileSync(damaged, bytes);
    const empty = mkdtempSync(join(directory, "empty-"));
    const refused = await snapshot("restore", damaged, "--data-dir", empty);
    expect([refused.code, refused.stderr, readdirSync(empty)]).toEqual([
      1,
      expect.stringContaining("it is damaged"),
      [],
    ]);
    const absent = await snapshot("verify", join(directory, "absent.db"));
    expect([absent.code, absent.stderr]).toEqual([1, expect.stringContaining("does not exist")]);
    const s3 = await snapshot("list", "s3://bucket");
    expect([s3.code, s3.stderr]).toEqual([1, expect.stringContaining("AWS_ACCESS_KEY_ID")]);
  });

  test("saves to S3 and restores from there", async () => {
    using s3 = serveS3();
    const env = { AWS_ACCESS_KEY_ID: "backup-key", AWS_SECRET_ACCESS_KEY: "secret", AWS_ENDPOINT_URL: s3.endpoint };
    const remote = (...words: string[]) => run([agentPath, "snapshot", ...words], { env });
    const saved = await remote("save", "s3://backups/home", "-o", "json", ...local);
    expect(saved).toMatchObject({ code: 0, stderr: "" });
    const { path } = JSON.parse(saved.stdout);
    expect([...s3.objects.keys()].map((id) => `s3://${id}`)).toEqual([path]);
    s3.objects.set("backups/home/kubun-20200101T000000Z.db", new Uint8Array(10));
    s3.objects.set("backups/home/kubun-20210101T000000Z.db", new Uint8Array(10));
    const { stdout } = await remote("list", "s3://backups/home", "-o", "json");
    expect(JSON.parse(stdout).map(({ name }: { name: string }) => name)).toEqual([
      "kubun-20200101T000000Z.db",
      "kubun-20210101T000000Z.db",
      path.split("/").at(-1),
    ]);
    expect((await remote("verify", path)).stdout).toContain("is complete");
    const target = mkdtempSync(join(directory, "from-s3-"));
    expect(await remote("restore", path, "--data-dir", target)).toMatchObject({ code: 0 });
    // The temporary copy is deleted.
    expect((await snapshot("list", "-o", "json", ...local)).stdout).toBe("[]\n");
    const denied = await run([agentPath, "snapshot", "list", "s3://backups/home"], {
      env: { ...env, AWS_ACCESS_KEY_ID: "somebody" },
    });
    expect(denied.code).toBe(1);
  });

  test("runs on a schedule, and rejects an invalid schedule", async () => {
    await cluster.stop();
    await using scheduled = new Cluster([...flags, "--snapshot-schedule", "@every 2s", "--snapshot-retention", "1"]);
    await scheduled.start();
    const names = () => readdirSync(join(scheduled.dataDirectory, "backups")).filter((name) => name.endsWith(".db"));
    const [first] = await eventually("a backup", async () => names().length > 0 && names(), 70_000);
    await eventually("the next one replaces it", async () => !names().includes(first!));
    await scheduled.stop();
    expect((await snapshot("verify", join(scheduled.dataDirectory, "backups", names()[0]!))).code).toBe(0);
    const wrong = await cluster.cli(["up", ...local, ...flags, "--snapshot-schedule", "never"]);
    expect([wrong.code, wrong.stderr]).toEqual([1, expect.stringContaining("is not a schedule")]);
    await cluster.start();
  });

  test("reports a failed scheduled run as a problem, an Event and a metric until the target is repaired", async () => {
    await cluster.stop();
    using s3 = serveS3();
    const wrap = (command: readonly string[]) => [
      "env",
      "AWS_ACCESS_KEY_ID=backup-key",
      "AWS_SECRET_ACCESS_KEY=x",
      ...command,
    ];
    await using scheduled = new Cluster(
      [...flags, "--snapshot-target", "s3://b/x", "--s3-endpoint", s3.endpoint, "--snapshot-schedule", "@every 2s"],
      { wrap },
    );
    const on = (...words: string[]) => run([agentPath, ...words, "--data-dir", scheduled.dataDirectory]);
    const lastSuccess = async () =>
      Number(
        /^kubun_scheduled_snapshot_last_success\w+ (\S+)/m.exec(
          await scheduled.must(["get", "--raw", "/metrics"]),
        )?.[1],
      );
    s3.keys.clear();
    await scheduled.start();
    await eventually("an Event", async () =>
      (await scheduled.must(["get", "events", "-A"])).includes("ScheduledSnapshotFailed"),
    );
    const cause = expect.stringMatching(/rejects\s+the\s+credentials/);
    expect(await on("status")).toMatchObject({ code: 1, stdout: cause });
    expect(await on("snapshot", "list", "-o", "json")).toMatchObject({ code: 1, stdout: "[]\n", stderr: cause });
    await scheduled.stop();
    await scheduled.start();
    expect([await on("status"), await lastSuccess()]).toMatchObject([{ code: 1, stdout: cause }, 0]);

    s3.keys.add("backup-key");
    await eventually("no problem", async () => (await on("status")).code === 0);
    expect(await lastSuccess()).toBeGreaterThan(0);
    const listed = /^Schedule +"@every 2s" to s3:\/\/b\/x, on [^]*-scheduled-\w+\.db .* s3:\/\/b\/x\n$/;
    expect(await on("snapshot", "list")).toMatchObject({ code: 0, stdout: expect.stringMatching(listed) });
    await scheduled.stop();
    await cluster.start();
  });
});
