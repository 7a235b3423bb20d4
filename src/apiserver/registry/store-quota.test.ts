import { expect, test } from "bun:test";
import { kinds, type ResourceDefinition } from "#api/index.ts";
import { StoreQuota } from "./store-quota.ts";

test("a namespace that has used up its share cannot keep an EndpointSlice from being updated", () => {
  const quota = new StoreQuota({
    bytesMax: 1e6,
    usage: () => [],
    usageIn: () => 3e5,
    annotationsOf: () => ({ "kubun.dev/store-quota": "25%" }),
  });
  const write = (definition: ResourceDefinition, formerBytes?: number) => () =>
    quota.reserve({ definition, namespace: "preview", name: "a", bytes: 200, formerBytes });
  expect(write(kinds.configMaps, 100)).toThrow("its share of the store");
  expect(write(kinds.endpointSlices)).toThrow("its share of the store");
  expect(write(kinds.endpointSlices, 100)).not.toThrow();
});
