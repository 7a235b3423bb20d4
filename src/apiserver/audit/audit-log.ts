/** The audit log: the policy decides, backends write. `middleware.ts` joins it to the chain. */
import { type World } from "#lib/base/index.ts";
import { formatLabels, type Registry } from "#lib/metrics/index.ts";
import type { RequestInfo } from "../request-info.ts";
import type { UserInfo } from "../types.ts";
import type { AuditEvent } from "./event.ts";
import { compilePolicy, type FindTreatment, type Level, type Policy, type Treatment } from "./policy.ts";
import { TokenBuckets } from "../token-buckets.ts";

export interface AuditBackend {
  /** The metric `apiserver_audit_error_total` has this name as a label. */
  readonly name: string;
  /**
   * Returns undefined if there is nothing to wait for. Otherwise resolves to whether the request may go on. Never
   * rejects.
   */
  process(event: AuditEvent): Promise<boolean> | undefined;
  /** `lost` counts the events that were lost so far. */
  readonly lost: number;
  /** Writes what is waiting, within a time limit. */
  close(): Promise<void>;
}

export interface AuditLogOptions {
  readonly world: World;
  readonly policy: Policy;
  /** Forbidden and invalid requests are logged at Metadata, even if the policy has them at None. */
  readonly logsRefusals: boolean;
  readonly backends: readonly AuditBackend[];
}

/**
 * The rate limits the logged refusals of one user at one address, so that a flood of them cannot rotate the log away.
 */
const refusalRate = { perSecond: 5, burst: 200 };
const refusalKeysMax = 4_096;

export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly #refusals = new TokenBuckets({ name: "audit-refusal-rates", rate: refusalRate, keysMax: refusalKeysMax });
  readonly #levels: Record<Level, number> = { None: 0, Metadata: 0, Request: 0, RequestResponse: 0 };
  #find: FindTreatment;
  #logsRefusals: boolean;
  #events = 0;
  #omittedRefusals = 0;
  #rejected = 0;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    this.#logsRefusals = options.logsRefusals;
    this.#find = compilePolicy(options.policy);
  }

  /** Applies to requests that arrive from now on. */
  set policy(policy: Policy) {
    this.#find = compilePolicy(policy);
  }

  /** `treatmentOf` is called once for each request. */
  treatmentOf(user: UserInfo | undefined, info: RequestInfo, name: () => string): Treatment {
    const treatment = this.#find(user, info, name);
    this.#levels[treatment.level]++;
    return treatment;
  }

  /** Returns whether to log a refused request that the policy has at None. */
  logsRefusal(username: string, address: string | undefined): boolean {
    return this.#logsRefusals && !this.omitsRefusal(username, address);
  }

  /** Returns whether the user has caused too many refusals. With a policy of the administrator, none is left out. */
  omitsRefusal(username: string, address: string | undefined): boolean {
    if (!this.#logsRefusals) return false;
    const isOmitted = !this.#refusals.take(`${username} ${address}`, this.#options.world.clock.monotonicMs());
    if (isOmitted) this.#omittedRefusals++;
    return isOmitted;
  }

  /**
   * Returns undefined if there is nothing to wait for. Resolves to false if the request must not go on without this
   * event.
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
    registry.counter("apiserver_audit_event_total", "Audit events that were made").set(this.#events);
    const levels = registry.counter("apiserver_audit_level_total", "Requests by the level of their audit");
    for (const [level, count] of Object.entries(this.#levels)) levels.set(count, formatLabels({ level }));
    const errors = registry.counter("apiserver_audit_error_total", "Audit events that a backend has lost");
    for (const { name, lost } of this.#options.backends) errors.set(lost, formatLabels({ plugin: name }));
    registry
      .counter("apiserver_audit_requests_rejected_total", "Requests that failed because they could not be audited")
      .set(this.#rejected);
    registry
      .counter("kubun_audit_omitted_refusals_total", "Refusals that were left out because of their rate")
      .set(this.#omittedRefusals);
  }

  async close(): Promise<void> {
    await Promise.all(this.#options.backends.map((backend) => backend.close()));
  }
}
