import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { createSystemWorld } from "#lib/base/io.ts";
import { ipFamilies, joinHostPort } from "#lib/base/index.ts";
import { readSysctl } from "#lib/netlink/index.ts";
import { eventually } from "#test/support/eventually.ts";
import { planService, type Frontend } from "../plan.ts";
import { UserspaceDataplane } from "./userspace.ts";
import { service, slice, testNode } from "#test/netns/objects.ts";
import { freePort } from "#test/support/free-ports.ts";
import { cannotRun } from "#test/support/skip.ts";
import { EndpointPicker } from "../rules/sessions.ts";

const world = createSystemWorld({ level: "error" });
const hostname = "127.0.0.1";
const hasIpv6Loopback = readSysctl("net/ipv6/conf/lo/disable_ipv6") === "0";

function frontend(port: number, endpoints: readonly { port: number }[], protocol: "TCP" | "UDP" = "TCP"): Frontend {
  const of = service("web", "10.43.0.80", [{ nodePort: port, protocol }], { type: "NodePort" });
  const slices = endpoints.map((each, index) =>
    slice("web", [hostname], [{ port: each.port, protocol }], { suffix: String(index) }),
  );
  const planned = planService(of, slices, { family: "IPv4" as const, nodeName: testNode, servedAddresses: new Set() });
  return planned.find((each) => each.address === "")!;
}

/** Sends its name, echoes until the client half-closes, and then sends `bye`. */
function echo(name: string): Bun.TCPSocketListener {
  return Bun.listen({
    hostname,
    port: 0,
    allowHalfOpen: true,
    socket: {
      open: (socket) => void socket.write(`${name}:`),
      data: (socket, bytes) => void socket.write(bytes),
      end: (socket) => void socket.end("bye"),
    },
  });
}

class Client {
  text = "";
  readonly closed = Promise.withResolvers<void>();
  #heard = Promise.withResolvers<void>();
  #socket: Bun.Socket | undefined;

  static async connect(port: number): Promise<Client> {
    const client = new Client();
    client.#socket = await Bun.connect({
      hostname,
      port,
      allowHalfOpen: true,
      socket: {
        data(_socket, bytes) {
          client.text += bytes.toString();
          client.#heard.resolve();
          client.#heard = Promise.withResolvers();
        },
        end: (socket) => void socket.end(),
        close: () => client.closed.resolve(),
        error: () => client.closed.resolve(),
      },
    });
    return client;
  }

  write(text: string): void {
    this.#socket?.write(text);
  }

  /** Half-closes the connection. */
  shutdown(): void {
    this.#socket?.shutdown();
  }

  close(): void {
    this.#socket?.terminate();
  }

  async hears(expected: string): Promise<void> {
    while (this.text !== expected) await this.#heard.promise;
  }
}

