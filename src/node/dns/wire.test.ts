import { describe, expect, test } from "bun:test";
import packet, { type Packet } from "dns-packet";
import * as fc from "fast-check";
import {
  AnswerEncoder,
  datagramBytesMax,
  decodeQuery,
  encodeQuery,
  locateRecords,
  nonEdnsUdpBytesMax,
  recordTypes,
  type DnsAnswer,
  type DnsRecord,
  type DnsQuery,
} from "./wire.ts";

function query(message: Uint8Array): DnsQuery {
  const decoded = decodeQuery(message);
  if (decoded === undefined || decoded === "FORMERR") throw new Error(`not a query: ${decoded}`);
  return decoded;
}

/** Encodes with kubun's codec and decodes with an independent one. */
function answered(question: Packet, answer: DnsAnswer, bytesMax = datagramBytesMax) {
  const message = new Uint8Array(packet.encode({ type: "query", flags: packet.RECURSION_DESIRED, ...question }));
  const bytes = new AnswerEncoder().encode(query(message), message, answer, bytesMax);
  return { bytes, decoded: packet.decode(Buffer.from(bytes)) };
}

const records: DnsRecord[] = [
  { name: "web.default.svc.cluster.local", ttl: 5, type: "A", address: "10.43.0.80" },
  { name: "web.default.svc.cluster.local", ttl: 5, type: "CNAME", target: "example.com" },
  { name: "80.0.43.10.in-addr.arpa", ttl: 5, type: "PTR", target: "web.default.svc.cluster.local" },
  { name: "cluster.local", ttl: 5, type: "NS", target: "ns.dns.cluster.local" },
  {
    name: "_x._tcp.web.default.svc.cluster.local",
    ttl: 5,
    type: "SRV",
    priority: 0,
    weight: 33,
    port: 443,
    target: "a.b",
  },
  { name: "dns-version.cluster.local", ttl: 5, type: "TXT", text: "1.1.0" },
  {
    name: "cluster.local",
    ttl: 5,
    type: "SOA",
    primary: "ns.dns.cluster.local",
    mailbox: "hostmaster.cluster.local",
    serial: 4_000_000_000,
    minimumTtl: 5,
  },
  { name: "a.b", ttl: 0, type: "raw", number: recordTypes.A, data: Uint8Array.of(1, 2, 3, 4) },
];

describe("answers", () => {
  test("another codec can decode every record type", () => {
    const { decoded } = answered(
      { id: 4711, questions: [{ type: "ANY", name: "web.default.svc.cluster.local" }] as never },
      { code: "NOERROR", authoritative: true, answers: records },
    );
    expect(decoded).toMatchObject({ id: 4711, type: "response", rcode: "NOERROR", flag_aa: true, flag_rd: true });
    expect(decoded.answers?.map((each) => ({ ...each, class: undefined, flush: undefined }))).toEqual([
      { name: "web.default.svc.cluster.local", type: "A", ttl: 5, data: "10.43.0.80" },
      { name: "web.default.svc.cluster.local", type: "CNAME", ttl: 5, data: "example.com" },
      { name: "80.0.43.10.in-addr.arpa", type: "PTR", ttl: 5, data: "web.default.svc.cluster.local" },
      { name: "cluster.local", type: "NS", ttl: 5, data: "ns.dns.cluster.local" },
      {
        name: "_x._tcp.web.default.svc.cluster.local",
        type: "SRV",
        ttl: 5,
        data: { priority: 0, weight: 33, port: 443, target: "a.b" },
      },
      { name: "dns-version.cluster.local", type: "TXT", ttl: 5, data: [Buffer.from("1.1.0")] },
      {
        name: "cluster.local",
        type: "SOA",
        ttl: 5,
        data: {
          mname: "ns.dns.cluster.local",
          rname: "hostmaster.cluster.local",
          serial: 4_000_000_000,
          refresh: 7200,
          retry: 1800,
          expire: 86_400,
          minimum: 5,
        },
      },
      { name: "a.b", type: "A", ttl: 0, data: "1.2.3.4" },
    ] as never);
  });

  test("the answer echoes the question's letter case", () => {
    const { decoded } = answered(
      { questions: [{ type: "A", name: "WeB.Default.svc.CLUSTER.local" }] },
      { code: "NXDOMAIN", authoritative: true, answers: [] },
    );
    expect(decoded.questions?.[0]?.name).toBe("WeB.Default.svc.CLUSTER.local");
  });

  test("an oversized answer is truncated and sets the TC flag", () => {
    const many = Array.from({ length: 200 }, (_, index): DnsRecord => ({
      name: "x.y",
      ttl: 5,
      type: "A",
      address: `10.42.0.${index}`,
    }));
    const answer: DnsAnswer = { code: "NOERROR", authoritative: true, answers: many };
    const question: Packet = { questions: [{ type: "A", name: "x.y" }] };
    const small = answered(question, answer, nonEdnsUdpBytesMax);
    expect(small.bytes.length).toBeLessThanOrEqual(nonEdnsUdpBytesMax);
    expect(small.decoded.flag_tc).toBe(true);
    expect(small.decoded.answers).toHaveLength(Math.floor((nonEdnsUdpBytesMax - 12 - 9) / 16));
    const whole = answered(question, answer, 65_535);
    expect(whole.decoded.flag_tc).toBe(false);
    expect(whole.decoded.answers).toHaveLength(200);
  });

  test("EDNS is used only if the client uses it", () => {
    const opt = { type: "OPT", name: ".", udpPayloadSize: 4096, flags: 0, options: [] };
    const answer: DnsAnswer = { code: "NOERROR", authoritative: true, answers: [] };
    const questions = [{ type: "A" as const, name: "x.y" }];
    expect(answered({ questions }, answer).decoded.additionals).toEqual([]);
    const [back] = answered({ questions, additionals: [opt as never] }, answer).decoded.additionals ?? [];
    expect(back).toMatchObject({ type: "OPT", udpPayloadSize: datagramBytesMax });
  });
});

