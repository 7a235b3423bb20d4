/** Sends due messages to one receiver, with rate limiting, and maintains its status. */
import { formatTime, isConditionTrue, setCondition } from "#api/index.ts";
import { backoffMs, errorMessage, TokenBucket, type World } from "#lib/base/index.ts";
import type { TimelineEntry } from "#features/monitoring/api/timeline.ts";
import { problemObjectOf } from "#api/problems/index.ts";
import type { AlertReceiver, AlertReceiverStatus } from "../api/alert-receiver.ts";
import type { AlertDestination } from "./destination.ts";
import {
  type AlertMessage,
  type AlertPayload,
  alertPayloadOf,
  alertTitleOf,
  omittedOutagesOf,
  type Resolution,
  resolutionsAfter,
} from "./formats.ts";
import { type Alert, type AlertChanges, alertScopeOf, AlertTracker } from "./tracker.ts";

/** Rejects unless the receiver accepts the request in time. The error message never contains any part of the URL. */
export type PostAlert = (destination: AlertDestination, payload: AlertPayload) => Promise<void>;

export interface AlertChannelOptions {
  readonly world: World;
  readonly clusterId: string;
  readonly post: PostAlert;
  /** Adds a delivered alert to the timeline. */
  readonly record?: (subject: string, entry: TimelineEntry) => void;
}

export interface AlertObservation {
  readonly alerts: readonly Alert[];
  /** True if the whole cluster state could be read. Only then does an absent problem count as resolved. */
  readonly isComplete: boolean;
}

/** Rate limit of each scope, for messages that people read. Excess changes are delayed and merged into one message. */
const chatRate = { burst: 10, perSecond: 1 / 300 } as const;
const repeatMs = 60_000;
/** Rounds are ten seconds apart, so a monitor that expects a heartbeat every minute gets it in time. */
const heartbeatMs = 45_000;
const backoff = { initialMs: 10_000, maxMs: 5 * 60_000 };

export class AlertChannel {
  readonly #options: AlertChannelOptions;
  readonly #tracker: AlertTracker;
  /** By scope. An absent bucket is full. */
  readonly #rates = new Map<string, TokenBucket>();
  #status: AlertReceiverStatus;
  #repeatedMs = -Infinity;
  #resolutions: readonly Resolution[] = [];
  #retry: { readonly atMs: number; readonly retries: number; readonly target: string } | undefined;

  /** @param status records what the receiver has already been sent */
  constructor(options: AlertChannelOptions, status: AlertReceiverStatus) {
    const nowMs = options.world.clock.monotonicMs();
    this.#options = options;
    this.#status = status;
    this.#tracker = new AlertTracker(status.alerts ?? [], nowMs);
  }

  get status(): AlertReceiverStatus {
    return this.#status;
  }

