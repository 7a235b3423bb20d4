/** The old version of HorizontalPodAutoscaler, which has fields for CPU only. Annotations hold the rest. */
import { validateCounts } from "#api/meta/checks.ts";
import type { Draft } from "#api/meta/object.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { HorizontalPodAutoscaler } from "#api/types/autoscaling.v1.ts";
import { horizontalPodAutoscalers } from "../v2/horizontalpodautoscaler.ts";
import { validateApiVersions, validateAutoscalerSpec } from "../v2/validate.ts";
import { convertHpaFromV2, convertHpaToV2 } from "./conversion.ts";

export const horizontalPodAutoscalersV1 = defineResource<HorizontalPodAutoscaler>({
  group: "autoscaling",
  version: "v1",
  kind: "HorizontalPodAutoscaler",
  plural: "horizontalpodautoscalers",
  shortNames: ["hpa"],
  categories: ["all"],
  namespaced: true,
  hasGeneration: true,
  subresources: [statusSubresource("HorizontalPodAutoscaler")],
  storedAs: { group: horizontalPodAutoscalers.group, plural: horizontalPodAutoscalers.plural },
  toStored: convertHpaToV2,
  fromStored: convertHpaFromV2,
  defaults: ({ spec }) => {
    if (spec) spec.minReplicas ??= 1;
  },
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({ currentReplicas: 0, desiredReplicas: 0 }),
  validate: (autoscaler) => validateAutoscalerSpec(convertHpaToV2(autoscaler).spec, "spec"),
  validateCreate: (autoscaler) => validateApiVersions(convertHpaToV2(autoscaler)),
  validateUpdate: (next, old) => validateApiVersions(convertHpaToV2(next), convertHpaToV2(old)),
  validateStatusUpdate: ({ status }) => validateCounts(status, ["currentReplicas", "desiredReplicas"], "status"),
  columns: horizontalPodAutoscalers.columns.map((column) => ({
    ...column,
    value: (autoscaler: Draft<HorizontalPodAutoscaler>, nowMs: number) =>
      column.value(convertHpaToV2(autoscaler), nowMs),
  })),
});
