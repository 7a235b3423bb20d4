import { expect, test } from "bun:test";
import { ClientLimits, type LimitedConnection } from "./client-limits.ts";

function setUp() {
  const limits = new ClientLimits({ connectionsMax: 4, heldBytesMax: 100 });
  const ended: string[] = [];
  const open = (name: string): LimitedConnection => {
    const connection = { address: name[0]!, terminate: () => void ended.push(name) };
    limits.add(connection);
    return connection;
  };
  return { limits, ended, open };
}

test("over the connection limit, the IP with the most connections has its oldest closed", () => {
  const { limits, ended, open } = setUp();
  for (const name of ["a1", "b1", "b2", "c1", "d1", "c2"]) open(name);
  expect(ended).toEqual(["b1", "c1"]);
  expect(limits.usage).toEqual({ connections: 4, heldBytes: 0, terminated: 2 });
});

test("over the memory limit, the IP using the most memory has its largest connection closed", () => {
  const { limits, ended, open } = setUp();
  const a = open("a1");
  const b1 = open("b1");
  const b2 = open("b2");
  const c = open("c1");
  limits.setHeld(b1, 20);
  limits.setHeld(b2, 28);
  limits.setHeld(c, 20);
  limits.setHeld(a, 30);
  expect(ended).toEqual([]);
  limits.setHeld(a, 40);
  expect(ended).toEqual(["b2"]);
  for (const each of [a, b1, b2, c]) limits.delete(each);
  expect(limits.usage).toEqual({ connections: 0, heldBytes: 0, terminated: 1 });
});

test("a client IP may use half of each limit, and a proxy may use the full limit", () => {
  const { limits, ended, open } = setUp();
  for (const name of ["a1", "a2"]) open(name);
  limits.setHeld(open("a3"), 51);
  expect(ended).toEqual(["a1", "a3"]);
  const shared = { address: "p", isShared: true, terminate: () => expect.unreachable() };
  limits.add(shared);
  limits.setHeld(shared, 100);
});
