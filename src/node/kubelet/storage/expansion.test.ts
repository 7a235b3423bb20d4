import { expect, test } from "bun:test";
import { type NodeExpansionOptions, expandOnNode } from "./expansion.ts";
import { InfeasibleError } from "./volume-plugin.ts";

test("an already expanded shared volume does not require node expansion support", async () => {
  const capacity = { storage: "2" };
  const claim = { metadata: { name: "claim" }, spec: { accessModes: ["ReadWriteMany"] }, status: { capacity } };
  const client = {
    get: async (_: unknown, { name }: { name: string }) => (name === "claim" ? claim : { spec: { capacity } }),
  };
  const expand = () => Promise.reject(new InfeasibleError("not supported"));
  expect(await expandOnNode({ client, claim, expand, knownBytes: 1 } as unknown as NodeExpansionOptions)).toBe(2);
});
