/**
 * Answers DNS messages: cluster names at once, other names through the host's name servers. It has no sockets:
 * listeners pass messages and a function to reply.
 */
import { cidrHas, type World } from "#lib/base/index.ts";
import { Cache } from "#lib/cache/index.ts";
import { resolveName, reversedAddress } from "./answers.ts";
import { AnswerCache } from "./cache.ts";
import {
  AnswerEncoder,
  classIn,
  decodeName,
  decodeQuery,
  encodeError,
  encodeQuery,
  headerBytes,
  locateRecords,
  messageBytesMax,
  plainDatagramBytes,
  recordTypes,
  responseCodeOf,
  responseCodes,
  truncated,
  u32,
  type Answer,
  type DnsRecord,
  type Query,
  type ResponseCode,
} from "./wire.ts";
import type { LiveZone } from "./zone.ts";

export type Transport = "udp" | "tcp";

/** Asks other servers. Rejects when none answers in time, at once when there are none. */
export interface Upstream {
  /** The answer's id is arbitrary. The message is not kept. */
  query(message: Uint8Array, transport: Transport): Promise<Uint8Array>;
}

export interface DnsServerOptions {
  readonly world: World;
  readonly zone: LiveZone;
  readonly upstream: Upstream;
}

/** The bytes are valid only until `reply` returns. */
export type Reply = (message: Uint8Array) => void;

export interface DnsServerStats {
  answered: number;
  forwarded: number;
  cached: number;
  shed: number;
}

/**
 * At most this many forwarded questions are under way. Further ones get SERVFAIL, so that one busy pod leaves room for
 * the others.
 */
const forwardsMax = 2000;
const forwardsPerSourceMax = 200;
const aliasesMax = 8;
const notIn: Answer = { code: "REFUSED", authoritative: false, answers: [] };
const notImplemented: Answer = { code: "NOTIMP", authoritative: false, answers: [] };
const failed: Answer = { code: "SERVFAIL", authoritative: false, answers: [] };

export class DnsServer {
  readonly stats: DnsServerStats = { answered: 0, forwarded: 0, cached: 0, shed: 0 };
  readonly #options: DnsServerOptions;
  readonly #encoder = new AnswerEncoder();
  readonly #cache = new AnswerCache();
  readonly #repeats = new Repeats();
  /** Equal questions that are under way share one answer. */
  readonly #asked = new Map<string, Promise<Uint8Array>>();
  readonly #perSource = new Map<string, number>();
  #forwards = 0;
  #turn = 0;

  constructor(options: DnsServerOptions) {
    this.#options = options;
  }

  /** `message` may be reused by the caller after this returns. `source` is the client's address. */
  handle(message: Uint8Array, source: string, transport: Transport, reply: Reply): void {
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
    if (query === "FORMERR") {
      reply(encodeError(message, "FORMERR"));
      return;
    }
    const answer = (what: Answer, keepAs?: string): void => {
      this.stats.answered++;
      const encoded = this.#encoder.encode(query, message, what, bytesMax(query, transport));
      if (keepAs !== undefined) this.#repeats.set(keepAs, encoded);
      reply(encoded);
    };
    if (query.opcode !== 0) return answer(notImplemented);
    if (query.class !== classIn) return answer(notIn);
    if (!this.#options.zone.hasSynced && this.#isOurs(query.name)) return answer(failed);
    const resolution = resolveName(query, this.#options.zone);
    switch (resolution.type) {
      case "answer": {
        answer(this.#inTurn(resolution), resolution.answers.length < 2 ? key : undefined);
        return;
      }
      case "alias":
      case "forward": {
        const known = resolution.type === "forward" ? this.#fromCache(query) : undefined;
        if (known !== undefined) {
          reply(fitted(known, query, message, transport));
          return;
        }
        const copy = message.slice();
        const refusal = this.#encode(query, copy, failed, transport);
        void this.#bounded(source, refusal, () =>
          resolution.type === "forward"
            ? this.#forward(query, copy, transport)
            : this.#alias(query, copy, transport, resolution.record, resolution.target),
        ).then(reply);
        return;
      }
    }
  }

  #isOurs(name: string): boolean {
    const { domain, networks } = this.#options.zone;
    if (name === domain || name.endsWith(`.${domain}`)) return true;
    const address = reversedAddress(name);
    return address !== undefined && networks.some((network) => cidrHas(network, address));
  }

  /** Rotates the addresses, because clients take the first one. */
  #inTurn(answer: Answer): Answer {
    const { answers } = answer;
    if (answers.length < 2) return answer;
    const first = this.#turn++ % answers.length;
    return first === 0 ? answer : { ...answer, answers: [...answers.slice(first), ...answers.slice(0, first)] };
  }

  /** Answers SERVFAIL when too many questions are under way, or when no name server answers. */
  async #bounded(source: string, refusal: Uint8Array, body: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const ofSource = this.#perSource.get(source) ?? 0;
    if (this.#forwards >= forwardsMax || ofSource >= forwardsPerSourceMax) {
      this.stats.shed++;
      return refusal;
    }
    this.#forwards++;
    this.#perSource.set(source, ofSource + 1);
    try {
      return await body();
    } catch (error) {
      this.#options.world.log.debug("no answer from upstream", { error });
      return refusal;
    } finally {
      this.#forwards--;
      const left = (this.#perSource.get(source) ?? 1) - 1;
      if (left === 0) this.#perSource.delete(source);
      else this.#perSource.set(source, left);
    }
  }

