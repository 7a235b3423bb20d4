import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { findCondition, isConditionTrue } from "#api/meta/conditions.ts";
import { checkDns1123Label } from "#api/meta/names.ts";
import { selectorFromLabelSelector, selectorMatches, validateLabelSelector } from "#api/meta/labels.ts";
import { invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { formatHumanDuration, parseTime } from "#api/meta/time.ts";
import { defineResource, separateStatusStrategy, statusSubresource } from "../../resource-definition.ts";
import type { Job, JobSpec } from "#api/types/batch.v1.ts";
import { templateColumns } from "../../apps/v1/replicas.ts";
import { setPodTemplateDefaults } from "../../core/v1/pod/defaults.ts";
import { hostnameWarnings, templateWarnings } from "../../core/v1/pod/warnings.ts";
import { setPodFailurePolicyDefaults, validateJobSpec } from "./job/validate-spec.ts";
import { validateJobStatusUpdate } from "./job/validate-status.ts";
import { validateJobUpdate } from "./job/validate-update.ts";

/** Each label exists with and without prefix: the names without prefix are older. */
const nameLabels = ["job-name", "batch.kubernetes.io/job-name"];
const uidLabels = ["controller-uid", "batch.kubernetes.io/controller-uid"];
const selectorLabel = "batch.kubernetes.io/controller-uid";

export const jobs = defineResource<Job>({
  group: "batch",
  version: "v1",
  kind: "Job",
  plural: "jobs",
  categories: ["all"],
  namespaced: true,
  roles: { read: "view", write: "edit" },
  subresources: [statusSubresource("Job")],
  hasGeneration: true,
  defaults: (job) => {
    if (job.spec) defaultSpec(job.spec);
    if (job.spec?.selector?.matchLabels) defaultLabels(job);
  },
  ...separateStatusStrategy,
  prepareForCreate: (job) => {
    job.status = {};
    if (job.spec && !job.spec.manualSelector) generateSelector(job, job.spec);
    defaultLabels(job);
  },
  validate,
  validateCreate: (job) => [...validateGeneratedSelector(job), ...validateHostnames(job)],
  validateUpdate: validateJobUpdate,
  validateStatusUpdate: validateJobStatusUpdate,
  selectableFields: ({ status }) => ({ "status.successful": String(status?.succeeded ?? 0) }),
  columns: [
    nameColumn,
    textColumn("Status", "Status of the Job", statusText),
    textColumn("Completions", "Succeeded pods and required pods", completionsText),
    textColumn("Duration", "Running time", durationText),
    ageColumn,
    ...templateColumns,
  ],
  warnings: (next, old) => [
    ...hostnameWarnings(next, old),
    ...templateWarnings(next.spec?.template, old?.spec?.template, "spec.template"),
  ],
});

function defaultSpec(spec: JobSpec): void {
  if (spec.completions === undefined && spec.parallelism === undefined) spec.completions = 1;
  spec.parallelism ??= 1;
  spec.backoffLimit ??= spec.backoffLimitPerIndex === undefined ? 6 : 2 ** 31 - 1;
  spec.completionMode ??= "NonIndexed";
  spec.suspend ??= false;
  spec.manualSelector ??= false;
  spec.podReplacementPolicy ??= spec.podFailurePolicy ? "Failed" : "TerminatingOrFailed";
  setPodFailurePolicyDefaults(spec);
  setPodTemplateDefaults(spec.template);
}

/** A Job without labels inherits its template's labels, including the generated ones. */
function defaultLabels({ metadata, spec }: Draft<Job>): void {
  const labels = spec?.template?.metadata?.labels;
  if (labels && !Object.keys(metadata.labels ?? {}).length) metadata.labels = { ...labels };
}

/** Selects pods by the uid of the Job. Labels that the user set are kept; validation reports wrong ones. */
function generateSelector({ metadata }: Draft<Job>, spec: JobSpec): void {
  const template = (spec.template ??= {});
  const meta = (template.metadata ??= {});
  meta.labels = {
    ...Object.fromEntries([
      ...nameLabels.map((label) => [label, metadata.name ?? ""]),
      ...uidLabels.map((label) => [label, metadata.uid ?? ""]),
    ]),
    ...meta.labels,
  };
  spec.selector = {
    ...spec.selector,
    matchLabels: { [selectorLabel]: metadata.uid ?? "", ...spec.selector?.matchLabels },
  };
}

function validate({ spec = {} as JobSpec }: Draft<Job>): FieldError[] {
  const errors = [
    ...validateJobSpec(spec, "spec"),
    ...(spec.selector
      ? validateLabelSelector(spec.selector, "spec.selector", { checkValues: true })
      : [required("spec.selector")]),
  ];
  const labels = spec.template?.metadata?.labels;
  if (!selectorMatches(selectorFromLabelSelector(spec.selector), labels)) {
    const detail = "`selector` does not match template `labels`";
    errors.push(invalidValue("spec.template.metadata.labels", labels ?? null, detail));
  }
  return errors;
}

function validateGeneratedSelector({ metadata, spec }: Draft<Job>): FieldError[] {
  if (spec?.manualSelector || !spec?.selector) return [];
  const errors: FieldError[] = [];
  const { name = "", uid = "" } = metadata;
  if (uid === "") errors.push(required("metadata.uid"));
  const expected = Object.fromEntries([
    ...uidLabels.map((label) => [label, uid] as const),
    ...nameLabels.map((label) => [label, name] as const),
  ]);
  const labels = spec.template?.metadata?.labels;
  for (const label of [uidLabels[0]!, nameLabels[0]!, uidLabels[1]!, nameLabels[1]!]) {
    const path = `spec.template.metadata.labels[${label}]`;
    const actual = labels?.[label];
    if (actual === undefined) errors.push(required(path, `must be '${expected[label]}'`));
    else if (actual !== expected[label]) errors.push(invalidValue(path, labels, `must be '${expected[label]}'`));
  }
  if (!selectorMatches(selectorFromLabelSelector(spec.selector), expected)) {
    errors.push(invalidValue("spec.selector", spec.selector, "`selector` not auto-generated"));
  }
  return errors;
}

/** Checks that the pod hostnames of an indexed Job, `<job name>-<index>`, are valid. */
function validateHostnames({ metadata, spec }: Draft<Job>): FieldError[] {
  const { completionMode, completions = 0 } = spec ?? {};
  if (completionMode !== "Indexed" || completions <= 0) return [];
  const hostname = `${metadata.name ?? ""}-${completions - 1}`;
  if (checkDns1123Label(hostname).length === 0) return [];
  const detail = `will not able to create pod with invalid DNS label: ${hostname}`;
  return [invalidValue("metadata.name", metadata.name ?? "", detail)];
}

const finalConditions = ["Complete", "Failed"];
const interimConditions = ["Suspended", "FailureTarget", "SuccessCriteriaMet"];

function statusText({ metadata, status }: Draft<Job>): string {
  const isTrue = (type: string): boolean => isConditionTrue(status?.conditions, type);
  const final = finalConditions.find(isTrue);
  if (final) return final;
  if (metadata.deletionTimestamp) return "Terminating";
  return interimConditions.find(isTrue) ?? "Running";
}

function completionsText({ spec, status }: Draft<Job>): string {
  const succeeded = status?.succeeded ?? 0;
  if (spec?.completions !== undefined) return `${succeeded}/${spec.completions}`;
  const parallelism = spec?.parallelism ?? 0;
  return parallelism > 1 ? `${succeeded}/1 of ${parallelism}` : `${succeeded}/1`;
}

function durationText({ status }: Draft<Job>, nowMs: number): string {
  const start = parseTime(status?.startTime);
  if (start === undefined) return "";
  const failed = findCondition(status?.conditions, "Failed");
  const end = parseTime(status?.completionTime ?? (failed?.status === "True" ? failed.lastTransitionTime : undefined));
  return formatHumanDuration((end ?? nowMs) - start);
}
