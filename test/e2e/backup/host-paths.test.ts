/**
 * Three databases must survive the loss of their machine: in a Compose bind mount, in a claim, and on a user's disk.
 */
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { volumeNodeAffinityFor } from "#api/index.ts";
import { eventually } from "../../support/eventually.ts";
import { cannotRun } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { Cluster, run as runProgram, skipReason } from "../harness.ts";
import { busyboxImage, importBusybox } from "../images.ts";
import { database, orderWriterScript, countOrders, secret, shopFixtureOf, waitMs } from "./shop.ts";

describe.skipIf(cannotRun(skipReason))("host paths", () => {
  let cluster: Cluster;
  let outside: string;
  const nodes: Record<string, Cluster> = {};
  const { agent, apply, backups, problem, problems, read, takesOrders } = shopFixtureOf(nodes);

  /** Everything under this directory is lost with the machine. */
  const onMachine = (path = "") => join(outside, "machine", path);
  const pgdata = () => onMachine("shop/pgdata");
  const target = () => join(outside, "backups");
  const password = () => ["--password-file", join(outside, "key")];
  const codes = async () => (await problems()).map(({ code }) => code);
  const run = (command: string | undefined) => agent(...command!.split(" ").slice(1));

  /** Waits until the pod adds an order, and returns the number of orders. */
  async function writesTo(directory: string): Promise<number> {
    const count = await eventually(`${directory} has a database`, async () => countOrders(directory), waitMs, 200);
    await eventually(`a pod writes to ${directory}`, async () => countOrders(directory) > count, waitMs, 200);
    return count;
  }

  async function replaceMachine(name: string): Promise<void> {
    await cluster?.crash();
    await cluster?.[Symbol.asyncDispose]();
    rmSync(onMachine(), { recursive: true, force: true });
    for (const key of Object.keys(nodes)) delete nodes[key];
    nodes[name] = cluster = new Cluster(["--node-name", name, "--log-level", "warn", "--disable", "ingress"]);
  }

  beforeAll(async () => {
    outside = mkdtempSync(join(tmpdir(), "kubun-outside-"));
    writeFileSync(join(outside, "key"), "correct horse");
    await replaceMachine("m1");
    await cluster.start();
    await importBusybox(cluster);

    const programs = ["/usr", "/lib", "/lib64", dirname(process.execPath)].filter((path) => existsSync(path));
    const service = (...volumes: string[]) => ({
      image: busyboxImage,
      command: [process.execPath, "/app.js"],
      environment: { PASSWORD: "sesame" },
      restart: "always",
      volumes: ["./app.js:/app.js:ro", ...volumes, ...programs.map((path) => `${path}:${path}:ro`)],
    });
    const project = {
      name: "shop",
      services: { db: service("./pgdata:/data"), wiki: service("wiki:/data") },
      volumes: { wiki: {} },
    };
    mkdirSync(onMachine("shop"), { recursive: true });
    writeFileSync(onMachine("shop/app.js"), orderWriterScript);
    writeFileSync(onMachine("shop/compose.yaml"), JSON.stringify(project));
    await agent("compose", "-f", onMachine("shop/compose.yaml"), "up", "--detach");

    mkdirSync(onMachine("disk"));
    const local = { path: onMachine("disk") };
    const claimRef = { namespace: "default", name: "data-own-0" };
    const size = { accessModes: ["ReadWriteOnce"], capacity: { storage: "1Gi" }, storageClassName: "local" };
    const spec = { ...size, local, claimRef, nodeAffinity: volumeNodeAffinityFor("m1") };
    await apply({ apiVersion: "v1", kind: "PersistentVolume", metadata: { name: "own" }, spec });
    await apply(secret);
    await apply(database("own", { node: "m1" }));
  });

  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
    rmSync(outside, { recursive: true, force: true });
  });

  test("a backup saves a project's bind mounts, and reports a hostPath PV until it is excluded", async () => {
    await Promise.all([writesTo(pgdata()), writesTo(onMachine("disk")), takesOrders("shop/wiki")]);
    expect(await codes()).not.toContain("VolumeNotInBackup");
    const { code, stderr } = await cluster.cli(["backup", "create", "--to", `node:m1:${target()}`, ...password()]);
    expect([code, stderr]).toEqual([1, expect.stringContaining("default/data-own-0 is not in the backup")]);
    expect(await agent("backup", "list")).toMatch(/^backup-\S+ +Incomplete /m);
    const list = await agent("volume", "list");
    expect(list).toMatch(/default\/data-own-0 +HostPath .* undecided /);
    expect(list).toMatch(/HostPath .* old +m1:.*\/shop\/pgdata/);

    await problem("VolumeNotInBackup");
    await agent("volume", "exclude", "default/data-own-0");
    expect(await codes()).not.toContain("VolumeNotInBackup");
    await agent("volume", "include", "data-own-0");
    expect(await codes()).not.toContain("VolumeNotInBackup");
  });

  test.each(["m1", "n2"])("one command restores every database row on an empty machine named %s", async (name) => {
    const before = [await writesTo(pgdata()), await writesTo(onMachine("disk"))];
    const { orders } = await takesOrders("shop/wiki");
    await agent("backup", "create");
    const mark = (await backups()).at(-1)!.metadata.name;
    await replaceMachine(name);
    expect(existsSync(pgdata())).toBe(false);

    await cluster.restore(["--from", target(), ...password()]);
    expect(cluster.output).toContain(`restored ${mark}`);
    expect(await writesTo(pgdata())).toBeGreaterThan(before[0]!);
    expect(await writesTo(onMachine("disk"))).toBeGreaterThan(before[1]!);
    expect((await takesOrders("shop/wiki", orders)).node).toBe(name);
    // A small read-only file is stored in a Secret, which the services above have just run.
    expect(existsSync(onMachine("shop/app.js"))).toBe(false);
    const isCalm = async () => (await codes()).every((code) => !/(?<!Access)Restore|Volume|Copy|Pod/.test(code));
    await eventually("no problem of the restore is left", isCalm, waitMs, 1000);
  });

  test("after a disk replacement, pods wait until their backed-up host path is restored", async () => {
    await agent("backup", "create");
    await agent("scale", "deployment", "db", "-n", "shop", "--replicas=0");
    await cluster.must([
      "wait",
      "--for=delete",
      "pod",
      "-n",
      "shop",
      "-l",
      "compose.kubun.dev/service=db",
      "--timeout=120s",
    ]);
    for (const path of [pgdata(), join(cluster.dataDirectory, "kubelet/host-paths")]) rmSync(path, { recursive: true });
    await agent("scale", "deployment", "db", "-n", "shop", "--replicas=1");
    const findRemedy = async () =>
      /"(agent volume restore [^"]+)"/.exec((await problems()).map(({ detail }) => detail).join())?.[1];
    const remedy = await eventually("status names the restore", findRemedy, waitMs, 1000);
    expect(existsSync(pgdata())).toBe(false);
    await run(`${remedy} --yes`);
    expect(await writesTo(pgdata())).toBeGreaterThan(0);
  });

  test("restoring an explicit path replaces it and preserves the old files", async () => {
    writeFileSync(join(pgdata(), "mistake"), "");
    expect(await agent("volume", "restore", `n2:${pgdata()}`, "--yes")).toContain("the previous files are in");
    await writesTo(pgdata());
    const aside = readdirSync(onMachine("shop")).find((name) => name.startsWith("pgdata.before-restore-"))!;
    expect([existsSync(join(pgdata(), "mistake")), existsSync(onMachine(`shop/${aside}/mistake`))]).toEqual([
      false,
      true,
    ]);
  });

  test("a target that is wiped is reported, and its remedy makes a new backup", async () => {
    rmSync(target(), { recursive: true });
    const { severity, command } = await problem("BackupCopyLost");
    expect([severity, await agent("backup", "list")]).toEqual(["critical", expect.stringContaining(" Lost ")]);
    await run(command);
    expect(await codes()).not.toContain("BackupCopyLost");
    const listed = await read<{ source: string; backupTime?: string }[]>("volume", "list");
    expect(
      listed
        .filter(({ backupTime }) => backupTime)
        .map(({ source }) => source)
        .sort(),
    ).toEqual(["default/data-own-0", `n2:${pgdata()}`, "shop/wiki"]);
  });
});

