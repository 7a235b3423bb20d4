import { expect, test } from "bun:test";
import { isLongRun } from "../support/long-run.ts";
import { clusterMutations } from "./cluster-mutations.ts";
import { findFailingSeed } from "./failing-seed.ts";
import { membershipMutations } from "./membership-mutations.ts";

/** Any source change alters every seed's run, so the limit is far above what is usually needed. */
const seedsMax = 100;

test.each(clusterMutations.slice(0, isLongRun ? undefined : 1))(
  "the cluster simulation detects the mutation: $name",
  async (mutation) => {
    expect((await findFailingSeed(mutation, seedsMax, ["--cluster"]))?.error).toMatch(mutation.finding);
  },
  1_200_000,
);

test.each([...membershipMutations])("the membership simulation detects the mutation: $name", async (mutation) => {
  expect((await findFailingSeed(mutation, seedsMax, ["--membership"]))?.error).toMatch(mutation.finding);
});
