import { expect, test } from "bun:test";
import { formatTime } from "#api/index.ts";
import type { ServiceCIDR } from "#api/types/networking.v1.ts";
import { liveMeta } from "#test/support/live-objects.ts";
import { startMs } from "../shared/test-objects.ts";
import { serviceCidrStateOf } from "./plan.ts";

const range = (name: string, cidr: string, isDeleted = false): ServiceCIDR => ({
  metadata: liveMeta({ name, ...(isDeleted ? { deletionTimestamp: formatTime(startMs) } : {}) }),
  spec: { cidrs: [cidr] },
});

test.each([
  ["it is not being deleted", range("a", "10.0.0.0/24"), [], ["10.0.0.5"], "ready"],
  ["an address is in use", range("a", "10.0.0.0/24", true), [], ["10.0.0.5"], "in use"],
  ["the address belongs to another range", range("a", "10.0.0.0/24", true), [], ["10.0.1.5"], "unused"],
  ["a larger range takes over", range("a", "10.0.0.0/24", true), [range("b", "10.0.0.0/16")], ["10.0.0.5"], "unused"],
  ["both are deleted", range("a", "10.0.0.0/24", true), [range("b", "10.0.0.0/16", true)], ["10.0.0.5"], "in use"],
] as const)("computes a ServiceCIDR's state when %s", (_name, own, others, names, type) => {
  const addresses = names.map((name) => ({ metadata: liveMeta({ name }) }));
  const state = serviceCidrStateOf({ range: own, others: [own, ...others], addresses, nowMs: startMs + 4_000 });
  expect(state.type).toBe(type);
  if (state.type === "unused") expect(state.removeAfterMs).toBe(6_000);
});