test.skipIf(cannotRun(skipReason))("a copy of a Compose project has its own files, host name and ports", async () => {
  await using cluster = new Cluster(["--node-name", "m1", "--log-level", "warn"]);
  await cluster.start();
  await importBusybox(cluster);
  const { agent } = shopFixtureOf({ m1: cluster });
  const directory = testDirectory();
  const inProject = (path: string) => join(directory, "shop", path);
  const common = { image: busyboxImage, init: true, volumes: ["./data:/data"] };
  const services = {
    web: {
      ...common,
      command: "httpd -f -p 80 -h /data",
      ports: ["8090:80"],
      "x-kubun": { host: "shop.localhost" },
    },
    report: {
      ...common,
      command: ["sh", "-c", "cat /data/index.html > /data/report"],
      "x-kubun": { schedule: "0 0 29 2 *" },
    },
  };
  mkdirSync(inProject("data"), { recursive: true });
  writeFileSync(inProject("data/index.html"), "yesterday");
  writeFileSync(inProject("compose.yaml"), JSON.stringify({ name: "shop", services }));
  await agent("compose", "-f", inProject("compose.yaml"), "up", "--wait");
  await agent("backup", "create", "--to", join(directory, "backups"));
  writeFileSync(inProject("data/index.html"), "today");

  const output = await agent("backup", "restore", "-n", "shop", "--as", "copy");
  const get = (kind: string, path: string) => agent("get", kind, "-n", "copy", "-o", `jsonpath={${path}}`);
  expect([await get("pods", ".items[*].metadata.name"), await get("cronjob/report", ".spec.suspend")]).toEqual([
    "",
    "true",
  ]);

  const commands = Array.from(output.matchAll(/^ {2}agent (.+)$/gm), ([, command = ""]) => command.split(" "));
  expect(commands).toHaveLength(1);
  await agent(...commands[0]!);
  await agent("rollout", "status", "deployment/web", "-n", "copy");
  expect(await get("cronjob/report", ".spec.suspend")).toBe("false");

  const inCopy = (script: string) => agent("exec", "deployment/web", "-n", "copy", "--", "sh", "-c", script);
  expect(await inCopy("cat /data/index.html; printf copy > /data/index.html")).toBe("yesterday");
  await agent("create", "job", "now", "--from=cronjob/report", "-n", "copy");
  await agent("wait", "--for=condition=Complete", "job/now", "-n", "copy", "--timeout=120s");
  expect(await inCopy("cat /data/report")).toBe("copy");
  expect(readdirSync(inProject("data"))).toEqual(["index.html"]);
  expect(readFileSync(inProject("data/index.html"), "utf8")).toBe("today");

  const read = async (url: string) => (await runProgram(["curl", "-fsk", "--noproxy", "*", url])).stdout;
  const copyHost = "https://shop.localhost.copy.localhost/";
  await eventually("the copy's host name serves it", async () => (await read(copyHost)) === "copy", waitMs, 200);
  expect([await read("https://shop.localhost/"), await read("http://127.0.0.1:8090/")]).toEqual(["today", "today"]);
  expect(await get("services", ".items[*].spec.type")).not.toContain("LoadBalancer");
});
