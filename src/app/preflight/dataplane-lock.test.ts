import { expect, test } from "bun:test";
import { testDirectory } from "#test/support/test-directory.ts";
import { lockDataplane } from "./dataplane-lock.ts";

test("only one agent holds the dataplane lock, until it releases it", async () => {
  const directory = testDirectory();
  const claim = await lockDataplane(directory);
  expect(await lockDataplane(directory)).toBeUndefined();
  claim!.release();
  const next = await lockDataplane(directory);
  expect(next).toBeDefined();
  next!.release();
});
