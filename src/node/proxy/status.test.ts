import { expect, test } from "bun:test";
import { liveMeta } from "#test/support/live-objects.ts";
import { type ProxyStatus, respondWithStatus } from "./status.ts";

const working: ProxyStatus = { nowMs: 2000, updatedAtMs: 1000, mode: "nftables", node: { metadata: liveMeta() } };
const codesOf = (change: Partial<ProxyStatus>) =>
  ["/healthz", "/livez", "/metrics"].map((path) => respondWithStatus(path, { ...working, ...change }).status);

test("the proxy is healthy while its rules are installed, and its node is not being removed", () => {
  expect(codesOf({})).toEqual([200, 200, 404]);
  expect(codesOf({ updatedAtMs: undefined })).toEqual([503, 503, 404]);
  expect(codesOf({ node: { metadata: liveMeta({ deletionTimestamp: "2026-01-01T00:00:00Z" }) } })).toEqual([
    503, 200, 404,
  ]);
});
