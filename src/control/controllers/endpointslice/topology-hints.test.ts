import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { Node } from "#api/types/core.v1.ts";
import type { Endpoint } from "#api/types/discovery.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { addTopologyHints, zoneLabel, zoneCapacitiesOf } from "./topology-hints.ts";

/** Each letter is an endpoint in the zone of that name. Returns the zones of their hints, or the problem. */
function hints(zones: string, sizes: Readonly<Record<string, number>>): string {
  const endpoints = new Map<string, Endpoint>(
    zones.split("").map((zone, index) => [String(index), { addresses: [], zone, conditions: { ready: true } }]),
  );
  const problem = addTopologyHints([{ addressType: "IPv4", ports: [], endpoints }], new Map(Object.entries(sizes)));
  return problem ?? [...endpoints.values()].map((each) => each.hints?.forZones?.[0]?.name).join("");
}

test("endpoints are hinted for their own zone unless another zone has too few for its share of CPU", () => {
  expect(hints("abc", { a: 1, b: 1, c: 1 })).toBe("abc");
  expect(hints("aaab", { a: 1, b: 1 })).toBe("aabb");
  expect(hints("aabb", { a: 3, b: 1 })).toBe("aaba");
  expect(hints("aaaabbb", { a: 1, b: 1 })).toBe("aaaabbb");
});

test("there are no hints if they would overload an endpoint", () => {
  expect(hints("ab", { a: 1 })).toBe("Nodes only ready in one zone, addressType: IPv4");
  expect(hints("ab", { a: 1, b: 1, c: 1 })).toStartWith("Insufficient number of endpoints (2 endpoints, 3 zones)");
  expect(hints("abca", { a: 1, b: 1, c: 1 })).toStartWith("Unable to allocate");
});

test("with hints, no endpoint gets more than 1.2 times its share of traffic", async () => {
  const size = fc.integer({ min: 1, max: 8 });
  const zones = fc.array(fc.constantFrom("a", "b", "c", "d"), { minLength: 3, maxLength: 60, size: "max" });
  await fc.assert(
    fc.property(zones, fc.record({ a: size, b: size, c: size }), (given, sizes) => {
      const result = hints(given.join(""), sizes);
      fc.pre(!result.startsWith("Unable"));
      for (const [zone, own] of Object.entries(sizes)) {
        const load = own / (sizes.a + sizes.b + sizes.c) / (result.split(zone).length - 1);
        expect(load * given.length).toBeLessThan(1.2001);
      }
    }),
  );
});

test("zone capacity is the allocatable CPU of ready nodes without the control-plane taint", () => {
  const node = (zone: string, status = "True", taint = "other"): Node => ({
    metadata: liveMeta({ labels: { [zoneLabel]: zone } }),
    spec: { taints: [{ key: taint, effect: "NoSchedule" }] },
    status: { allocatable: { cpu: "2" }, conditions: [{ type: "Ready", status }] },
  });
  const nodes = [node("a"), node("a"), node("b", "False"), node("c", "True", "node-role.kubernetes.io/control-plane")];
  expect(zoneCapacitiesOf(nodes)).toEqual(new Map([["a", 4_000]]));
  expect(zoneCapacitiesOf([...nodes, node("")])).toBeUndefined();
});
