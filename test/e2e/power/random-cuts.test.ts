/**
 * Cuts the power of one or both machines at random moments, under API writes, image imports, synced writes to a volume,
 * volume moves and backups. Nothing that was acknowledged may be lost. The seed fixes the moments and the victims.
 */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import type { Secret } from "#api/types/core.v1.ts";
import { callAdminSocket } from "#app/index.ts";
import type { Backup } from "#features/backup/api/index.ts";
import type { Agent } from "#lab/chaos/index.ts";
import { SeededRandom } from "#lab/sim/index.ts";
import { eventually } from "../../support/eventually.ts";
import { isLongRun } from "../../support/long-run.ts";
import { firstSeed } from "../../support/seed.ts";
import { cannotRun } from "../../support/skip.ts";
import { hasRow, Machines, skipReason, waitMs } from "./machines.ts";

const cuts = isLongRun ? 40 : 3;
/** A cut follows a random number of acknowledgements and a random delay, so a slow machine also gets work done between cuts. */
const between = { acknowledgementsMax: 40, delayMsMax: 1_000 };
const backupEveryCuts = 3;
const secretsPath = "/api/v1/namespaces/default/secrets";
const backupsPath = "/apis/kubun.dev/v1alpha1/backups";
/** The imports reuse this many names on each machine, so that most of them replace an earlier version. */
const imageNames = 3;

/** Keeps the machines busy, and remembers what they have acknowledged. */
class Traffic {
  readonly counts = { secrets: 0, images: 0, rows: 0, moves: 0, backups: 0 };
  readonly #machines: Machines;
  readonly #secrets: string[] = [];
  readonly #rows: string[] = [];
  readonly #backups = new Set<string>();
  /** After an import with no response, the name may refer to the acknowledged image or a later one. */
  readonly #images = new Map<string, { readonly agent: Agent; readonly id: string; isUncertain: boolean }>();
  #sequence = 0;

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  /** Repeats each kind of work until `signal` aborts. Work that fails was not acknowledged. */
  async run(signal: AbortSignal, { hasMoves }: { readonly hasMoves: boolean }): Promise<void> {
    const repeat = async (pauseMs: number, work: () => Promise<void>): Promise<void> => {
      while (!signal.aborted) {
        await work().catch(() => undefined);
        if (!signal.aborted) await Bun.sleep(pauseMs);
      }
    };
    await Promise.all([
      repeat(150, () => this.writeSecret()),
      ...this.#machines.agents.map((agent) => repeat(1_500, () => this.importImage(agent))),
      repeat(1_000, () => this.writeRow()),
      ...(hasMoves ? [repeat(2_000, () => this.move())] : []),
      repeat(2_000, () => this.backUp()),
    ]);
  }

  async writeSecret(): Promise<void> {
    const name = `s${this.#sequence++}`;
    await this.#machines.api("POST", secretsPath, { metadata: { name }, data: { name: btoa(name) } });
    this.counts.secrets = this.#secrets.push(name);
  }

  async importImage(agent: Agent): Promise<void> {
    const version = this.#sequence++;
    const reference = `kubun.local/${agent.name}:${version % imageNames}`;
    const path = await this.#machines.archive(`v${version}`);
    const before = this.#images.get(reference);
    if (before) before.isUncertain = true;
    const { result: id, warnings } = await callAdminSocket({ dataDirectory: agent.dataDirectory }, "importImage", {
      path,
      reference,
    });
    // A warning means that the cluster did not record the name.
    if (warnings.length > 0) return;
    this.#images.set(reference, { agent, id, isUncertain: false });
    this.counts.images++;
  }

  async writeRow(): Promise<void> {
    const name = `r${this.#sequence++}`;
    await this.#machines.writeRow(name);
    this.counts.rows = this.#rows.push(name);
  }

  /** The cluster resumes an interrupted move, and rejects other moves until it finishes. */
  async move(): Promise<void> {
    await this.#machines.m1.run(["volume", "move", "data"]);
    this.counts.moves++;
  }

  /** Starts a backup unless one runs. A backup counts as acknowledged when its status says that it is complete. */
  async backUp(): Promise<void> {
    const { items } = await this.#machines.api<{ items: Backup[] }>("GET", backupsPath);
    for (const { metadata, status } of items) if (status?.phase === "Completed") this.#backups.add(metadata.name);
    this.counts.backups = this.#backups.size;
    if (items.every(({ status }) => status?.completionTime !== undefined))
      await this.#machines.m1.run(["backup", "create"]);
  }

