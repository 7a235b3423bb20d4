/**
 * Tests the transport between members over loopback: messages, rejected and broken connections, limits and snapshots.
 */
import type { Socket } from "bun";
import { afterEach, describe, expect, test } from "bun:test";
import { type Clock, formatVersions, type LogFields, type Logger } from "#lib/base/index.ts";
import { createSystemWorld, systemClock, systemRandom } from "#lib/base/io.ts";
import { createPeerTransport } from "#store/member/index.ts";
import type { PeerHandler, TlsPeers, TlsPeersOptions } from "#store/member/index.ts";
import { ManualClock } from "../../conformance/storage/harness.ts";
import { PeerFrameReader } from "#store/member/peers/peer-frame.ts";
import { peerTls } from "../../members/certificates.ts";
import type { PeerCertificateSubject } from "../../members/certificates.ts";
import { until } from "../../support/eventually.ts";

const clusterId = "c1";

/** A transport that records all it receives. */
class End {
  readonly messages: { readonly from: number; readonly message: Uint8Array }[] = [];
  readonly unreachable: number[] = [];
  readonly records: { readonly message: string; readonly fields: LogFields | undefined }[] = [];
  readonly transport: TlsPeers;
  onSnapshot: PeerHandler["onSnapshot"] = () => Promise.reject(new Error("no snapshot was expected"));

  private constructor(options: Omit<TlsPeersOptions, "world">, clock: Clock) {
    const record = (message: string, fields?: LogFields): void => void this.records.push({ message, fields });
    const log: Logger = { debug: record, info: record, warn: record, error: record, with: () => log };
    this.transport = createPeerTransport({ world: { clock, random: systemRandom, log }, ...options });
    this.transport.start({
      onMessage: (from, message) => void this.messages.push({ from, message: message.slice() }),
      onUnreachable: (member) => void this.unreachable.push(member),
      onSnapshot: (from, chunks) => this.onSnapshot(from, chunks),
    });
    ends.push(this);
  }

  static async open(
    memberId: number,
    more: Partial<PeerCertificateSubject> & { readonly port?: number; readonly clock?: Clock } = {},
  ): Promise<End> {
    const { port = 0, clock = systemClock, ...named } = more;
    const tls = await peerTls({ clusterId, memberId, ...named });
    const listen = { hostname: "127.0.0.1", port };
    return new End({ clusterId: named.clusterId ?? clusterId, memberId, listen, tls }, clock);
  }

  get address(): string {
    return `127.0.0.1:${this.transport.port}`;
  }

  knows(...others: readonly (readonly [number, string])[]): void {
    this.transport.setPeers(new Map(others));
  }

  /** Resends a message until it arrives, because messages are dropped while there is no connection. */
  async reach(other: End, to: number, message = Uint8Array.of(0)): Promise<void> {
    const before = other.messages.length;
    await until(() => {
      this.transport.send(to, message);
      return other.messages.length > before;
    });
  }

  reasons(): readonly string[] {
    return this.records.map(({ fields }) => String(fields?.["reason"] ?? "")).filter((reason) => reason !== "");
  }
}

const ends: End[] = [];
afterEach(async () => {
  for (const end of ends.splice(0)) await end.transport.close();
});

/** Two members that are connected in both directions. */
async function pair(): Promise<readonly [End, End]> {
  const a = await End.open(1);
  const b = await End.open(2);
  a.knows([2, b.address]);
  b.knows([1, a.address]);
  await Promise.all([a.reach(b, 2), b.reach(a, 1)]);
  // Once the last message arrives, so have any duplicates.
  const last = Uint8Array.of(99);
  a.transport.send(2, last);
  b.transport.send(1, last);
  await until(() => [a, b].every(({ messages }) => messages.at(-1)?.message[0] === 99));
  a.messages.length = b.messages.length = 0;
  return [a, b];
}

