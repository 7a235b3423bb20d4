/** Counts API calls by client, verb and resource. Each item of a batch is one call. Watches are not counted. */
import type { Client, ResourceReference } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Controllers } from "#control/controllers/index.ts";

/** Rates by name, in descending order. */
export type ApiCallRates = Readonly<Record<string, number>>;

export class ApiCallCounter {
  #counts = new Map<string, number>();

  counted(who: string, client: Client): Client {
    const note = (verb: string, { plural }: ResourceReference<KubeObject>, subresource?: string) => {
      const call = `${who} ${verb} ${plural}${subresource ? `/${subresource}` : ""}`;
      this.#counts.set(call, (this.#counts.get(call) ?? 0) + 1);
    };
    return {
      ...client,
      get(resource, name) {
        note("get", resource);
        return client.get(resource, name);
      },
      list(resource, options) {
        note("list", resource);
        return client.list(resource, options);
      },
      create(resource, object, options) {
        note("create", resource, options?.subresource);
        return client.create(resource, object, options);
      },
      createSubresource(resource, name, subresource, body) {
        note("create", resource, subresource);
        return client.createSubresource(resource, name, subresource, body);
      },
      update(resource, object, options) {
        note("update", resource, options?.subresource);
        return client.update(resource, object, options);
      },
      patch(resource, name, patch, options) {
        note("patch", resource, options.subresource);
        return client.patch(resource, name, patch, options);
      },
      delete(resource, name, options) {
        note("delete", resource);
        return client.delete(resource, name, options);
      },
    };
  }

  /** Returns the call counts by `client verb resource`, divided by `per`, and resets them. */
  take(per: number): ApiCallRates {
    const counts = this.#counts;
    this.#counts = new Map();
    return ratesOf(counts, per);
  }
}

/** Returns each controller's number of reconciles between two samples, divided by `per`. */
export function reconcileRatesBetween(before: QueueStats, after: QueueStats, per: number): ApiCallRates {
  return ratesOf(
    Object.entries(after).map(([name, { runs }]) => [name, runs - (before[name]?.runs ?? 0)]),
    per,
  );
}

type QueueStats = ReturnType<Controllers["stats"]>;

/** Omits rates below 0.001. */
function ratesOf(counts: Iterable<readonly [string, number]>, per: number): ApiCallRates {
  const rates = [...counts].map(([name, count]) => [name, Number((count / per).toPrecision(3))] as const);
  return Object.fromEntries(rates.filter(([, rate]) => rate >= 0.001).sort(([, a], [, b]) => b - a));
}
