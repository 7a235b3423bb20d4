/** Validation of Job specs, including the Job templates of CronJobs. */
import { duplicateChecker } from "#lib/base/index.ts";
import { validateCounts, validateDomainPrefixedPath, validateQualifiedName } from "#api/meta/checks.ts";
import { byteLength } from "#api/meta/names.ts";
import { duplicate, invalidValue, notSupported, required, tooLong, tooMany } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateNonnegative } from "#api/meta/validate-meta.ts";
import type {
  JobSpec,
  PodFailurePolicyOnExitCodesRequirement,
  PodFailurePolicyOnPodConditionsPattern,
  PodFailurePolicyRule,
  SuccessPolicyRule,
} from "#api/types/batch.v1.ts";
import { validatePodTemplate } from "#api/kinds/core/v1/pod/template.ts";
import { countIndexes, parseIndexes } from "../indexes.ts";

const indexedParallelismMax = 100_000;
const failedIndexesMax = 100_000;
/** Above this number of completions, the limits for backoffLimitPerIndex are lower, to keep the status small. */
const completionsSoftMax = 100_000;
const highCompletionsParallelismMax = 10_000;
const highCompletionsFailedMax = 10_000;
const managedByLengthMax = 63;
const policyRulesMax = 20;
const exitCodesMax = 255;
const podConditionsMax = 20;
const successRulesMax = 20;
const succeededIndexesLengthMax = 64 * 1024;

const counts = [
  "parallelism",
  "completions",
  "activeDeadlineSeconds",
  "backoffLimit",
  "ttlSecondsAfterFinished",
  "backoffLimitPerIndex",
  "maxFailedIndexes",
] as const;

export function setPodFailurePolicyDefaults({ podFailurePolicy }: JobSpec): void {
  for (const rule of podFailurePolicy?.rules ?? []) {
    for (const pattern of rule.onPodConditions ?? []) pattern.status ||= "True";
  }
}

export function validateJobSpec(spec: JobSpec, path: string): FieldError[] {
  const errors: FieldError[] = validateCounts(spec, counts, path);
  if (spec.maxFailedIndexes !== undefined && spec.backoffLimitPerIndex === undefined) {
    errors.push(required(`${path}.backoffLimitPerIndex`, "when maxFailedIndexes is specified"));
  }
  if (spec.managedBy !== undefined) {
    errors.push(...validateDomainPrefixedPath(spec.managedBy, `${path}.managedBy`));
    if (byteLength(spec.managedBy) > managedByLengthMax) errors.push(tooLong(`${path}.managedBy`, managedByLengthMax));
  }
  return [
    ...errors,
    ...validateCompletionMode(spec, path),
    ...validatePodFailurePolicy(spec, `${path}.podFailurePolicy`),
    ...validateSuccessPolicy(spec, `${path}.successPolicy`),
    ...validateReplacementPolicy(spec, `${path}.podReplacementPolicy`),
    ...validatePodTemplate(spec.template ?? {}, `${path}.template`),
    ...validateRestartPolicy(spec, `${path}.template.spec.restartPolicy`),
  ];
}

function validateCompletionMode(spec: JobSpec, path: string): FieldError[] {
  const mode: string = spec.completionMode ?? "NonIndexed";
  if (mode === "Indexed") return validateIndexed(spec, path);
  if (mode !== "NonIndexed") return [notSupported(`${path}.completionMode`, mode, ["NonIndexed", "Indexed"])];
  return (["backoffLimitPerIndex", "maxFailedIndexes"] as const)
    .filter((field) => spec[field] !== undefined)
    .map((field) => invalidValue(`${path}.${field}`, spec[field], "requires indexed completion mode"));
}

