/**
 * LimitRanger: applies the defaults from the namespace's LimitRanges, and rejects pods and PVCs outside their limits.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/limitranger
 */
import { type Draft, forbidden, type KubeObject } from "#api/index.ts";
import type { LimitRange, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import { resourceName } from "../../registry/keys.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";
import { applyLimitDefaults, pvcLimitViolations, podLimitViolations } from "./limit-ranges.ts";

export function limitRanger(context: PluginContext): AdmissionPlugin {
  const rangesOf = ({ namespace }: AdmissionRequest) =>
    context.list({ group: "", resource: "limitranges" }, namespace) as readonly LimitRange[];
  return {
    name: "LimitRanger",
    isReusable: true,
    operations: ["CREATE", "UPDATE"],
    matches: isLimited,
    admit(request) {
      if (request.definition.plural !== "pods") return;
      for (const range of rangesOf(request)) applyLimitDefaults(request.object as Draft<Pod>, range);
    },
    validate(request) {
      for (const range of rangesOf(request)) {
        const problems = problemsOf(request.definition.plural, request.object!, range);
        if (problems.length === 0) continue;
        const why = problems.length === 1 ? problems[0]! : `[${problems.join(", ")}]`;
        throw forbidden(resourceName(request.definition), request.name, why);
      }
    },
  };
}

/** After creation, a pod's requests and limits change only through the `resize` subresource. */
function isLimited({ definition, subresource, operation, old }: AdmissionRequest): boolean {
  if (definition.group !== "" || old?.metadata.deletionTimestamp !== undefined) return false;
  if (definition.plural === "persistentvolumeclaims") return subresource === "";
  if (definition.plural !== "pods") return false;
  return operation === "CREATE" ? subresource === "" : subresource === "resize";
}

function problemsOf(plural: string, object: KubeObject, range: Draft<LimitRange>): string[] {
  return plural === "pods"
    ? podLimitViolations(object as Draft<Pod>, range)
    : pvcLimitViolations(object as Draft<PersistentVolumeClaim>, range);
}
