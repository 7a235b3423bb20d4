import { describe, expect, test } from "bun:test";
import packet, { type Packet } from "dns-packet";
import { AnswerCache } from "./cache.ts";

function answer(packetOptions: Partial<Packet>): Uint8Array {
  const questions = [{ type: "A" as const, name: "x.example" }];
  return new Uint8Array(packet.encode({ type: "response", flags: 0, questions, ...packetOptions }));
}

const a = (ttl: number) => ({ type: "A" as const, name: "x.example", ttl, data: "192.0.2.1" });
const soa = {
  type: "SOA" as const,
  name: "example",
  ttl: 600,
  data: { mname: "a", rname: "b", serial: 1, refresh: 1, retry: 1, expire: 1, minimum: 7 },
};
const nxdomain = 3;

describe("cached upstream answers", () => {
  const ttlsAt = (cache: AnswerCache, nowMs: number) => {
    const message = cache.get("k", nowMs);
    return message && packet.decode(Buffer.from(message)).answers?.map((each) => (each as { ttl?: number }).ttl);
  };

  test("expire with their shortest TTL, and their TTLs count down", () => {
    const cache = new AnswerCache();
    cache.set("k", answer({ answers: [a(20), a(10)] }), 1000);
    expect(ttlsAt(cache, 1000)).toEqual([20, 10]);
    expect(ttlsAt(cache, 4999)).toEqual([17, 7]);
    expect(ttlsAt(cache, 10_999)).toEqual([11, 1]);
    expect(ttlsAt(cache, 11_000)).toBeUndefined();
    expect(cache.size).toBe(0);
  });

  test("expire after at most 30 s", () => {
    const cache = new AnswerCache();
    cache.set("k", answer({ answers: [a(86_400)] }), 0);
    expect(ttlsAt(cache, 0)).toEqual([30]);
    expect(ttlsAt(cache, 29_000)).toEqual([1]);
    expect(ttlsAt(cache, 30_000)).toBeUndefined();
  });

  test("negative answers use the SOA's TTL, and are not cached without an SOA", () => {
    const cache = new AnswerCache();
    cache.set("k", answer({ flags: nxdomain, authorities: [soa] }), 0);
    expect(cache.get("k", 6999)).toBeDefined();
    expect(cache.get("k", 7000)).toBeUndefined();
    cache.set("k", answer({ flags: nxdomain }), 0);
    expect(cache.get("k", 0)).toBeUndefined();
  });

  test("errors, truncated answers and zero TTLs are not cached", () => {
    const cache = new AnswerCache();
    for (const each of [
      answer({ flags: 2, answers: [a(10)] }),
      answer({ flags: packet.TRUNCATED_RESPONSE, answers: [a(10)] }),
      answer({ answers: [a(0)] }),
      answer({ answers: [a(10)] }).subarray(0, 40),
    ]) {
      cache.set("k", each, 0);
      expect(cache.size).toBe(0);
    }
  });

  test("the least recently used entry is evicted first", () => {
    const cache = new AnswerCache();
    const message = answer({ answers: [a(30)] });
    for (let index = 0; index < 10_000; index++) cache.set(String(index), message, 0);
    expect(cache.get("0", 0)).toBeDefined();
    cache.set("one more", message, 0);
    expect(cache.size).toBe(10_000);
    expect([cache.get("0", 0) !== undefined, cache.get("1", 0)]).toEqual([true, undefined]);
  });

  test("the caller may modify the returned copy", () => {
    const cache = new AnswerCache();
    cache.set("k", answer({ answers: [a(30)] }), 0);
    cache.get("k", 0)?.fill(0);
    expect(ttlsAt(cache, 0)).toEqual([30]);
  });
});
