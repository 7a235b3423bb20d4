/** Pods. Defaulting and validation are in `pod/`. This file wires them to each type of request. */
import { setCondition } from "#api/meta/conditions.ts";
import type { Draft } from "#api/meta/object.ts";
import { forbiddenField } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { formatTime } from "#api/meta/time.ts";
import {
  defineResource,
  proxySubresource,
  statusSubresource,
  separateStatusStrategy,
  keepField,
} from "../../resource-definition.ts";
import type { StrategyContext } from "../../resource-definition.ts";
import type { Pod, PodCondition, PodSpec, PodStatus } from "#api/types/core.v1.ts";
import { validatePodAnnotations } from "./pod/annotations.ts";
import { podColumns } from "./pod/columns.ts";
import { setPodDefaults } from "./pod/defaults.ts";
import { gracePeriodOverrideOf } from "./pod/grace-period.ts";
import { setPodLevelResourceDefaults } from "./pod/pod-level-resources.ts";
import { qosClass } from "./pod/resources.ts";
import { ephemeralContainersSubresource, resizeSubresource } from "./pod/subresources.ts";
import { validateImageWhitespace } from "./pod/validate-containers.ts";
import { validatePodSpec } from "./pod/validate-spec.ts";
import { validatePodStatusUpdate, validatePodUpdate } from "./pod/validate-update.ts";
import { podWarnings } from "./pod/warnings.ts";

export const pods = defineResource<Pod>({
  group: "",
  version: "v1",
  kind: "Pod",
  plural: "pods",
  shortNames: ["po"],
  categories: ["all"],
  namespaced: true,
  returnsDeleted: true,
  roles: { read: "view", write: "edit" },
  subresources: [
    { name: "attach", kind: "PodAttachOptions", verbs: ["create", "get"] },
    { name: "binding", kind: "Binding", verbs: ["create"] },
    ephemeralContainersSubresource(validate),
    { name: "eviction", kind: "Eviction", group: "policy", version: "v1", verbs: ["create"] },
    { name: "exec", kind: "PodExecOptions", verbs: ["create", "get"] },
    { name: "log", kind: "Pod", verbs: ["get"] },
    { name: "portforward", kind: "PodPortForwardOptions", verbs: ["create", "get"] },
    proxySubresource("PodProxyOptions"),
    resizeSubresource(validate),
    statusSubresource("Pod"),
  ],
  hasGeneration: true,
  isSameForAllNames,
  defaults: setPodDefaults,
  prepareForCreate,
  prepareForUpdate,
  prepareForStatusUpdate,
  resetFields: { status: ["metadata.deletionTimestamp", "metadata.ownerReferences"] },
  validate,
  validateCreate,
  validateUpdate: validatePodUpdate,
  validateStatusUpdate: validatePodStatusUpdate,
  selectableFields: ({ spec, status }) => ({
    "spec.hostNetwork": String(spec?.hostNetwork ?? false),
    "spec.nodeName": spec?.nodeName ?? "",
    "spec.restartPolicy": spec?.restartPolicy ?? "",
    "spec.schedulerName": spec?.schedulerName ?? "",
    "spec.serviceAccountName": spec?.serviceAccountName ?? "",
    "status.nominatedNodeName": status?.nominatedNodeName ?? "",
    "status.phase": status?.phase ?? "",
    "status.podIP": status?.podIPs?.[0]?.ip ?? status?.podIP ?? "",
    // Upstream accepts this field, but never gives it a value.
    "status.podIPs": "",
  }),
  deletionGraceSeconds,
  columns: podColumns,
  warnings: podWarnings,
});

/**
 * Returns whether defaulting and validation are independent of the pod's name and creation time. They are not for a
 * gated pod, whose condition has a timestamp, or for an ephemeral volume, whose claim is named after the pod.
 */
function isSameForAllNames({ spec }: Draft<Pod>): boolean {
  return !spec?.schedulingGates?.length && !spec?.volumes?.some(({ ephemeral }) => ephemeral);
}

