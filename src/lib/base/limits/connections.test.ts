import { expect, test } from "bun:test";
import { ConnectionLimiter, ConnectionsByAddress } from "./connections.ts";
import { createFakeWorld, mulberry32 } from "../fake-world.ts";

/** In these tests, a connection's address is the first letter of its name. */
function limited(openFilesMax = 1000) {
  const world = createFakeWorld();
  const closed: string[] = [];
  const close = (connection: string) => void closed.push(connection);
  const limits = { firstRequestMs: 1000, openFilesMax, filesPerConnection: 2 };
  const connections = new ConnectionLimiter<string>({ clock: world.clock, close, ...limits });
  const add = (...added: readonly string[]) => {
    for (const each of added) connections.add(each[0]!, each);
  };
  return { world, closed, connections, add };
}

test("only a client's first request has a timeout", async () => {
  const { world, closed, connections, add } = limited();
  add("a1", "a2", "a3");
  connections.requested("a1");
  connections.delete("a2");
  await world.advance(999);
  expect(closed).toEqual([]);
  await world.advance(100_000);
  expect(closed).toEqual(["a3"]);
});

test("over the new-connection limit, the IP with the most connections has its oldest closed", () => {
  const { closed, connections, add } = limited(32);
  add("a1", "a2", "a3", "b1");
  connections.requested("a1");
  expect(closed).toEqual([]);
  add("b2", "a4", "b3");
  expect(closed).toEqual(["a1", "a2", "b1"]);
});

test("a connection in mid-handshake is closed later than connections that have not started one", async () => {
  const { world, closed, connections, add } = limited(32);
  add("a1", "b1", "c1", "d1");
  await world.advance(900);
  connections.handshaking("a1");
  add("e1", "f1");
  await world.advance(900);
  expect(closed).toEqual(["b1", "c1", "d1"]);
});

test("the IP with the most connections is found after any sequence of changes", () => {
  const random = mulberry32(1);
  const connections = new ConnectionsByAddress<number>();
  const open = new Set<number>();
  const addressOf = (connection: number) => `192.0.2.${connection % 5}`;
  for (let step = 0; step < 5_000; step++) {
    const connection = Math.floor(random() * 15);
    if (open.delete(connection)) connections.delete(addressOf(connection), connection);
    else {
      open.add(connection);
      connections.add(addressOf(connection), connection);
    }
    const sizes = [...Map.groupBy(open, addressOf).values()].map((each) => each.length);
    if (open.size > 0) expect(connections.ofLargest().length).toBe(Math.max(...sizes));
  }
});

test("over the authenticated-connection limit, the IP with the most connections has its newest closed", () => {
  const { closed, connections, add } = limited(12);
  const addAuthenticated = (connection: string) => {
    add(connection);
    connections.authenticated(connection);
    connections.authenticated(connection);
  };
  for (const each of ["a1", "a2", "b1", "a3", "c1"]) addAuthenticated(each);
  expect(closed).toEqual(["a3", "a2"]);
  connections.delete("a1");
  connections.authenticated("a1");
  addAuthenticated("c2");
  add("d1", "d2");
  expect(closed).toEqual(["a3", "a2", "d1"]);
});

test("an IPv6 client cannot evade the limit by using a new address for each connection", () => {
  const { closed, connections } = limited(40);
  for (const name of ["a1", "a2"]) connections.add("::ffff:192.0.2.1", name);
  connections.add("::ffff:192.0.2.2", "b1");
  for (const number of [1, 2, 3, 4]) connections.add(`2001:db8::${number}`, `c${number}`);
  expect(closed).toEqual(["c1", "c2"]);
});