  #fromCache(query: Query): Uint8Array | undefined {
    const answer = this.#cache.get(cacheKey(query), this.#options.world.clock.monotonicMs());
    if (answer !== undefined) this.stats.cached++;
    return answer;
  }

  async #forward(query: Query, message: Uint8Array, transport: Transport): Promise<Uint8Array> {
    const key = cacheKey(query);
    const askKey = `${transport}/${key}`;
    let asked = this.#asked.get(askKey);
    if (asked === undefined) {
      this.stats.forwarded++;
      asked = this.#options.upstream.query(message, transport).finally(() => this.#asked.delete(askKey));
      this.#asked.set(askKey, asked);
    }
    const answer = (await asked).slice();
    this.#cache.set(key, answer, this.#options.world.clock.monotonicMs());
    return fitted(answer, query, message, transport);
  }

  /** Resolves the target of an ExternalName, which may be a cluster name again. */
  async #alias(
    query: Query,
    message: Uint8Array,
    transport: Transport,
    record: DnsRecord,
    target: string,
  ): Promise<Uint8Array> {
    const answers: DnsRecord[] = [record];
    let code: ResponseCode = "NOERROR";
    let name = target;
    while (query.type !== recordTypes.CNAME && query.type !== recordTypes.ANY) {
      const resolution = resolveName({ name, type: query.type }, this.#options.zone);
      if (resolution.type === "alias" && answers.length < aliasesMax) {
        answers.push(resolution.record);
        name = resolution.target;
        continue;
      }
      if (resolution.type === "alias") return this.#encode(query, message, failed, transport);
      if (resolution.type === "answer") {
        answers.push(...resolution.answers);
        code = resolution.code;
        break;
      }
      const outside = encodeQuery({ id: 0, name, type: query.type });
      const outsideQuery = decodeQuery(outside);
      if (outsideQuery === undefined || outsideQuery === "FORMERR")
        return this.#encode(query, message, failed, transport);
      const found = this.#fromCache(outsideQuery) ?? (await this.#forward(outsideQuery, outside, "tcp"));
      code = responseCodeOf(found) === responseCodes.NXDOMAIN ? "NXDOMAIN" : "NOERROR";
      if (code === "NOERROR" && responseCodeOf(found) !== responseCodes.NOERROR) {
        return this.#encode(query, message, failed, transport);
      }
      answers.push(...answersOf(found));
      break;
    }
    return this.#encode(query, message, { code, authoritative: true, answers }, transport);
  }

  #encode(query: Query, message: Uint8Array, answer: Answer, transport: Transport): Uint8Array {
    return this.#encoder.encode(query, message, answer, bytesMax(query, transport)).slice();
  }
}

/** The key includes the client's options, because answers differ by them. */
function cacheKey({ name, type, edns, checkingDisabled }: Query): string {
  const flags = `${edns === undefined ? "" : "e"}${edns?.dnssecOk === true ? "d" : ""}${checkingDisabled ? "c" : ""}`;
  return `${type}${flags}/${name}`;
}

/**
 * Adapts an answer of another server to this message: its id, and the question with the client's upper and lower case.
 */
function fitted(answer: Uint8Array, query: Query, message: Uint8Array, transport: Transport): Uint8Array {
  answer.set(message.subarray(0, 2));
  answer.set(message.subarray(headerBytes, query.questionEnd), headerBytes);
  return answer.length > bytesMax(query, transport) ? truncated(answer, query.questionEnd) : answer;
}

const repeatBytesMax = 512;
const latin1 = new TextDecoder("latin1");

/**
 * Encoded answers about the cluster, by the bytes of the question without its id: pods repeat the same few questions.
 * The whole cache is cleared at every change of the zone.
 */
class Repeats {
  readonly #answers = new Cache<string, Uint8Array>({
    name: "dns-cluster-answers",
    bytesMax: 4 * 1024 * 1024,
    ageMs: 5 * 60_000,
    bytesOf: (answer) => 100 + answer.length,
  });
  #serial = -1;

  /** Returns undefined for long questions, which are not cached. */
  keyOf(message: Uint8Array, zone: LiveZone): string | undefined {
    if (message.length > repeatBytesMax) return undefined;
    if (zone.serial !== this.#serial) {
      this.#answers.clear();
      this.#serial = zone.serial;
    }
    return latin1.decode(message.subarray(2));
  }

  get(key: string): Uint8Array | undefined {
    return this.#answers.get(key);
  }

  set(key: string, answer: Uint8Array): void {
    if (answer.length > repeatBytesMax) return;
    this.#answers.set(key, answer.slice());
  }
}

function bytesMax(query: Query, transport: Transport): number {
  return transport === "tcp" ? messageBytesMax : (query.edns?.datagramBytes ?? plainDatagramBytes);
}

/**
 * Returns the answer records of another server, of the types that can be encoded again. Names inside of records may be
 * compressed.
 */
function answersOf(message: Uint8Array): DnsRecord[] {
  return (locateRecords(message) ?? []).flatMap((place): DnsRecord[] => {
    const name = decodeName(message, place.nameStart);
    if (place.section !== "answer" || name === undefined) return [];
    const ttl = u32(message, place.ttlOffset);
    const { type: number } = place;
    if (number === recordTypes.CNAME) {
      const target = decodeName(message, place.dataStart);
      return target === undefined ? [] : [{ name, ttl, type: "CNAME", target }];
    }
    if (number !== recordTypes.A && number !== recordTypes.AAAA && number !== recordTypes.TXT) return [];
    return [{ name, ttl, type: "raw", number, data: message.slice(place.dataStart, place.dataEnd) }];
  });
}
