import { expect, test } from "bun:test";
import { serverOnlySni } from "#cluster/reverse-tunnel/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { eventually } from "#test/support/eventually.ts";
import { connectionTimingsOf } from "../config/network/connection-timings.ts";
import { ApiForwarder } from "./api-forwarder.ts";

function startServer(name: string) {
  const listener = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response(name) });
  return { name, address: "127.0.0.1", port: listener.port!, [Symbol.dispose]: () => void listener.stop(true) };
}

test("a worker switches away from a server that accepts connections but is not ready, only if another is ready", async () => {
  using a = startServer("a");
  using b = startServer("b");
  const { port, [Symbol.dispose]: free } = startServer("free");
  free();
  const world = createFakeWorld({ startMs: 0 });
  const ready = new Set<string>();
  let questions = 0;
  const isReady = async ({ name }: { readonly name: string }) => {
    questions++;
    return ready.has(name);
  };
  const forwarder = await ApiForwarder.open({
    world,
    hostname: "127.0.0.1",
    port,
    servers: [a, b],
    isReady,
    pace: connectionTimingsOf({ isRemote: false }),
  });
  await using _closing = { [Symbol.asyncDispose]: () => forwarder.close() };
  const inUse = async () => (await fetch(`http://127.0.0.1:${port}/`, { proxy: false, keepalive: false })).text();
  const first = await inUse();

  await eventually("several checks", async () => {
    await world.advance(2_000);
    return questions > 5;
  });
  expect(await inUse()).toBe(first);
  const other = first === "a" ? "b" : "a";
  ready.add(other);
  await world.advance(4_000);
  expect(await inUse()).toBe(other);
});

test("a worker's API forwarder never forwards to itself, or for a client that is searching for a server", async () => {
  using server = startServer("server");
  const { [Symbol.dispose]: free, ...twin } = startServer("twin");
  free();
  const options = {
    world: createFakeWorld(),
    hostname: "127.0.0.1",
    port: twin.port,
    pace: connectionTimingsOf({ isRemote: false }),
  };
  const forwarder = await ApiForwarder.open({ ...options, servers: [twin] });
  await using _closing = { [Symbol.asyncDispose]: () => forwarder.close() };
  const ask = async (path: string) =>
    (await fetch(`http://127.0.0.1:${twin.port}/${path}`, { proxy: false, keepalive: false })).text();
  await expect(ask("")).rejects.toThrow();
  forwarder.setServers([twin, server]);
  expect(await ask("")).toBe("server");
  await expect(ask(serverOnlySni)).rejects.toThrow();
});
