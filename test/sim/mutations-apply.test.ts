import { expect, test } from "bun:test";
import { clusterMutations } from "./cluster-mutations.ts";
import { membershipMutations } from "./membership-mutations.ts";
import { mutate, mutations } from "./mutations.ts";

test.each(
  [...mutations, ...clusterMutations, ...membershipMutations].map((mutation) => [mutation.name, mutation] as const),
)("the mutation '%s' applies to the source", (_, mutation) => {
  expect(mutate(mutation).size).toBeGreaterThan(0);
});
