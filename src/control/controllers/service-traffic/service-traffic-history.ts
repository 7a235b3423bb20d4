/** Records proxy traffic reports as they arrive, timestamped with this server's monotonic clock. */
import type { Informer, InformerChange } from "#api/client/index.ts";
import {
  keyOf,
  zeroTrafficCounts,
  type ServiceTraffic,
  sumTrafficCounts,
  type TrafficCounts,
  type TrafficReport,
  trafficReportIntervalMs,
} from "#api/index.ts";
import type { Cancel, Clock } from "#lib/base/index.ts";

interface Arrival<T> {
  readonly atMs: number;
  readonly value: T;
}

interface ServiceLog {
  /** Keyed by proxy name. */
  readonly latest: ReadonlyMap<string, Arrival<TrafficReport>>;
  /** Counts summed over all proxies, with at most one entry per reporting period. */
  readonly counts: readonly Arrival<TrafficCounts>[];
}

/** A proxy that has not reported for this long is presumed dead. A live proxy removes its report when traffic stops. */
const silentMs = 10 * trafficReportIntervalMs;
const keptMs = 10 * 60_000;

export class ServiceTrafficHistory {
  readonly stop: Cancel;
  readonly #clock: Clock;
  readonly #services = new Map<string, ServiceLog>();

  constructor(reports: Informer<ServiceTraffic>, clock: Clock) {
    this.#clock = clock;
    this.stop = reports.subscribe((change) => this.#onChange(change));
  }

  /**
   * Returns a positive rate while any request is in flight or connection is in use, and undefined if the Service is not
   * measured.
   */
  requestsPerSecond(service: string): number | undefined {
    const latest = this.#services.get(service)?.latest;
    if (latest === undefined) return undefined;
    const living = [...latest.values()].filter((each) => !this.#isSilent(each));
    const rate = living.reduce((sum, { value }) => sum + (1000 * value.requests) / value.periodMs, 0);
    return living.length === 0 ? 0 : Math.max(rate, 0.001);
  }

  /** Sums the counts reported since `sinceMs`, going back at most ten minutes. */
  sum(services: readonly string[], sinceMs = Number.NEGATIVE_INFINITY): TrafficCounts {
    const counts = services.flatMap((each) => this.#services.get(each)?.counts ?? []);
    return counts.reduce(
      (sum, { atMs, value }) => (atMs >= sinceMs ? sumTrafficCounts(sum, value) : sum),
      zeroTrafficCounts,
    );
  }

  /** Returns the proxies whose reports are stale. */
  staleProxies(service: string): readonly string[] {
    return [...(this.#services.get(service)?.latest ?? [])].flatMap(([name, each]) =>
      this.#isSilent(each) ? name : [],
    );
  }

  #isSilent({ atMs }: Arrival<unknown>): boolean {
    return this.#clock.monotonicMs() - atMs > silentMs;
  }

  #onChange({ type, object }: InformerChange<ServiceTraffic>): void {
    if (type === "deleted") return void this.#services.delete(keyOf(object));
    const atMs = this.#clock.monotonicMs();
    const known = this.#services.get(keyOf(object));
    const counts = (known?.counts ?? []).filter((each) => atMs - each.atMs < keptMs);
    const latest = new Map<string, Arrival<TrafficReport>>();
    for (const [proxy, value] of Object.entries(object.status?.reports ?? {})) {
      const before = known?.latest.get(proxy);
      const isNew = before?.value.time !== value.time;
      latest.set(proxy, isNew ? { atMs, value } : before);
      if (!isNew) continue;
      const last =
        atMs - (counts.at(-1)?.atMs ?? Number.NEGATIVE_INFINITY) < trafficReportIntervalMs / 2
          ? counts.pop()
          : undefined;
      counts.push({ atMs: last?.atMs ?? atMs, value: sumTrafficCounts(last?.value ?? zeroTrafficCounts, value) });
    }
    this.#services.set(keyOf(object), { latest, counts });
  }
}