describe("queries", () => {
  test("are decoded into name, type and flags", () => {
    const message = new Uint8Array(
      packet.encode({
        type: "query",
        id: 7,
        flags: packet.RECURSION_DESIRED,
        questions: [{ type: "AAAA", name: "Web.Default" }],
        additionals: [{ type: "OPT", name: ".", udpPayloadSize: 900, flags: packet.DNSSEC_OK, options: [] } as never],
      }),
    );
    expect(decodeQuery(message)).toEqual({
      id: 7,
      opcode: 0,
      recursionDesired: true,
      checkingDisabled: false,
      name: "web.default",
      type: recordTypes.AAAA,
      class: 1,
      questionEnd: 12 + 13 + 4,
      edns: { datagramBytes: 900, dnssecOk: true },
    });
  });

  test("another codec can decode our queries", () => {
    const decoded = packet.decode(Buffer.from(encodeQuery({ id: 9, name: "a.example", type: recordTypes.TXT })));
    expect(decoded).toMatchObject({ id: 9, questions: [{ name: "a.example", type: "TXT" }] });
  });

  test("a dot inside a label is not parsed as a label separator", () => {
    const message = encodeQuery({ id: 1, name: "www example.com", type: recordTypes.A });
    message[message.indexOf(0x20)] = 0x2e;
    expect(decodeQuery(message)).toBe("FORMERR");
  });

  test("incoming response packets are ignored", () => {
    const message = encodeQuery({ id: 1, name: "x", type: recordTypes.A });
    message[2] = 0x80;
    expect(decodeQuery(message)).toBeUndefined();
  });

  test("never throws on arbitrary bytes", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 120 }), (bytes) => {
        decodeQuery(bytes);
        locateRecords(bytes);
      }),
      { numRuns: 2000 },
    );
  });

  test("a corrupt query is decoded or rejected, and never read past its end", async () => {
    const message = encodeQuery({ id: 1, name: "web.default.svc.cluster.local", type: recordTypes.A });
    await fc.assert(
      fc.property(fc.nat(message.length - 1), fc.nat(255), fc.nat(message.length), (at, value, length) => {
        const damaged = message.slice(0, length);
        if (at < length) damaged[at] = value;
        const decoded = decodeQuery(damaged);
        if (typeof decoded === "object") expect(decoded.questionEnd).toBeLessThanOrEqual(damaged.length);
      }),
      { numRuns: 2000 },
    );
  });
});
