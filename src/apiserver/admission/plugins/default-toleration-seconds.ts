/**
 * DefaultTolerationSeconds: without tolerations of their own, pods stay on a not ready or unreachable node for a while.
 */
import type { Pod, Toleration } from "#api/types/core.v1.ts";
import { forResource, type AdmissionPlugin } from "../plugin.ts";

const taints = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];

export function defaultTolerationSeconds(seconds: number): AdmissionPlugin {
  return {
    name: "DefaultTolerationSeconds",
    isReusable: true,
    operations: ["CREATE", "UPDATE"],
    matches: forResource({ group: "", resource: "pods" }),
    admit({ object }) {
      const { spec } = object as Pod;
      if (spec === undefined) return;
      for (const key of taints) {
        if (spec.tolerations?.some((each) => tolerates(each, key))) continue;
        const toleration: Toleration = { key, operator: "Exists", effect: "NoExecute", tolerationSeconds: seconds };
        spec.tolerations = [...(spec.tolerations ?? []), toleration];
      }
    },
  };
}

function tolerates(toleration: Toleration, key: string): boolean {
  const isKey = toleration.key === key || (!toleration.key && toleration.operator === "Exists");
  return isKey && (!toleration.effect || toleration.effect === "NoExecute");
}
