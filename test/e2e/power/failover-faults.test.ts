/**
 * A web service, a worker, PostgreSQL and Redis on three systemd machines, through generated faults. A client remembers which
 * rows were acknowledged, and when. `KUBUN_SEED` selects the faults.
 */
import { describe, expect, test } from "bun:test";
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { rewindsOf } from "#api/index.ts";
import type { Problem, RootCauseProblem } from "#api/problems/index.ts";
import type { PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import { problemCatalog } from "#cmd/agent/problems.ts";
import type { VolumeReplication } from "#features/replication/api/index.ts";
import type { VolumeListRow } from "#features/volumes/problems/index.ts";
import { SeededRandom } from "#lab/sim/index.ts";
import { writeImages } from "../../compose/images.ts";
import { eventually } from "../../support/eventually.ts";
import { withConsequences } from "../../support/problems.ts";
import { firstSeed } from "../../support/seed.ts";
import { cannotRun, noBtrfs, noTool } from "../../support/skip.ts";
import { testDirectory } from "../../support/test-directory.ts";
import { agentPath } from "../harness.ts";
import { busyboxImage } from "../images.ts";
import { processes } from "../node-inspection.ts";
import { SystemdCluster } from "../systemd-cluster.ts";
import { noSystemd, type SystemdMachine } from "../systemd-machine.ts";
import { skipReason, waitMs } from "./machines.ts";
import { untilCopied } from "./replicated-machines.ts";

const faultCount = 60;
const port = 8080;
const pool = "/var/lib/kubun/kubelet/pool";

const page = `<?php
$id = (int)$_GET["id"];
$db = pg_connect("host=db user=postgres password=secret connect_timeout=2") or exit;
pg_query($db, "insert into orders values ($id)") or exit;
$cache = new Redis();
$cache->connect("cache", 6379, 2);
$cache->sAdd("orders", $id);
echo "ok";`;

/** The worker keeps one connection, and waits in it, so it continues only if that connection is reset. */
const work = `echo "select pg_sleep(2); update orders set done = true where not done \\watch 0.1"`;

const replicated = { "x-kubun": { storageClass: "replicated", size: "1Gi" } };
const composeFile = {
  name: "shop",
  services: {
    web: {
      image: "php:debian",
      init: true,
      command: ["sh", "-c", "exec /usr/bin/php[0-9]* -S 0.0.0.0:3000 /index.php"],
      environment: { PHP_CLI_SERVER_WORKERS: "4" },
      ports: [`${port}:3000`],
      "x-kubun": { all_nodes: true },
      configs: [{ source: "page", target: "/index.php" }],
    },
    worker: {
      image: "tools:debian",
      init: true,
      environment: { PGHOST: "db", PGPASSWORD: "secret", PGCONNECT_TIMEOUT: "2" },
      command: ["sh", "-c", `while :; do ${work} | psql -q >/dev/null; sleep 1; done`],
    },
    db: {
      image: "postgres:debian",
      environment: { POSTGRES_PASSWORD: "secret" },
      volumes: ["db:/var/lib/postgresql/data"],
    },
    cache: {
      image: "redis:debian",
      command: ["--appendonly", "yes", "--appendfsync", "always"],
      volumes: ["cache:/data"],
    },
  },
  volumes: { db: replicated, cache: replicated },
  configs: { page: { content: page.replaceAll("$", () => "$$") } },
};

class Servers extends SystemdCluster {
  /** All machines see this directory. */
  readonly directory = testDirectory();

  /** Runs a command on the first machine that is on. */
  readonly cli = (...words: string[]): Promise<string> =>
    this.machines.find(({ isOn }) => isOn)!.must("agent", ...words);

  async json<T>(...words: string[]): Promise<T> {
    return JSON.parse(await this.cli(...words, "-o", "json")) as T;
  }

  named(name: string | undefined): SystemdMachine {
    return this.machines.find((each) => each.name === name)!;
  }

  async problems(code: string): Promise<readonly Problem[]> {
    const { stdout } = await this.machines.find(({ isOn }) => isOn)!.run("agent", "status", "-o", "json");
    const { problems } = JSON.parse(stdout) as { problems: RootCauseProblem[] };
    return withConsequences(problems).filter((each) => each.code === code);
  }

  untilProblem(code: string, name?: string): Promise<Problem> {
    const find = async () => (await this.problems(code)).find(({ object }) => object.name === (name ?? object.name));
    return eventually(`agent status reports ${code}`, find, waitMs, 1_000);
  }

  /** Runs the first command that the problem's remedy quotes. */
  async carryOut(problem: Problem, flags = ""): Promise<void> {
    const [command] = /agent [^"]+(?=")/.exec(problemCatalog.explain(problem).remedy)!;
    await this.machines.find(({ isOn }) => isOn)!.must("sh", "-ec", `${command} ${flags}`);
  }

  async printState(): Promise<void> {
    const script =
      "agent status; agent volume list; agent get volumereplications -o yaml; agent events -n shop | tail -n 30";
    console.log((await this.machines.find(({ isOn }) => isOn)!.run("sh", "-c", script)).stdout);
    for (const machine of this.machines.filter(({ isOn }) => isOn))
      console.log(machine.name, (await machine.run("journalctl", "--unit=kubun", "--lines=30")).stdout);
  }

  async untilReplicationSays(text: string): Promise<void> {
    const says = async () => (await this.cli("get", "volumereplications")).includes(text);
    await eventually(`a replication says "${text}"`, says, waitMs);
  }
}

class Shop {
  /** The time at which each order was acknowledged, by ID. */
  readonly orders = new Map<number, number>();
  /** The most PostgreSQL servers that ran at once. */
  writersMax = 0;
  /** For each claim, the earliest time after which writes were reported as possibly lost. */
  readonly #reportedMs = new Map<string, number>();
  readonly #machines: Servers;
  #nextId = 1;

  constructor(machines: Servers) {
    this.#machines = machines;
  }

  /** Sends ten orders a second, to the nodes in turn. */
  start(): Disposable {
    const timer = setInterval(() => {
      const id = this.#nextId++;
      const { address } = this.#machines.machines[id % 3]!;
      void fetch(`http://${address}:${port}/?id=${id}`, { keepalive: false, signal: AbortSignal.timeout(3_000) })
        .then(async (response) => (await response.text()) === "ok" && this.orders.set(id, Date.now()))
        .catch(() => undefined);
      if (id % 3 === 0) this.writersMax = Math.max(this.writersMax, databaseCount());
    }, 100);
    return { [Symbol.dispose]: () => clearInterval(timer) };
  }

  exec(service: string, ...command: string[]): Promise<string> {
    return this.#machines.cli("exec", "-n", "shop", `deployment/${service}`, "--", ...command);
  }

  sql(query: string): Promise<string> {
    return this.exec("db", "psql", "-Atc", query);
  }

  async untilServing(): Promise<void> {
    const sinceMs = Date.now();
    const isServing = async () => [...this.orders.values()].at(-1)! > sinceMs;
    await eventually("an order is acknowledged", isServing, 120_000, 100).catch(async (error: unknown) => {
      for (const kind of ["volumereplications", "pods"])
        console.log(await this.#machines.cli("get", kind, "-n", "shop", "-o", "wide").catch(String));
      throw error;
    });
  }

  /** Waits until all volumes would fail over, and returns the nodes of the database. */
  untilProtected(): Promise<{ readonly primary: SystemdMachine; readonly standby: SystemdMachine }> {
    const machines = this.#machines;
    const find = async () => {
      const { items } = await machines.json<{ items: VolumeReplication[] }>("get", "volumereplications");
      if (!items.every(({ status }) => status?.failover === "Automatic")) throw new Error(JSON.stringify(items));
      const rows = await machines.json<VolumeListRow[]>("volume", "list");
      const db = rows.find(({ claim, state }) => claim === "shop/db" && state === "Present")!;
      const { items: pods } = await machines.json<{ items: Pod[] }>("get", "pods", "-n", "shop");
      if (pods.some(({ metadata }) => metadata.deletionTimestamp)) return undefined;
      return { primary: machines.named(db.node), standby: machines.named(db.replication!.standby) };
    };
    return eventually("the volumes are protected", find, waitMs, 1_000);
  }

  noteReport(claim: string, time: string): void {
    this.#reportedMs.set(claim, Math.min(Date.parse(time), this.#reportedMs.get(claim) ?? Infinity));
  }

  async noteRewinds(): Promise<void> {
    const { items } = await this.#machines.json<{ items: PersistentVolumeClaim[] }>("get", "pvc", "-n", "shop");
    for (const claim of items)
      for (const { backupTime } of rewindsOf(claim)) if (backupTime) this.noteReport(claim.metadata.name, backupTime);
  }

  /** Checks both stores, and then acknowledges their rewinds. Returns the seconds of orders that were lost. */
  async verify({ mayLose }: { readonly mayLose: boolean }): Promise<number> {
    const machines = this.#machines;
    const acknowledged = [...this.orders];
    const stores = {
      db: () => this.sql("select id from orders"),
      cache: () => this.exec("cache", "redis-cli", "smembers", "orders"),
    };
    const lostMs: number[] = [];
    for (const [name, read] of Object.entries(stores)) {
      const stored = new Set((await eventually(`${name} responds`, read, waitMs)).split("\n").map(Number));
      await this.noteRewinds();
      const reportedMs = this.#reportedMs.get(name) ?? Infinity;
      this.#reportedMs.delete(name);
      const lost = acknowledged.filter(([id]) => !stored.has(id));
      expect(lost.filter(([, atMs]) => !mayLose || atMs < reportedMs)).toEqual([]);
      for (const [id, atMs] of lost) if (this.orders.delete(id)) lostMs.push(atMs);
      await machines.cli("annotate", "pvc", name, "-n", "shop", "local.kubun.dev/rewinds-");
    }

    await this.exec("db", "pg_amcheck", "--install-missing", "--heapallindexed", "postgres");
    const last = Number(await this.sql("select max(id) from orders"));
    await eventually(
      "the worker works",
      async () => (await this.sql(`select done from orders where id = ${last}`)) === "t\n",
      waitMs,
    );
    expect(this.writersMax).toBe(1);
    expect(await machines.problems("VolumePoolNotMounted")).toEqual([]);
    for (const { state, node, directory } of await machines.json<VolumeListRow[]>("volume", "list"))
      if (["NewerFiles", "SetAside", "Unknown"].includes(state))
        await machines.cli("volume", "delete", `${node}/${directory}`, "--yes");
    return lostMs.length === 0 ? 0 : (Math.max(...lostMs) - Math.min(...lostMs)) / 1000;
  }
}

/** Counts the containers in which PostgreSQL runs. A machine that is losing its power has only stopped processes. */
function databaseCount(): number {
  const namespaceOf = ({ pid }: { readonly pid: number }): string[] => {
    try {
      const isStopped = /^State:\s+[TZ]/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
      return isStopped ? [] : [readlinkSync(`/proc/${pid}/ns/pid`)];
    } catch {
      return [];
    }
  };
  return new Set(
    processes()
      .filter(({ command }) => /^postgres[: ]/.test(command))
      .flatMap(namespaceOf),
  ).size;
}

interface FaultContext {
  readonly machines: Servers;
  readonly shop: Shop;
  readonly primary: SystemdMachine;
  readonly standby: SystemdMachine;
  /** The application's images. */
  readonly archive: string;
}

async function untilFailedOver({ shop }: FaultContext): Promise<void> {
  await eventually("the fence stops the database", async () => databaseCount() === 0, waitMs, 100);
  await shop.untilServing();
}

/** Writes a file to the database's volume, and damages it on one node. Returns a function that checks the pod's file. */
async function flipBit({ machines, shop }: FaultContext, machine: SystemdMachine): Promise<() => Promise<void>> {
  const marker = `marker-${crypto.randomUUID()}`;
  const path = "/var/lib/postgresql/data/marker";
  await shop.exec("db", "sh", "-ec", `(echo ${marker}; head -c 1M /dev/zero) > ${path}; sync ${path}`);
  await untilCopied(machines.cli);
  const find = `tr '\\0' '\\n' < ${pool}.img | LC_ALL=C grep -abo ${marker} | cut -d: -f1`;
  const flip = `printf M | dd of=${pool}.img bs=1 seek=$at conv=notrunc,fsync`;
  await machine.must("sh", "-ec", `sync -f ${pool}; for at in $(${find}); do ${flip}; done`);
  // On a busy machine, the scrub outlasts the command. The caller waits for its result.
  expect((await machine.run("agent", "check")).stdout).toMatch(/marker|the scrub continues/);
  return async () => {
    const read = () => shop.exec("db", "sh", "-ec", `cksum ${path} >/dev/null; head -n 1 ${path}`);
    expect(await eventually("the pod reads the file", read, waitMs)).toBe(`${marker}\n`);
  };
}

/** Chooses the newer files of the database, and of the cache if that has a conflict too. */
async function resolveConflicts({ machines, shop }: FaultContext): Promise<void> {
  await machines.untilProblem("VolumeConflict", "db");
  const resolve = async () => {
    const conflicts = await machines.problems("VolumeConflict");
    for (const conflict of conflicts) {
      shop.noteReport(conflict.object.name, String(conflict.parameters!["time"]));
      await machines.carryOut(conflict, "--yes");
    }
    const { items } = await machines.json<{ items: VolumeReplication[] }>("get", "volumereplications");
    return conflicts.length === 0 && items.every(({ status }) => status?.failover === "Automatic");
  };
  await eventually("no conflict is left", resolve, waitMs, 1_000);
}

const faults: Readonly<Record<string, { readonly mayLose: boolean; run(context: FaultContext): Promise<unknown> }>> = {
  "power cut": {
    mayLose: true,
    async run(context) {
      await context.primary.cutPower();
      await untilFailedOver(context);
      await context.primary.boot();
    },
  },
  "flipped bit on the standby": {
    mayLose: true,
    async run(context) {
      const { machines, primary, standby } = context;
      const check = await flipBit(context, standby);
      const isMended = async () => (await standby.run("sh", "-c", `cksum ${pool}/received/*/*/*/marker`)).code === 0;
      await eventually("the copy is sent again", isMended, waitMs, 1_000);
      await untilCopied(machines.cli);
      await context.shop.untilProtected();
      await primary.cutPower();
      await untilFailedOver(context);
      await check();
      await primary.boot();
    },
  },
  "flipped bit on the primary": {
    mayLose: true,
    async run(context) {
      const { machines, primary } = context;
      const check = await flipBit(context, primary);
      await machines.carryOut(await machines.untilProblem("VolumeDamagedWithCopy", "db"), "--yes");
      await check();
    },
  },
  "disk back in time": {
    mayLose: true,
    async run(context) {
      const { machines, primary } = context;
      const copy = `cp --sparse=always ${pool}.img ${pool}.old`;
      await primary.must("sh", "-ec", `fsfreeze -f ${pool}; ${copy}; fsfreeze -u ${pool}`);
      await context.shop.untilServing();
      await untilCopied(machines.cli);
      // The mounted pool keeps the file that loses its name.
      await primary.must("mv", `${pool}.old`, `${pool}.img`);
      await primary.reboot();
      await resolveConflicts(context);
    },
  },
  "read-only pool": {
    mayLose: true,
    async run({ machines, shop, primary }) {
      await primary.must("chattr", "+i", `${pool}.img`);
      await machines.untilProblem("VolumePoolReadOnly", primary.name);
      await primary.must("chattr", "-i", `${pool}.img`);
      await shop.untilServing();
      const isMended = async () => (await machines.problems("VolumePoolReadOnly")).length === 0;
      await eventually("the pool is writable again", isMended, waitMs, 1_000);
    },
  },
  "runaway writer": {
    mayLose: false,
    async run({ machines, shop, primary }) {
      const others = machines.machines.filter((each) => each !== primary).map(({ name }) => name);
      const imageMegabytes = async () => Number.parseInt(await primary.must("du", "-m", `${pool}.img`), 10);
      const megabytes = await imageMegabytes();
      await machines.cli("create", "namespace", "logs");
      for (const name of others) await machines.cli("cordon", name);
      const fill = ["sh", "-c", "test -e /data/log || dd if=/dev/zero of=/data/log bs=1M count=20000; sleep 1000000"];
      const flags = ["--image", busyboxImage, "--volume", "/data:10Mi:replicated", "--no-wait"];
      await machines.cli("deploy", "fill", "-n", "logs", ...flags, "--", ...fill);
      const problem = await machines.untilProblem("VolumeOverClaim", primary.name);
      expect(problem.detail).toContain("logs/");
      for (const name of others) await machines.cli("uncordon", name);
      await shop.untilServing();
      await machines.cli("delete", "namespace", "logs");
      await machines.cli("erase", "namespace", "logs", "--yes");
      expect(await machines.cli("logs", "-n", "shop", "deployment/db")).not.toContain("No space left");
      await eventually(
        "the pool returns the space",
        async () => (await imageMegabytes()) < megabytes + 1024,
        waitMs,
        1_000,
      );
    },
  },
  "cluster restore": {
    mayLose: true,
    async run(context) {
      const { machines, primary } = context;
      const [first, ...others] = machines.machines as [SystemdMachine, ...SystemdMachine[]];
      const [snapshot, keys, token] = ["db", "keys", "token"].map((each) =>
        join(machines.directory, `${crypto.randomUUID()}.${each}`),
      ) as [string, string, string];
      await first.must("agent", "snapshot", "save", snapshot);
      await first.must("agent", "encryption", "export", keys);
      await primary.cutPower();
      await untilFailedOver(context);
      await primary.boot();
      await context.shop.untilProtected();
      // The restore takes the failover's report back too.
      await context.shop.noteRewinds();

      for (const machine of machines.machines)
        await machine.must("sh", "-ec", "systemctl stop kubun; agent reset --yes");
      await first.must("agent", "snapshot", "restore", snapshot, "--missing-nodes", "keep");
      await first.must("agent", "install", "--no-check");
      await first.must("agent", "encryption", "import", keys);
      for (const machine of others) {
        writeFileSync(token, await first.must("agent", "token", "create"));
        await machine.must("agent", "install", "--no-check", "--join", first.address, "--token-file", token);
      }
      for (const machine of machines.machines) await machine.must("agent", "image", "load", context.archive);
      await machines.importBusybox();
      await resolveConflicts(context);
    },
  },
  partition: {
    mayLose: true,
    async run(context) {
      context.primary.setConnected(false);
      await untilFailedOver(context);
      context.primary.setConnected(true);
    },
  },
  "lost standby": {
    // The standby of the database may be the primary of the cache.
    mayLose: true,
    async run({ standby, shop }) {
      await standby.cutPower();
      await shop.untilServing();
      await standby.boot();
    },
  },
  "full pool": {
    mayLose: false,
    async run({ standby, machines }) {
      const sh = (script: string) => standby.must("sh", "-ec", script);
      const free = (path: string, keptMb: number) => `$(($(df -m --output=avail ${path} | tail -n 1) - ${keptMb}))M`;
      // The disk keeps enough for the kubelet's eviction threshold, but too little for the pool to grow.
      await sh(
        `fallocate -l ${free(`${pool}.img`, 1_500)} ${pool}.filler; fallocate -l ${free(pool, 300)} ${pool}/filler`,
      );
      const isReported = async () =>
        (await standby.run("agent", "status", "-o", "json")).stdout.includes("VolumePoolFull");
      await eventually("agent status reports the full pool", isReported, waitMs);
      await machines.untilReplicationSays("the pool of replicated volumes");
      await sh(`rm ${pool}.filler ${pool}/filler; btrfs filesystem sync ${pool}`);
    },
  },
  "both nodes during a transfer": {
    mayLose: true,
    async run({ primary, standby, shop }) {
      await shop.sql("drop table if exists bulk; create table bulk as select generate_series(1, 1000000)");
      const isReceiving = async () => processes().some(({ command }) => / receive .*shop\./.test(command));
      await eventually("a transfer runs", isReceiving, waitMs, 10);
      await standby.cutPower();
      await primary.cutPower();
      await Promise.all([primary.boot(), standby.boot()]);
    },
  },
  "stopped service": {
    mayLose: false,
    async run({ primary, standby }) {
      await primary.must("systemctl", "stop", "kubun");
      const isWaiting = async () => (await standby.must("agent", "get", "volumereplications")).includes("on purpose");
      await eventually("the volume stays in place", isWaiting, waitMs);
      await primary.must("systemctl", "start", "kubun");
    },
  },
  reboot: {
    mayLose: false,
    async run({ primary, machines }) {
      await primary.shutDown("reboot");
      await machines.untilReplicationSays("stopped on purpose");
      await primary.boot();
    },
  },
  upgrade: {
    mayLose: false,
    async run({ machines }) {
      const next = join(machines.directory, "next");
      copyFileSync(agentPath, next);
      appendFileSync(next, crypto.randomUUID());
      await eventually("the cluster is ready", () => machines.cli("upgrade", next, "--dry-run"), waitMs, 1_000);
      await machines.cli("upgrade", next, "--yes", "--min-healthy-time=0s");
      for (const machine of machines.machines) await machine.must("cmp", next, "/usr/local/bin/agent");
    },
  },
  drain: {
    mayLose: false,
    async run({ primary, machines }) {
      await machines.cli("drain", primary.name, "--ignore-daemonsets");
      await machines.cli("uncordon", primary.name);
    },
  },
};

describe.skipIf(cannotRun(skipReason, noSystemd, noBtrfs, noTool("applications")))(
  "an application with replicated volumes",
  () => {
    test(
      `${faultCount} faults with seed ${firstSeed} lose only rows after the reported time`,
      async () => {
        const random = new SeededRandom(firstSeed);
        await using machines = new Servers(3, { isUpgradable: true });
        const archive = await writeImages(machines.directory);
        for (const machine of machines.machines) await machines.install(machine);
        for (const machine of machines.machines) await machine.must("agent", "image", "load", archive);
        mkdirSync(join(machines.directory, "shop"));
        const path = join(machines.directory, "shop/compose.yaml");
        writeFileSync(path, JSON.stringify(composeFile));
        await machines.cli("compose", "-f", path, "up", "--wait");
        const shop = new Shop(machines);
        await eventually(
          "the table exists",
          () => shop.sql("create table orders (id int primary key, done bool default false)"),
          waitMs,
        );
        await shop.untilProtected();
        await untilCopied(machines.cli);
        using _ = shop.start();
        await shop.untilServing();

        const names = Object.keys(faults);
        for (let index = 0; index < faultCount; index++) {
          // Each kind occurs once, and then power cuts are the most likely.
          const name = names[index] ?? random.pick([...names, "power cut", "power cut", "partition"]);
          // After both nodes have restarted, the status can predate the next cycle.
          await untilCopied(machines.cli);
          const nodes = await shop.untilProtected();
          await Bun.sleep(random.between(0, 10_000));
          const startMs = Date.now();
          // If cleaning up fails too, the test runner shows neither error.
          await faults[name]!.run({ machines, shop, archive, ...nodes }).catch(async (error: unknown) => {
            console.error(name, error);
            await machines.printState();
            throw error;
          });
          await shop.untilProtected();
          await shop.untilServing();
          const times = [startMs, ...[...shop.orders.values()].filter((ms) => ms > startMs)];
          const outage = Math.max(...times.slice(1).map((ms, each) => ms - times[each]!)) / 1000;
          const loss = await shop.verify(faults[name]!);
          console.log(
            `${index + 1}. ${name} (${nodes.primary.name}): outage ${outage.toFixed(1)} s, loss ${loss.toFixed(1)} s`,
          );
        }
      },
      240 * 60_000,
    );
  },
);
