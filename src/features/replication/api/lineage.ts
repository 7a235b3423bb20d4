/**
 * Tells whether a primary's files descend from a snapshot (docs/internals/volumes.md#copies-prove-their-age). Pure.
 *
 * A generation is a sequence number and the ID of a run, in eight hexadecimal digits each. A run lasts until its kubelet
 * stops. The lineage is in the pool, so a pool that has gone back in time has forgotten a run, or the end of one.
 */
import * as v from "valibot";
import type { Infer } from "#lib/base/schema/index.ts";

const runsMax = 50;

/** Oldest first. `last` is the run's highest sequence number. */
export const lineageSchema = v.pipe(
  v.array(v.object({ run: v.pipe(v.string(), v.regex(/^[\da-f]{8}$/)), last: v.pipe(v.number(), v.safeInteger()) })),
  v.maxLength(runsMax),
);
export type Lineage = Readonly<Infer<typeof lineageSchema>>;

const firstSecond = Date.UTC(2020, 0) / 1000;
/** The random generations of 6773f193d start here, and prove nothing. */
const sequenceEnd = 2 ** 31;

/** Sequence numbers follow the clock, so a pool that has gone back in time does not repeat them. */
export function nextGenerationOf(lineage: Lineage, run: string, nowMs: number) {
  const clock = Math.floor(nowMs / 1000) - firstSecond;
  const last = Math.max(clock < sequenceEnd / 2 ? clock : 0, (lineage.at(-1)?.last ?? 0) + 1);
  const generation = last.toString(16).padStart(8, "0") + run;
  return { generation, lineage: withGeneration(lineage, generation) };
}

/** Returns a lineage in which the snapshot is an ancestor. */
export function withGeneration(lineage: Lineage, generation: string): Lineage {
  if (isAncestor(lineage, generation)) return lineage;
  const { run, sequence } = parseGeneration(generation);
  return [...lineage.filter((each) => each.run !== run), { run, last: sequence }].slice(-runsMax);
}

/** Returns false if the snapshot has writes that the primary has forgotten. */
export function isAncestor(lineage: Lineage, generation: string): boolean {
  const { run, sequence } = parseGeneration(generation);
  const known = lineage.find((each) => each.run === run);
  if (known) return sequence <= known.last;
  return sequence >= sequenceEnd || (lineage.length === runsMax && sequence < lineage[0]!.last);
}

const parseGeneration = (generation: string) => ({
  sequence: Number.parseInt(generation.slice(0, 8), 16),
  run: generation.slice(8),
});
