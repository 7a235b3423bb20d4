import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, numberColumn, textColumn } from "../../columns.ts";
import { validateAtMost100Percent, validateCountOrPercent } from "#api/meta/checks.ts";
import { isZeroCount } from "#api/meta/intstr.ts";
import { forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable, validateNonnegative } from "#api/meta/validate-meta.ts";
import {
  defineResource,
  keepField,
  separateStatusStrategy,
  statusSubresource,
  initialStatus,
} from "../../resource-definition.ts";
import type { Deployment, DeploymentSpec, DeploymentStrategy, RollingUpdateDeployment } from "#api/types/apps.v1.ts";
import { setPodTemplateDefaults } from "../../core/v1/pod/defaults.ts";
import { validateReplicatedTemplate } from "../../core/v1/pod/template.ts";
import { hostnameWarnings, templateWarnings } from "../../core/v1/pod/warnings.ts";
import {
  comparableSelector,
  scaleSubresource,
  templateColumns,
  validateCollisionCount,
  validateReplicaCounts,
  validateWorkloadSelector,
} from "./replicas.ts";
import { validateRolloutAnnotations } from "./rollout-annotations.ts";

export const deployments = defineResource<Deployment>({
  group: "apps",
  version: "v1",
  kind: "Deployment",
  plural: "deployments",
  shortNames: ["deploy"],
  categories: ["all"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [scaleSubresource, statusSubresource("Deployment")],
  hasGeneration: true,
  generationCoversAnnotations: true,
  defaults,
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({}),
  prepareForStatusUpdate: (next, old) => {
    keepField(next, old, "spec");
    keepField(next.metadata, old.metadata, "labels");
  },
  resetFields: { status: ["metadata.labels"] },
  validate,
  validateUpdate: (next, old) => validateImmutable(next.spec?.selector, old.spec?.selector, "spec.selector"),
  validateStatusUpdate,
  columns: [
    nameColumn,
    textColumn(
      "Ready",
      "Ready replicas and desired replicas",
      ({ spec, status }) => `${status?.readyReplicas ?? 0}/${spec?.replicas ?? 0}`,
    ),
    numberColumn("Up-to-date", "Replicas of the current template", ({ status }) => status?.updatedReplicas ?? 0),
    numberColumn(
      "Available",
      "Replicas that have been ready for minReadySeconds",
      ({ status }) => status?.availableReplicas ?? 0,
    ),
    ageColumn,
    ...templateColumns,
  ],
  warnings: (next, old) => [
    ...hostnameWarnings(next, old),
    ...templateWarnings(next.spec?.template, old?.spec?.template, "spec.template"),
  ],
});

const defaultRollingUpdate = { maxUnavailable: "25%", maxSurge: "25%" };

function defaults(deployment: Draft<Deployment>): void {
  const spec = (deployment.spec ??= {} as DeploymentSpec);
  spec.replicas ??= 1;
  spec.revisionHistoryLimit ??= 10;
  spec.progressDeadlineSeconds ??= 600;
  const strategy = (spec.strategy ??= {});
  strategy.type ||= "RollingUpdate";
  if (strategy.type === "RollingUpdate") {
    strategy.rollingUpdate = { ...defaultRollingUpdate, ...strategy.rollingUpdate };
  }
  setPodTemplateDefaults((spec.template ??= {}));
}

function validate(deployment: Draft<Deployment>): FieldError[] {
  const { spec = {} as DeploymentSpec } = deployment;
  const { minReadySeconds = 0, progressDeadlineSeconds } = spec;
  const errors = [
    ...validateRolloutAnnotations(deployment),
    ...validateNonnegative(spec.replicas ?? 0, "spec.replicas"),
    ...validateWorkloadSelector(spec.selector, "spec.selector"),
    ...validateReplicatedTemplate(spec.template, comparableSelector(spec.selector), {
      path: "spec.template",
      kind: "ReplicaSet",
    }),
    ...validateStrategy(spec.strategy ?? {}, "spec.strategy"),
    ...validateNonnegative(minReadySeconds, "spec.minReadySeconds"),
    ...validateNonnegative(spec.revisionHistoryLimit ?? 0, "spec.revisionHistoryLimit"),
  ];
  if (progressDeadlineSeconds !== undefined) {
    const path = "spec.progressDeadlineSeconds";
    errors.push(...validateNonnegative(progressDeadlineSeconds, path));
    if (progressDeadlineSeconds <= minReadySeconds) {
      errors.push(invalidValue(path, progressDeadlineSeconds, "must be greater than minReadySeconds"));
    }
  }
  return errors;
}

function validateStrategy(strategy: DeploymentStrategy, path: string): FieldError[] {
  switch (strategy.type) {
    case "Recreate":
      if (!strategy.rollingUpdate) return [];
      return [forbiddenField(`${path}.rollingUpdate`, "may not be specified when strategy `type` is 'Recreate'")];
    case "RollingUpdate":
      if (!strategy.rollingUpdate) {
        return [required(`${path}.rollingUpdate`, "this should be defaulted and never be nil")];
      }
      return validateRollingUpdate(strategy.rollingUpdate, `${path}.rollingUpdate`);
    default:
      return [notSupported(path, strategy, ["Recreate", "RollingUpdate"])];
  }
}

function validateRollingUpdate(
  { maxUnavailable = 0, maxSurge = 0 }: RollingUpdateDeployment,
  path: string,
): FieldError[] {
  const errors = [
    ...validateCountOrPercent(maxUnavailable, `${path}.maxUnavailable`),
    ...validateCountOrPercent(maxSurge, `${path}.maxSurge`),
  ];
  if (isZeroCount(maxUnavailable) && isZeroCount(maxSurge)) {
    // A rollout could never start if both are zero.
    errors.push(invalidValue(`${path}.maxUnavailable`, maxUnavailable, "may not be 0 when `maxSurge` is 0"));
  }
  return [...errors, ...validateAtMost100Percent(maxUnavailable, `${path}.maxUnavailable`)];
}

function validateStatusUpdate({ status = {} }: Draft<Deployment>, old: Draft<Deployment>): FieldError[] {
  const errors = validateReplicaCounts(status, {
    all: [
      "observedGeneration",
      "replicas",
      "updatedReplicas",
      "readyReplicas",
      "availableReplicas",
      "unavailableReplicas",
    ],
    partsOfReplicas: ["updatedReplicas", "readyReplicas", "availableReplicas"],
  });
  return [...errors, ...validateCollisionCount(status, old.status)];
}
