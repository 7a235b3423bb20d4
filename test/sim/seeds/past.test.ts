/**
 * Seeds that once failed, as of the commit that fixed their bug. Each bug also has a regression test next to the code.
 */
import { expect, test } from "bun:test";
import { simulate } from "#lab/sim/index.ts";

const past: readonly (readonly [seed: number, what: string])[] = [
  [12, "a batch with writes and a compaction of one of those writes crashed every member"],
  [14, "a lease was renewed while its revocation was in progress"],
  [48, "after a restart, a member that had joined acted as if it had bootstrapped the cluster"],
  [100_343, "a member reused a forgotten run number, and applied its own command instead of the log entry"],
  [200_564, "requests sent to peers hung forever after all peers were removed"],
  [300_047, "a log that was overwritten from an index in a deleted segment could not be opened"],
  [1_000_691, "a member ignored its own proposals, because its disk had lost the previous run number"],
  [106, "a member did not start when its disk had lost entries that its snapshot contained"],
];

test.each(past)("seed %i no longer reproduces the bug: %s", (seed) => {
  expect(simulate({ seed })).toMatchObject({ seed });
});
