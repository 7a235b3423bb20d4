import { expect, test } from "bun:test";
import { testFolder } from "#test/support/test-folder.ts";
import { lockDataplane } from "./dataplane-claim.ts";

test("only one agent holds the dataplane lock, until it releases it", async () => {
  const folder = testFolder();
  const claim = await lockDataplane(folder);
  expect(await lockDataplane(folder)).toBeUndefined();
  claim!.release();
  const next = await lockDataplane(folder);
  expect(next).toBeDefined();
  next!.release();
});
