import type { ComponentProblem } from "#api/problems/index.ts";
import { errorMessage, raceTimeout, sleep, type World } from "#lib/base/index.ts";
import { RequestError } from "#node/kubelet/public.ts";
import { selectsObject } from "../../api/index.ts";
import { hourMs, type MeasurementQuery, type MeasurementRow, resolutions } from "../../api/measurement.ts";
import { DamagedHistoryError, type MetricsDatabase } from "./database.ts";
import { limitCardinality, RowBuilder } from "./rows.ts";

/** How long rows wait in memory while the disk fails. */
const pendingMsMax = hourMs;
const syncWaitMsMax = 5_000;
const lossReportedMs = hourMs;
const measurementsPerQueryMax = 30_000;
/** A query yields to the kubelet after reading this many intervals. */
const intervalsPerTurn = 64;

/** A node's metrics history: the file, and the rows that wait for the next batch. */
export class MetricsStore {
  readonly #world: World;
  readonly #database: MetricsDatabase;
  #pending: MeasurementRow[] = [];
  #isSyncing = false;
  #writeFailure: string | undefined;
  #loss: { readonly atMs: number; readonly detail: string } | undefined;

  constructor(world: World, database: MetricsDatabase) {
    this.#world = world;
    this.#database = database;
  }

  get problems(): readonly ComponentProblem[] {
    if (this.#writeFailure !== undefined) return [{ code: "MetricsNotRecorded", detail: this.#writeFailure }];
    const { atMs = -Infinity, detail } = this.#loss ?? {};
    return this.#world.clock.monotonicMs() - atMs < lossReportedMs ? [{ code: "MetricsHistoryLost", detail }] : [];
  }

  get isFailing(): boolean {
    return this.#writeFailure !== undefined;
  }

  add(rows: readonly MeasurementRow[]): void {
    this.#pending.push(...rows.map(limitCardinality));
  }

  /** Writes the pending rows, and deletes the history of all other namespaces. Never rejects. */
  async flush(namespaceUids: ReadonlySet<string> | undefined): Promise<void> {
    if (this.#pending.length === 0) return;
    try {
      // SQLite writes on the kubelet's thread, so it must stay away from a disk that hangs.
      if (this.#isSyncing) throw new Error("the disk does not respond");
      this.#replacingDamagedFile(() => this.#database.append(this.#pending, namespaceUids));
      this.#pending = [];
      this.#isSyncing = true;
      const result = this.#database.sync().finally(() => (this.#isSyncing = false));
      await raceTimeout(this.#world.clock, syncWaitMsMax, { result, late: undefined });
      this.#writeFailure = undefined;
    } catch (error) {
      this.#writeFailure = `failed to write ${this.#database.path}: ${errorMessage(error)}`;
      const nowMs = this.#world.clock.now();
      this.#pending = this.#pending.filter(({ startMs }) => Math.abs(nowMs - startMs) < pendingMsMax);
    }
  }

  /** Rejects if the file cannot be read, or if the result is too large. */
  async query(query: MeasurementQuery): Promise<readonly MeasurementRow[]> {
    const { stepMs } = query.stepMs % resolutions.coarse.stepMs === 0 ? resolutions.coarse : resolutions.fine;
    const result = new RowBuilder(query.stepMs);
    for (let sinceMs = query.sinceMs; sinceMs < query.untilMs; sinceMs += intervalsPerTurn * stepMs) {
      if (sinceMs > query.sinceMs) await sleep(this.#world.clock, 0);
      const untilMs = Math.min(query.untilMs, sinceMs + intervalsPerTurn * stepMs);
      const stored = this.#replacingDamagedFile(() => this.#database.read({ ...query, stepMs, sinceMs, untilMs }));
      const pending = this.#pending.filter(
        ({ startMs, namespaceUid }) =>
          sinceMs <= startMs && startMs < untilMs && namespaceUid === (query.namespaceUid ?? namespaceUid),
      );
      for (const row of [...stored, ...pending]) result.add(row, (object) => selectsObject(query, object));
      if (result.measurementCount > measurementsPerQueryMax)
        throw new RequestError(400, "the result is too large; select fewer objects or a shorter range");
    }
    return result.rows;
  }

  /** Adds an empty row for each interval that the node has measured, which distinguishes an idle route from a gap. */
  async queryWithCoverage(query: MeasurementQuery): Promise<readonly MeasurementRow[]> {
    const own = await this.query({ ...query, namespaceUid: "", objects: ["Node"] });
    return [...(await this.query(query)), ...own.map((row) => ({ ...row, objects: {} }))];
  }

  close(): void {
    // Closing would wait for the disk too. The next start recovers the write-ahead log.
    if (!this.#isSyncing) this.#database.close();
  }

  #replacingDamagedFile<T>(work: () => T): T {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof DamagedHistoryError)) throw error;
      this.#loss = { atMs: this.#world.clock.monotonicMs(), detail: `${this.#database.path}: ${error.message}` };
      return work();
    }
  }
}
