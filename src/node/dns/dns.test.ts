/** Tests the whole server over real loopback sockets, with a fake upstream name server. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import packet, { type Answer, type DecodedPacket, type Packet } from "dns-packet";
import { mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import type { DNSConfig, DNSConfigSpec } from "#api/index.ts";
import type { Node, Service } from "#api/types/core.v1.ts";
import type { EndpointSlice } from "#api/types/discovery.v1.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import { MemoryInformer } from "#test/netns/memory-informer.ts";
import { service, slice } from "#test/netns/objects.ts";
import { until } from "#test/support/eventually.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { testDirectory } from "#test/support/test-directory.ts";
import { createDns, type Dns, type DnsOptions } from "./dns.ts";

const world = createSystemWorld({ level: "error" });
const address = "127.0.0.1";

/** A fake upstream that answers over UDP and TCP on one port, according to `behaviour`. */
class NameServer {
  readonly asked: string[] = [];
  readonly queries: DecodedPacket[] = [];
  behaviour: (name: string, transport: "udp" | "tcp") => Partial<Packet> | Promise<Partial<Packet>> = () => ({});
  #udp: Bun.udp.Socket<"buffer"> | undefined;
  #tcp: Bun.TCPSocketListener | undefined;

  hostname = address;

  async start(port = 0): Promise<number> {
    const udp = await Bun.udpSocket({
      hostname: this.hostname,
      port,
      socket: {
        data: async (socket, message, port, from) => {
          socket.send(await this.#answer(message, "udp"), port, from);
        },
      },
    });
    this.#udp = udp;
    try {
      this.#tcp = this.#listenTcp(udp.port);
      return udp.port;
    } catch {
      // A port that is free for UDP may be in use for TCP.
      udp.close();
      return this.start();
    }
  }

  #listenTcp(port: number): Bun.TCPSocketListener {
    return Bun.listen({
      hostname: this.hostname,
      port,
      socket: {
        data: async (socket, bytes) => {
          const answer = await this.#answer(bytes.subarray(2), "tcp");
          socket.write(Buffer.concat([Buffer.from([answer.length >> 8, answer.length]), answer]));
        },
      },
    });
  }

  stop(): void {
    this.#udp?.close();
    this.#tcp?.stop(true);
  }

  async #answer(message: Buffer, transport: "udp" | "tcp"): Promise<Buffer> {
    const query = packet.decode(message);
    const name = query.questions?.[0]?.name ?? "";
    this.asked.push(`${transport} ${name}`);
    this.queries.push(query);
    const answer = await this.behaviour(name, transport);
    return packet.encode({
      type: "response",
      id: query.id ?? 0,
      questions: query.questions ?? [],
      flags: 0,
      ...answer,
    });
  }
}

const a = (name: string, data: string, ttl = 60): Answer => ({ type: "A", name, data, ttl, class: "IN" });

let upstream: NameServer;
let services: MemoryInformer<Service>;
let endpointSlices: MemoryInformer<EndpointSlice>;
let dns: Dns;
let cleanUp: (() => void)[];

async function start(options: Partial<DnsOptions> = {}): Promise<number> {
  const upstreamPort = await upstream.start();
  dns = createDns({
    world,
    services,
    endpointSlices,
    address,
    port: 0,
    networks: ["10.42.0.0/16", "10.43.0.0/16"],
    upstreamServers: [address],
    resolvConf: "/dev/null",
    upstreamPort,
    ...options,
  });
  await dns.start();
  return upstreamPort;
}

async function askUdp(question: Packet): Promise<DecodedPacket> {
  const outcome = Promise.withResolvers<DecodedPacket>();
  const socket = await Bun.udpSocket({
    connect: { hostname: address, port: dns.port },
    socket: { data: (_socket, message) => outcome.resolve(packet.decode(message)) },
  });
  cleanUp.push(() => socket.close());
  socket.send(packet.encode({ type: "query", id: 1234, flags: packet.RECURSION_DESIRED, ...question }));
  return outcome.promise;
}

