import { expect, test } from "bun:test";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { resourceFieldValue } from "./downward-api.ts";

test.each([
  ["limits.cpu", "4"],
  ["limits.hugepages-2Mi", "0"],
])("resourceFieldRef %s defaults to %s if the container sets no limit", (resource, expected) => {
  const container = { name: "app", resources: { limits: { cpu: "0" } } };
  const input = { nodeName: "", hostIps: [], podIps: [], allocatable: { cpu: "4", "hugepages-2Mi": "1Gi" } };
  expect(
    resourceFieldValue({ metadata: namespacedMeta(), spec: { containers: [] } }, container, { resource }, input),
  ).toBe(expected);
});
