/** The simulator must find deliberately injected bugs. */
import { expect, test } from "bun:test";
import { isLongRun } from "../support/long-run.ts";
import { findFailingSeed } from "./failing-seed.ts";
import { mutations } from "./mutations.ts";

/** Any source change alters every seed's run, so the limit is far above what is usually needed. */
const seedsMax = 300;
const planted = mutations.filter(({ isFoundEarly }) => isFoundEarly).slice(0, isLongRun ? undefined : 2);

test("the unmutated source passes as a control", async () => {
  expect(await findFailingSeed(undefined, 2)).toBeUndefined();
});

test.each(planted)("the simulator detects the mutation: $name", async (mutation) => {
  const failure = await findFailingSeed(mutation, seedsMax);
  expect(failure).toBeDefined();
  expect(failure!.error).not.toMatch(/SyntaxError|ReferenceError|Cannot find/);
});