  /** Sends at most one message. Never rejects. */
  async run(
    { metadata: { name = "" }, spec }: AlertReceiver,
    destination: AlertDestination | { readonly problem: string },
    { alerts, isComplete }: AlertObservation,
  ): Promise<void> {
    const { world, clusterId, post } = this.#options;
    const nowMs = world.clock.monotonicMs();
    const wanted = alerts
      .filter((each) => each.severity === "critical" || spec.minSeverity !== "critical")
      .filter((each) => each.kind !== "AlertReceiver" || each.name !== name);
    this.#tracker.observe(wanted, { isComplete, nowMs });
    const isTest = spec.testRequest !== undefined && spec.testRequest !== this.#status.testRequest;
    if (isTest) this.#status = { ...this.#status, testRequest: spec.testRequest };
    if ("problem" in destination) return this.#setReady(name, destination.problem);
    const target = JSON.stringify([spec.format, destination]);
    if (this.#retry?.target !== target) this.#retry = undefined;
    const message = isTest ? ({ type: "test" } as const) : this.#dueMessage(spec, nowMs);
    if (message === undefined) return;
    const context = { receiver: name, clusterId, nowMs: world.clock.now(), resolutions: this.#resolutions };
    try {
      await post(destination, alertPayloadOf(spec.format, message, context));
    } catch (error) {
      const retries = this.#retry ? this.#retry.retries + 1 : 0;
      this.#retry = { atMs: nowMs + backoffMs(backoff, retries, world.random), retries, target };
      return this.#setReady(name, errorMessage(error));
    }
    this.#retry = undefined;
    this.#setReady(name, undefined);
    if (spec.format === "heartbeat") {
      this.#repeatedMs = nowMs;
      // The Ready condition says that heartbeats arrive. Their times would cost a write each.
      this.#status = { ...this.#status, alerts: [] };
      return;
    }
    if (message.type === "changes") {
      this.#repeatedMs = nowMs;
      if (spec.format === "alertmanager")
        this.#resolutions = resolutionsAfter(message, this.#resolutions, context.nowMs);
      // A periodic resend to Alertmanager is not worth a status write.
      if (message.begun.length + message.ended.length === 0) return;
      this.#charge(message, nowMs);
      this.#tracker.commit(message, nowMs);
      this.#record(name, message);
    }
    this.#status = { ...this.#status, alerts: this.#tracker.saved, lastSentTime: formatTime(world.clock.now()) };
  }

  #charge(changes: AlertChanges, nowMs: number): void {
    for (const [scope, rate] of this.#rates) if (rate.isFull(nowMs)) this.#rates.delete(scope);
    for (const scope of scopesOf(changes)) this.#rates.getOrInsert(scope, new TokenBucket(chatRate, nowMs)).take(nowMs);
  }

  #record(receiver: string, { begun, ended }: AlertChanges): void {
    const { world, record } = this.#options;
    const time = formatTime(world.clock.now());
    for (const alert of [...begun, ...ended]) {
      const isResolved = ended.includes(alert);
      const object = problemObjectOf(alert.kind, alert);
      record?.(`alert/${receiver}/${isResolved}/${alert.id}`, {
        type: "alert",
        time,
        object,
        receiver,
        title: alertTitleOf(alert),
        isResolved,
      });
    }
  }

  #dueMessage({ format }: AlertReceiver["spec"], nowMs: number): AlertMessage | undefined {
    // A failed heartbeat is retried in the next round, because a backoff would look like an outage.
    if (format === "heartbeat") return nowMs - this.#repeatedMs >= heartbeatMs ? { type: "greeting" } : undefined;
    if (this.#retry !== undefined && nowMs < this.#retry.atMs) return undefined;
    const all = this.#tracker.changes(nowMs);
    const changes = format === "alertmanager" ? all : this.#tracker.changes(nowMs, omittedOutagesOf(format, all));
    const hasNews = changes.begun.length + changes.ended.length > 0;
    const isDue =
      format === "alertmanager"
        ? hasNews || (changes.firing.length + this.#resolutions.length > 0 && nowMs - this.#repeatedMs >= repeatMs)
        : scopesOf(all).some((scope) => !this.#rates.get(scope)?.waitMs(nowMs));
    if (isDue) return { type: "changes", ...changes };
    return isConditionTrue(this.#status.conditions, "Ready") ? undefined : { type: "greeting" };
  }

  #setReady(receiver: string, problem: string | undefined): void {
    const { clock, log } = this.#options.world;
    const { conditions } = this.#status;
    const now = formatTime(clock.now());
    const outcome =
      problem === undefined
        ? ({ status: "True", reason: "Delivered", message: "the last message was accepted" } as const)
        : ({ status: "False", reason: "NotDelivered", message: problem } as const);
    if (problem !== undefined && !conditions?.some(({ message }) => message === problem))
      log.warn(`failed to deliver alerts to the receiver ${receiver}: ${problem}`);
    const ready = { type: "Ready", ...outcome, lastTransitionTime: now };
    this.#status = { ...this.#status, conditions: setCondition(conditions, ready, now) };
  }
}

const scopesOf = ({ begun, ended }: AlertChanges): readonly string[] => [
  ...new Set([...begun, ...ended].map(alertScopeOf)),
];
