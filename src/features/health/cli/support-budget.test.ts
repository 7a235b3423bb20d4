import { expect, test } from "bun:test";
import { withinNamespaceBudget } from "./support-budget.ts";

const objectOf = (length: number, namespace?: string) => ({
  metadata: { name: "x".repeat(length), ...(namespace && { namespace }) },
});

test("only the largest objects of a namespace that exceeds its budget are omitted", () => {
  const others = [objectOf(900, "shop"), objectOf(2_000), objectOf(500, "preview"), objectOf(10, "preview")];
  const objects = [objectOf(600, "preview"), objectOf(5_000, "preview"), ...others];
  expect(withinNamespaceBudget(objects, 1_000)).toEqual({ kept: others, omitted: new Map([["preview", 2]]) });
});
