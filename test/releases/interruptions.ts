/** Generates the releases to interrupt, with the moment and the fault of each. Pure. */
import type { RequestStatus } from "#features/releases/api/index.ts";
import { SeededRandom } from "#lab/sim/random.ts";

/** How many steps each kind of release reports at most, apart from warnings. */
export const stepCounts = { "up --wait": 8, "up -d": 6, rollback: 3, "automatic rollback": 9, deploy: 1 } as const;
export type Kind = keyof typeof stepCounts;

/** At "ordered", the client has stored the order, and is about to submit the request. A number counts reported steps. */
export type Moment = "ordered" | "submitted" | "recorded" | "rejected" | number;
export type Fault = "kill client" | "kill leader" | "revoke user" | "delete binding" | "delete request";

export interface Interruption {
  readonly kind: Kind;
  readonly moment: Moment;
  readonly fault: Fault;
}

const faults: readonly (readonly Fault[])[] = [
  ["kill client"],
  ["kill leader"],
  ["revoke user", "delete binding"],
  ["delete request"],
];

/**
 * Returns every moment of every kind once, in random order, with the kinds in turn. Over four consecutive seeds, each
 * moment meets each row of `faults`.
 */
export function generateInterruptions(seed: number): readonly Interruption[] {
  const random = new SeededRandom(seed);
  const all = (Object.keys(stepCounts) as Kind[]).flatMap((kind, kindIndex) =>
    momentsOf(kind)
      .map((moment, index) => ({
        interruption: { kind, moment, fault: random.pick(faults[(seed + kindIndex + index) % faults.length]!) },
        rank: random.float(),
      }))
      .filter(({ interruption: { moment, fault } }) => moment !== "ordered" || fault !== "delete request")
      .sort((a, b) => a.rank - b.rank)
      .map(({ interruption }, turn) => ({ interruption, turn })),
  );
  return all.sort((a, b) => a.turn - b.turn).map(({ interruption }) => interruption);
}

const momentsOf = (kind: Kind): readonly Moment[] => [
  "ordered",
  "submitted",
  "recorded",
  ...Array.from({ length: stepCounts[kind] }, (_, index) => index + 1),
  ...(kind === "automatic rollback" ? (["rejected"] as const) : []),
];

export const stepsOf = (status: RequestStatus | undefined): readonly string[] =>
  status?.steps?.flatMap(({ subject, text }) => (subject ? `${subject} ${text}` : [])) ?? [];

export function hasReached(moment: Moment, status: RequestStatus | undefined): boolean {
  if (moment === "recorded") return status?.release !== undefined;
  if (moment === "rejected") return status?.rollsBack === true;
  return typeof moment === "string" || stepsOf(status).length >= moment;
}

/** After the other faults, a release must end as if nothing had happened. */
export const stopsRelease = (fault: Fault): boolean => fault !== "kill client" && fault !== "kill leader";
