import { isBound, type StorageLister, pvcBlockReason } from "../storage/claims.ts";
import { volumePlanner } from "../storage/volume-plan.ts";
import type { Plugin } from "./plugin.ts";
import { interpolateShape } from "./resource-scores.ts";

/**
 * Requires that the node can access the volumes of bound PVCs, and that the other PVCs can be bound or provisioned.
 * Prefers nodes where the new volumes leave the most free capacity (KEP-4049).
 */
export const volumeBinding: Plugin = {
  name: "VolumeBinding",
  events: ["nodeAdded", "nodeLabels", "storage"],
  engine: { filter: "volumes", score: "volumes" },
  refuseAll: ({ pod, claims }, { storage }) => (claims.length > 0 ? pvcBlockReason(pod, storage) : undefined),
  filter: ({ claims }, { storage }) => {
    const planFor = claims.length > 0 ? volumePlanner(claimsOf(claims, storage), storage) : undefined;
    if (!planFor) return undefined;
    return ({ node }) => {
      const planned = planFor(node!);
      return "bindings" in planned ? undefined : { reasons: planned, isResolvable: false };
    };
  },
  score: ({ claims }, { storage, profile }) => {
    const unbound = claimsOf(claims, storage).filter((each) => !isBound(each));
    const planFor = volumePlanner(unbound, storage);
    if (!planFor) return undefined;
    return {
      of: ({ node }) => {
        const planned = planFor(node!);
        const utilizations = "bindings" in planned ? planned.utilizations() : [];
        const total = utilizations.reduce((sum, each) => sum + interpolateShape(profile.volumeBinding.shape, each), 0);
        return total === 0 ? 0 : Math.round(total / utilizations.length);
      },
    };
  },
};

const claimsOf = (keys: readonly string[], storage: StorageLister) => keys.flatMap((key) => storage.claim(key) ?? []);
