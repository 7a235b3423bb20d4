/** Rewrites a pod spec that is pinned to a node by name. Pure. */
import type { PodSpec } from "#api/types/core.v1.ts";

const hostnameLabel = "kubernetes.io/hostname";

/** Returns a copy of the spec that requires the node `to`, or undefined if the spec does not require the node `from`. */
export function repinPodSpec(
  original: PodSpec,
  { from, to }: { readonly from: string; readonly to: string },
): PodSpec | undefined {
  const spec = structuredClone(original);
  const pins = affinityPinsOf(spec).filter(({ values }) => values![0] === from);
  const isSelected = spec.nodeSelector?.[hostnameLabel] === from;
  if (pins.length === 0 && !isSelected && spec.nodeName !== from) return undefined;
  for (const pin of pins) pin.values = [to];
  if (isSelected) spec.nodeSelector![hostnameLabel] = to;
  if (spec.nodeName === from) spec.nodeName = to;
  return spec;
}

/** Returns the name of the only node on which the pod can run, if its spec names one. */
export const pinnedNodeOf = (spec: PodSpec): string | undefined =>
  spec.nodeName || (spec.nodeSelector?.[hostnameLabel] ?? affinityPinsOf(spec)[0]?.values![0]);

function affinityPinsOf({ affinity }: PodSpec) {
  const terms = affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  return terms
    .flatMap(({ matchFields = [], matchExpressions = [] }) => [...matchFields, ...matchExpressions])
    .filter(
      ({ key, operator, values }) =>
        (key === "metadata.name" || key === hostnameLabel) && operator === "In" && values?.length === 1,
    );
}
