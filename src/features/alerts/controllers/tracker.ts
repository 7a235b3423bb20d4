/**
 * Tracks which problems have started and been resolved for one receiver. Times are monotonic milliseconds.
 *
 * ```
 * absent ──seen──▶ pending ──lasts for beginMs, and is sent──▶ sent ──absent for endMs, and is sent──▶ absent
 * ```
 *
 * A problem that returns soon after being resolved must stay absent much longer the next time, so flapping produces one
 * alert.
 */
import { isFlapping } from "#features/monitoring/api/flapping.ts";
import type { SentAlert } from "../api/alert-receiver.ts";

export interface Alert extends SentAlert {
  /** The cause and the remedy. Absent once the problem is gone. */
  readonly description?: string;
}

export interface AlertChanges {
  /** Includes sent alerts that have become worse. `replaced` holds their earlier versions. */
  readonly begun: readonly Alert[];
  readonly replaced: readonly Alert[];
  readonly ended: readonly Alert[];
  /** All alerts that are open at the receiver after these changes. */
  readonly firing: readonly Alert[];
}

const beginMs = 20_000;
const endMs = 30_000;
/** After a restart, nodes need time to report their problems again. */
const firstEndMs = 60_000;
const flappingEndMs = 15 * 60_000;
/** Namespaced problems have a separate limit, so that a tenant cannot crowd out cluster problems. */
const alertsPerScopeMax = 50;
/** An alert with this many consequences gets no further updates. */
const consequencesMax = 40;
const overflowCode = "TooManyProblems";

export class AlertTracker {
  readonly #startMs: number;
  #sent: ReadonlyMap<string, SentAlert>;
  #present: ReadonlyMap<string, Alert> = new Map();
  readonly #seen = new Map<string, { readonly firstMs: number; readonly lastMs: number }>();
  /** When each alert was last resolved. Kept only while its return flaps, or would. */
  readonly #endedMs = new Map<string, number>();
  /** The last time that part of the cluster state could not be read. */
  #unknownMs = -Infinity;

  constructor(sent: readonly SentAlert[], nowMs: number) {
    this.#startMs = nowMs;
    this.#sent = byId(sent);
  }

  get sent(): readonly SentAlert[] {
    return [...this.#sent.values()];
  }

  /** `alerts` must be sorted with the most severe first. */
  observe(alerts: readonly Alert[], { isComplete, nowMs }: { isComplete: boolean; nowMs: number }): void {
    this.#present = byId([...Map.groupBy(alerts, scopeOf).values()].flatMap((each) => this.#bounded(each)));
    if (!isComplete) this.#unknownMs = nowMs;
    for (const id of this.#present.keys())
      this.#seen.set(id, { firstMs: this.#seen.get(id)?.firstMs ?? nowMs, lastMs: nowMs });
    for (const [id, { lastMs }] of this.#seen)
      if (!this.#sent.has(id) && nowMs - lastMs >= endMs) this.#seen.delete(id);
    for (const [id, atMs] of this.#endedMs)
      if (!this.#sent.has(id) && !isFlapping([{ endMs: atMs }], nowMs, 1)) this.#endedMs.delete(id);
  }

  changes(nowMs: number): AlertChanges {
    const begun = [...this.#present.values()].flatMap((alert): Alert[] => {
      const sent = this.#sent.get(alert.id);
      // Sent consequences accumulate, so one that comes and goes causes a single update.
      const known = sent?.consequences ?? [];
      const consequences = [...new Set([...known, ...(alert.consequences ?? [])])].slice(0, consequencesMax);
      const severity = sent?.severity === "critical" ? sent.severity : alert.severity;
      const isDue = sent
        ? severity !== sent.severity || consequences.length > known.length
        : nowMs - this.#seen.get(alert.id)!.firstMs >= beginMs;
      return isDue ? [{ ...alert, severity, consequences }] : [];
    });
    const replaced = begun.flatMap(({ id }) => this.#sent.get(id) ?? []);
    const ended = this.sent.filter(({ id }) => this.#hasEnded(id, nowMs));
    const staying = this.sent
      .filter((each) => !ended.includes(each) && !replaced.includes(each))
      .map((each) => ({ ...this.#present.get(each.id), ...each }));
    return { begun, replaced, ended, firing: [...begun, ...staying] };
  }

  /** Records that the receiver has accepted the changes. */
  commit({ ended, firing }: AlertChanges, nowMs: number): void {
    this.#sent = byId(firing.map(withoutDescription));
    for (const { id } of ended) {
      this.#seen.delete(id);
      this.#endedMs.set(id, nowMs);
    }
  }

  #hasEnded(id: string, nowMs: number): boolean {
    if (this.#present.has(id) || nowMs - this.#startMs < firstEndMs || nowMs - this.#unknownMs < endMs) return false;
    return nowMs - (this.#seen.get(id)?.lastMs ?? this.#startMs) >= (this.#endedMs.has(id) ? flappingEndMs : endMs);
  }

  /**
   * Limits the alerts of one scope. Alerts already sent keep their slots, and one overflow alert stands in for the
   * rest.
   */
  #bounded(alerts: readonly Alert[]): readonly Alert[] {
    const scope = scopeOf(alerts[0]!);
    const taken = this.sent.filter((each) => each.code !== overflowCode && scopeOf(each) === scope).length;
    const freeSlots = Math.max(0, alertsPerScopeMax - taken);
    const { known = [], fresh = [] } = Object.groupBy(alerts, ({ id }) => (this.#sent.has(id) ? "known" : "fresh"));
    const first = fresh[freeSlots];
    if (first === undefined) return alerts;
    const overflow: Alert = {
      id: `${overflowCode}/${scope}`,
      code: overflowCode,
      severity: first.severity,
      kind: "Cluster",
      name: scope,
      summary: "There are too many problems to send individually.",
      description: '"agent status -o yaml" lists all of them.',
      startTime: first.startTime,
    };
    return [...known, ...fresh.slice(0, freeSlots), overflow];
  }
}

function withoutDescription(alert: Alert): SentAlert {
  const { description: _, ...sent } = alert;
  return sent;
}

const scopeOf = ({ namespace }: SentAlert): string => (namespace === undefined ? "cluster" : "namespaces");
const byId = <T extends SentAlert>(alerts: readonly T[]) => new Map(alerts.map((each) => [each.id, each]));
