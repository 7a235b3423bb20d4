/** Per-client rate and concurrency limits for routes. */
import { type Clock, PerClientCounter, clientSubnetOf, TokenBucket } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import type { RequestLimits } from "../../api/routing/index.ts";
import { isInCidrs } from "../request/forwarded.ts";
import type { ProxyRequest } from "../request/request.ts";

interface Buckets {
  /** The rates that the buckets were created for. */
  readonly rates: RequestLimits["rates"];
  readonly all: readonly TokenBucket[];
}

export class RequestLimiter {
  readonly #clock: Pick<Clock, "monotonicMs">;
  /** Both collections are keyed by route owner and client network. */
  readonly #buckets = new Cache<string, Buckets>({
    name: "rate-limits",
    bytesMax: 16 * 1024 * 1024,
    ageMs: 10 * 60_000,
    bytesOf: ({ all }) => 100 * (1 + all.length),
  });
  readonly #running = new PerClientCounter();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  /**
   * Returns false if the request exceeds a limit. If the result is a function, call that function when the request
   * ends.
   */
  admit({ route, client }: ProxyRequest, { rates, runningMax, exempt = [] }: RequestLimits): boolean | (() => void) {
    if (isInCidrs(exempt, client.address)) return true;
    const key = `${route.owner} ${clientSubnetOf(client.address)}`;
    if (rates.length > 0 && !this.#take(key, rates)) return false;
    if (runningMax === undefined) return true;
    return this.#running.take(key, runningMax) && (() => this.#running.giveBack(key));
  }

  #take(key: string, rates: RequestLimits["rates"]): boolean {
    const nowMs = this.#clock.monotonicMs();
    let buckets = this.#buckets.get(key);
    if (buckets === undefined || (buckets.rates !== rates && JSON.stringify(buckets.rates) !== JSON.stringify(rates))) {
      buckets = { rates, all: rates.map((rate) => new TokenBucket(rate, nowMs)) };
      this.#buckets.set(key, buckets);
    } else if (buckets.rates !== rates) this.#buckets.set(key, { rates, all: buckets.all });
    // A rejected request takes no token from any bucket.
    return buckets.all.every((each) => each.waitMs(nowMs) === 0) && buckets.all.every((each) => each.take(nowMs));
  }
}