async function askTcp(questions: readonly Packet[]): Promise<DecodedPacket[]> {
  const outcome = Promise.withResolvers<DecodedPacket[]>();
  const answers: DecodedPacket[] = [];
  let received = Buffer.alloc(0);
  const socket = await Bun.connect({
    hostname: address,
    port: dns.port,
    socket: {
      data(_socket, bytes) {
        received = Buffer.concat([received, bytes]);
        while (received.length >= 2 && received.length >= 2 + received.readUInt16BE()) {
          const end = 2 + received.readUInt16BE();
          answers.push(packet.decode(received.subarray(2, end)));
          received = received.subarray(end);
        }
        if (answers.length === questions.length) outcome.resolve(answers);
      },
      close: () => outcome.reject(new Error("closed")),
    },
  });
  cleanUp.push(() => socket.terminate());
  for (const [id, question] of questions.entries()) {
    const message = packet.encode({ type: "query", id, flags: packet.RECURSION_DESIRED, ...question });
    // Write byte by byte, because TCP may split a message anywhere.
    for (const byte of [message.length >> 8, message.length & 255, ...message]) socket.write(Uint8Array.of(byte));
  }
  return outcome.promise;
}

const question = (name: string, type: "A" | "AAAA" | "SRV" | "CNAME" | "PTR" = "A"): Packet => ({
  questions: [{ name, type }],
});
const addresses = (answer: DecodedPacket): unknown[] =>
  (answer.answers ?? []).map((each) => (each as { data?: unknown }).data);

const codeOf = (answer: DecodedPacket): string | undefined => (answer as { rcode?: string }).rcode;

async function forwardedOnce(): Promise<void> {
  while (upstream.asked.length === 0) await new Promise((resolve) => setImmediate(resolve));
}

/** Returns the records, each with its name, or the code of an error. */
async function lookUp(...asked: Parameters<typeof question>): Promise<string> {
  const answer = await askUdp(question(...asked));
  const records = (answer.answers ?? []).map(({ name }, index) => `${name} ${String(addresses(answer)[index])}`);
  return codeOf(answer) === "NOERROR" ? records.join() : codeOf(answer)!;
}

/** Starts another server that answers every query with `data`. Returns its port. */
async function serverOf(data: string, { hostname = address, port = 0 } = {}): Promise<number> {
  const other = Object.assign(new NameServer(), { hostname });
  other.behaviour = (name) => ({ answers: [a(name, data)] });
  cleanUp.push(() => other.stop());
  return other.start(port);
}

function fileWith(text: string): string {
  const path = join(testDirectory(), "resolv.conf");
  writeFileSync(path, text);
  return path;
}

const configOf = (spec: DNSConfigSpec): DNSConfig => ({ metadata: liveMeta({ name: "default" }), spec });
const configsWith = (spec: DNSConfigSpec) => new MemoryInformer<DNSConfig>().put(configOf(spec));
const nodeAt = (name: string, at: string): Node => ({
  metadata: liveMeta({ name }),
  status: { addresses: [{ type: "InternalIP", address: at }] },
});
const flagsOf = { SERVFAIL: 2, NXDOMAIN: 3, REFUSED: 5 };

