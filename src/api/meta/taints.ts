/** Whether pods tolerate the taints of nodes. */
import type { Draft } from "#api/meta/object.ts";
import type { Node, Taint, Toleration } from "../types/core.v1.ts";
import type { DeviceTaint, DeviceToleration } from "../types/resource.v1.ts";

/** Accepts node taints and device taints. */
export function tolerates(toleration: Toleration | DeviceToleration, taint: Taint | DeviceTaint): boolean {
  if (toleration.effect && toleration.effect !== taint.effect) return false;
  if (toleration.key && toleration.key !== taint.key) return false;
  // An empty key with the operator Exists tolerates all taints. With Equal it tolerates none.
  if (toleration.operator === "Exists") return true;
  return Boolean(toleration.key) && (toleration.value ?? "") === (taint.value ?? "");
}

export function isTolerated(tolerations: readonly Toleration[] | undefined, taint: Taint): boolean {
  return (tolerations ?? []).some((each) => tolerates(each, taint));
}

/** Returns whether the node has a taint that forbids scheduling and is not tolerated. */
export function hasUntoleratedTaint({ spec }: Draft<Node>, tolerations: readonly Toleration[]): boolean {
  const taints = spec?.taints ?? [];
  return taints.some((each) => each.effect !== "PreferNoSchedule" && !isTolerated(tolerations, each));
}
