import { expect, test } from "bun:test";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { decrementDisruptionBudget } from "./disruption-rules.ts";

test.each<[string, object]>([
  ["failed sync: no scale", { conditions: [{ type: "DisruptionAllowed", reason: "SyncFailed", message: "no scale" }] }],
  [
    "too many evictions",
    { disruptedPods: Object.fromEntries(Array.from({ length: 2_001 }, (_, index) => [index, ""])) },
  ],
])("a rejected eviction has the cause: %s", async (why, status) => {
  const causes = [{ reason: "DisruptionBudget", message: expect.stringContaining(why) }];
  const evict = async () =>
    decrementDisruptionBudget(
      { metadata: {}, status } as PodDisruptionBudget,
      { metadata: namespacedMeta(), spec: { containers: [] } },
      0,
    );
  await expect(evict()).rejects.toMatchObject({ status: { details: { causes } } });
});
