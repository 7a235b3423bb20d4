import { expect, test } from "bun:test";
import type { NodeInfo } from "../../state/node-info.ts";
import { NodeSlots } from "./slots.ts";
import { Topology } from "./topology.ts";

test("a removed node's topology domain ID is reused", () => {
  const topology = new Topology("host", new NodeSlots());
  const put = (slot: number, host: string | undefined) =>
    topology.update(slot, host === undefined ? undefined : ({ labels: { host } } as unknown as NodeInfo), 64);
  put(0, "stays");
  for (let round = 0; round < 100; round++) {
    put(1, `node-${round}`);
    expect(topology.domains[1]).not.toBe(topology.domains[0]!);
    put(1, undefined);
  }
  put(1, "node-0");
  put(2, "new");
  expect([topology.size, topology.countMax, topology.isByNode]).toEqual([3, 3, true]);
});
