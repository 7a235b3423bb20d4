/** Both ends of a tunnel, with a network in memory that a test can cut. */
import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type ByteStream, streamPair } from "#lib/base/index.ts";
import { DialError, type Endpoint, type ReachabilityRequest } from "./protocol.ts";
import { TunnelClient } from "./tunnel-client.ts";
import { TunnelServer } from "./tunnel-server.ts";

const endpoint = { address: "203.0.113.1", port: 6443 };
const hello = { type: "hello", server: "s", observedAddress: "203.0.113.9", peerPort: 2380 } as const;
const request: ReachabilityRequest = {
  type: "measure",
  kubelet: { address: "192.168.1.1", port: 10250 },
  externalAddresses: [],
};
const measured = { type: "measured", reachesPeerPort: false } as const;

const saying = (text: string): ByteStream => ({ readable: new Response(text).body!, writable: new WritableStream() });

async function connect() {
  const world = createFakeWorld();
  const server = new TunnelServer(world);
  /** The router knows only the connections of its present epoch. */
  const network = { isUp: true, epoch: 0 };
  const losses: number[] = [];
  const upgrade = async (_server: Endpoint, path: string) => {
    if (!network.isUp) throw new Error("no route");
    const { epoch } = network;
    const isAcknowledged = () => network.isUp && network.epoch === epoch;
    const [stream, other] = streamPair();
    const { pathname, searchParams } = new URL(path, "https://s");
    const [, id] = /streams\/(.+)/.exec(pathname) ?? [];
    if (id === undefined)
      void server.serve({ nodeName: "n", stream: other, hello, isAcknowledged, measure: async () => measured });
    else server.takeDial("n", id)!(searchParams.has("error") ? new DialError(searchParams.get("error")!) : other);
    return { stream, isAcknowledged };
  };
  const client = new TunnelClient({
    world,
    nodeName: "n",
    serverName: "s",
    pace: { pingMs: 1_000, measureMsMax: 30_000, retryMsMax: 2_000 },
    locate: async () => endpoint,
    upgrade,
    connectLocally: async (target) => (target ? Promise.reject(new Error("not mine")) : saying("kubelet")),
    accepts: async () => true,
    describeNode: async () => request,
    onLost: (ms) => void losses.push(ms),
  });
  await world.advance(2_000);
  const probe = async () => (await Promise.all([server.probe("n"), world.advance(2_000)]))[0];
  return { world, server, client, network, losses, probe };
}

test("dialing through a reverse tunnel returns a connection or the node's error", async () => {
  const { server, client } = await connect();
  expect(await new Response((await server.dial("n")).readable).text()).toBe("kubelet");
  await expect(server.dial("n", endpoint)).rejects.toThrow("not mine");
  await expect(server.dial("other")).rejects.toThrow("has no tunnel");
  expect(client.path).toEqual({
    server: "s",
    ...endpoint,
    observedAddress: hello.observedAddress,
    direct: false,
    canPeer: false,
  });
});

test("connections survive a link outage, but not a router that loses its NAT state", async () => {
  const { world, client, network, losses } = await connect();
  network.isUp = false;
  await world.advance(20_000);
  expect(client.state).toBe("silent");
  network.isUp = true;
  await world.advance(5_000);
  expect([client.state, client.connections, losses.length]).toEqual(["open", 1, 0]);
  network.epoch++;
  await world.advance(2_000);
  expect([client.state, client.connections, losses.length]).toEqual(["open", 2, 1]);
});

test("a probe distinguishes a live machine, a dead agent and a dead machine", async () => {
  const stopped = await connect();
  expect(await stopped.probe()).toBe("accepted");
  stopped.client.stop();
  expect(await stopped.probe()).toBe("refused");

  const dead = await connect();
  dead.network.isUp = false;
  expect(await dead.probe()).toBe("none");
  // The kernel of the server gives the connection up, which is no sign of life.
  dead.client.stop();
  expect(await dead.probe()).toBe("none");
});

async function stolenNode() {
  const world = createFakeWorld();
  const server = new TunnelServer(world);
  const [own, stream] = streamPair();
  const requests: ReachabilityRequest[] = [];
  const measure = async (each: ReachabilityRequest) => {
    requests.push(each);
    return measured;
  };
  const served = server.serve({ nodeName: "n", stream, hello, isAcknowledged: () => true, measure });
  const writer = own.writable.getWriter();
  const send = (text: string) => writer.write(new TextEncoder().encode(text));
  return { world, server, requests, served, send };
}

test.each(["x".repeat(2000), "{\n", "null\n"])(
  "a node's tunnel is closed if it sends malformed data (%#)",
  async (text) => {
    const { server, served, send } = await stolenNode();
    await send(text);
    await served;
    expect(server.idOf("n")).toBeUndefined();
  },
);

test("a compromised node cannot make the server scan ports or hold its requests", async () => {
  const { world, server, requests, send } = await stolenNode();
  await send(`${JSON.stringify({ ...request, externalAddresses: ["example.org"] })}\n`);
  await send(`${JSON.stringify(request)}\n`.repeat(5));
  await world.settle();
  expect(requests).toEqual([request]);
  const dials = Promise.all(Array.from({ length: 300 }, () => server.dial("n").catch(({ message }: Error) => message)));
  await world.advance(10_000);
  expect([...new Set(await dials)]).toEqual([
    "the node has not answered through its tunnel within 10 s",
    "256 connections to the node are being opened",
  ]);
});
