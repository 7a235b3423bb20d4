/**
 * Seeds that once failed, as of the commit that fixed their bug. Each bug also has a regression test next to the code.
 */
import { expect, test } from "bun:test";
import { simulate } from "#lab/sim/index.ts";

const past: readonly (readonly [seed: number, what: string])[] = [
  [12, "writes and a compaction of one of them in one batch ended every member"],
  [14, "a lease was let live on while its revoke was under way"],
  [48, "who had joined took itself for the founder after a restart"],
  [
    100_343,
    "a member proposed under the number of a run that it forgot, and applied its own command in the log's place",
  ],
  [200_564, "what was on its way to others waited for ever when a member was left alone"],
  [300_047, "a log that had been written anew from a place in a deleted segment could not be opened"],
  [1_000_691, "a member ignored its own proposals, because its disk had lost the number of the run before"],
  [106, "a member did not start when its disk had lost entries that its snapshot contained"],
];

test.each(past)("seed %i: %s", (seed) => {
  expect(simulate({ seed })).toMatchObject({ seed });
});