describe("peer messages", () => {
  test("arrive intact and in order with the sender ID, whether small or large", async () => {
    const [a, b] = await pair();
    const sizes = Array.from({ length: 2_000 }, (_, i) => (i % 500 === 0 ? 3_500_000 : (i * 37) % 700));
    const payloads = sizes.map((size, i) => new Uint8Array(size).fill(i));
    for (const [i, payload] of payloads.entries()) {
      a.transport.send(2, payload);
      if (i % 100 === 99) await until(() => b.messages.length === i + 1);
    }
    expect(b.messages.every(({ from }) => from === 1)).toBe(true);
    expect(b.messages.map(({ message }) => Bun.hash(message))).toEqual(payloads.map((payload) => Bun.hash(payload)));
  });

  test("are exchanged among all three members", async () => {
    const all = await Promise.all([1, 2, 3].map((id) => End.open(id)));
    const addresses = all.map(({ address }, i) => [i + 1, address] as const);
    for (const [i, end] of all.entries()) end.knows(...addresses.filter(([id]) => id !== i + 1));
    for (const end of all) for (const [i, other] of all.entries()) if (other !== end) await end.reach(other, i + 1);
    for (const [i, end] of all.entries()) {
      const senders = [...new Set(end.messages.map(({ from }) => from))].sort();
      expect(senders).toEqual([1, 2, 3].filter((id) => id !== i + 1));
    }
    expect(all.flatMap(({ unreachable }) => unreachable)).toEqual([]);
  });

  test("get replies on the same connection if the sender's address is unknown", async () => {
    const a = await End.open(1);
    const b = await End.open(2);
    a.knows([2, b.address]);
    b.knows();
    await a.reach(b, 2);
    await b.reach(a, 1);
    expect(a.messages[0]?.from).toBe(2);
  });

  test("are no longer sent to a member that was removed", async () => {
    const [a, b] = await pair();
    a.knows();
    b.knows();
    // Both members close the connections that they opened.
    await until(() => {
      b.messages.length = 0;
      a.transport.send(2, Uint8Array.of(1));
      return b.messages.length === 0;
    });
    await a.transport.close();
    expect(b.messages).toEqual([]);
    expect(a.unreachable).toEqual([]);
  });
});

describe("a broken connection", () => {
  test("is reported at once, and restored when the other member is back", async () => {
    const [a, b] = await pair();
    const { port } = b.transport;
    await b.transport.close();
    await until(() => a.unreachable.includes(2));
    const again = await End.open(2, { port });
    await a.reach(again, 2);
    // No peers are configured here, but it can be reached.
    await again.reach(a, 1);
  });

  test("is detected even if it stays open but unresponsive", async () => {
    const clock = new ManualClock();
    const a = await End.open(1, { clock });
    using silent = await rawMember(2);
    a.knows([2, silent.address]);
    await until(() => silent.hasGreeted);
    await until(() => {
      clock.advance(1_000);
      return a.unreachable.length > 0;
    });
    expect(a.reasons()).toEqual(["the peer stopped responding"]);
    expect(clock.monotonicMs()).toBeGreaterThanOrEqual(1_000_000 + 5_000);
  });

  test("is reopened even after a failed attempt", async () => {
    const a = await End.open(1);
    // There is no route to this address, so the connection fails immediately.
    a.knows([2, "255.255.255.255:1"]);
    await until(() => a.unreachable.length >= 3);
    expect(a.reasons()).toHaveLength(1);
  });

  test("is reopened with jittered backoff of up to a second", async () => {
    const clock = new ManualClock();
    const a = await End.open(1, { clock });
    const gone = await End.open(2);
    const { address } = gone;
    await gone.transport.close();
    a.knows([2, address]);
    const pauses: number[] = [];
    while (pauses.length < 12) {
      const failures = pauses.length + 1;
      await until(() => a.unreachable.length === failures);
      const before = clock.monotonicMs();
      await until(() => {
        clock.advance(5);
        return a.unreachable.length > failures;
      });
      pauses.push(clock.monotonicMs() - before);
      a.unreachable.length = failures + 1;
    }
    expect(pauses[0]).toBeLessThanOrEqual(200);
    expect(Math.max(...pauses)).toBeLessThanOrEqual(1_200);
    expect(new Set(pauses.slice(6)).size).toBeGreaterThan(1);
  });
});

