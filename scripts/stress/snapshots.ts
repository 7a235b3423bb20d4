/**
 * Checks that snapshots and backups of busy databases are consistent. Runs PostgreSQL under pgbench with a checkpoint
 * every second, and SQLite in WAL mode. Alternates between snapshots and backups, starts the database from each copy,
 * and fails if any copy is corrupt.
 *
 * ```
 * bun scripts/stress/snapshots.ts [--rounds 100] [-o json]
 * ```
 *
 * Needs root and the Debian packages postgresql and restic. The pods run the host's binaries. Uses the file system of
 * the temporary directory.
 */
import { Database } from "bun:sqlite";
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { errorMessage } from "#lib/base/index.ts";
import { temporaryDirectory } from "#lib/base/io.ts";
import { mustRun } from "#scripts/run.ts";
import { ensureTool } from "#scripts/tools.ts";
import { busyboxImage, importBusybox } from "#test/e2e/images.ts";
import { Cluster } from "#test/support/cluster.ts";
import { eventually } from "#test/support/eventually.ts";
import { reexecInNetworkNamespace, printResults } from "../../bench/support/agent.ts";
import { numberFlag } from "../../bench/support/flags.ts";
import {
  agentRunnerOf,
  readFreezeDurationsMs,
  statefulSetWith,
  takeSnapshot,
  waitForVolumePath,
} from "../../bench/support/volumes.ts";

const versions = existsSync("/usr/lib/postgresql") ? readdirSync("/usr/lib/postgresql") : [];
if (versions.length === 0) throw new Error("PostgreSQL is missing; run: apt-get install postgresql");
await ensureTool("busybox");
await reexecInNetworkNamespace();

const rounds = numberFlag("--rounds", 100);
const binaries = `/usr/lib/postgresql/${versions.toSorted().at(-1)}/bin`;
const nobody = 65534;
const scale = 3;

const postgresScript = `set -e; export PATH=${binaries}:$PATH PGHOST=/tmp PGDATABASE=postgres
initdb -D /data/postgres --no-sync --data-checksums -U nobody >/dev/null
pg_ctl -D /data/postgres -o "-k /tmp -c listen_addresses= -c shared_buffers=16MB -c max_wal_size=64MB -c log_checkpoints=off" start
pgbench -i -q -s ${scale}
psql -c "CREATE EXTENSION amcheck"
pgbench -c 2 -R 300 -T 100000 &
(while :; do echo "CHECKPOINT; SELECT pg_sleep(1);"; done | psql >/dev/null) &
touch /data/ready; wait`;

/**
 * Each transaction transfers an amount between two accounts, so the total stays 0. SQLite memory-maps its WAL index.
 */
const sqliteScript = `
const db = new (require("bun:sqlite").Database)("/data/bank.db");
db.run("PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 100; PRAGMA mmap_size = 100000000");
db.run("CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER, note BLOB); CREATE INDEX balances ON accounts (balance)");
db.run("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 50000) INSERT INTO accounts SELECT i, 0, randomblob(200) FROM n");
const add = db.query("UPDATE accounts SET balance = balance + ?, note = randomblob(200) WHERE id = ?");
const account = () => 1 + Math.floor(Math.random() * 50000);
const transfer = db.transaction((amount) => { add.run(amount, account()); add.run(-amount, account()); });
await Bun.write("/data/ready", "");
for (;; await Bun.sleep(5)) transfer(account());`;

const hostDirectories = ["/usr", "/lib", "/lib64", dirname(process.execPath)].filter((path) => existsSync(path));
const hostVolumes = hostDirectories.map((path, index) => ({ name: `host-${index}`, hostPath: { path } }));
const workloadOf = (name: string, command: string[]) => {
  const volumeMounts = hostDirectories.map((mountPath, index) => ({
    name: `host-${index}`,
    mountPath,
    readOnly: true,
  }));
  return statefulSetWith(
    name,
    { image: busyboxImage, command, volumeMounts, securityContext: { runAsUser: nobody } },
    hostVolumes,
  );
};

using backups = temporaryDirectory("kubun-backups-");
await using cluster = new Cluster(["--node-name", "m1", "--log-level", "warn"]);
const agent = agentRunnerOf(cluster);
await cluster.start();
await importBusybox(cluster);

