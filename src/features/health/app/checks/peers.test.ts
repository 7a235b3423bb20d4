import { expect, test } from "bun:test";
import { checkEndpoints } from "./peers.ts";

test("a name that does not resolve is not blamed on the firewall", async () => {
  const outcomes = await checkEndpoints([{ name: "m1", address: "m1.invalid", port: 6443, purpose: "API server" }]);
  expect(outcomes).toMatchObject([{ detail: "the name m1.invalid does not resolve" }]);
});
