/** Attacks on backups by whoever controls a node's repository or the storage, and by a tenant. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { scryptSync } from "node:crypto";
import { cpSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { Cluster, skipReason, run } from "../harness.ts";
import { importBusybox } from "../images.ts";
import { type ForgedNode, forgeSnapshot } from "./forge.ts";
import { database, secret, shopFixtureOf, waitMs } from "./shop.ts";

const userPassword = "correct horse";
const derive = (purpose: string) => scryptSync(userPassword, purpose, 32).toHex();
/** The leader hands this password to the node m1. */
const nodePassword = derive("kubun backup of the node m1");
const claim = "default/data-db-0";

describe.skipIf(cannotRun(skipReason))("backups", () => {
  let cluster: Cluster;
  let outside: string;
  let disk: string;
  const nodes: Record<string, Cluster> = {};
  const { agent, apply, backups, pathOf, problem, problems, read, takesOrders, volume } = shopFixtureOf(nodes);

  const restic = (repository: string, password: string, ...words: string[]) =>
    run(["restic", "--no-cache", "-r", join(disk, repository), ...words], { env: { RESTIC_PASSWORD: password } });
  const opens = async (repository: string, password: string) =>
    (await restic(repository, password, "cat", "config")).code === 0;
  const passwordFlag = () => ["--password-file", join(outside, "key")];
  const restoreCluster = (...flags: string[]) => {
    const dataDirectory = mkdtempSync(join(outside, "restored-"));
    const node = ["--no-start", "--data-dir", dataDirectory, "--node-name", "m1"];
    return cluster.cli(["backup", "restore", "--from", disk, ...passwordFlag(), ...node, ...flags]);
  };
  const patchStatus = (name: string, patch: readonly object[]) =>
    cluster.must(["patch", "backup", name, "--subresource=status", "--type=json", "-p", JSON.stringify(patch)]);

  /** Replaces a repository with an empty one that has the `config` and `keys` of `source`, until it is disposed. */
  function substitute(repository: string, source: string): Disposable {
    const path = join(disk, repository);
    renameSync(path, `${path}.genuine`);
    const isKept = (file: string) => !/\/(data|index|snapshots)\/.*[0-9a-f]{64}$/.test(file);
    cpSync(source, path, { recursive: true, filter: isKept });
    return {
      [Symbol.dispose]() {
        rmSync(path, { recursive: true });
        renameSync(`${path}.genuine`, path);
      },
    };
  }

  async function expectRefusal(repository: string, verb: "create" | "verify", ...words: string[]): Promise<void> {
    const { code, stderr } = await cluster.cli(["backup", verb, ...words]);
    expect(readdirSync(join(disk, repository, "snapshots"))).toEqual([]);
    expect([code, stderr]).toEqual([1, expect.stringContaining("someone has replaced it")]);
    expect(await problem("BackupRepositoryMismatch")).toMatchObject({
      severity: "critical",
      detail: expect.stringContaining(`the repository ${repository} `),
    });
  }

  beforeAll(async () => {
    outside = mkdtempSync(join(tmpdir(), "kubun-outside-"));
    disk = join(outside, "disk");
    writeFileSync(join(outside, "key"), userPassword);
    nodes["m1"] = cluster = new Cluster(["--node-name", "m1", "--log-level", "warn", "--disable", "proxy,dns,ingress"]);
    await cluster.start();
    await importBusybox(cluster);
    await apply(secret);
    await apply(database("db", { node: "m1" }));
    await takesOrders(claim);
    await agent("backup", "create", "--to", disk, ...passwordFlag());
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
    rmSync(outside, { recursive: true, force: true });
  });

  /** Reports a forged snapshot for the volume, as its node can, and restores it into a new claim. */
  async function restoreForged(as: string, children: readonly ForgedNode[]) {
    const key = JSON.parse((await restic("m1", nodePassword, "cat", "masterkey", "--quiet")).stdout);
    const value = forgeSnapshot(join(disk, "m1"), key, [{ name: "volume", children }]);
    const name = (await backups())[0]!.metadata.name;
    await patchStatus(name, [{ op: "replace", path: "/status/volumes/0/copies/0/snapshotId", value }]);
    return cluster.cli(["backup", "restore", name, "--claim", "data-db-0", "--as", as]);
  }

  test("a forged snapshot changes no file outside of the volume", async () => {
    const markers = mkdtempSync(join(outside, "markers-"));
    const marker = join(markers, "present");
    writeFileSync(marker, "marker", { mode: 0o600 });
    const linkAndFile = (name: string) => [
      { name, type: "symlink", mode: 2 ** 27 + 0o777, linktarget: join(markers, name) },
      { name, type: "file", mode: 0o666, content: [] },
    ];
    const { stderr } = await restoreForged("linked", [...linkAndFile("missing"), ...linkAndFile("present")]);
    expect([readdirSync(markers), readFileSync(marker, "utf8"), statSync(marker).mode & 0o777]).toEqual([
      ["present"],
      "marker",
      0o600,
    ]);
    // The kernel's error when restic tries to follow the link.
    expect(stderr).toContain("too many levels of symbolic links");
    await agent("delete", "restores", "--all");
  });

  test("a forged snapshot plants no host device node", async () => {
    const outcome = await restoreForged("devices", [
      { name: "disk", type: "dev", mode: 2 ** 26 + 0o666, device: 0x801 },
      { name: "null", type: "chardev", mode: 2 ** 26 + 2 ** 21 + 0o666, device: 0x103 },
    ]);
    expect(outcome).toMatchObject({ code: 0 });
    expect(readdirSync(pathOf(await volume("default/devices")))).toEqual(["null"]);
    await agent("delete", "pvc", "devices", "linked");
  });

  test("no password opens both the cluster's repository and a node's", async () => {
    expect([await opens("_cluster", userPassword), await opens("m1", nodePassword)]).toEqual([true, true]);
    expect([await opens("_cluster", nodePassword), await opens("m1", userPassword)]).toEqual([false, false]);
  });

  test("a node that puts its keys in place of the cluster's repository receives no backup", async () => {
    const name = (await backups())[0]!.metadata.name;
    {
      using _ = substitute("_cluster", join(disk, "m1"));
      expect(await opens("_cluster", nodePassword)).toBe(true);
      await expectRefusal("_cluster", "verify", name);
      await expectRefusal("_cluster", "create");
    }
    await agent("backup", "create");
    await agent("backup", "verify");
    expect((await problems()).map(({ code }) => code)).not.toContain("BackupRepositoryMismatch");
  });

  test("a repository with the right password and another master key is refused", async () => {
    expect((await restic("other", nodePassword, "init")).code).toBe(0);
    using _ = substitute("m1", join(disk, "other"));
    expect(await opens("m1", nodePassword)).toBe(true);
    await expectRefusal("m1", "create");
  });

  test("a hung hook blocks neither the store nor other volumes, and times out", async () => {
    const annotations = {
      "pre.hook.backup.velero.io/command": '["sh", "-c", "echo >> /data/started; sleep 9999"]',
      "pre.hook.backup.velero.io/timeout": "1h",
    };
    await cluster.must(["create", "namespace", "tenant"]);
    await apply(secret, "tenant");
    for (const name of ["a", "b"]) await apply(database(name, { node: "m1", annotations }), "tenant");
    const paths = [pathOf(await takesOrders("tenant/data-a-0")), pathOf(await takesOrders("tenant/data-b-0"))];
    const startedHooks = () => paths.filter((path) => readdirSync(path).includes("started")).length;
    disk = join(outside, "stalled");
    const { stderr } = await cluster.cli(["backup", "create", "--to", disk, "--hook-budget", "2s"]);
    expect([startedHooks(), stderr]).toEqual([1, expect.stringContaining("has used up the time for hooks")]);
    expect((await backups()).at(-1)!.status).toMatchObject({ phase: "PartiallyFailed", volumes: [{ claim }] });

    const creating = cluster.cli(["backup", "create", "--hook-budget", "1h", "--timeout", "90s"]);
    const listStored = () =>
      read<{ name: string; finished: boolean }[]>("backup", "list", "--from", disk, ...passwordFlag());
    const early = await eventually("the store is saved", async () => (await listStored())[1], waitMs, 5000);
    expect([early.finished, (await backups()).at(-1)!.status!.phase]).toEqual([false, "Running"]);
    expect(await restoreCluster(early.name)).toMatchObject({
      code: 0,
      stderr: expect.stringContaining("is incomplete"),
    });
    expect((await creating).stderr).toContain("the node m1 did not finish within 90 s");
    expect((await listStored()).map(({ finished }) => finished)).toEqual([true, true]);
    await agent("delete", "namespace", "tenant");
  });

  test("a node's repository cannot impersonate the cluster's, even if the user's password opens it", async () => {
    for (const { metadata } of await backups()) await agent("delete", "backup", metadata.name);
    disk = join(outside, "careless");
    await agent("backup", "create", "--to", disk, ...passwordFlag());
    await restic("m1", nodePassword, "key", "add", "--new-password-file", join(outside, "key"));
    {
      using _ = substitute("_cluster", join(disk, "m1"));
      expect(await opens("_cluster", userPassword)).toBe(true);
      await expectRefusal("_cluster", "create");
      // The node knows this master key, so it can add a forged state.
      const forged = await restic("_cluster", nodePassword, "backup", "--tag=part=state", join(outside, "key"));
      expect(forged.code).toBe(0);
      expect(await restoreCluster()).toMatchObject({ code: 1, stderr: expect.stringContaining("different password") });
    }
    expect(await restoreCluster()).toMatchObject({ code: 0 });
  });
});
