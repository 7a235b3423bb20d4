import type { RouteTraffic } from "#features/ingress/api/route-traffic.ts";
import { fairShare } from "#lib/base/index.ts";
import { type RouteErrors, routeErrorsMax } from "../../api/index.ts";
import { minuteMs } from "../../api/measurement.ts";

/** The period of `RouteErrorDetector.observe`. */
export const trafficPeriodMs = 20_000;

const errorShareMin = 0.05;
/** Four periods cannot be touched by a burst of 40 s, such as a restart. */
const sustained = { periods: 4, errors: 10 } as const;
/** Errors have ended after any of these times, if at least this many requests followed them. */
const recoveries = [
  { afterMs: 2 * trafficPeriodMs, requests: 20 },
  { afterMs: 2 * minuteMs, requests: 1 },
  { afterMs: 15 * minuteMs, requests: 0 },
] as const;
/** Each change of a report is a write to the store. */
const percentChangeMin = 20;
const perNamespaceMax = 10;

/** A route's traffic since it began to fail. */
interface Episode {
  readonly route: Omit<RouteErrors, "percent">;
  requests: number;
  errors: number;
  failingPeriods: number;
  lastFailureMs: number;
  requestsSinceFailure: number;
  reportedPercent?: number;
}

/** Finds the routes that keep returning 5xx responses on one node. */
export class RouteErrorDetector {
  readonly #episodes = new Map<string, Episode>();

  get failingRoutes(): readonly RouteErrors[] {
    const all = [...this.#episodes.values()].flatMap(({ route, reportedPercent: percent }) =>
      percent === undefined ? [] : [{ ...route, percent }],
    );
    const byNamespace = Map.groupBy(all, ({ namespace }) => namespace);
    const reported = [...byNamespace.values()].flatMap((routes) => routes.slice(0, perNamespaceMax));
    return fairShare(reported, routeErrorsMax, ({ namespace }) => namespace);
  }

  /** `traffic` covers the period that ended at `nowMs`. */
  observe(traffic: readonly RouteTraffic[], nowMs: number): void {
    for (const { kind, namespace, name, requests, errors } of traffic) {
      const key = `${kind}/${namespace}/${name}`;
      const isFailing = errors / requests >= errorShareMin;
      if (isFailing && !this.#episodes.has(key)) {
        const route = { kind, namespace, name, sinceMs: nowMs - trafficPeriodMs / 2 };
        this.#episodes.set(key, {
          route,
          requests: 0,
          errors: 0,
          failingPeriods: 0,
          lastFailureMs: nowMs,
          requestsSinceFailure: 0,
        });
      }
      const episode = this.#episodes.get(key);
      if (episode === undefined) continue;
      episode.requests += requests;
      episode.errors += errors;
      if (isFailing) recordFailure(episode, nowMs);
      else episode.requestsSinceFailure += requests;
    }
    for (const [key, { lastFailureMs, requestsSinceFailure }] of this.#episodes) {
      const quietMs = Math.abs(nowMs - lastFailureMs);
      if (recoveries.some(({ afterMs, requests }) => quietMs >= afterMs && requestsSinceFailure >= requests))
        this.#episodes.delete(key);
    }
  }
}

function recordFailure(episode: Episode, nowMs: number): void {
  episode.failingPeriods++;
  episode.lastFailureMs = nowMs;
  episode.requestsSinceFailure = 0;
  const { failingPeriods, errors, requests, reportedPercent = -Infinity } = episode;
  if (failingPeriods < sustained.periods || errors < sustained.errors || errors / requests < errorShareMin) return;
  const percent = Math.round((100 * errors) / requests);
  if (Math.abs(percent - reportedPercent) >= percentChangeMin) episode.reportedPercent = percent;
}
