/** For Services with a ServiceTraffic, counts requests and sends the canary its share. */
import type { Informer } from "#api/client/index.ts";
import type { ServiceTraffic, ServiceTrafficSpec } from "#api/index.ts";
import type { Backend, TrafficReporter } from "#node/proxy/index.ts";
import type { RequestRecord } from "./recorded-stream.ts";

type NewPods = NonNullable<ServiceTrafficSpec["canary"]>;

export class ServiceTrafficMeter {
  readonly traffic: Informer<ServiceTraffic>;
  readonly #reporter: TrafficReporter;
  readonly #addresses = new WeakMap<NewPods, ReadonlySet<string>>();

  constructor(traffic: Informer<ServiceTraffic>, reporter: TrafficReporter) {
    this.traffic = traffic;
    this.#reporter = reporter;
  }

  /** Returns false if the Service is not measured. Otherwise the caller must call `end`. */
  begin(service: string): boolean {
    if (this.traffic.get(service) === undefined) return false;
    this.#reporter.count(service, { requests: 1 });
    this.#reporter.changeRunning(service, 1);
    return true;
  }

  end(service: string, { endpoint, status }: RequestRecord): void {
    this.#reporter.changeRunning(service, -1);
    if (endpoint === undefined) return;
    const errors = Number(status >= 500);
    const canary = this.traffic.get(service)?.spec.canary;
    const isNew = canary !== undefined && this.#addressesOf(canary).has(endpoint.address);
    this.#reporter.count(service, { responses: 1, errors, ...(isNew && { canaryResponses: 1, canaryErrors: errors }) });
  }

  holdsRequests(service: string): boolean {
    return this.traffic.get(service)?.spec.holdRequests === true;
  }

  /** Picks the old or new version for this request and returns its endpoints. `draw` returns a number from 0 to 1. */
  ofOneVersion(service: string, endpoints: readonly Backend[], draw: () => number): readonly Backend[] {
    const canary = this.traffic.get(service)?.spec.canary;
    if (canary?.percent === undefined) return endpoints;
    const addresses = this.#addressesOf(canary);
    const wantsNew = 100 * draw() < canary.percent;
    const chosen = endpoints.filter(({ address }) => addresses.has(address) === wantsNew);
    return chosen.length > 0 ? chosen : endpoints;
  }

  #addressesOf(canary: NewPods): ReadonlySet<string> {
    if (!this.#addresses.has(canary)) this.#addresses.set(canary, new Set(canary.addresses));
    return this.#addresses.get(canary)!;
  }
}
