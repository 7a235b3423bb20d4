/**
 * Answers DNS messages: cluster names locally, and other names by forwarding. It does no I/O of its own; the listeners
 * pass in each message with a reply callback.
 */
import { cidrContainsIpString, type World } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { type NameAndType, resolveName, addressFromPtrName } from "./answers.ts";
import { AnswerCache } from "./cache.ts";
import { type ClientLimitOptions, ClientLimits } from "./client-limits.ts";
import { nxdomainAnswer, type CustomDnsRecords, type CustomResolution, renameRecords } from "./custom-dns-records.ts";
import {
  AnswerEncoder,
  dnsClassIn,
  decodeName,
  decodeQuery,
  encodeError,
  encodeQuery,
  dnsHeaderBytes,
  isServerFailure,
  isTruncated,
  locateRecords,
  messageBytesMax,
  nonEdnsUdpBytesMax,
  recordTypes,
  responseCodeOf,
  responseCodes,
  truncateResponse,
  u16,
  u32,
  type DnsAnswer,
  type DnsRecord,
  type DnsQuery,
} from "./wire.ts";
import type { ClusterDnsZone } from "./zone.ts";
import { DnsMetrics } from "./metrics.ts";

export type DnsTransport = "udp" | "tcp";

/** Forwards queries. Rejects if no server answers in time, or immediately if there are no servers. */
export interface DnsUpstream {
  /** The answer's ID is arbitrary, and `message` is not retained. */
  query(name: string, message: Uint8Array, transport: DnsTransport): Promise<Uint8Array>;
  /** Records that a pod's query for an external name failed. */
  noteFailure(name: string): void;
}

export interface DnsServerOptions extends Pick<ClientLimitOptions, "ownerOf"> {
  readonly world: World;
  readonly zone: ClusterDnsZone;
  readonly upstream: DnsUpstream;
  /** Returns the current custom names. Call `DnsServer.forget` when they change. */
  readonly names: () => CustomDnsRecords;
  /** Returns the namespace in which a client's short names resolve, if the client is a pod that asked for that. */
  readonly namespaceOf?: ((client: string) => string | undefined) | undefined;
}

/** The bytes are valid only until `reply` returns. */
export type SendDnsReply = (message: Uint8Array) => void;

export interface DnsServerStats {
  answered: number;
  forwarded: number;
  cached: number;
  shed: number;
}

/** Limits on forwarded queries in flight, beyond which clients get SERVFAIL. */
const forwardLimits = { total: 4000, perClient: 200 };
/** A forwarded query stays in memory until it is answered. Real queries are a few hundred bytes at most. */
const queryBytesMax = 4096;
const aliasesMax = 8;
const notIn: DnsAnswer = { code: "REFUSED", authoritative: false, answers: [] };
const notImplemented: DnsAnswer = { code: "NOTIMP", authoritative: false, answers: [] };
const empty: DnsAnswer = { code: "NOERROR", authoritative: true, answers: [] };
const failed: DnsAnswer = { code: "SERVFAIL", authoritative: false, answers: [] };

export class DnsServer {
  readonly stats: DnsServerStats = { answered: 0, forwarded: 0, cached: 0, shed: 0 };
  readonly #options: DnsServerOptions;
  readonly #encoder = new AnswerEncoder();
  readonly #cache = new AnswerCache();
  readonly #repeats = new Repeats();
  /** Upstream queries in flight. Identical queries share one answer. */
  readonly #asked = new Map<string, Promise<Uint8Array | undefined>>();
  readonly #forwards: ClientLimits;
  #turn = 0;
  #metrics: DnsMetrics | undefined;

  constructor(options: DnsServerOptions) {
    this.#options = options;
    this.#forwards = new ClientLimits({ ...forwardLimits, ownerOf: options.ownerOf });
  }

  /** Flushes the caches. Answers to queries in flight will not be cached either. */
  forget(): void {
    this.#cache.clear();
    this.#repeats.clear();
    this.#asked.clear();
  }

  /**
   * Recording a query's metrics costs more than answering the query from the cache, so recording starts only with the
   * first call of this method.
   */
  formatMetrics(): string {
    const { world, zone } = this.#options;
    this.#metrics ??= new DnsMetrics(world.clock, zone.domain);
    return this.#metrics.format({ entries: this.#cache.size, hits: this.stats.cached, misses: this.stats.forwarded });
  }