describe("userspace dataplane", () => {
  let dataplane: UserspaceDataplane;
  let cleanUp: (() => void)[];

  beforeEach(() => {
    dataplane = new UserspaceDataplane({ world, family: "IPv4", hostname });
    cleanUp = [];
  });

  afterEach(async () => {
    await dataplane.destroy();
    for (const each of cleanUp) each();
  });

  function server(name: string): Bun.TCPSocketListener {
    const listener = echo(name);
    cleanUp.push(() => listener.stop(true));
    return listener;
  }

  async function client(port: number): Promise<Client> {
    const connected = await Client.connect(port);
    cleanUp.push(() => connected.close());
    return connected;
  }

  test("forwards bytes in both directions and supports half-close", async () => {
    const port = freePort();
    await dataplane.replace([frontend(port, [server("a")])]);
    const one = await client(port);
    one.write("hello ");
    await one.hears("a:hello ");
    one.shutdown();
    // Our half is closed, but the other still sends.
    await one.hears("a:hello bye");
    await one.closed.promise;
  });

  test("closes connections beyond its limit, and admits one again when another has ended", async () => {
    dataplane = new UserspaceDataplane({ world, family: "IPv4", hostname, connectionsMax: 2 });
    const port = freePort();
    await dataplane.replace([frontend(port, [server("a")])]);
    const isServed = async (): Promise<boolean> => {
      const next = await client(port).catch(() => undefined);
      return (
        next !== undefined && Promise.race([next.hears("a:").then(() => true), next.closed.promise.then(() => false)])
      );
    };
    const first = await client(port);
    expect([await isServed(), await isServed()]).toEqual([true, false]);
    first.close();
    await eventually("a free place", isServed);
  });

  test("a removed endpoint keeps its connections, and new ones go elsewhere", async () => {
    const port = freePort();
    const a = server("a");
    const b = server("b");
    const before = frontend(port, [a]);
    await dataplane.replace([before]);
    const old = await client(port);
    await old.hears("a:");
    await dataplane.update([{ before, after: frontend(port, [b]) }]);
    const young = await client(port);
    await young.hears("b:");
    old.write("still");
    await old.hears("a:still");
    // A removed frontend closes its port but keeps its connections.
    await dataplane.update([{ before: frontend(port, [b]), after: undefined }]);
    young.write("here");
    await young.hears("b:here");
    expect(
      await Client.connect(port).then(
        () => "connected",
        () => "refused",
      ),
    ).toBe("refused");
  });

  test("a connection without an endpoint is reset, and a dead endpoint is skipped", async () => {
    const port = freePort();
    const before = frontend(port, []);
    await dataplane.replace([before]);
    const lost = await client(port);
    await lost.closed.promise;
    expect(lost.text).toBe("");
    const dead = { port: freePort() };
    await dataplane.update([{ before, after: frontend(port, [dead]) }]);
    const refused = await client(port);
    await refused.closed.promise;
  });

  test("a slow reader does not cause unbounded buffering", async () => {
    const total = 64 << 20;
    const chunk = new Uint8Array(1 << 16);
    let sent = 0;
    const listener = Bun.listen({
      hostname,
      port: 0,
      socket: {
        open: pour,
        drain: pour,
        data() {},
      },
    });
    function pour(socket: Bun.Socket): void {
      while (sent < total) {
        const written = socket.write(chunk.subarray(0, Math.min(chunk.length, total - sent)));
        if (written <= 0) return;
        sent += written;
      }
      socket.end();
    }
    cleanUp.push(() => listener.stop(true));
    const port = freePort();
    await dataplane.replace([frontend(port, [listener])]);
    let received = 0;
    const done = Promise.withResolvers<void>();
    const socket = await Bun.connect({
      hostname,
      port,
      socket: {
        open: (opened) => void opened.pause(),
        data: (_socket, bytes) => {
          received += bytes.length;
        },
        close: () => done.resolve(),
      },
    });
    // The receiver does not read, so the sender comes to a stop far below the total, held by buffers of the kernel.
    let last = -1;
    while (sent !== last) {
      last = sent;
      for (let turn = 0; turn < 200; turn++) await new Promise((resolve) => setImmediate(resolve));
    }
    expect(sent).toBeLessThan(total / 2);
    socket.resume();
    await done.promise;
    expect(received).toBe(total);
  });

  test.skipIf(cannotRun(!hasIpv6Loopback && "this machine has switched IPv6 off"))(
    "each IP family has its own sockets on a node port, and its own endpoints",
    async () => {
      const port = freePort();
      const loopbacks = { IPv4: "127.0.0.1", IPv6: "::1" } as const;
      for (const family of ipFamilies) {
        const address = loopbacks[family];
        const tcp = Bun.serve({ hostname: address, port: 0, fetch: () => new Response(family) });
        const udp = await Bun.udpSocket({
          hostname: address,
          socket: { data: (socket, _, to, from) => void socket.send(family, to, from) },
        });
        const own = new UserspaceDataplane({ world, family });
        cleanUp.push(
          () => void tcp.stop(true),
          () => udp.close(),
          () => own.close(),
        );
        const to = (endpointPort: number) =>
          ({ type: "endpoints", endpoints: [{ address, port: endpointPort, local: true }] }) as const;
        await own.replace([
          { ...frontend(port, []), target: to(tcp.port!) },
          { ...frontend(port, [], "UDP"), target: to(udp.port) },
        ]);
      }
      for (const [family, address] of Object.entries(loopbacks)) {
        expect(await (await fetch(`http://${joinHostPort(address, port)}`, { keepalive: false })).text()).toBe(family);
        const heard = Promise.withResolvers<string>();
        const socket = await Bun.udpSocket({
          hostname: address,
          socket: { data: (_, bytes) => heard.resolve(bytes.toString()) },
        });
        cleanUp.push(() => socket.close());
        socket.send("who", port, address);
        expect(await heard.promise).toBe(family);
      }
    },
  );

  test("UDP flows: replies reach the client, and a removed endpoint is abandoned", async () => {
    const servers = await Promise.all(
      ["a", "b"].map((name) =>
        Bun.udpSocket({
          hostname,
          socket: { data: (socket, bytes, port, from) => void socket.send(`${name}:${bytes.toString()}`, port, from) },
        }),
      ),
    );
    cleanUp.push(...servers.map((each) => () => each.close()));
    const [a, b] = servers;
    const port = freePort();
    const before = frontend(port, [a!], "UDP");
    await dataplane.replace([before]);
    let heard = Promise.withResolvers<string>();
    const socket = await Bun.udpSocket({
      connect: { hostname, port },
      socket: { data: (_socket, bytes) => heard.resolve(bytes.toString()) },
    });
    cleanUp.push(() => socket.close());
    const ask = async (text: string): Promise<string> => {
      heard = Promise.withResolvers();
      socket.send(text);
      return heard.promise;
    };
    expect(await ask("1")).toBe("a:1");
    expect(await ask("2")).toBe("a:2");
    await dataplane.update([{ before, after: frontend(port, [b!], "UDP") }]);
    expect(await ask("3")).toBe("b:3");
  });

  test("a port that is in use does not affect the others", async () => {
    const taken = server("taken");
    const port = freePort();
    await dataplane.replace([frontend(taken.port, [server("a")]), frontend(port, [server("b")])]);
    const one = await client(port);
    await one.hears("b:");
  });
});

describe("endpoint selection", () => {
  const endpoints = ["a", "b", "c"].map((address) => ({ address, port: 1, local: false }));
  const target = { type: "endpoints", endpoints } as const;

  test("is random and uniform", () => {
    const chooser = new EndpointPicker();
    const choose = (chance: number) =>
      chooser.choose({ target, affinitySeconds: 0, client: "x", nowMs: 0, chance })?.address;
    expect([0, 0.33, 0.34, 0.66, 0.67, 0.999].map(choose)).toEqual(["a", "a", "b", "b", "c", "c"]);
  });

  test("with session affinity, returns the same endpoint until it expires or is removed", () => {
    const chooser = new EndpointPicker();
    const choose = (
      nowMs: number,
      chance: number,
      of: typeof target | { type: "endpoints"; endpoints: typeof endpoints } = target,
    ) => chooser.choose({ target: of, affinitySeconds: 10, client: "x", nowMs, chance })?.address;
    expect(choose(0, 0)).toBe("a");
    expect(choose(9_000, 0.9)).toBe("a");
    expect(choose(18_000, 0.9)).toBe("a");
    expect(choose(28_001, 0.9)).toBe("c");
    expect(choose(29_000, 0, { type: "endpoints", endpoints: endpoints.slice(0, 2) })).toBe("a");
  });
});
