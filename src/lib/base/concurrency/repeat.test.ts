import { expect, test } from "bun:test";
import { createFakeWorld } from "../fake-world.ts";
import { repeat } from "./repeat.ts";

test("a periodic task runs after each interval, without overlap, until it is canceled", async () => {
  const { clock, advance } = createFakeWorld();
  const ends: (() => void)[] = [];
  const cancel = repeat(clock, 10, () => new Promise<void>((resolve) => void ends.push(resolve)));
  await advance(9);
  expect(ends).toHaveLength(0);
  await advance(30);
  expect(ends).toHaveLength(1);
  ends[0]!();
  await advance(10);
  expect(ends).toHaveLength(2);
  cancel();
  ends[1]!();
  await advance(100);
  expect(ends).toHaveLength(2);
});