describe("a connection is refused", () => {
  test("with a certificate from another CA", async () => {
    const a = await End.open(1);
    const outsider = await End.open(2, { authority: "others" });
    a.knows([2, outsider.address]);
    outsider.knows([1, a.address]);
    await until(() => a.unreachable.length > 1 && outsider.unreachable.length > 1);
    outsider.transport.send(1, Uint8Array.of(1));
    expect(a.reasons().join()).toContain("certificate");
    expect([a.messages, outsider.messages]).toEqual([[], []]);
  });

  test("when the listening member has a certificate from another CA", async () => {
    const a = await End.open(1);
    const outsider = await End.open(2, { authority: "others" });
    a.knows([2, outsider.address]);
    await until(() => a.unreachable.length > 1);
    expect(a.reasons()[0]).toStartWith("the peer's certificate is not valid: ");
  });

  test("with a certificate for another cluster from the same CA", async () => {
    const a = await End.open(1);
    const outsider = await End.open(2, { clusterId: "c2" });
    outsider.knows([1, a.address]);
    await until(() => a.reasons().length > 0 || outsider.reasons().length > 1);
    a.knows([2, outsider.address]);
    await until(() => a.reasons().length > 1);
    expect([...a.reasons(), ...outsider.reasons()].join()).toContain("the peer belongs to another cluster, c");
    expect([a.messages, outsider.messages]).toEqual([[], []]);
  });

  test("when another member listens at the address", async () => {
    const a = await End.open(1);
    const other = await End.open(3);
    a.knows([2, other.address]);
    await until(() => a.unreachable.length > 0);
    expect(a.reasons()[0]).toBe("expected member 2 at this address, but found member 3");
    expect(other.messages).toEqual([]);
  });

  test("with the id of the receiving member", async () => {
    const a = await End.open(1);
    const twin = await End.open(1);
    twin.knows([2, a.address]);
    await until(() => [...a.reasons(), ...twin.reasons()].includes("the peer has the same ID as this member"));
  });

  test("without a certificate, and without TLS", async () => {
    const a = await End.open(1);
    const { ca } = await peerTls({ clusterId, memberId: 1 });
    for (const tls of [{ tls: { ca, serverName: "member.kubun.internal" } }, {}]) {
      const closed = Promise.withResolvers<void>();
      const received: Uint8Array[] = [];
      await Bun.connect({
        hostname: "127.0.0.1",
        port: a.transport.port,
        ...tls,
        socket: {
          open: (socket) => void socket.write(Uint8Array.of(2, 0, 0, 0, 1, 0, 1, 0, 0, 2, 7)),
          data: (_socket, bytes) => void received.push(bytes),
          close: () => closed.resolve(),
        },
      });
      await closed.promise;
      // At most a TLS alert about the invalid handshake.
      expect(received.filter(([type]) => type !== 21)).toEqual([]);
    }
    expect(a.messages).toEqual([]);
    expect(a.reasons()).toHaveLength(2);
  });

  test("when unauthenticated clients reach the connection limit, but members can still connect", async () => {
    const clock = new ManualClock();
    const a = await End.open(1);
    const b = await End.open(2, { clock });
    const silent: Socket[] = [];
    for (let count = 0; count < 300; count++)
      silent.push(await Bun.connect({ hostname: "127.0.0.1", port: b.transport.port, socket: { data() {} } }));
    await until(() => b.reasons().includes("there are too many connections"));
    a.knows([2, b.address]);
    await a.reach(b, 2);
    for (const socket of silent) socket.terminate();
  });

  test("before the receiving member has started", async () => {
    const tls = await peerTls({ clusterId, memberId: 1 });
    const world = { clock: systemClock, random: systemRandom, log: ends[0]?.transport as never };
    const early = createPeerTransport({
      world,
      clusterId,
      memberId: 1,
      listen: { hostname: "127.0.0.1", port: 0 },
      tls,
    });
    const b = await End.open(2);
    b.knows([1, `127.0.0.1:${early.port}`]);
    await until(() => b.unreachable.length > 1);
    await early.close();
  });
});

test("a blocked member's send queue is bounded, and drops messages until the member reads again", async () => {
  const a = await End.open(1, { clock: new ManualClock() });
  using slow = await rawMember(2);
  a.knows([2, slow.address]);
  // Messages are dropped until both ends have sent hello.
  await until(() => {
    a.transport.send(2, Uint8Array.of(0, 0));
    return slow.messages.length > 0;
  });
  slow.pause();
  const sizeBytes = 256 * 1024;
  for (let i = 0; i < 1_000; i++) {
    const message = new Uint8Array(sizeBytes);
    new DataView(message.buffer).setUint32(0, i);
    a.transport.send(2, message);
    await new Promise((resolve) => setImmediate(resolve));
  }
  slow.resume();
  await until(() => {
    a.transport.send(2, Uint8Array.of(255));
    return slow.messages.at(-1)?.length === 1;
  });
  const large = slow.messages.filter(({ length }) => length === sizeBytes);
  // 250 MiB were sent. 16 MiB wait in the transport, some more in the kernel.
  expect(large.length).toBeGreaterThan(16 * 4);
  expect(large.length).toBeLessThan(64 * 4);
  const order = large.map((bytes) => new DataView(bytes.buffer, bytes.byteOffset).getUint32(0));
  // The kernel accepts more over time, so a few later messages may have fitted.
  expect(order.slice(0, 16 * 4)).toEqual(Array.from({ length: 16 * 4 }, (_, i) => i));
  expect(order).toEqual([...new Set(order)].sort((left, right) => left - right));
});

