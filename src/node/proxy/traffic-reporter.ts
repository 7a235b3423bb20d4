/**
 * Reports a proxy's traffic counts to the controllers, for Services that have a ServiceTraffic. The first request after
 * an idle period is reported immediately, because an autoscaler may have to start a pod to serve that request.
 */
import type { Client } from "#api/client/index.ts";
import {
  formatMicroTime,
  zeroTrafficCounts,
  parseKey,
  serviceTraffic,
  sumTrafficCounts,
  type TrafficCounts,
  type TrafficReport,
  trafficReportIntervalMs,
} from "#api/index.ts";
import type { Cancel, World } from "#lib/base/index.ts";

export interface TrafficReporterOptions {
  readonly world: World;
  readonly client: Client;
  /** `<node>/<proxy>`. */
  readonly name: string;
}

/** The state of a Service that has traffic. */
interface Activity {
  /** Counts since the last report. Undefined if there was no traffic. */
  counts: TrafficCounts | undefined;
  running: number;
  reportedMs: number;
  cancel: Cancel;
}

export class TrafficReporter {
  readonly #options: TrafficReporterOptions;
  /** Keyed by `namespace/name`. */
  readonly #activities = new Map<string, Activity>();
  #isStopped = false;

  constructor(options: TrafficReporterOptions) {
    this.#options = options;
  }

  /** Without `counts`, only marks the Service as in use. */
  count(service: string, counts: Partial<TrafficCounts> = {}): void {
    const activity = this.#activityOf(service);
    activity.counts = sumTrafficCounts(activity.counts ?? zeroTrafficCounts, counts);
  }

  /** A Service is in use while any of its requests is in flight. */
  changeRunning(service: string, change: 1 | -1): void {
    this.#activityOf(service).running += change;
  }

  stop(): void {
    this.#isStopped = true;
    for (const { cancel } of this.#activities.values()) cancel();
  }

  #activityOf(service: string): Activity {
    let activity = this.#activities.get(service);
    if (activity === undefined) {
      // A single request must not look like a high rate.
      const reportedMs = this.#options.world.clock.monotonicMs() - trafficReportIntervalMs;
      activity = { counts: undefined, running: 0, reportedMs, cancel: () => undefined };
      this.#activities.set(service, activity);
      this.#reportIn(0, service, activity);
    }
    return activity;
  }

  #reportIn(delayMs: number, service: string, activity: Activity): void {
    if (this.#isStopped) return;
    activity.cancel = this.#options.world.clock.after(delayMs, () => void this.#report(service, activity));
  }

  async #report(service: string, activity: Activity): Promise<void> {
    const { clock } = this.#options.world;
    const isIdle = (): boolean => activity.counts === undefined && activity.running === 0;
    if (isIdle()) {
      await this.#write(service, null);
      if (isIdle()) return void this.#activities.delete(service);
    }
    const periodMs = Math.max(1, Math.round(clock.monotonicMs() - activity.reportedMs));
    const report = { ...(activity.counts ?? zeroTrafficCounts), periodMs, time: formatMicroTime(clock.now()) };
    activity.counts = undefined;
    activity.reportedMs = clock.monotonicMs();
    await this.#write(service, report);
    this.#reportIn(trafficReportIntervalMs, service, activity);
  }

  /** A failed report is dropped, because the next report has the current rate. */
  async #write(service: string, report: TrafficReport | null): Promise<void> {
    const { world, client, name } = this.#options;
    const patch = { status: { reports: { [name]: report } } };
    await client
      .patch(serviceTraffic, parseKey(service), patch, { type: "merge", subresource: "status" })
      .catch((error: unknown) => world.log.debug("failed to report a Service's traffic", { service, error }));
  }
}
