import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, numberColumn } from "../../columns.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable, validateNonnegative } from "#api/meta/validate-meta.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { ReplicaSet, ReplicaSetSpec } from "#api/types/apps.v1.ts";
import { setPodTemplateDefaults } from "../../core/v1/pod/defaults.ts";
import { validateReplicatedTemplate } from "../../core/v1/pod/template.ts";
import { hostnameWarnings, templateWarnings } from "../../core/v1/pod/warnings.ts";
import {
  comparableSelector,
  scaleSubresource,
  templateColumns,
  validateReplicaCounts,
  validateWorkloadSelector,
} from "./replicas.ts";

export const replicaSets = defineResource<ReplicaSet>({
  group: "apps",
  version: "v1",
  kind: "ReplicaSet",
  plural: "replicasets",
  shortNames: ["rs"],
  categories: ["all"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [scaleSubresource, statusSubresource("ReplicaSet")],
  hasGeneration: true,
  defaults: (replicaSet) => {
    const spec = (replicaSet.spec ??= {} as ReplicaSetSpec);
    spec.replicas ??= 1;
    setPodTemplateDefaults(spec.template);
  },
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({ replicas: 0 }),
  validate,
  validateUpdate: (next, old) => validateImmutable(next.spec?.selector, old.spec?.selector, "spec.selector"),
  validateStatusUpdate: ({ status }) =>
    validateReplicaCounts(status ?? { replicas: 0 }, {
      all: ["replicas", "fullyLabeledReplicas", "readyReplicas", "availableReplicas", "observedGeneration"],
      partsOfReplicas: ["fullyLabeledReplicas", "readyReplicas", "availableReplicas"],
    }),
  selectableFields: (replicaSet) => ({ "status.replicas": String(replicaSet.status?.replicas ?? 0) }),
  columns: [
    nameColumn,
    numberColumn("Desired", "Desired replicas", (replicaSet) => replicaSet.spec?.replicas ?? 0),
    numberColumn("Current", "Existing replicas", (replicaSet) => replicaSet.status?.replicas ?? 0),
    numberColumn("Ready", "Ready replicas", (replicaSet) => replicaSet.status?.readyReplicas ?? 0),
    ageColumn,
    ...templateColumns,
  ],
  warnings: (next, old) => [
    ...hostnameWarnings(next, old),
    ...templateWarnings(next.spec?.template, old?.spec?.template, "spec.template"),
  ],
});

function validate({ spec = {} as ReplicaSetSpec }: Draft<ReplicaSet>): FieldError[] {
  return [
    ...validateNonnegative(spec.replicas ?? 0, "spec.replicas"),
    ...validateNonnegative(spec.minReadySeconds ?? 0, "spec.minReadySeconds"),
    ...validateWorkloadSelector(spec.selector, "spec.selector"),
    ...validateReplicatedTemplate(spec.template, comparableSelector(spec.selector), {
      path: "spec.template",
      kind: "ReplicaSet",
    }),
  ];
}