describe("a Raft snapshot", () => {
  async function* pieces(count: number, sizeBytes: number, onPiece: (i: number) => void = () => {}) {
    for (let i = 0; i < count; i++) {
      onPiece(i);
      yield new Uint8Array(sizeBytes).fill(i);
    }
  }

  test("arrives complete, and does not delay messages", async () => {
    const [a, b] = await pair();
    const received: number[] = [];
    b.onSnapshot = async (from, chunks) => {
      for await (const chunk of chunks) {
        received.push(from * 1_000 + chunk[0]!);
        if (received.length === 20) await until(() => b.messages.length > 0);
      }
    };
    const sent = a.transport.sendSnapshot(2, pieces(50, 1024 * 1024));
    await until(() => received.length === 20);
    a.transport.send(2, Uint8Array.of(1));
    await sent;
    expect(received).toEqual(Array.from({ length: 50 }, (_, i) => 1_000 + i));
  });

  test("is sent with backpressure from the receiver", async () => {
    const [a, b] = await pair();
    let produced = 0;
    let taken = 0;
    let most = 0;
    b.onSnapshot = async (_from, chunks) => {
      for await (const _ of chunks) {
        for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
        most = Math.max(most, produced - taken++);
      }
    };
    await a.transport.sendSnapshot(
      2,
      pieces(40, 1024 * 1024, () => produced++),
    );
    expect(taken).toBe(40);
    // One chunk is being read, four are in flight, and one is being processed.
    expect(most).toBeLessThanOrEqual(6);
  });

  test("can be rejected with a reason", async () => {
    const [a, b] = await pair();
    b.onSnapshot = async (_from, chunks) => {
      for await (const _ of chunks) throw new Error("the third of May");
    };
    await expect(a.transport.sendSnapshot(2, pieces(10, 10))).rejects.toThrow("was refused: the third of May");
  });

  test("fails at both ends when the receiver disappears, and closes its source", async () => {
    const [a, b] = await pair();
    let isReleased = false;
    let ending: unknown;
    const source = (async function* () {
      try {
        yield* pieces(1_000, 100_000);
      } finally {
        isReleased = true;
      }
    })();
    b.onSnapshot = async (_from, chunks) => {
      let count = 0;
      try {
        for await (const _ of chunks) if (++count === 30) void b.transport.close();
      } catch (error) {
        ending = error;
        throw error;
      }
    };
    await expect(a.transport.sendSnapshot(2, source)).rejects.toThrow("the connection for the snapshot ended");
    await until(() => isReleased && ending instanceof Error);
  });

  test("fails at both ends when its source fails", async () => {
    const [a, b] = await pair();
    let ending: unknown;
    b.onSnapshot = async (_from, chunks) => {
      try {
        for await (const _ of chunks);
      } catch (error) {
        ending = error;
        throw error;
      }
    };
    const source = pieces(10, 10, (i) => {
      if (i === 5) throw new Error("a bad sector");
    });
    await expect(a.transport.sendSnapshot(2, source)).rejects.toThrow("cannot be read: a bad sector");
    await until(() => ending instanceof Error);
  });

  test("is superseded by a newer snapshot from the same member", async () => {
    const [a, b] = await pair();
    let begun = 0;
    b.onSnapshot = async (_from, chunks) => {
      const first = begun++ === 0;
      for await (const _ of chunks) if (first) await until(() => begun === 2);
    };
    const older = a.transport.sendSnapshot(2, pieces(10, 1024 * 1024));
    const failure = older.catch((error: Error) => error.message);
    await until(() => begun === 1);
    await a.transport.sendSnapshot(2, pieces(3, 10));
    expect(await failure).toStartWith("the connection for the snapshot ended");
  });

  test("fails when the member cannot be reached", async () => {
    const [a, b] = await pair();
    await b.transport.close();
    await expect(a.transport.sendSnapshot(2, pieces(1, 1))).rejects.toThrow("the connection for the snapshot ended");
    await expect(a.transport.sendSnapshot(7, pieces(1, 1))).rejects.toThrow("the address of member 7 is not known");
  });
});

