import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateAtMost100Percent, validateCountOrPercent, validateCounts, validateOneOf } from "#api/meta/checks.ts";
import { toInvalidFieldErrors } from "#api/meta/checks.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import { isZeroCount } from "#api/meta/intstr.ts";
import { checkDns1123Label } from "#api/meta/names.ts";
import { forbiddenField, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type {
  RollingUpdateStatefulSetStrategy,
  StatefulSet,
  StatefulSetSpec,
  StatefulSetUpdateStrategy,
} from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim, PodTemplateSpec, Volume } from "#api/types/core.v1.ts";
import { validatePvcSpec } from "../../core/v1/claim.ts";
import { setPvcDefaults } from "../../core/v1/persistentvolumeclaim.ts";
import { setPodTemplateDefaults } from "../../core/v1/pod/defaults.ts";
import { validateReplicatedTemplate } from "../../core/v1/pod/template.ts";
import { templateWarnings } from "../../core/v1/pod/warnings.ts";
import {
  comparableSelector,
  scaleSubresource,
  templateColumns,
  validateCollisionCount,
  validateReplicaCounts,
  validateWorkloadSelector,
} from "./replicas.ts";

export const statefulSets = defineResource<StatefulSet>({
  group: "apps",
  version: "v1",
  kind: "StatefulSet",
  plural: "statefulsets",
  shortNames: ["sts"],
  categories: ["all"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [scaleSubresource, statusSubresource("StatefulSet")],
  hasGeneration: true,
  // The name is the prefix of the pods' hostnames.
  validateName: checkDns1123Label,
  defaults: ({ spec }) => {
    if (spec) defaultSpec(spec);
  },
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({ replicas: 0, availableReplicas: 0 }),
  validate,
  validateCreate: ({ spec }) =>
    spec?.serviceName
      ? toInvalidFieldErrors("spec.serviceName", spec.serviceName, checkDns1123Label(spec.serviceName))
      : [],
  validateUpdate,
  validateStatusUpdate: ({ status = { replicas: 0 } }, old) => [
    ...validateReplicaCounts(status, {
      all: [
        "replicas",
        "readyReplicas",
        "currentReplicas",
        "updatedReplicas",
        "availableReplicas",
        "observedGeneration",
        "collisionCount",
      ],
      partsOfReplicas: ["readyReplicas", "currentReplicas", "updatedReplicas", "availableReplicas"],
      ready: "status.readyReplicas",
    }),
    ...validateCollisionCount(status, old.status),
  ],
  columns: [
    nameColumn,
    textColumn(
      "Ready",
      "Ready pods and desired pods",
      ({ spec, status }) => `${status?.readyReplicas ?? 0}/${spec?.replicas ?? 0}`,
    ),
    ageColumn,
    ...templateColumns.slice(0, 2),
  ],
  warnings: (next, old) => [
    ...templateWarnings(next.spec?.template, old?.spec?.template, "spec.template"),
    ...((next.spec?.revisionHistoryLimit ?? 0) < 0 ? [unlimitedHistory] : []),
  ],
});

const unlimitedHistory =
  "spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended";

function defaultSpec(spec: StatefulSetSpec): void {
  // Older Python clients cannot read a StatefulSet without it.
  spec.serviceName ??= "";
  spec.podManagementPolicy ||= "OrderedReady";
  const strategy = (spec.updateStrategy ??= {});
  // As upstream, a strategy that names its type gets no `rollingUpdate` that it lacks.
  if (!strategy.type) strategy.rollingUpdate ??= {};
  strategy.type ||= "RollingUpdate";
  if (strategy.type === "RollingUpdate" && strategy.rollingUpdate) {
    strategy.rollingUpdate = { partition: 0, maxUnavailable: 1, ...strategy.rollingUpdate };
  }
  const retention = (spec.persistentVolumeClaimRetentionPolicy ??= {});
  retention.whenDeleted ||= "Retain";
  retention.whenScaled ||= "Retain";
  spec.replicas ??= 1;
  spec.revisionHistoryLimit ??= 10;
  setPodTemplateDefaults(spec.template);
  for (const claim of spec.volumeClaimTemplates ?? []) {
    claim.apiVersion = "v1";
    claim.kind = "PersistentVolumeClaim";
    setPvcDefaults(claim);
  }
}

function validate({ spec = {} as StatefulSetSpec }: Draft<StatefulSet>): FieldError[] {
  const errors: FieldError[] = [];
  const policy: string | undefined = spec.podManagementPolicy;
  if (!policy) errors.push(required("spec.podManagementPolicy"));
  else if (policy !== "OrderedReady" && policy !== "Parallel") {
    errors.push(invalidValue("spec.podManagementPolicy", policy, "must be 'OrderedReady' or 'Parallel'"));
  }
  errors.push(...validateStrategy(spec.updateStrategy ?? {}, "spec.updateStrategy"));
  for (const field of ["whenDeleted", "whenScaled"] as const) {
    const path = `spec.persistentVolumeClaimRetentionPolicy.${field}`;
    const value = spec.persistentVolumeClaimRetentionPolicy?.[field];
    if (value !== undefined) errors.push(...validateOneOf(path, value, ["Retain", "Delete"]));
  }
  return [
    ...errors,
    ...validateCounts(spec, ["replicas", "minReadySeconds"], "spec"),
    ...validateCounts(spec.ordinals, ["start"], "spec.ordinals"),
    ...validateWorkloadSelector(spec.selector, "spec.selector", "statefulset"),
    ...validateReplicatedTemplate(templateOfPods(spec), comparableSelector(spec.selector), {
      path: "spec.template",
      kind: "StatefulSet",
    }),
    ...(spec.volumeClaimTemplates ?? []).flatMap((claim, index) =>
      validatePvcSpec(claim.spec ?? {}, `spec.volumeClaimTemplates[${index}].spec`),
    ),
  ];
}

/**
 * Returns the template as the controller uses it: with a volume per claim template, and without the hostname and
 * subdomain that the controller overwrites.
 */
function templateOfPods({ template, volumeClaimTemplates = [] }: StatefulSetSpec): PodTemplateSpec | undefined {
  if (!template?.spec) return template;
  const { volumes = [], hostname: _hostname, subdomain: _subdomain, ...spec } = template.spec;
  const names = new Set(volumes.map(({ name }) => name));
  const claimed = volumeClaimTemplates.map(claimVolume).filter(({ name }) => !names.has(name));
  return { ...template, spec: { ...spec, volumes: [...volumes, ...claimed] } };
}

function claimVolume({ metadata }: Draft<PersistentVolumeClaim>): Volume {
  const name = metadata?.name ?? "";
  return { name, persistentVolumeClaim: { claimName: name } };
}

function validateStrategy(strategy: StatefulSetUpdateStrategy, path: string): FieldError[] {
  const { type, rollingUpdate } = strategy as { type?: string; rollingUpdate?: RollingUpdateStatefulSetStrategy };
  switch (type) {
    case undefined:
    case "":
      return [required(path)];
    case "OnDelete":
      if (!rollingUpdate) return [];
      return [invalidValue(`${path}.rollingUpdate`, rollingUpdate, "only allowed for updateStrategy 'RollingUpdate'")];
    case "RollingUpdate":
      return rollingUpdate ? validateRollingUpdate(rollingUpdate, `${path}.rollingUpdate`) : [];
    default:
      return [invalidValue(path, strategy, "must be 'RollingUpdate' or 'OnDelete'")];
  }
}

function validateRollingUpdate(rollingUpdate: RollingUpdateStatefulSetStrategy, path: string): FieldError[] {
  const { maxUnavailable } = rollingUpdate;
  const errors = validateCounts(rollingUpdate, ["partition"], path);
  if (maxUnavailable === undefined) return errors;
  const field = `${path}.maxUnavailable`;
  errors.push(...validateCountOrPercent(maxUnavailable, field));
  if (isZeroCount(maxUnavailable)) errors.push(invalidValue(field, maxUnavailable, "cannot be 0"));
  return [...errors, ...validateAtMost100Percent(maxUnavailable, field)];
}

const mutable = [
  "replicas",
  "ordinals",
  "template",
  "updateStrategy",
  "revisionHistoryLimit",
  "persistentVolumeClaimRetentionPolicy",
  "minReadySeconds",
] as const;

function validateUpdate(next: Draft<StatefulSet>, old: Draft<StatefulSet>): FieldError[] {
  if (semanticallyEqual(frozenPart(next.spec), frozenPart(old.spec))) return [];
  const names = mutable.map((each) => `'${each}'`);
  const list = `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`;
  return [forbiddenField("spec", `updates to statefulset spec for fields other than ${list} are forbidden`)];
}

function frozenPart(spec: StatefulSetSpec | undefined): object {
  const rest: Partial<StatefulSetSpec> = { ...spec };
  for (const field of mutable) delete rest[field];
  return rest;
}
