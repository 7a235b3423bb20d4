/**
 * The audit log. The policy selects what to log, and backends write the events. `middleware.ts` connects it to the
 * chain.
 */
import { type World } from "#lib/base/index.ts";
import { formatLabels, type Registry } from "#lib/metrics/index.ts";
import type { RequestInfo } from "../request-info.ts";
import type { UserInfo } from "../types.ts";
import type { AuditEvent } from "./event.ts";
import {
  compileAuditPolicy,
  type AuditPolicyEvaluator,
  type AuditLevel,
  type AuditPolicy,
  type RequestAuditConfig,
} from "./policy.ts";
import { TokenBuckets } from "../token-buckets.ts";

export interface AuditBackend {
  /** Label value for the `apiserver_audit_error_total` metric. */
  readonly name: string;
  /**
   * Returns undefined if there is nothing to wait for. Otherwise resolves to whether the request may proceed. Never
   * rejects.
   */
  process(event: AuditEvent): Promise<boolean> | undefined;
  /** Number of events dropped so far. */
  readonly lost: number;
  /** Flushes buffered events, with a timeout. */
  close(): Promise<void>;
}

export interface AuditLogOptions {
  readonly world: World;
  readonly policy: AuditPolicy;
  /** Log forbidden and invalid requests at Metadata even if the policy's level for them is None. */
  readonly logsRefusals: boolean;
  readonly backends: readonly AuditBackend[];
}

/** Rate limit for logged rejections per user and address, so that a flood cannot rotate other events out of the log. */
const refusalRate = { perSecond: 5, burst: 200 };
const refusalKeysMax = 4_096;

export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #refusals = new TokenBuckets({ name: "audit-refusal-rates", rate: refusalRate, keysMax: refusalKeysMax });
  readonly #levels: Record<AuditLevel, number> = { None: 0, Metadata: 0, Request: 0, RequestResponse: 0 };
  #find: AuditPolicyEvaluator;
  #logsRefusals: boolean;
  #events = 0;
  #omittedRefusals = 0;
  #rejected = 0;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.#logsRefusals = options.logsRefusals;
    this.#find = compileAuditPolicy(options.policy);
  }

  /** Applies to requests that arrive from now on. */
  set policy(policy: AuditPolicy) {
    this.#find = compileAuditPolicy(policy);
  }

  /** Called once per request. */
  treatmentOf(user: UserInfo | undefined, info: RequestInfo, name: () => string): RequestAuditConfig {
    const treatment = this.#find(user, info, name);
    this.#levels[treatment.level]++;
    return treatment;
  }

  /** Reports whether to log a rejected request whose policy level is None. */
  logsRefusal(username: string, address: string | undefined): boolean {
    return this.#logsRefusals && !this.omitsRefusal(username, address);
  }

  /** Reports whether the user has exceeded the rejection rate limit. With a custom policy, nothing is omitted. */
  omitsRefusal(username: string, address: string | undefined): boolean {
    if (!this.#logsRefusals) return false;
    const isOmitted = !this.#refusals.take(`${username} ${address}`, this.#options.world.clock.monotonicMs());
    if (isOmitted) this.#omittedRefusals++;
    return isOmitted;
  }

  /**
   * Returns undefined if there is nothing to wait for. Resolves to false if the request must fail because the event was
   * not stored.
   */
  process(event: AuditEvent): Promise<boolean> | undefined {
    this.#events++;
    const waiting = this.#options.backends.flatMap((backend) => backend.process(event) ?? []);
    return waiting.length === 0 ? undefined : Promise.all(waiting).then((all) => all.every(Boolean));
  }

  requestRejected(): void {
    this.#rejected++;
  }

  collectMetrics(registry: Registry): void {
    registry.counter("apiserver_audit_event_total", "Audit events generated").set(this.#events);
    const levels = registry.counter("apiserver_audit_level_total", "Requests by audit level");
    for (const [level, count] of Object.entries(this.#levels)) levels.set(count, formatLabels({ level }));
    const errors = registry.counter("apiserver_audit_error_total", "Audit events dropped by a backend");
    for (const { name, lost } of this.#options.backends) errors.set(lost, formatLabels({ plugin: name }));
    registry
      .counter("apiserver_audit_requests_rejected_total", "Requests that failed because they could not be audited")
      .set(this.#rejected);
    registry
      .counter("kubun_audit_omitted_rejections_total", "Rejected requests omitted from the audit log by rate limiting")
      .set(this.#omittedRefusals);
  }

  async close(): Promise<void> {
    await Promise.all(this.#options.backends.map((backend) => backend.close()));
  }
}
