import { expect, test } from "bun:test";
import { allocateHostPorts } from "./ports.ts";

/** `name age: wanted ports (held ports)` */
function grant(...lines: readonly string[]): string[] {
  const claims = lines.map((line) => {
    const [, service = "", createdAt = "", ports = "", held = ""] = /^(\w+) (\d+): ([\w/ ]+?)(?: \((.*)\))?$/.exec(
      line,
    )!;
    return { service, createdAt, ports: ports.split(" "), held: new Set(held.split(" ")) };
  });
  const grants = allocateHostPorts(claims, (port) => (port === "6443" ? "the cluster" : undefined));
  return claims.map(({ service }) => {
    const { granted, refused } = grants.get(service)!;
    const owners = [...refused].map(([port, owner]) => `${port} belongs to ${owner}`);
    return [service, ...granted, ...owners].join(", ");
  });
}

test.each([
  ["uncontested ports are granted", ["a 1: 80 443", "b 2: 81"], ["a, 80, 443", "b, 81"]],
  ["the older Service wins a conflict", ["b 2: 80", "a 1: 80"], ["b, 80 belongs to a", "a, 80"]],
  ["the first name wins between Services of the same age", ["b 1: 80", "a 1: 80"], ["b, 80 belongs to a", "a, 80"]],
  ["a newer Service keeps the ports that it holds", ["a 1: 80", "b 2: 80 (80)"], ["a, 80 belongs to b", "b, 80"]],
  [
    "a new Service gets all of its ports or none",
    ["a 1: 80 443", "b 2: 443 (443)", "c 3: 80"],
    ["a, 443 belongs to b", "b, 443", "c, 80"],
  ],
  [
    "a conflict on an added port rejects only that port",
    ["a 1: 80 443 81 (80)", "b 2: 443 (443)"],
    ["a, 80, 81, 443 belongs to b", "b, 443"],
  ],
  [
    "the cluster's own ports are reserved",
    ["a 1: 6443 80", "b 2: 80 6443 (6443)"],
    ["a, 6443 belongs to the cluster", "b, 6443 belongs to the cluster"],
  ],
  ["the older of two holders keeps the port", ["b 2: 80 (80)", "a 1: 80 (80)"], ["b, 80 belongs to a", "a, 80"]],
])("port assignment: %s", (_name, claims, expected) => {
  expect(grant(...claims)).toEqual(expected);
});
