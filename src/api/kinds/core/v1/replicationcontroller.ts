import { ageColumn, nameColumn, numberColumn, orNone, textColumn } from "../../columns.ts";
import { validateCounts } from "#api/meta/checks.ts";
import { formatSelector, selectorFromLabels } from "#api/meta/labels.ts";
import { required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { ReplicationController, ReplicationControllerSpec } from "#api/types/core.v1.ts";
import { scaleSubresource, validateReplicaCounts } from "../../apps/v1/replicas.ts";
import { setPodTemplateDefaults } from "./pod/defaults.ts";
import { validateReplicatedTemplate } from "./pod/template.ts";
import { containersColumn, imagesColumn } from "./pod/template-columns.ts";
import { hostnameWarnings, templateWarnings } from "./pod/warnings.ts";

export const replicationControllers = defineResource<ReplicationController>({
  group: "",
  version: "v1",
  kind: "ReplicationController",
  plural: "replicationcontrollers",
  shortNames: ["rc"],
  categories: ["all"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [scaleSubresource, statusSubresource("ReplicationController")],
  hasGeneration: true,
  defaults: (controller) => {
    const spec = (controller.spec ??= {});
    const labels = spec.template?.metadata?.labels;
    if (labels) {
      if (!Object.keys(spec.selector ?? {}).length) spec.selector = { ...labels };
      if (!Object.keys(controller.metadata.labels ?? {}).length) controller.metadata.labels = { ...labels };
    }
    spec.replicas ??= 1;
    setPodTemplateDefaults(spec.template);
  },
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({ replicas: 0 }),
  validate: ({ spec }) => validateSpec(spec ?? {}, "spec"),
  validateStatusUpdate: ({ status = { replicas: 0 } }) =>
    validateReplicaCounts(status, {
      all: ["replicas", "fullyLabeledReplicas", "readyReplicas", "availableReplicas", "observedGeneration"],
      partsOfReplicas: ["fullyLabeledReplicas", "readyReplicas", "availableReplicas"],
    }),
  selectableFields: ({ status }) => ({ "status.replicas": String(status?.replicas ?? 0) }),
  columns: [
    nameColumn,
    numberColumn("Desired", "Desired replicas", ({ spec }) => spec?.replicas ?? 0),
    numberColumn("Current", "Existing replicas", ({ status }) => status?.replicas ?? 0),
    numberColumn("Ready", "Ready replicas", ({ status }) => status?.readyReplicas ?? 0),
    ageColumn,
    containersColumn(({ spec }) => spec?.template, { wide: true }),
    imagesColumn(({ spec }) => spec?.template, { wide: true }),
    textColumn(
      "Selector",
      "Labels of the pods",
      ({ spec }) => orNone(formatSelector(selectorFromLabels(spec?.selector))),
      { wide: true },
    ),
  ],
  warnings: (next, old) => [
    ...hostnameWarnings(next, old),
    ...templateWarnings(next.spec?.template, old?.spec?.template, "spec.template"),
  ],
});

function validateSpec(spec: ReplicationControllerSpec, path: string): FieldError[] {
  return [
    ...validateCounts(spec, ["minReadySeconds"], path),
    ...(Object.keys(spec.selector ?? {}).length > 0 ? [] : [required(`${path}.selector`)]),
    ...validateCounts(spec, ["replicas"], path),
    ...validateReplicatedTemplate(spec.template, selectorFromLabels(spec.selector), {
      path: `${path}.template`,
      kind: "ReplicationController",
    }),
  ];
}