  /** Answers one message. The caller may reuse `message` after this returns. `source` is the client's address. */
  handle(message: Uint8Array, source: string, transport: DnsTransport, send: SendDnsReply): void {
    const reply = this.#metrics?.measure(message, transport, send) ?? send;
    const key = transport === "udp" ? this.#repeats.keyOf(message, this.#options.zone) : undefined;
    const repeated = key === undefined ? undefined : this.#repeats.get(key);
    if (repeated !== undefined) {
      this.stats.answered++;
      repeated.set(message.subarray(0, 2));
      reply(repeated);
      return;
    }
    const query = decodeQuery(message);
    if (query === undefined) return;
    if (query === "FORMERR" || message.length > queryBytesMax) {
      reply(encodeError(message, "FORMERR"));
      return;
    }
    const answer = (what: DnsAnswer, keepAs?: string): void => {
      this.stats.answered++;
      const encoded = this.#encoder.encode(query, message, what, bytesMax(query, transport));
      if (keepAs !== undefined) this.#repeats.set(keepAs, encoded);
      reply(encoded);
    };
    if (query.opcode !== 0) return answer(notImplemented);
    if (query.class !== dnsClassIn) return answer(notIn);
    if (!this.#options.zone.hasSynced && this.#isOurs(query.name)) return answer(failed);
    // The answer to such a name depends on the client, so it is never cached.
    const mayBeShort = this.#options.zone.mayBeShortName(query.name);
    const resolution = (mayBeShort && this.#shortName(query, source)) || this.#options.names().resolve(query);
    if (resolution.type === "answer") {
      // A rewrite may point to a Service that the informer has not delivered yet.
      if (resolution.code === "NXDOMAIN" && !this.#options.zone.hasSynced) return answer(failed);
      return answer(this.#inTurn(resolution), resolution.answers.length < 2 && !mayBeShort ? key : undefined);
    }
    const known = resolution.type === "forward" ? this.#fromCache(query) : undefined;
    if (known !== undefined) return reply(fitted(known, query, message, transport));
    const copy = message.slice();
    const refusal = this.#encode(query, copy, failed, transport);
    void this.#bounded(source, refusal, async () =>
      resolution.type === "forward"
        ? this.#pass(query, copy, transport)
        : this.#encode(query, copy, await this.#complete(query, resolution), transport),
    ).then(reply);
  }

  /** Applies the first search domain for clients that have no search list, such as nginx's `resolver`. */
  #shortName(question: NameAndType, client: string): CustomResolution | undefined {
    const { zone, namespaceOf } = this.#options;
    const namespace = namespaceOf?.(client);
    if (namespace === undefined) return undefined;
    const target = `${question.name}.${namespace}.svc.${zone.domain}`;
    const resolution = resolveName({ name: target, type: question.type }, zone);
    if (resolution.type !== "answer") return { type: "rewrite", target };
    const { code, answers } = resolution;
    if (code === "NXDOMAIN") return undefined;
    return { type: "answer", code, authoritative: true, answers: renameRecords(answers, question) };
  }

  #isOurs(name: string): boolean {
    const { domain, networks } = this.#options.zone;
    if (name === domain || name.endsWith(`.${domain}`)) return true;
    const address = addressFromPtrName(name);
    return address !== undefined && networks.some((network) => cidrContainsIpString(network, address));
  }

  /** Rotates the records (round robin), because clients use the first address. */
  #inTurn(answer: DnsAnswer): DnsAnswer {
    const { answers } = answer;
    if (answers.length < 2) return answer;
    const first = this.#turn++ % answers.length;
    return first === 0 ? answer : { ...answer, answers: [...answers.slice(first), ...answers.slice(0, first)] };
  }

  /** Number of queries waiting for an upstream server. */
  get forwards(): number {
    return this.#forwards.count;
  }

