/** Tests single-node backups to a directory: hooks, partial restores, running restic manually, and target failures. */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  chmodSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mustRun } from "#scripts/run.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { agentPath, Cluster, skipReason } from "../harness.ts";
import { importBusybox } from "../images.ts";
import { database, countOrders, secret, shopFixtureOf, waitMs } from "./shop.ts";

const claim = "shop/data-db-0";
const hooks = {
  "pre.hook.backup.velero.io/command": '["sh", "-c", "[ ! -e /data/refuse ] && echo dumped > /dumps/dump"]',
  "post.hook.backup.velero.io/command": '["sh", "-c", "rm -f /dumps/dump; echo >> /data/after"]',
};

describe.skipIf(cannotRun(skipReason))("backups to a directory", () => {
  let cluster: Cluster;
  let outside: string;
  let disk: string;
  let password: string;
  const nodes: Record<string, Cluster> = {};
  const { agent, apply, backups, problem, problems, pathOf, volume, takesOrders } = shopFixtureOf(nodes);

  /** Follows "Restoring with restic alone" in docs/reference/backups.md. */
  const passwordOf = async (repository: string): Promise<string> =>
    repository === "_cluster"
      ? password
      : restic("_cluster", "dump", "latest", "--tag", "part=state", `/state/passwords/${repository}`);
  const restic = async (repository: string, ...words: string[]): Promise<string> =>
    mustRun(["restic", "--no-cache", "-r", join(disk, repository), ...words], {
      env: { RESTIC_PASSWORD: await passwordOf(repository) },
    });
  const failureOf = async (...words: string[]) => {
    const { code, stderr } = await cluster.cli(words);
    expect(code).toBe(1);
    return stderr;
  };
  const codes = async () => (await problems()).map(({ code }) => code);

  beforeAll(async () => {
    outside = mkdtempSync(join(tmpdir(), "kubun-outside-"));
    disk = join(outside, "disk");
    nodes["m1"] = cluster = new Cluster(["--node-name", "m1", "--log-level", "warn", "--disable", "proxy,dns,ingress"]);
    await cluster.start();
    await importBusybox(cluster);
    await cluster.must(["create", "namespace", "shop"]);
    await apply(secret, "shop");
    await apply(database("db", { node: "m1", annotations: hooks, claims: ["data", "dumps"] }), "shop");
    await cluster.must(["create", "service", "nodeport", "db", "--tcp=80", "-n", "shop"]);
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
    rmSync(outside, { recursive: true, force: true });
  });

  test("print a password that works with restic check and restic restore", async () => {
    const running = await takesOrders(claim);
    await volume("shop/dumps-db-0");
    chmodSync(pathOf(running), 0o710);
    expect(await failureOf("backup", "create")).toContain("no other node");
    const { code, stdout, stderr } = await cluster.cli(["backup", "create", "--to", disk]);
    expect([code, stdout]).toEqual([
      0,
      expect.stringContaining("the store, its keys, the loaded images, and 2 volumes"),
    ]);
    password = /^ {2}(\S+)$/m.exec(stderr)![1]!;
    for (const repository of readdirSync(disk)) await restic(repository, "check", "--read-data");
    const byHand = join(outside, "by-hand");
    await restic("m1", "restore", "latest", "--tag", `claim=${claim}`, "--target", join(byHand, "data"));
    await restic("m1", "restore", "latest", "--tag", "claim=shop/dumps-db-0", "--target", join(byHand, "dumps"));
    expect(countOrders(join(byHand, "data/volume"))).toBeGreaterThanOrEqual(running.orders);
    expect(readFileSync(join(byHand, "dumps/volume/dump"), "utf8")).toBe("dumped\n");
    expect(readdirSync(pathOf(await volume("shop/dumps-db-0")))).toEqual([]);
  });

  test("are reported as a problem until a backup is verified", async () => {
    const { command } = await problem("BackupNotVerified");
    expect(await agent(...command!.split(" ").slice(1))).toContain("is intact");
    expect(await codes()).not.toContain("BackupNotVerified");
  });

  test("restore a namespace, even under another name, with its files in place before its pod starts", async () => {
    expect(await agent("backup", "restore", "-n", "shop", "--as", "copy")).toContain("namespace/copy was restored");
    await agent("scale", "statefulset/db", "-n", "copy", "--replicas", "1");
    const copy = await takesOrders("copy/data-db-0", 1);
    expect(statSync(pathOf(copy)).mode & 0o777).toBe(0o710);
    expect(await agent("get", "services", "-n", "copy")).toContain("NodePort");
    await agent("delete", "namespace", "copy");
    const again = await cluster.cli(["backup", "restore", "-n", "shop"]);
    expect(again).toMatchObject({ code: 0, stderr: expect.stringContaining("exists and keeps its files") });
    expect(await failureOf("backup", "restore", "-n", "none")).toContain("has no namespace none");
    await agent("delete", "restores", "--all");
  });

  test("restore a PVC under another name, and a PVC whose files are lost", async () => {
    await agent("backup", "restore", "-n", "shop", "--claim", "data-db-0", "--as", "default/old");
    expect(countOrders(pathOf(await volume("default/old")))).toBeGreaterThan(0);
    await agent("delete", "pvc", "old");

    rmSync(pathOf(await volume(claim)), { recursive: true });
    const { command } = await problem("VolumeMissingWithBackup");
    const words = command!.split(" ").slice(1);
    expect(await failureOf(...words)).toContain("--yes");
    await agent(...words, "--yes");
    await takesOrders(claim, 1);
  });

  test("warn about a volume that has become empty, until it is restored or may be empty", async () => {
    const spool = join(outside, "spool");
    const mail = join(spool, "mail");
    mkdirSync(spool);
    writeFileSync(mail, "dear");
    await agent("volume", "include", `m1:${spool}`);
    await agent("backup", "create");
    const run = (command = "") => agent(...command.split(" ").slice(1));
    /** Returns the commands in the remedy. */
    const empty = async () => {
      rmSync(mail);
      const { code, stderr } = await cluster.cli(["backup", "create"]);
      expect([code, stderr]).toEqual([0, expect.stringContaining(`Warning: m1:${spool} is empty, but had data`)]);
      const { remedy = "" } = await problem("BackupVolumeEmptied");
      return Array.from(remedy.matchAll(/"(.+?)"/g), ([, command]) => command);
    };

    const [restore, backUp] = await empty();
    await run(`${restore} --yes`);
    await run(backUp);
    expect(readFileSync(mail, "utf8")).toBe("dear");
    expect(await codes()).not.toContain("BackupVolumeEmptied");

    await run((await empty()).at(-1));
    expect(await codes()).not.toContain("BackupVolumeEmptied");
    await agent("volume", "include", `m1:${spool}`);
    expect(await codes()).toContain("BackupVolumeEmptied");
    await agent("volume", "exclude", `m1:${spool}`);
  });

  test("skip and report a volume whose pre-hook fails, and still run its post-hook", async () => {
    const path = pathOf(await volume(claim));
    writeFileSync(join(path, "refuse"), "");
    expect(await failureOf("backup", "create")).toContain("the pre hook of the pod shop/db-0 failed: exit code 1");
    expect([existsSync(join(path, "after")), (await problem("BackupIncomplete")).severity]).toEqual([true, "critical"]);
    expect(await agent("events", "-A")).toMatch(/BackupFailed/);
    rmSync(join(path, "refuse"));
  });

  test("reject a wrong password, and create no repository on a missing disk", async () => {
    const wrong = join(outside, "wrong");
    writeFileSync(wrong, "guess\n");
    expect(await failureOf("backup", "create", "--password-file", wrong)).toContain("use a different password");
    expect(await failureOf("backup", "list", "--from", disk, "--password-file", wrong)).toContain(
      "has a different password",
    );
    renameSync(disk, `${disk}.away`);
    expect(await failureOf("backup", "create")).toContain("is gone; make it available");
    expect([existsSync(disk), (await problem("BackupFailed")).detail]).toEqual([
      false,
      expect.stringContaining("is gone"),
    ]);
    renameSync(`${disk}.away`, disk);
  });

  test("remove the stale lock of a killed restic process", async () => {
    const locks = join(disk, "m1/locks");
    const nodePassword = await passwordOf("m1");
    await eventually("a killed restic has left its lock", async () => {
      const holder = Bun.spawn(
        ["restic", "--no-cache", "-r", join(disk, "m1"), "check", "--read-data", "--limit-download=1"],
        {
          env: { ...process.env, RESTIC_PASSWORD: nodePassword },
          stdout: "ignore",
        },
      );
      const isLocked = () => readdirSync(locks).some((name) => /^[0-9a-f]{64}$/.test(name));
      await eventually("restic locks", async () => isLocked() || holder.exitCode !== null, waitMs, 5);
      holder.kill("SIGKILL");
      await holder.exited;
      return isLocked();
    });
    await agent("backup", "create");
    expect([readdirSync(locks), await codes()]).toEqual([[], expect.not.arrayContaining(["BackupFailed"])]);
  });

  test("report a full target, and keep its older backup intact", async () => {
    const small = join(outside, "small");
    mkdirSync(small);
    await mustRun(["mount", "-t", "tmpfs", "-o", "size=12m", "tmpfs", small]);
    try {
      await agent("backup", "create", "--to", small);
      const older = (await backups()).at(-1)!.metadata.name;
      const large = join(pathOf(await volume(claim)), "large");
      await mustRun(["dd", "if=/dev/urandom", `of=${large}`, "bs=1M", "count=20"]);
      expect(await failureOf("backup", "create", "--to", small)).toContain("is full; free up space");
      rmSync(large);
      await agent("backup", "verify", older);
      for (const { metadata, spec } of await backups())
        if (spec.target.location.endsWith(small)) await agent("delete", "backup", metadata.name);
    } finally {
      await mustRun(["umount", small]);
    }
  });

  test("are pruned with their data only by their own schedule", async () => {
    const byHand = (await backups()).map(({ metadata }) => metadata.name);
    const keep = ["--keep-last", "1", "--keep-daily", "0", "--keep-weekly", "0", "--keep-monthly", "0"];
    await agent("backup", "schedule", "@every 1s", "--to", disk, ...keep);
    const scheduled = async () => (await backups()).filter(({ spec }) => spec.scheduleName === "default");
    const seen = new Set<string>();
    const findDiscarded = async () => {
      const names = (await scheduled()).map(({ metadata }) => metadata.name);
      for (const name of names) seen.add(name);
      return [...seen].find((name) => !names.includes(name));
    };
    const discarded = await eventually("a backup is discarded", findDiscarded, 2 * waitMs, 1000);
    await agent("backup", "schedule", "--suspend");
    await eventually(
      "the work ends",
      async () => !/Running|Waiting|Deleting|running/.test(await agent("backup", "list")),
      waitMs,
      1000,
    );
    expect((await backups()).map(({ metadata }) => metadata.name)).toEqual(expect.arrayContaining(byHand));
    for (const repository of ["m1", "_cluster"])
      expect(await restic(repository, "snapshots", "--json")).not.toContain(discarded);
    expect((await scheduled()).filter(({ status }) => status?.verification?.time)).toHaveLength(1);
  });

  test("fail their verification when a byte has changed", async () => {
    const pack = new Bun.Glob("m1/data/*/*").scanSync({ cwd: disk, absolute: true }).next().value!;
    const bytes = readFileSync(pack);
    bytes[20]! ^= 1;
    chmodSync(pack, 0o600);
    writeFileSync(pack, bytes);
    expect(await failureOf("backup", "verify")).toContain("the repository m1 in node:m1:");
    expect(await agent("get", "damagedrepositories")).toContain("m1");
    const refusal = await failureOf("volume", "restore", "data-db-0", "-n", "shop", "--yes");
    expect(refusal).toMatch(/failed verification: .*\n.*use the previous backup/);
  });

  test("reject an invalid backup target or node, and leave no object behind", async () => {
    const before = await agent("get", "backups,restores,volumemoves", "-o", "name");
    const refusals = [
      [["backup", "create", "--to", ""], "is empty"],
      [["backup", "create", "--to", join(cluster.dataDirectory, "kubelet/volumes/copy")], "is reserved for pods"],
      [["backup", "create", "--to", "sftp:-oProxyCommand=x:/x"], "cannot begin with a dash"],
      [["backup", "create", "--to", "node:zz:/x"], "there is no node zz"],
      [["volume", "restore", "data-db-0", "-n", "shop", "--node", "zz", "--yes"], "there is no node zz"],
      [["volume", "move", "data-db-0", "-n", "shop", "--to", "zz"], "there is no node zz"],
    ] as const;
    for (const [words, message] of refusals) {
      const { code, stderr } = await cluster.cli(words);
      expect([code === 0, stderr]).toEqual([false, expect.stringContaining(message)]);
    }
    expect(await agent("get", "backups,restores,volumemoves", "-o", "name")).toBe(before);
  });

  test("read an idle volume in place, and restore the same rows", async () => {
    await agent("scale", "statefulset", "db", "--replicas=0", "-n", "shop");
    disk = join(outside, "second-disk");
    const isReadInPlace = async () => {
      await agent("backup", "create", "--to", disk);
      return (await restic("m1", "snapshots", "--json", "--tag", `claim=${claim}`)).includes("/temporary-mounts/");
    };
    await eventually("a backup in place", isReadInPlace, waitMs);
    expect(readFileSync(`/proc/${cluster.agent!.pid}/mountinfo`, "utf8")).not.toContain(
      `${cluster.dataDirectory}/kubelet/temporary-mounts`,
    );
    await agent("backup", "restore", "-n", "shop", "--claim", "data-db-0", "--as", "default/rested");
    expect(countOrders(pathOf(await volume("default/rested")))).toBe(countOrders(pathOf(await volume(claim))));
  });

  test("read a password file as restic does, and open a repository whose password has a byte order mark", async () => {
    const file = join(outside, "marked-password");
    writeFileSync(file, "\uFEFFcorrect horse\r\n");
    disk = join(outside, "third-disk");
    await agent("backup", "create", "--to", disk, "--password-file", file);
    await mustRun(["restic", "--no-cache", "-r", join(disk, "_cluster"), "--password-file", file, "snapshots"]);

    // The variable is taken as it is, which 6773f193d also did with the file.
    const old = join(outside, "fourth-disk");
    const withPassword = (RESTIC_PASSWORD: string, ...words: string[]) =>
      mustRun([agentPath, "backup", ...words], { env: { KUBECONFIG: cluster.kubeconfig, RESTIC_PASSWORD } });
    await withPassword("\uFEFFcorrect horse", "create", "--to", old);
    await agent("backup", "create", "--to", old, "--password-file", file);
    const listed = await agent("backup", "list", "--from", old, "--password-file", file, "-o", "json");
    expect(JSON.parse(await withPassword("correct horse", "list", "--from", old, "-o", "json"))).toEqual(
      JSON.parse(listed),
    );
  });
});