test("a CA rotation cuts off a peer with an old certificate, and does not interrupt the others", async () => {
  const [a, b] = await pair();
  const thief = await End.open(3);
  thief.knows([1, a.address]);
  a.knows([2, b.address], [3, thief.address]);
  await Promise.all([thief.reach(a, 1), a.reach(thief, 3)]);
  const { ca: oldCa } = await peerTls({ clusterId, memberId: 1 });
  const { ca: newCa } = await peerTls({ clusterId, memberId: 1, authority: "next" });
  const dialsOf = ({ records }: End) =>
    records.filter(({ message, fields }) => message === "connected to a member" && fields?.["member"] !== 3).length;
  for (const [authority, ca, dials] of [
    ["peers", oldCa + newCa, 2],
    ["next", oldCa + newCa, 2],
    ["next", newCa + oldCa, 3],
    ["next", newCa, 4],
  ] as const) {
    a.transport.reload({ ...(await peerTls({ clusterId, memberId: 1, authority })), ca });
    b.transport.reload({ ...(await peerTls({ clusterId, memberId: 2, authority })), ca });
    await until(() => dialsOf(a) === dials && dialsOf(b) === dials);
  }
  a.messages.length = thief.messages.length = 0;
  thief.transport.send(1, Uint8Array.of(1));
  a.transport.send(3, Uint8Array.of(1));
  await until(() => thief.unreachable.includes(1));
  await Promise.all([a.reach(b, 2), b.reach(a, 1)]);
  expect([...thief.messages, ...a.messages.filter(({ from }) => from === 3)]).toEqual([]);
  expect([...a.unreachable, ...b.unreachable].filter((member) => member !== 3)).toEqual([]);
});

interface RawMember extends Disposable {
  readonly address: string;
  readonly hasGreeted: boolean;
  readonly messages: readonly Uint8Array[];
  pause(): void;
  resume(): void;
}

/** Sends hello and then only reads; when it is paused, it does not even read. */
async function rawMember(memberId: number): Promise<RawMember> {
  const { ca, cert, key } = await peerTls({ clusterId, memberId });
  let socket: Socket | undefined;
  let hasGreeted = false;
  const messages: Uint8Array[] = [];
  const reader = new PeerFrameReader((kind, payload) => {
    if (kind === "message") messages.push(payload.slice());
    if (kind !== "hello") return;
    socket?.write(Uint8Array.of(2, 0, 0, 0, formatVersions.raftPeers.writes, 0));
    hasGreeted = true;
  });
  const listener = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    tls: { ca, cert, key, requestCert: true, rejectUnauthorized: false },
    socket: {
      open: (opened) => {
        socket = opened;
      },
      data: (_socket, bytes) => reader.push(bytes),
    },
  });
  return {
    address: `127.0.0.1:${listener.port}`,
    get hasGreeted() {
      return hasGreeted;
    },
    messages,
    pause: () => socket?.pause(),
    resume: () => socket?.resume(),
    [Symbol.dispose]: () => listener.stop(true),
  };
}

test.each<[string, (transport: TlsPeers) => void]>([
  ["it has a peer", (transport) => transport.setPeers(new Map([[2, ""]]))],
  ["it expects one", (transport) => transport.expectPeers()],
])("a single member listens only on loopback until %s", async (_name, open) => {
  const tls = await peerTls({ clusterId, memberId: 1 });
  const listen = { hostname: "0.0.0.0", port: 0 };
  const world = createSystemWorld({ level: "error" });
  const transport = createPeerTransport({ world, clusterId, memberId: 1, listen, tls, startsOnLoopback: true });
  await using _ = { [Symbol.asyncDispose]: () => transport.close() };
  const isOpen = () =>
    Bun.connect({ hostname: "127.0.0.2", port: transport.port, socket: { data() {} } }).then(
      (socket) => {
        socket.terminate();
        return true;
      },
      () => false,
    );
  transport.setPeers(new Map());
  transport.reload(tls);
  expect(await isOpen()).toBe(false);
  open(transport);
  expect(await isOpen()).toBe(true);
});