  /** Runs `body` within the in-flight limits. Returns `refusal` (SERVFAIL) if a limit is reached or `body` throws. */
  async #bounded(source: string, refusal: Uint8Array, body: () => Promise<Uint8Array>): Promise<Uint8Array> {
    if (!this.#forwards.take(source)) {
      this.stats.shed++;
      return refusal;
    }
    try {
      return await body();
    } catch (error) {
      this.#options.world.log.debug("failed to answer a DNS query", { error });
      return refusal;
    } finally {
      this.#forwards.giveBack(source);
    }
  }

  #fromCache(query: DnsQuery): Uint8Array | undefined {
    const answer = this.#cache.get(cacheKey(query), this.#options.world.clock.monotonicMs());
    if (answer !== undefined) this.stats.cached++;
    return answer;
  }

  async #pass(query: DnsQuery, message: Uint8Array, transport: DnsTransport): Promise<Uint8Array> {
    const answer = await this.#forward(query, message, transport);
    if (answer !== undefined && !isServerFailure(answer)) return answer;
    if (this.#options.names().isSearchStep(query.name)) return this.#encode(query, message, nxdomainAnswer, transport);
    this.#noteFailure(query, answer);
    return answer ?? this.#encode(query, message, failed, transport);
  }

  /**
   * Error responses count only for A queries, because healthy servers refuse other types for names from their own
   * files.
   */
  #noteFailure(question: NameAndType, answer: Uint8Array | undefined): void {
    const { names, upstream } = this.#options;
    const isTelling = answer === undefined || question.type === recordTypes.A;
    if (isTelling && names().isOutsideName(question.name)) upstream.noteFailure(question.name);
  }

  /** Returns undefined if no server answers. */
  async #forward(query: DnsQuery, message: Uint8Array, transport: DnsTransport): Promise<Uint8Array | undefined> {
    const { world, upstream } = this.#options;
    const key = cacheKey(query);
    const askKey = `${transport}/${key}`;
    let asked = this.#asked.get(askKey);
    if (asked === undefined) {
      this.stats.forwarded++;
      // Other clients share the answer, so nothing but the cache key may affect it.
      asked = upstream
        .query(
          query.name,
          encodeQuery({ ...query, hasEdns: query.edns !== undefined, dnssecOk: query.edns?.dnssecOk }),
          transport,
        )
        .catch((error: unknown) => void world.log.debug("failed to query an upstream DNS server", { error }));
      this.#asked.set(askKey, asked);
    }
    const answer = (await asked)?.slice();
    if (this.#asked.get(askKey) === asked) {
      this.#asked.delete(askKey);
      if (answer !== undefined) this.#cache.set(key, answer, world.clock.monotonicMs());
    }
    return answer && fitted(answer, query, message, transport);
  }

  /** Follows ExternalNames and rewrites, which may point back to a cluster name. */
  async #complete(question: NameAndType, resolution: CustomResolution, depth = 0): Promise<DnsAnswer> {
    const { type } = question;
    if (depth > aliasesMax) return failed;
    const follow = (name: string, isRewritten: boolean) =>
      this.#complete({ name, type }, this.#options.names().resolve({ name, type }, isRewritten), depth + 1);
    switch (resolution.type) {
      case "answer":
        return resolution;
      case "alias": {
        const isFinal = type === recordTypes.CNAME || type === recordTypes.ANY;
        const { code, answers } = isFinal ? empty : await follow(resolution.target, false);
        return code === "SERVFAIL" ? failed : { code, authoritative: true, answers: [resolution.record, ...answers] };
      }
      case "rewrite": {
        const { code, answers } = await follow(resolution.target, true);
        return { code, authoritative: true, answers: renameRecords(answers, question) };
      }
      case "fallback": {
        const found = await this.#lookUp(question);
        const isResolved = found !== undefined && responseCodeOf(found) === responseCodes.NOERROR;
        const answers = isResolved ? answersOf(found) : [];
        // A node's resolver answers its own name from /etc/hosts, often with 127.0.1.1.
        return isResolved && !answers.some(isLoopbackRecord) ? { ...empty, answers } : resolution.answer;
      }
      case "forward": {
        const found = await this.#lookUp(question);
        if (found === undefined || isServerFailure(found)) this.#noteFailure(question, found);
        const code = found && responseCodeOf(found);
        if (code !== responseCodes.NOERROR && code !== responseCodes.NXDOMAIN) return failed;
        return { ...(code === responseCodes.NOERROR ? empty : nxdomainAnswer), answers: answersOf(found!) };
      }
    }
  }

  async #lookUp({ name, type }: NameAndType): Promise<Uint8Array | undefined> {
    const message = encodeQuery({ id: 0, name, type });
    const query = decodeQuery(message);
    if (query === undefined || query === "FORMERR") return undefined;
    const found = this.#fromCache(query) ?? (await this.#forward(query, message, "udp"));
    return found && isTruncated(found) ? this.#forward(query, message, "tcp") : found;
  }

  #encode(query: DnsQuery, message: Uint8Array, answer: DnsAnswer, transport: DnsTransport): Uint8Array {
    return this.#encoder.encode(query, message, answer, bytesMax(query, transport)).slice();
  }
}

