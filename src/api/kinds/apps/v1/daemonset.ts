import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, numberColumn, orNone, textColumn } from "../../columns.ts";
import { validateAtMost100Percent, validateCountOrPercent, validateCounts } from "#api/meta/checks.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { isZeroCount } from "#api/meta/intstr.ts";
import { formatSelector, selectorFromLabels } from "#api/meta/labels.ts";
import { invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource, separateStatusStrategy, statusSubresource } from "../../resource-definition.ts";
import type {
  DaemonSet,
  DaemonSetSpec,
  DaemonSetStatus,
  DaemonSetUpdateStrategy,
  RollingUpdateDaemonSet,
} from "#api/types/apps.v1.ts";
import { setPodTemplateDefaults } from "../../core/v1/pod/defaults.ts";
import { validateReplicatedTemplate } from "../../core/v1/pod/template.ts";
import { templateWarnings } from "../../core/v1/pod/warnings.ts";
import { comparableSelector, templateColumns, validateCollisionCount, validateNonEmptySelector } from "./replicas.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";

/** Counts changes of the template. Deprecated, but upstream still sets it on every DaemonSet. */
const generationAnnotation = "deprecated.daemonset.template.generation";

export const daemonSets = defineResource<DaemonSet>({
  group: "apps",
  version: "v1",
  kind: "DaemonSet",
  plural: "daemonsets",
  shortNames: ["ds"],
  categories: ["all"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [statusSubresource("DaemonSet")],
  hasGeneration: true,
  defaults: ({ spec }) => {
    if (spec) defaultSpec(spec);
  },
  ...separateStatusStrategy,
  prepareForCreate: (daemonSet) => {
    daemonSet.status = {
      currentNumberScheduled: 0,
      desiredNumberScheduled: 0,
      numberMisscheduled: 0,
      numberReady: 0,
    } as DaemonSetStatus;
    setTemplateGeneration(daemonSet, Math.max(templateGeneration(daemonSet), 1));
  },
  prepareForUpdate: (next, old) => {
    separateStatusStrategy.prepareForUpdate(next, old);
    const changed = !semanticallyEqual(next.spec?.template, old.spec?.template);
    setTemplateGeneration(next, templateGeneration(old) + (changed ? 1 : 0));
  },
  validate,
  validateUpdate: (next, old) => validateImmutable(next.spec?.selector, old.spec?.selector, "spec.selector"),
  validateStatusUpdate: ({ status }, old) => [
    ...validateCounts(
      status,
      [
        "currentNumberScheduled",
        "numberMisscheduled",
        "desiredNumberScheduled",
        "numberReady",
        "observedGeneration",
        "updatedNumberScheduled",
        "numberAvailable",
        "numberUnavailable",
        "collisionCount",
      ],
      "status",
    ),
    ...validateCollisionCount(status, old.status),
  ],
  columns: [
    nameColumn,
    numberColumn("Desired", "Nodes that should run a pod", ({ status }) => status?.desiredNumberScheduled ?? 0),
    numberColumn("Current", "Nodes that run a pod", ({ status }) => status?.currentNumberScheduled ?? 0),
    numberColumn("Ready", "Nodes with a ready pod", ({ status }) => status?.numberReady ?? 0),
    numberColumn(
      "Up-to-date",
      "Nodes with a pod of the current template",
      ({ status }) => status?.updatedNumberScheduled ?? 0,
    ),
    numberColumn(
      "Available",
      "Nodes whose pod has been ready for minReadySeconds",
      ({ status }) => status?.numberAvailable ?? 0,
    ),
    textColumn("Node Selector", "Labels of the nodes that should run a pod", ({ spec }) =>
      orNone(formatSelector(selectorFromLabels(spec?.template?.spec?.nodeSelector))),
    ),
    ageColumn,
    ...templateColumns,
  ],
  warnings: (next, old) => templateWarnings(next.spec?.template, old?.spec?.template, "spec.template"),
});

function defaultSpec(spec: DaemonSetSpec): void {
  const strategy = (spec.updateStrategy ??= {});
  strategy.type ||= "RollingUpdate";
  if (strategy.type === "RollingUpdate") {
    strategy.rollingUpdate = { maxUnavailable: 1, maxSurge: 0, ...strategy.rollingUpdate };
  }
  spec.revisionHistoryLimit ??= 10;
  setPodTemplateDefaults(spec.template);
}

function templateGeneration({ metadata }: Draft<DaemonSet>): number {
  const text = metadata.annotations?.[generationAnnotation] ?? "";
  return /^\d{1,15}$/.test(text) ? Number(text) : 0;
}

function setTemplateGeneration({ metadata }: Draft<DaemonSet>, generation: number): void {
  metadata.annotations = { ...metadata.annotations, [generationAnnotation]: String(generation) };
}

function validate({ spec = {} as DaemonSetSpec }: Draft<DaemonSet>): FieldError[] {
  return [
    // A missing selector is reported as one that does not match the template.
    ...(spec.selector ? validateNonEmptySelector(spec.selector, "spec.selector", "daemonset") : []),
    ...validateReplicatedTemplate(spec.template, comparableSelector(spec.selector), {
      path: "spec.template",
      kind: "DaemonSet",
    }),
    ...validateCounts(spec, ["minReadySeconds"], "spec"),
    ...validateStrategy(spec.updateStrategy ?? {}, "spec.updateStrategy"),
    ...validateCounts(spec, ["revisionHistoryLimit"], "spec"),
  ];
}

function validateStrategy(strategy: DaemonSetUpdateStrategy, path: string): FieldError[] {
  switch (strategy.type) {
    case "OnDelete":
      return [];
    case "RollingUpdate":
      if (!strategy.rollingUpdate) return [required(`${path}.rollingUpdate`)];
      return validateRollingUpdate(strategy.rollingUpdate, `${path}.rollingUpdate`);
    default:
      return [notSupported(path, strategy, ["RollingUpdate", "OnDelete"])];
  }
}

/**
 * During an update, a node briefly has either no pod (maxUnavailable) or two (maxSurge). Exactly one of these must be
 * allowed.
 */
function validateRollingUpdate(
  { maxUnavailable = 0, maxSurge = 0 }: RollingUpdateDaemonSet,
  path: string,
): FieldError[] {
  const errors = [
    ...validateCountOrPercent(maxUnavailable, `${path}.maxUnavailable`),
    ...validateCountOrPercent(maxSurge, `${path}.maxSurge`),
    ...validateAtMost100Percent(maxUnavailable, `${path}.maxUnavailable`),
    ...validateAtMost100Percent(maxSurge, `${path}.maxSurge`),
  ];
  if (!isZeroCount(maxUnavailable) && !isZeroCount(maxSurge)) {
    errors.push(invalidValue(`${path}.maxSurge`, maxSurge, "may not be set when maxUnavailable is non-zero"));
  }
  if (isZeroCount(maxUnavailable) && isZeroCount(maxSurge)) {
    errors.push(required(`${path}.maxUnavailable`, "cannot be 0 when maxSurge is 0"));
  }
  return errors;
}
