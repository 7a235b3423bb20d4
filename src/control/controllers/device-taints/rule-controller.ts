/**
 * Maintains the EvictionInProgress condition of DeviceTaintRules. For the effect `None`, it reports what `NoExecute`
 * would evict, so that an administrator can dry-run a selector.
 */
import { resourceReferences } from "#api/client/index.ts";
import { findCondition, formatTime, keyOf, selectsDevice, setCondition } from "#api/index.ts";
import type { Condition } from "#api/types/meta.v1.ts";
import type { DeviceTaintRule, ResourceClaim } from "#api/types/resource.v1.ts";
import { defineController, watch } from "../controller.ts";
import { deviceEvictionTimeMs } from "../node/taints.ts";
import { writeStatus } from "../shared/writes.ts";
import { allocatedDevicesOf } from "./controller.ts";

const { deviceTaintRules, resourceClaims } = resourceReferences;
const type = "EvictionInProgress";

export const deviceTaintRuleController = defineController({
  name: "device-taint-rule-controller",
  identity: "device-taint-eviction-controller",
  for: deviceTaintRules,
  concurrency: 1,
  permissions: [{ apiGroups: ["resource.k8s.io"], resources: ["devicetaintrules/status"], verbs: ["update"] }],
  setUp({ client, world, informers }, rules) {
    const claims = informers.informer(resourceClaims);
    const rulesOf = (claim: ResourceClaim) =>
      [...rules.list()]
        .filter((rule) => allocatedDevicesOf(claim).some((device) => selectsDevice(rule, device)))
        .map(keyOf);
    return {
      watches: [watch(claims, rulesOf)],
      async reconcile(rule) {
        const now = formatTime(world.clock.now());
        const state = evictionState(rule, podsToEvict(rule, [...claims.list()]));
        const condition = { type, ...state, observedGeneration: rule.metadata.generation!, lastTransitionTime: now };
        const conditions = setCondition(rule.status?.conditions, condition, now);
        await writeStatus(client, deviceTaintRules, rule, { conditions });
        return undefined;
      },
    };
  },
});

/**
 * Returns the number of pods that would be evicted if the effect were NoExecute: those that use a selected device and
 * do not tolerate the taint indefinitely.
 */
function podsToEvict(rule: DeviceTaintRule, claims: readonly ResourceClaim[]): number {
  const taints = [{ ...rule.spec.taint!, effect: "NoExecute" as const }];
  const affected = claims.filter((claim) =>
    allocatedDevicesOf(claim).some(
      (device) => selectsDevice(rule, device) && deviceEvictionTimeMs(device.tolerations, taints, 0) !== undefined,
    ),
  );
  return new Set(affected.flatMap(({ status }) => status?.reservedFor ?? []).map(({ uid }) => uid)).size;
}

function evictionState(
  { spec, status }: DeviceTaintRule,
  count: number,
): Pick<Condition, "status" | "reason" | "message"> {
  const { effect } = spec.taint!;
  const pods = count === 1 ? "1 pod" : `${count} pods`;
  if (effect === "None") {
    return { status: "False", reason: "NoEffect", message: `${pods} would be evicted if the effect was NoExecute.` };
  }
  if (effect !== "NoExecute") return { status: "False", reason: `Effect${effect}`, message: "" };
  if (count > 0) return { status: "True", reason: "PodsPendingEviction", message: `${pods} still to be evicted.` };
  const hasEvicted = ["PodsPendingEviction", "Completed"].includes(
    findCondition(status?.conditions, type)?.reason ?? "",
  );
  return { status: "False", reason: hasEvicted ? "Completed" : "NotStarted", message: "" };
}