/** Includes the EDNS and DNSSEC flags, because they affect the answer. */
function cacheKey({ name, type, edns, checkingDisabled }: DnsQuery): string {
  const flags = `${edns === undefined ? "" : "e"}${edns?.dnssecOk === true ? "d" : ""}${checkingDisabled ? "c" : ""}`;
  return `${type}${flags}/${name}`;
}

/**
 * Adapts an upstream answer to the client's query: copies its ID and the question's letter case, and truncates if
 * needed.
 */
function fitted(answer: Uint8Array, query: DnsQuery, message: Uint8Array, transport: DnsTransport): Uint8Array {
  answer.set(message.subarray(0, 2));
  answer.set(message.subarray(dnsHeaderBytes, query.questionEnd), dnsHeaderBytes);
  return answer.length > bytesMax(query, transport) ? truncateResponse(answer, query.questionEnd) : answer;
}

const repeatBytesMax = 512;
const latin1 = new TextDecoder("latin1");

/**
 * Cache of encoded answers for cluster names, keyed by the query bytes without the ID. Pods repeat the same few
 * queries. Any change to the zone clears the cache.
 */
class Repeats {
  readonly #answers = new Cache<string, Uint8Array>({
    name: "dns-cluster-answers",
    bytesMax: 4 * 1024 * 1024,
    ageMs: 5 * 60_000,
    bytesOf: (answer) => 100 + answer.length,
  });
  #serial = -1;

  /** Returns undefined for long queries, which are not cached. */
  keyOf(message: Uint8Array, zone: ClusterDnsZone): string | undefined {
    if (message.length > repeatBytesMax) return undefined;
    if (zone.serial !== this.#serial) {
      this.#answers.clear();
      this.#serial = zone.serial;
    }
    return latin1.decode(message.subarray(2));
  }

  clear(): void {
    this.#answers.clear();
  }

  get(key: string): Uint8Array | undefined {
    return this.#answers.get(key);
  }

  set(key: string, answer: Uint8Array): void {
    if (answer.length > repeatBytesMax) return;
    this.#answers.set(key, answer.slice());
  }
}

function bytesMax(query: DnsQuery, transport: DnsTransport): number {
  return transport === "tcp" ? messageBytesMax : (query.edns?.datagramBytes ?? nonEdnsUdpBytesMax);
}

/** Extracts the records of an upstream answer whose types can be re-encoded. Names inside records may be compressed. */
function answersOf(message: Uint8Array): DnsRecord[] {
  return (locateRecords(message) ?? []).flatMap((location): DnsRecord[] => {
    const name = decodeName(message, location.nameStart);
    if (location.section !== "answer" || name === undefined) return [];
    const ttl = u32(message, location.ttlOffset);
    const { type: number } = location;
    if (number === recordTypes.CNAME || number === recordTypes.PTR) {
      const target = decodeName(message, location.dataStart);
      return target === undefined ? [] : [{ name, ttl, type: number === recordTypes.PTR ? "PTR" : "CNAME", target }];
    }
    if (number === recordTypes.SRV) {
      const [priority = 0, weight = 0, port = 0] = [0, 2, 4].map((offset) => u16(message, location.dataStart + offset));
      const target = decodeName(message, location.dataStart + 6);
      return target === undefined ? [] : [{ name, ttl, type: "SRV", priority, weight, port, target }];
    }
    if (number !== recordTypes.A && number !== recordTypes.AAAA && number !== recordTypes.TXT) return [];
    return [{ name, ttl, type: "raw", number, data: message.slice(location.dataStart, location.dataEnd) }];
  });
}

const isLoopbackRecord = (record: DnsRecord): boolean =>
  record.type === "raw" && record.number === recordTypes.A && record.data[0] === 127;