  /** The traffic must be running. */
  async untilBackupCompletes(): Promise<void> {
    const { backups } = this.counts;
    try {
      await eventually("a backup is complete", async () => this.counts.backups > backups, waitMs, 5);
    } catch (error) {
      const { items } = await this.#machines.api<{ items: Backup[] }>("GET", backupsPath);
      for (const { metadata, status } of items.slice(-3))
        console.log(metadata.name, status?.phase, status?.errors ?? status?.message);
      throw error;
    }
  }

  /** The agents must be running, and the traffic must be stopped. */
  async check(): Promise<void> {
    const machines = this.#machines;
    const list = <T>(path: string) => eventually(path, () => machines.api<{ items: T[] }>("GET", path), waitMs);
    const secrets = new Set((await list<Secret>(secretsPath)).items.map(({ data }) => atob(data?.["name"] ?? "")));
    expect(this.#secrets.filter((name) => !secrets.has(name))).toEqual([]);
    const completed = (await list<Backup>(backupsPath)).items.filter(({ status }) => status?.phase === "Completed");
    expect([...this.#backups].filter((name) => !completed.some(({ metadata }) => metadata.name === name))).toEqual([]);
    for (const agent of machines.agents) await this.#checkImages(agent);
    // A move may remove the directory while it is read, so the check is repeated. A lost row never comes back.
    const hasAllRows = async () => {
      const { path } = await machines.volume();
      expect(this.#rows.filter((name) => !hasRow(path, name))).toEqual([]);
      return true;
    };
    await eventually("the volume has all rows", hasAllRows, 60_000);
  }

  async #checkImages(agent: Agent): Promise<void> {
    const present = await eventually("the images are listed", () => this.#machines.imagesOn(agent), waitMs);
    const lost = [...this.#images].filter(
      ([name, image]) =>
        image.agent === agent && (image.isUncertain ? !present.has(name) : present.get(name) !== image.id),
    );
    expect(lost.map(([name]) => name)).toEqual([]);
  }

  get total(): number {
    return Object.values(this.counts).reduce((sum, count) => sum + count);
  }

  get backups(): readonly string[] {
    return [...this.#backups];
  }
}

describe.skipIf(cannotRun(skipReason))("power cuts at random moments", () => {
  test(
    `${cuts} cuts with seed ${firstSeed} lose nothing that was acknowledged`,
    async () => {
      const random = new SeededRandom(firstSeed);
      await using machines = new Machines();
      const { m1, m2, agents } = machines;
      const traffic = new Traffic(machines);
      await m1.start();
      await machines.joinSecond();
      await machines.deployDatabase();
      // Each kind of work is acknowledged once before the first cut, so that even a short run checks all of them.
      await eventually("the pod writes", () => traffic.writeRow().then(() => true), waitMs);
      await Promise.all([traffic.writeSecret(), ...agents.map((agent) => traffic.importImage(agent)), traffic.move()]);
      const password = join(machines.directory, "password");
      await Bun.write(password, "a password of the test");
      await m1.run(["backup", "create", "--to", "nodes", "--password-file", password]);

      for (let cut = 1; cut <= cuts; cut++) {
        const victims = random.pick([agents, agents, [m1], [m2]]);
        const stop = new AbortController();
        // Most backups are interrupted, or miss the volume because it moves. So some cuts wait for a complete one.
        const awaitsBackup = cut % backupEveryCuts === 0;
        const ended = traffic.run(stop.signal, { hasMoves: !awaitsBackup });
        if (awaitsBackup) await traffic.untilBackupCompletes();
        const wanted = traffic.total + (awaitsBackup ? 0 : 1 + random.integer(between.acknowledgementsMax));
        await eventually("work is acknowledged", async () => traffic.total >= wanted, waitMs, 5);
        await Bun.sleep(random.between(0, between.delayMsMax));
        stop.abort();
        await machines.cut(victims);
        await machines.boot(victims);
        await ended;
        await traffic.check();
        console.log(`cut ${cut} of ${victims.map(({ name }) => name).join("+")}: ${JSON.stringify(traffic.counts)}`);
      }

      await eventually("the pod writes again", () => traffic.writeRow().then(() => true), waitMs);
      await traffic.check();
      for (const agent of agents) await machines.local(agent, "check", "--images");
      await traffic.backUp();
      // This reads all data of the repositories. The oldest backup has seen every cut.
      for (const name of new Set([traffic.backups[0]!, traffic.backups.at(-1)!]))
        await m1.run(["backup", "verify", name]);
      expect(Math.min(...Object.values(traffic.counts))).toBeGreaterThan(0);
    },
    3 * waitMs + cuts * 120_000,
  );
});
