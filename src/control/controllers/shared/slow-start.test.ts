import { expect, test } from "bun:test";
import { slowStartBatch } from "./slow-start.ts";

async function run(count: number, failAt = Number.POSITIVE_INFINITY) {
  const batches: number[] = [];
  let done = 0;
  let open = 0;
  const result = await slowStartBatch(Array.from({ length: count }), async () => {
    const index = done++;
    if (open++ === 0) batches.push(0);
    batches[batches.length - 1]! += 1;
    await Promise.resolve();
    open -= 1;
    if (index >= failAt) throw new Error("refused");
  });
  return { batches, failed: result !== undefined };
}

test("slow start doubles the batch size after each success", async () => {
  expect(await run(20)).toEqual({ batches: [1, 2, 4, 8, 5], failed: false });
  expect(await run(0)).toEqual({ batches: [], failed: false });
});

test("slow start stops after the first batch with a failure", async () => {
  expect(await run(500, 0)).toEqual({ batches: [1], failed: true });
  expect(await run(500, 4)).toEqual({ batches: [1, 2, 4], failed: true });
});
