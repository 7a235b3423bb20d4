import { expect, test } from "bun:test";
import { ClientLimits, type LimitedConnection } from "./client-limits.ts";

function setUp() {
  const limits = new ClientLimits({ connectionsMax: 4, unsentBytesMax: 100 });
  const ended: string[] = [];
  const open = (name: string): LimitedConnection => {
    const connection = { address: name[0]!, terminate: () => void ended.push(name) };
    limits.add(connection);
    return connection;
  };
  return { limits, ended, open };
}

test("with too many connections, the address that has the most loses its oldest", () => {
  const { limits, ended, open } = setUp();
  for (const name of ["a1", "b1", "b2", "b3", "c1", "b4"]) open(name);
  expect(ended).toEqual(["b1", "b2"]);
  expect(limits.usage).toEqual({ connections: 4, unsentBytes: 0, terminated: 2 });
});

test("with too many unsent bytes, the address that has the most loses its largest connection", () => {
  const { limits, ended, open } = setUp();
  const a = open("a1");
  const b1 = open("b1");
  const b2 = open("b2");
  limits.setUnsent(b1, 25);
  limits.setUnsent(b2, 35);
  limits.setUnsent(a, 40);
  expect(ended).toEqual([]);
  limits.setUnsent(a, 50);
  expect(ended).toEqual(["b2"]);
  for (const each of [a, b1, b2]) limits.delete(each);
  expect(limits.usage).toEqual({ connections: 0, unsentBytes: 0, terminated: 1 });
});
