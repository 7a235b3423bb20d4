import { expect, test } from "bun:test";
import { mutate, mutations } from "./mutations.ts";

test.each(mutations.map((mutation) => [mutation.name, mutation] as const))(
  "the mutation '%s' applies to the source",
  (_, mutation) => {
    expect(mutate(mutation).size).toBeGreaterThan(0);
  },
);
