/** DNS server metrics, with the same names as in CoreDNS. */
import type { Clock } from "#lib/base/index.ts";
import { exponentialBuckets, formatLabels, Registry } from "#lib/metrics/index.ts";
import { decodeQuery, recordTypes, responseCodeOf, responseCodes } from "./wire.ts";

const sizeBounds = [50, 100, 200, 300, 400, 511, 1023, 2047, 4095, 16_000, 64_000];
const secondBounds = exponentialBuckets({ first: 0.00025, factor: 2, count: 16 });
const namesOf = (numbers: Readonly<Record<string, number>>): ReadonlyMap<number, string> =>
  new Map(Object.entries(numbers).map(([name, number]) => [number, name]));
const typeNames = namesOf(recordTypes);
const codeNames = namesOf(responseCodes);

/** No label takes a client-chosen value, which keeps cardinality bounded. */
export class DnsMetrics {
  readonly #clock: Clock;
  readonly #domain: string;
  readonly #registry = new Registry();
  readonly #requests = this.#registry.counter("coredns_dns_requests_total", "DNS queries");
  readonly #dnssecRequests = this.#registry.counter(
    "coredns_dns_do_requests_total",
    "DNS queries with the DNSSEC OK bit set",
  );
  readonly #responses = this.#registry.counter("coredns_dns_responses_total", "DNS responses by response code");
  readonly #requestBytes = this.#registry.histograms(
    "coredns_dns_request_size_bytes",
    "Size of DNS queries",
    sizeBounds,
  );
  readonly #responseBytes = this.#registry.histograms(
    "coredns_dns_response_size_bytes",
    "Size of DNS responses",
    sizeBounds,
  );
  readonly #seconds = this.#registry.histograms(
    "coredns_dns_request_duration_seconds",
    "Time to answer a DNS query",
    secondBounds,
  );
  readonly #entries = this.#registry.gauge("coredns_cache_entries", "Cached upstream answers");
  readonly #hits = this.#registry.counter("coredns_cache_hits_total", "DNS queries answered from the cache");
  readonly #misses = this.#registry.counter("coredns_cache_misses_total", "DNS queries forwarded upstream");

  constructor(clock: Clock, domain: string) {
    this.#clock = clock;
    this.#domain = domain;
    this.#dnssecRequests.set(0);
  }

  /** Records a query. Returns a wrapper around `reply` that records the response. */
  measure(message: Uint8Array, transport: string, reply: (answer: Uint8Array) => void): typeof reply {
    const startMs = this.#clock.monotonicMs();
    const decoded = decodeQuery(message);
    if (decoded === undefined) return reply;
    const query = decoded === "FORMERR" ? undefined : decoded;
    const isOfCluster = `.${query?.name ?? ""}`.endsWith(`.${this.#domain}`);
    const zone = `zone="${isOfCluster ? this.#domain : ""}."`;
    const proto = `proto="${transport}"`;
    this.#requests.add(1, `${proto},type="${typeNames.get(query?.type ?? 0) ?? "other"}",${zone}`);
    if (query?.edns?.dnssecOk) this.#dnssecRequests.add(1);
    this.#requestBytes(proto).add(message.length);
    return (answer) => {
      this.#responses.add(1, `rcode="${codeNames.get(responseCodeOf(answer)) ?? "other"}",${zone}`);
      this.#responseBytes(proto).add(answer.length);
      this.#seconds(zone).add((this.#clock.monotonicMs() - startMs) / 1000);
      reply(answer);
    };
  }

  format(cache: { readonly entries: number; readonly hits: number; readonly misses: number }): string {
    const labels = formatLabels({ type: "forwarded" });
    this.#entries.set(cache.entries, labels);
    this.#hits.set(cache.hits, labels);
    this.#misses.set(cache.misses);
    return this.#registry.format();
  }
}
