import { expect, test } from "bun:test";
import { testFolder } from "#test/support/test-folder.ts";
import { claimDataplane } from "./dataplane-claim.ts";

test("only one agent holds the dataplane lock, until it releases it", async () => {
  const folder = testFolder();
  const claim = await claimDataplane(folder);
  expect(await claimDataplane(folder)).toBeUndefined();
  claim!.release();
  const next = await claimDataplane(folder);
  expect(next).toBeDefined();
  next!.release();
});