function validateIndexed(spec: JobSpec, path: string): FieldError[] {
  const { completions, parallelism = 0, maxFailedIndexes, backoffLimitPerIndex } = spec;
  const errors: FieldError[] = [];
  const limit = (field: "parallelism" | "maxFailedIndexes", max: number, when = "") => {
    const value = spec[field];
    if (value === undefined || value <= max) return;
    errors.push(invalidValue(`${path}.${field}`, value, `must be less than or equal to ${max}${when}`));
  };
  if (completions === undefined) errors.push(required(`${path}.completions`, "when completion mode is Indexed"));
  limit("parallelism", indexedParallelismMax, " when completion mode is Indexed");
  if (completions !== undefined && maxFailedIndexes !== undefined && maxFailedIndexes > completions) {
    const detail = "must be less than or equal to completions";
    errors.push(invalidValue(`${path}.maxFailedIndexes`, maxFailedIndexes, detail));
  }
  limit("maxFailedIndexes", failedIndexesMax);
  if (completions === undefined || completions <= completionsSoftMax || backoffLimitPerIndex === undefined)
    return errors;
  if (maxFailedIndexes === undefined) {
    const detail = `must be specified when completions is above ${completionsSoftMax}`;
    errors.push(required(`${path}.maxFailedIndexes`, detail));
  }
  const when = ` when completions are above ${completionsSoftMax} and used with backoff limit per index`;
  if (parallelism > 0) limit("parallelism", highCompletionsParallelismMax, when);
  limit("maxFailedIndexes", highCompletionsFailedMax, when);
  return errors;
}

function validateRestartPolicy(spec: JobSpec, path: string): FieldError[] {
  const policy = spec.template?.spec?.restartPolicy ?? "";
  if (policy === "" || policy === "Always") return [required(path, 'valid values: "OnFailure", "Never"')];
  if (policy !== "OnFailure" && policy !== "Never") return [notSupported(path, policy, ["OnFailure", "Never"])];
  if (!spec.podFailurePolicy || policy === "Never") return [];
  return [invalidValue(path, policy, 'only "Never" is supported when podFailurePolicy is specified')];
}

function validateReplacementPolicy(spec: JobSpec, path: string): FieldError[] {
  const policy = spec.podReplacementPolicy;
  if (policy === undefined) return [];
  const supported = spec.podFailurePolicy ? ["Failed"] : ["Failed", "TerminatingOrFailed"];
  return supported.includes(policy) ? [] : [notSupported(path, policy, supported)];
}

const actions = ["Count", "FailIndex", "FailJob", "Ignore"];
const operators = ["In", "NotIn"];
const conditionStatuses = ["False", "True", "Unknown"];

/** Prints a list of quoted strings as Go does. */
const quoted = (values: readonly string[]): string => `[${values.map((each) => JSON.stringify(each)).join(" ")}]`;

function validateChoice(value: string | undefined, path: string, supported: readonly string[]): FieldError[] {
  if (!value) return [required(path, `valid values: ${quoted(supported)}`)];
  return supported.includes(value) ? [] : [notSupported(path, value, supported)];
}

function validatePodFailurePolicy(spec: JobSpec, path: string): FieldError[] {
  if (!spec.podFailurePolicy) return [];
  const rules = spec.podFailurePolicy.rules ?? [];
  const { containers = [], initContainers = [] } = spec.template?.spec ?? {};
  const names = new Set([...containers, ...initContainers].map(({ name }) => name));
  return [
    ...(rules.length > policyRulesMax ? [tooMany(`${path}.rules`, rules.length, policyRulesMax)] : []),
    ...rules.flatMap((rule, index) => validateFailureRule(spec, rule, `${path}.rules[${index}]`, names)),
  ];
}

function validateFailureRule(
  spec: JobSpec,
  { action, onExitCodes, onPodConditions = [] }: PodFailurePolicyRule,
  path: string,
  names: ReadonlySet<string>,
): FieldError[] {
  const errors =
    action === "FailIndex" && spec.backoffLimitPerIndex === undefined
      ? [invalidValue(`${path}.action`, action, "requires the backoffLimitPerIndex to be set")]
      : validateChoice(action, `${path}.action`, actions);
  if (onExitCodes) errors.push(...validateExitCodes(onExitCodes, `${path}.onExitCodes`, names));
  errors.push(...validatePodConditions(onPodConditions, `${path}.onPodConditions`));
  if (onExitCodes && onPodConditions.length > 0) {
    const detail = "specifying both OnExitCodes and OnPodConditions is not supported";
    errors.push(invalidValue(path, undefined, detail));
  }
  if (!onExitCodes && onPodConditions.length === 0) {
    const detail = "specifying one of OnExitCodes and OnPodConditions is required";
    errors.push(invalidValue(path, undefined, detail));
  }
  return errors;
}