function prepareForCreate(pod: Draft<Pod>, context: StrategyContext): void {
  if (pod.spec) setPodLevelResourceDefaults(pod.spec);
  const status = { phase: "Pending", qosClass: qosClass(pod.spec ?? ({} as PodSpec)) } as PodStatus;
  if (pod.spec?.schedulingGates?.length) {
    const gated: PodCondition = {
      type: "PodScheduled",
      status: "False",
      reason: "SchedulingGated",
      message: "Scheduling is blocked due to non-empty scheduling gates",
    };
    status.conditions = setCondition(undefined, gated, formatTime(context.nowMs));
  }
  pod.status = status;
}

/** Clients that predate pod-level resources omit them. */
function prepareForUpdate(next: Draft<Pod>, old: Draft<Pod>): void {
  separateStatusStrategy.prepareForUpdate(next, old);
  if (next.spec && !next.spec.resources && old.spec?.resources) next.spec.resources = old.spec.resources;
}

/** Kubelets write the status. They must not change the owners of a pod or the time of its deletion. */
function prepareForStatusUpdate(next: Draft<Pod>, old: Draft<Pod>): void {
  separateStatusStrategy.prepareForStatusUpdate(next, old);
  for (const field of ["deletionTimestamp", "deletionGracePeriodSeconds", "ownerReferences"] as const) {
    keepField(next.metadata, old.metadata, field);
  }
  next.status ??= {};
  if (old.status?.qosClass && !next.status.qosClass) next.status.qosClass = old.status.qosClass;
  alignAddresses(next.status);
}

/** `podIP` equals the first of `podIPs`. If both are set and differ, `podIP` wins: old clients set only that one. */
function alignAddresses(status: PodStatus): void {
  if (status.podIP && status.podIPs?.[0]?.ip !== status.podIP) status.podIPs = [{ ip: status.podIP }];
  else if (!status.podIP && status.podIPs?.[0]?.ip) status.podIP = status.podIPs[0].ip;
}

function validate(pod: Draft<Pod>): FieldError[] {
  const spec = pod.spec ?? ({ containers: [] } as unknown as PodSpec);
  const errors = [
    ...validatePodAnnotations(pod.metadata.annotations, spec, "metadata.annotations"),
    ...validatePodSpec(spec, { meta: pod.metadata, path: "spec" }),
  ];
  if (!spec.serviceAccountName) errors.push(...validateNoTokens(spec));
  for (const list of ["containers", "initContainers"] as const) {
    for (const [index, container] of (spec[list] ?? []).entries()) {
      errors.push(...validateImageWhitespace(container, `spec.${list}[${index}]`));
    }
  }
  return errors;
}

/** Tokens need a ServiceAccount. */
function validateNoTokens(spec: PodSpec): FieldError[] {
  return (spec.volumes ?? []).flatMap((volume, index) =>
    (volume.projected?.sources ?? []).flatMap((source, sourceIndex) => {
      if (!source.serviceAccountToken) return [];
      const path = `spec.volumes[${index}].projected.sources[${sourceIndex}].serviceAccountToken`;
      return [forbiddenField(path, "must not be specified when serviceAccountName is not set")];
    }),
  );
}

function validateCreate(pod: Draft<Pod>): FieldError[] {
  const errors: FieldError[] = [];
  if (pod.spec?.ephemeralContainers?.length) {
    errors.push(forbiddenField("spec.ephemeralContainers", "cannot be set on create"));
  }
  if (pod.spec?.nodeName && pod.spec.schedulingGates?.length) {
    errors.push(forbiddenField("spec.nodeName", "cannot be set until all schedulingGates have been cleared"));
  }
  return errors;
}

/**
 * Unscheduled and finished pods are deleted immediately. A negative period, which old clients may have stored, means
 * one second.
 */
function deletionGraceSeconds(pod: Draft<Pod>, requested: number | undefined): number {
  const phase = pod.status?.phase;
  if (!pod.spec?.nodeName || phase === "Succeeded" || phase === "Failed") return 0;
  const override = gracePeriodOverrideOf(pod);
  const seconds = requested ?? (override === 0 ? 1 : override) ?? pod.spec.terminationGracePeriodSeconds ?? 0;
  return seconds < 0 ? 1 : Math.min(Number(seconds), graceSecondsMax);
}

/** Go's longest duration, 292 years. The end of a much longer period could not be written as a timestamp. */
const graceSecondsMax = 9_223_372_036;
