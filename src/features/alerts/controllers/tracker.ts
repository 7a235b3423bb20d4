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
import { problemOwnerOf } from "#api/problems/index.ts";
import { isFlapping } from "#features/monitoring/api/flapping.ts";
import { fairOrder } from "#lib/base/index.ts";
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
const alertsPerScopeMax = 50;
/** Further consequences in a namespace cause no update. */
const consequencesPerNamespaceMax = 40;
const savedLengthMax = 256 * 1024;
export const overflowCode = "TooManyProblems";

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

  /** The sent alerts that fit into a receiver's status. The next leader sends the others again. */
  get saved(): readonly SentAlert[] {
    const lengthOf = (alert: SentAlert) => JSON.stringify(alert).length;
    let length = 0;
    return fairOrder([...this.#sent.values()], alertScopeOf, lengthOf).filter(
      (each) => (length += lengthOf(each)) <= savedLengthMax,
    );
  }

  /** `alerts` must be sorted with the most severe first. */
  observe(alerts: readonly Alert[], { isComplete, nowMs }: { isComplete: boolean; nowMs: number }): void {
    const sent = Map.groupBy(
      [...this.#sent.values()].filter(({ code }) => code !== overflowCode),
      alertScopeOf,
    );
    const scopes = [...Map.groupBy(alerts, alertScopeOf)];
    this.#present = byId(scopes.flatMap(([scope, each]) => this.#bounded(each, sent.get(scope)?.length ?? 0)));
    if (!isComplete) this.#unknownMs = nowMs;
    for (const id of this.#present.keys())
      this.#seen.set(id, { firstMs: this.#seen.get(id)?.firstMs ?? nowMs, lastMs: nowMs });
    for (const [id, { lastMs }] of this.#seen)
      if (!this.#sent.has(id) && nowMs - lastMs >= endMs) this.#seen.delete(id);
    for (const [id, atMs] of this.#endedMs)
      if (!this.#sent.has(id) && !isFlapping([{ endMs: atMs }], nowMs, 1)) this.#endedMs.delete(id);
  }

  /** @param postponed IDs of the alerts to leave for a later message */
  changes(nowMs: number, postponed?: ReadonlySet<string>): AlertChanges {
    const begun = [...this.#present.values()].flatMap((alert): Alert[] => {
      const sent = this.#sent.get(alert.id);
      // Sent consequences accumulate, so one that comes and goes causes a single update.
      const known = sent?.consequences ?? [];
      const consequences = boundedConsequences(new Set([...known, ...(alert.consequences ?? [])]));
      const severity = sent?.severity === "critical" ? sent.severity : alert.severity;
      const isDue = sent
        ? severity !== sent.severity || consequences.length > known.length
        : nowMs - this.#seen.get(alert.id)!.firstMs >= beginMs;
      return isDue && !postponed?.has(alert.id) ? [{ ...alert, severity, consequences }] : [];
    });
    const replaced = begun.flatMap(({ id }) => this.#sent.get(id) ?? []);
    const open = [...this.#sent.values()];
    const ended = open.filter(({ id }) => this.#hasEnded(id, nowMs));
    const staying = open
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
  #bounded(alerts: readonly Alert[], taken: number): readonly Alert[] {
    const freeSlots = Math.max(0, alertsPerScopeMax - taken);
    const { known = [], fresh = [] } = Object.groupBy(alerts, ({ id }) => (this.#sent.has(id) ? "known" : "fresh"));
    const first = fresh[freeSlots];
    if (first === undefined) return alerts;
    const { namespace, kind } = first;
    const overflow: Alert = {
      id: `${overflowCode}/${alertScopeOf(first)}`,
      code: overflowCode,
      severity: first.severity,
      ...(namespace === undefined
        ? { kind: "Cluster", name: kind }
        : { kind: "Namespace", name: namespace, namespace }),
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

const boundedConsequences = (all: Iterable<string>): readonly string[] =>
  [...Map.groupBy(all, (each) => each.split(" ")[0]).values()].flatMap((each) =>
    each.slice(0, consequencesPerNamespaceMax),
  );

/** Each scope has its own slots and rate limit, so that only a namespace's own outages compete with its next one. */
export const alertScopeOf = (alert: SentAlert): string => `${problemOwnerOf(alert)}${alert.effect ? "/outages" : ""}`;

const byId = <T extends SentAlert>(alerts: readonly T[]) => new Map(alerts.map((each) => [each.id, each]));
