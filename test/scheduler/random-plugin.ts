/**
 * A random plugin without `Plugin.engine`, so the engine must call it for each pod and node. Its results depend on
 * things that the engine's tables do not track, such as the pod's UID and the pods on all nodes.
 */
import * as fc from "fast-check";
import { hashName } from "#control/scheduler/decision/tie-break.ts";
import { normalizeScores, type Plugin } from "#control/scheduler/plugins/plugin.ts";

export interface RandomPlugin {
  /** The plugin rejects nodes with more pods than this. One in `uidDivisor` pods is exempt. */
  readonly podsMax: number | null;
  readonly uidDivisor: number;
  /** Counts pods across all nodes instead of on one node. */
  readonly isAboutCluster: boolean;
  readonly isResolvable: boolean;
  readonly refusesAll: boolean;
  readonly narrowsTo: readonly string[] | null;
  readonly scores: "none" | "raw" | "proportional";
}

export const randomPlugin = (nodeNames: readonly string[]): fc.Arbitrary<RandomPlugin> =>
  fc.record({
    podsMax: fc.option(fc.nat(5), { freq: 3 }),
    uidDivisor: fc.integer({ min: 2, max: 4 }),
    isAboutCluster: fc.boolean(),
    isResolvable: fc.boolean(),
    refusesAll: fc.constantFrom(false, false, false, false, true),
    narrowsTo: fc.option(fc.subarray([...nodeNames], { minLength: 1 }), { freq: 1 }),
    scores: fc.constantFrom("none", "raw", "proportional"),
  });

export function pluginOf(drawn: RandomPlugin): Plugin {
  const { podsMax, uidDivisor, isAboutCluster, isResolvable, refusesAll, narrowsTo, scores } = drawn;
  const isExempt = (uid: string) => hashName(uid) % uidDivisor === 0;
  return {
    name: "Random",
    events: [],
    weight: 2,
    refuseAll: ({ uid }) => (refusesAll && !isExempt(uid) ? "the random plugin refuses the pod" : undefined),
    narrow: ({ uid }) => (narrowsTo && !isExempt(uid) ? new Set(narrowsTo) : undefined),
    filter: ({ uid }, { cluster }) => {
      if (podsMax === null || isExempt(uid)) return undefined;
      const reasons = ["node(s) had too many pods for the random plugin"];
      return (node) => {
        const counted = isAboutCluster ? cluster.nodes : [node];
        const pods = counted.reduce((sum, each) => sum + each.podCount, 0);
        return pods > podsMax ? { reasons, isResolvable } : undefined;
      };
    },
    score: ({ uid }, _snapshot, feasible) => {
      if (scores === "none") return undefined;
      const of = (node: (typeof feasible)[number]) => hashName(`${uid}${node.name}${node.podCount}`) % 100;
      return scores === "raw" ? { of } : { of, normalize: (raw) => normalizeScores(raw) };
    },
  };
}
