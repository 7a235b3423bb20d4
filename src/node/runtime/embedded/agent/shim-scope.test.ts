import { expect, test } from "bun:test";
import { inShimScope } from "./shim-scope.ts";

test("a scope has no property that systemd 247 would reject", () => {
  expect([247, 248].map((version) => inShimScope("1", ["shim"], version).join().includes("ManagedOOM"))).toEqual([
    false,
    true,
  ]);
});