const commands: Record<string, string[]> = {
  postgres: ["sh", "-c", postgresScript],
  sqlite: [process.execPath, "-e", sqliteScript],
};
const checks = { postgres: checkPostgres, sqlite: checkSqlite };
const results = { rounds, damaged: 0, withoutNewWrites: 0 };
for (const [name, check] of Object.entries(checks)) {
  const claim = `data-${name}-0`;
  await agent(["apply", "-f", "-"], workloadOf(name, commands[name]!));
  const path = await waitForVolumePath([cluster], claim);
  await eventually(`${name} has its data`, async () => existsSync(join(path, "ready")), 300_000, 200);
  for (let round = 0, last = -1; round < rounds; round++) {
    using restored = await (round % 2 === 0 ? fromSnapshot(claim) : fromBackup(claim));
    try {
      const progress = await check(restored.path);
      if (progress === last) results.withoutNewWrites += 1;
      last = progress;
    } catch (error) {
      console.error(`Copy ${round} of ${name} is damaged: ${errorMessage(error)}`);
      results.damaged += 1;
    }
  }
  await agent(["delete", "statefulset", name]);
  await agent(["delete", "pvc", claim]);
}
printResults({ ...results, freezeMaxMs: Math.max(...(await readFreezeDurationsMs(cluster))) });
// A run in which the databases did not write proves nothing.
if (results.damaged > 0 || results.withoutNewWrites > rounds / 10) process.exitCode = 1;

async function fromSnapshot(claim: string) {
  await takeSnapshot(cluster, claim, "checked");
  const snapshots = join(cluster.dataDirectory, "kubelet/snapshots");
  const restored = takeAway(
    join(
      snapshots,
      readdirSync(snapshots).find((name) => !name.startsWith("."))!,
    ),
  );
  await agent(["delete", "volumesnapshot", "checked"]);
  return restored;
}

async function fromBackup(claim: string) {
  await agent(["backup", "create", "--to", backups.path]);
  await agent(["backup", "restore", "--claim", claim, "--as", "checked"]);
  const restored = takeAway(await waitForVolumePath([cluster], "checked"));
  const volumeName = JSON.parse(await agent(["get", "pvc", "checked", "-o", "json"])).spec.volumeName;
  await agent(["delete", "pvc", "checked"]);
  await agent(["wait", "--for=delete", `pv/${volumeName}`]);
  return restored;
}

/** Moves a directory to a location that the database user can access. */
function takeAway(directory: string) {
  const path = mkdtempSync(join(tmpdir(), "kubun-restored-"));
  renameSync(directory, path);
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}

/** Returns the number of transactions. Rejects if the database is corrupt. */
async function checkPostgres(directory: string): Promise<number> {
  const asNobody = ["setpriv", `--reuid=${nobody}`, `--regid=${nobody}`, "--clear-groups"];
  const env = { PGHOST: directory, PGDATABASE: "postgres", PGUSER: "nobody" };
  const run = (binary: string, ...words: string[]) =>
    mustRun([...asNobody, join(binaries, binary), ...words], { cwd: directory, env });
  const data = join(directory, "postgres");
  rmSync(join(data, "postmaster.pid"));
  await run(
    "pg_ctl",
    "-D",
    data,
    "-l",
    join(directory, "log"),
    "-o",
    `-k ${directory} -c listen_addresses= -c fsync=off`,
    "start",
  );
  try {
    await run("pg_amcheck", "--heapallindexed", "--schema=public");
    const sums = [
      "abalance FROM pgbench_accounts",
      "tbalance FROM pgbench_tellers",
      "bbalance FROM pgbench_branches",
      "delta FROM pgbench_history",
    ];
    const queries = [
      ...sums.map((each) => `SELECT coalesce(sum(${each.replace(" FROM", "), 0) FROM")}`),
      ...["accounts", "history"].map((table) => `SELECT count(*) FROM pgbench_${table}`),
    ];
    const values = (await run("psql", "-At", ...queries.flatMap((query) => ["-c", query])))
      .trim()
      .split("\n")
      .map(Number);
    const [accounts, transactions] = values.slice(sums.length);
    if (new Set(values.slice(0, sums.length)).size !== 1 || accounts !== scale * 100_000)
      throw new Error(`sums and counts: ${values.join()}`);
    return transactions!;
  } finally {
    await run("pg_ctl", "-D", data, "-m", "immediate", "stop");
  }
}

/** Returns a number that changes with each transaction. Rejects if the database is corrupt. */
async function checkSqlite(directory: string): Promise<number> {
  using database = new Database(join(directory, "bank.db"));
  const verdict = database.query("PRAGMA integrity_check").values().join();
  const [sum, count, moved] = database
    .query("SELECT sum(balance), count(*), sum(abs(balance)) FROM accounts")
    .values()[0]!;
  if (verdict !== "ok" || sum !== 0 || count !== 50_000)
    throw new Error(`${verdict}; the sum is ${sum} of ${count} rows`);
  return Number(moved);
}