describe("DNS server", () => {
  beforeEach(() => {
    cleanUp = [];
    upstream = new NameServer();
    services = new MemoryInformer<Service>().put(service("web", "10.43.0.80", [{ port: 80 }]));
    endpointSlices = new MemoryInformer();
  });

  afterEach(async () => {
    for (const each of cleanUp) each();
    await dns.destroy();
    upstream.stop();
  });

  test("answers cluster names over UDP and TCP without forwarding", async () => {
    await start();
    expect(addresses(await askUdp(question("web.default.svc.cluster.local")))).toEqual(["10.43.0.80"]);
    const denied = await askUdp(question("www.example.com.default.svc.cluster.local"));
    expect(denied).toMatchObject({
      id: 1234,
      rcode: "NXDOMAIN",
      authorities: [{ type: "SOA", name: "cluster.local" }],
    });
    const answers = await askTcp([question("web.default.svc.cluster.local"), question("no.cluster.local")]);
    expect(answers.map((each) => [each.id, codeOf(each)])).toEqual([
      [0, "NOERROR"],
      [1, "NXDOMAIN"],
    ]);
    expect(upstream.asked).toEqual([]);
  });

  test("updates its records when Services and endpoints change", async () => {
    await start();
    services.put(service("db", "None", [{ port: 5432 }]));
    endpointSlices.put(slice("db", ["10.42.0.5"], [{ port: 5432 }]));
    expect(addresses(await askUdp(question("db.default.svc.cluster.local")))).toEqual(["10.42.0.5"]);
    endpointSlices.put(slice("db", ["10.42.0.6"], [{ port: 5432 }]));
    expect(addresses(await askUdp(question("db.default.svc.cluster.local")))).toEqual(["10.42.0.6"]);
    services.delete(service("db", "None", []));
    expect(codeOf(await askUdp(question("db.default.svc.cluster.local")))).toBe("NXDOMAIN");
  });

  test("a large answer is truncated over UDP, complete over TCP, and rotated each time", async () => {
    await start();
    const all = Array.from({ length: 100 }, (_, index) => `10.42.0.${index + 2}`);
    services.put(service("big", "None", [{ port: 80 }]));
    endpointSlices.put(slice("big", all, [{ port: 80 }]));
    const cut = await askUdp(question("big.default.svc.cluster.local"));
    expect(cut.flag_tc).toBe(true);
    const whole = await askTcp([question("big.default.svc.cluster.local"), question("big.default.svc.cluster.local")]);
    for (const each of whole) expect(addresses(each).toSorted()).toEqual(all.toSorted());
    expect(addresses(whole[0]!)[0]).not.toBe(addresses(whole[1]!)[0]);
  });

  test("forwards other names to the host's name servers, and caches the answer", async () => {
    await start();
    upstream.behaviour = (name) => ({ answers: [a(name, "192.0.2.7")] });
    expect(addresses(await askUdp(question("example.com")))).toEqual(["192.0.2.7"]);
    const again = await askUdp(question("EXAMPLE.com"));
    expect(addresses(again)).toEqual(["192.0.2.7"]);
    expect(again).toMatchObject({ id: 1234, questions: [{ name: "EXAMPLE.com" }] });
    expect(upstream.asked).toEqual(["udp example.com"]);
    expect(dns.stats).toMatchObject({ forwarded: 1, cached: 1 });
  });

  test("identical concurrent queries share one upstream query", async () => {
    await start();
    const release = Promise.withResolvers<Partial<Packet>>();
    upstream.behaviour = () => release.promise;
    const both = [askUdp(question("slow.example")), askUdp(question("slow.example"))];
    // A cluster name is answered immediately. By then the server has read the earlier queries.
    await Promise.all([askUdp(question("web.default.svc.cluster.local")), forwardedOnce()]);
    release.resolve({ answers: [a("slow.example", "192.0.2.8")] });
    for (const answer of await Promise.all(both)) expect(addresses(answer)).toEqual(["192.0.2.8"]);
    expect(upstream.asked).toEqual(["udp slow.example"]);
  });

  test("a client's flags and extra records do not reach the upstream query that others share", async () => {
    await start();
    const opt = { type: "OPT", name: ".", udpPayloadSize: 512, flags: packet.DNSSEC_OK } as packet.OptAnswer;
    const additionals = [opt, { type: "NULL", name: "extra", data: Buffer.alloc(5) } as const];
    await askUdp({ ...question("example.com"), flags: packet.CHECKING_DISABLED, additionals });
    await askUdp(question("example.com"));
    expect(upstream.queries).toMatchObject([
      { flag_rd: true, flag_cd: true, additionals: [{ type: "OPT", udpPayloadSize: 1232, flag_do: true }] },
      { flag_rd: true, flag_cd: false, additionals: [] },
    ]);
  });

  test("the pods of one namespace cannot take all connections", async () => {
    await start({ ownerOf: (client) => (client === address ? "shop" : "preview") });
    let closed = 0;
    for (let index = 0; index < 600; index++) {
      const socket = connect({ host: address, port: dns.port, localAddress: `127.0.1.${1 + (index % 30)}` });
      socket.on("error", () => undefined).on("close", () => closed++);
      cleanUp.push(() => socket.destroy());
      await new Promise((resolve) => socket.once("connect", resolve).once("close", resolve));
    }
    await until(() => closed === 600 - 256);
    const query = packet.streamEncode({ type: "query", ...question("web.default.svc.cluster.local") });
    const socket = connect({ host: address, port: dns.port }).on("error", () => undefined);
    cleanUp.push(() => socket.destroy());
    socket.write(query);
    expect(await new Promise((resolve) => socket.once("data", resolve).once("close", resolve))).toBeInstanceOf(Buffer);
  });

  test("an oversized question is not forwarded", async () => {
    await start();
    const additionals = [{ type: "NULL", name: "padding", data: Buffer.alloc(5_000) } as const];
    const answer = await askUdp({ ...question("padded.example"), additionals });
    expect(codeOf(answer)).toBe("FORMERR");
    expect(upstream.asked).toEqual([]);
  });

  test("a truncated answer makes both the client and the server retry over TCP", async () => {
    await start();
    upstream.behaviour = (name, transport) =>
      transport === "udp" ? { flags: packet.TRUNCATED_RESPONSE } : { answers: [a(name, "192.0.2.9")] };
    expect((await askUdp(question("large.example"))).flag_tc).toBe(true);
    const [answer] = await askTcp([question("large.example")]);
    expect(addresses(answer!)).toEqual(["192.0.2.9"]);
    expect(upstream.asked).toEqual(["udp large.example", "tcp large.example"]);
  });

  test("an ExternalName answer includes the target's addresses", async () => {
    await start();
    services.put(
      service("away", "", [], { type: "ExternalName", externalName: "real.example", clusterIPs: [] }),
      service("near", "", [], {
        type: "ExternalName",
        externalName: "web.default.svc.cluster.local",
        clusterIPs: [],
      }),
      service("loop", "", [], {
        type: "ExternalName",
        externalName: "loop.default.svc.cluster.local",
        clusterIPs: [],
      }),
    );
    upstream.behaviour = (name) => ({
      answers: [{ type: "CNAME", name, data: "cdn.example", ttl: 5, class: "IN" }, a("cdn.example", "192.0.2.10")],
    });
    const outside = await askUdp(question("away.default.svc.cluster.local"));
    expect(addresses(outside)).toEqual(["real.example", "cdn.example", "192.0.2.10"]);
    const inside = await askUdp(question("near.default.svc.cluster.local"));
    expect(addresses(inside)).toEqual(["web.default.svc.cluster.local", "10.43.0.80"]);
    expect(addresses(await askUdp(question("away.default.svc.cluster.local", "CNAME")))).toEqual(["real.example"]);
    expect(codeOf(await askUdp(question("loop.default.svc.cluster.local")))).toBe("SERVFAIL");
  });

  test("fails at once when the host has no name servers", async () => {
    await start({ upstreamServers: [] });
    expect(codeOf(await askUdp(question("example.com")))).toBe("SERVFAIL");
  });

  test("returns SERVFAIL if the upstream server is unreachable", async () => {
    await start();
    upstream.stop();
    expect(codeOf(await askUdp(question("example.com")))).toBe("SERVFAIL");
  });

  test("the most specific host entry, rewrite or zone wins", async () => {
    const zonePort = await serverOf("192.0.2.99");
    const configs = configsWith({
      forward: [{ zone: "corp.home.example", servers: [`${address}:${zonePort}`] }],
      hosts: [
        { name: "NAS.home.example.", addresses: ["192.0.2.1", "2001:db8::1"] },
        { name: "*.home.example", addresses: ["192.0.2.2"] },
      ],
      rewrites: [
        { from: "auth.home.example", to: "web.default.svc.cluster.local" },
        { from: "*.apps.home.example", to: "*.default.svc.cluster.local" },
        { from: "a.example", to: "b.example" },
        { from: "b.example", to: "a.example" },
      ],
    });
    services.put(service("sso", "", [], { type: "ExternalName", externalName: "auth.home.example", clusterIPs: [] }));
    await start({ configs });
    upstream.behaviour = (name) => ({
      answers: [
        { type: "CNAME", name, data: "cdn.example", ttl: 5 },
        a("cdn.example", `192.0.2.${name.charCodeAt(0)}`),
      ],
    });
    const expected = {
      "nas.home.example": "192.0.2.1",
      "x.y.home.example": "192.0.2.2",
      "db.corp.home.example": "192.0.2.99",
      "auth.home.example": "10.43.0.80",
      "web.apps.home.example": "10.43.0.80",
      "sso.apps.home.example": "10.43.0.80",
      "a.example": "192.0.2.98",
      "b.example": "192.0.2.97",
    };
    for (const [name, data] of Object.entries(expected)) expect(await lookUp(name)).toBe(`${name} ${data}`);
    expect(await lookUp("nas.home.example", "AAAA")).toBe("nas.home.example 2001:db8::1");
    expect(await lookUp("auth.home.example", "AAAA")).toBe("");
    expect(await lookUp("none.apps.home.example")).toBe("NXDOMAIN");
    expect(await lookUp("1.2.0.192.in-addr.arpa", "PTR")).toEndWith(" nas.home.example");
    expect(upstream.asked).toEqual(["udp b.example", "udp a.example"]);
  });

  test("a configuration change drops cached answers, including one in flight", async () => {
    const configs = configsWith({ hosts: [{ name: "nas.example", addresses: ["192.0.2.1"] }] });
    await start({ configs });
    const release = Promise.withResolvers<void>();
    upstream.behaviour = (name) => release.promise.then(() => ({ answers: [a(name, "192.0.2.7")] }));
    expect(await lookUp("nas.example")).toEndWith("192.0.2.1");
    const early = lookUp("db.example");
    await forwardedOnce();
    configs.put(configOf({ forward: [{ zone: "example", servers: [`${address}:${await serverOf("192.0.2.99")}`] }] }));
    release.resolve();
    expect(await early).toEndWith("192.0.2.7");
    for (const name of ["nas.example", "db.example"]) expect(await lookUp(name)).toEndWith("192.0.2.99");
    configs.delete(configOf({}));
    expect(await lookUp("db.example")).toEndWith("192.0.2.7");
  });

  test("an invalid entry that bypassed admission is reported, and valid entries still resolve", async () => {
    const hosts = ["nas.example", "web.default.svc.cluster.local"].map((name) => ({ name, addresses: ["192.0.2.1"] }));
    await start({ configs: configsWith({ hosts }) });
    expect(await lookUp("nas.example")).toEndWith("192.0.2.1");
    expect(await lookUp("web.default.svc.cluster.local")).toEndWith("10.43.0.80");
    expect(dns.problems()).toEqual([
      { code: "DnsConfigInvalid", detail: expect.stringContaining("spec.hosts[1].name") },
    ]);
  });

  test("node names resolve, but do not shadow names that upstream servers know", async () => {
    const nodes = new MemoryInformer<Node>().put(nodeAt("m1", "192.0.2.1"));
    nodes.put(...["bank.example", "m2.example", "m3.example"].map((name) => nodeAt(name, "192.0.2.2")));
    await start({ nodes });
    const known: Record<string, string> = { "bank.example": "192.0.2.7", "m3.example": "127.0.1.1" };
    upstream.behaviour = (name) => (known[name] ? { answers: [a(name, known[name])] } : { flags: flagsOf.NXDOMAIN });
    expect(await lookUp("m1")).toBe("m1 192.0.2.1");
    expect(await lookUp("1.2.0.192.in-addr.arpa", "PTR")).toEndWith(" m1");
    expect(await lookUp("bank.example")).toEndWith("192.0.2.7");
    for (const name of ["m2.example", "m3.example"]) expect(await lookUp(name)).toBe(`${name} 192.0.2.2`);
    nodes.put(nodeAt("m1", "192.0.2.11"));
    expect(await lookUp("m1")).toBe("m1 192.0.2.11");
    nodes.delete(nodeAt("m1", ""));
    expect(await lookUp("m1")).toBe("NXDOMAIN");
  });

  test("the host's search domain neither hides names nor lets a wildcard capture all of them", async () => {
    const configs = configsWith({
      hosts: ["*.lan", "nas.example"].map((name) => ({ name, addresses: ["192.0.2.2"] })),
    });
    const nodes = new MemoryInformer<Node>().put(nodeAt("m1", "192.0.2.1"));
    await start({ configs, nodes, resolvConf: fileWith("search lan") });
    upstream.behaviour = () => ({ flags: flagsOf.SERVFAIL });
    expect(await lookUp("web.default.svc.cluster.local.lan")).toBe("NXDOMAIN");
    expect(await lookUp("printer.lan")).toEndWith("192.0.2.2");
    expect(upstream.asked).toEqual([]);
    for (const name of ["nas.example.lan", "m1.lan"]) expect(await lookUp(name)).toBe("NXDOMAIN");
    expect(await lookUp("example.com.lan")).toBe("SERVFAIL");
  });

  test("unreachable upstream servers are reported only after queries for external names", async () => {
    const timers: (() => void)[] = [];
    const after: typeof world.clock.after = (ms, callback) => {
      if (ms === 3_000) {
        timers.push(callback);
        return () => undefined;
      }
      return world.clock.after(ms, callback);
    };
    await start({ world: { ...world, clock: { ...world.clock, after } }, resolvConf: fileWith("search lan") });
    upstream.behaviour = () => ({ flags: flagsOf.REFUSED });
    for (const name of ["db", "db.lan", "db.default", "db.shop.svc.lan", "9.2.0.192.in-addr.arpa"]) await lookUp(name);
    expect(timers).toEqual([]);
    await lookUp("example.com.lan");
    await until(() => {
      timers.shift()?.();
      return dns.problems().length > 0;
    });
  });

  test("fails over to the next server if one refuses or is down", async () => {
    const good = `${address}:${await serverOf("192.0.2.99")}`;
    const configs = new MemoryInformer<DNSConfig>();
    const port = await start({ configs });
    configs.put(configOf({ forward: [{ zone: ".", servers: [`${address}:${port}`, good] }] }));
    upstream.behaviour = () => ({ flags: flagsOf.REFUSED });
    expect([await lookUp("a.example"), upstream.asked]).toEqual(["a.example 192.0.2.99", ["udp a.example"]]);
    upstream.stop();
    expect(await lookUp("b.example")).toEndWith("192.0.2.99");
  });

  test("resolv.conf is reloaded when it is created, renamed, a symlink, or lists this server", async () => {
    const directory = testDirectory();
    const resolvConf = join(directory, "etc", "resolv.conf");
    let monotonicMs = 0;
    const clock = { ...world.clock, monotonicMs: () => (monotonicMs += 1_000) };
    const upstreamPort = await upstream.start();
    upstream.behaviour = (name) => ({ answers: [a(name, "192.0.2.1")] });
    for (const n of [2, 3]) await serverOf(`192.0.2.${n}`, { hostname: `127.0.0.${n}`, port: upstreamPort });
    dns = createDns({
      world: { ...world, clock },
      services,
      endpointSlices,
      address,
      port: 0,
      resolvConf,
      upstreamPort,
    });
    await dns.start();
    expect(await lookUp("example.com")).toEndWith("192.0.2.1");
    mkdirSync(join(directory, "etc"));
    renameSync(fileWith(`nameserver ${address}\nnameserver 127.0.0.2`), resolvConf);
    expect(await lookUp("example.com")).toEndWith("192.0.2.2");
    rmSync(resolvConf);
    symlinkSync(fileWith("nameserver 127.0.0.3"), resolvConf);
    expect(await lookUp("example.com")).toEndWith("192.0.2.3");
    writeFileSync(resolvConf, `nameserver ${address}`);
    expect(await lookUp("example.com")).toBe("SERVFAIL");
  });

  test("does not return NXDOMAIN before it has synced", async () => {
    const unsynced = Object.assign(new MemoryInformer<Service>(), { hasSynced: false });
    services = unsynced;
    await start();
    upstream.behaviour = (name) => ({ answers: [a(name, "192.0.2.7")] });
    expect(codeOf(await askUdp(question("web.default.svc.cluster.local")))).toBe("SERVFAIL");
    expect(codeOf(await askUdp(question("example.com")))).toBe("NOERROR");
  });

  test("other classes and opcodes are refused", async () => {
    await start();
    expect(codeOf(await askUdp({ questions: [{ name: "version.bind", type: "TXT", class: "CH" }] }))).toBe("REFUSED");
    expect(codeOf(await askUdp({ ...question("x.cluster.local"), flags: 2 << 11 }))).toBe("NOTIMP");
  });

  test("explains what to do when the port is in use", async () => {
    await start();
    const { port } = dns;
    const second = createDns({ world, services, endpointSlices, address, port });
    const error = await second.start().then(
      () => undefined,
      (reason: unknown) => reason as Error,
    );
    expect(error?.message).toContain("another process serves DNS");
  });
});