function validatePodConditions(
  patterns: readonly PodFailurePolicyOnPodConditionsPattern[],
  path: string,
): FieldError[] {
  return [
    ...(patterns.length > podConditionsMax ? [tooMany(path, patterns.length, podConditionsMax)] : []),
    ...patterns.flatMap(({ type = "", status }, index) => [
      ...validateQualifiedName(type, `${path}[${index}].type`),
      ...validateChoice(status, `${path}[${index}].status`, conditionStatuses),
    ]),
  ];
}

function validateExitCodes(
  { operator, containerName, values = [] }: PodFailurePolicyOnExitCodesRequirement,
  path: string,
  names: ReadonlySet<string>,
): FieldError[] {
  const errors = validateChoice(operator, `${path}.operator`, operators);
  if (containerName !== undefined && !names.has(containerName)) {
    const detail = "must be one of the container or initContainer names in the pod template";
    errors.push(invalidValue(`${path}.containerName`, containerName, detail));
  }
  const field = `${path}.values`;
  if (values.length === 0) errors.push(invalidValue(field, values, "at least one value is required"));
  if (values.length > exitCodesMax) errors.push(tooMany(field, values.length, exitCodesMax));
  const isRepeated = duplicateChecker(values);
  for (const [index, value] of values.entries()) {
    if (operator === "In" && value === 0) {
      errors.push(invalidValue(`${field}[${index}]`, value, "must not be 0 for the In operator"));
    }
    if (isRepeated(index)) errors.push(duplicate(`${field}[${index}]`, value));
  }
  if (values.some((value, index) => index > 0 && values[index - 1]! > value)) {
    errors.push(invalidValue(field, values, "must be ordered"));
  }
  return errors;
}

function validateSuccessPolicy(spec: JobSpec, path: string): FieldError[] {
  if (!spec.successPolicy) return [];
  if (spec.completionMode !== "Indexed") {
    return [invalidValue(path, spec.successPolicy, "requires indexed completion mode")];
  }
  const rules = spec.successPolicy.rules ?? [];
  const errors: FieldError[] = [];
  if (rules.length === 0) {
    const detail = "at least one rules must be specified when the successPolicy is specified";
    errors.push(required(`${path}.rules`, detail));
  }
  if (rules.length > successRulesMax) errors.push(tooMany(`${path}.rules`, rules.length, successRulesMax));
  const completions = spec.completions ?? 0;
  return [
    ...errors,
    ...rules.flatMap((rule, index) => validateSuccessRule(rule, completions, `${path}.rules[${index}]`)),
  ];
}

function validateSuccessRule(
  { succeededIndexes, succeededCount }: SuccessPolicyRule,
  completions: number,
  path: string,
): FieldError[] {
  if (succeededIndexes === undefined && succeededCount === undefined) {
    return [required(path, "at least one of succeededCount or succeededIndexes must be specified")];
  }
  const errors: FieldError[] = [];
  const intervals = parseIndexes(succeededIndexes ?? "", completions);
  if (byteLength(succeededIndexes ?? "") > succeededIndexesLengthMax) {
    errors.push(tooLong(`${path}.succeededIndexes`, succeededIndexesLengthMax));
  }
  if (typeof intervals === "string") {
    const detail = `error parsing succeededIndexes: ${intervals}`;
    errors.push(invalidValue(`${path}.succeededIndexes`, succeededIndexes, detail));
  }
  if (succeededCount === undefined) return errors;
  const field = `${path}.succeededCount`;
  const mayNotExceed = (max: number, what: string) => {
    if (succeededCount <= max) return;
    errors.push(invalidValue(field, succeededCount, `must be less than or equal to ${max} (${what})`));
  };
  errors.push(...validateNonnegative(succeededCount, field));
  mayNotExceed(completions, "the number of specified completions");
  if (succeededIndexes !== undefined) {
    const total = typeof intervals === "string" ? 0 : countIndexes(intervals);
    mayNotExceed(total, "the number of indexes in the specified succeededIndexes field");
  }
  return errors;
}
