/**
 * Validation of Job status. An external controller may manage a Job (`managedBy`), so the API server enforces the
 * lifecycle: a Job finishes once, as either complete or failed, and has no active pods afterwards.
 */
import { validateCounts } from "#api/meta/checks.ts";
import { isConditionTrue } from "#api/meta/conditions.ts";
import type { Draft } from "#api/meta/object.ts";
import { duplicate, fieldErrorBody, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { parseTime } from "#api/meta/time.ts";
import type { Job, JobStatus } from "#api/types/batch.v1.ts";
import { firstOverlappingIndex, parseIndexes } from "../indexes.ts";

export function validateJobStatusUpdate(next: Draft<Job>, old: Draft<Job>): FieldError[] {
  // Errors already present in the old status do not block an update.
  const known = new Set(statusErrors(old).map(textOf));
  return [...statusErrors(next).filter((each) => !known.has(textOf(each))), ...transitionErrors(next, old)];
}

const textOf = (error: FieldError): string => `${error.field}: ${fieldErrorBody(error)}`;

const conditions = (detail: string): FieldError => invalidValue("status.conditions", undefined, detail);

/** A Job status together with its true conditions. */
interface JobState {
  readonly status: JobStatus;
  readonly isComplete: boolean;
  readonly isFailed: boolean;
  readonly isSuccessful: boolean;
  readonly isFailing: boolean;
  readonly isFinished: boolean;
}

function stateOf({ status = {} }: Draft<Job>): JobState {
  const isTrue = (type: string): boolean => isConditionTrue(status.conditions, type);
  const isComplete = isTrue("Complete");
  const isFailed = isTrue("Failed");
  return {
    status,
    isComplete,
    isFailed,
    isSuccessful: isTrue("SuccessCriteriaMet"),
    isFailing: isTrue("FailureTarget"),
    isFinished: isComplete || isFailed,
  };
}

function statusErrors(job: Draft<Job>): FieldError[] {
  const state = stateOf(job);
  return [
    ...validateCounts(state.status, ["active", "succeeded", "failed", "ready", "terminating"], "status"),
    ...uncountedErrors(state.status),
    ...conditionErrors(state),
    ...timeErrors(state),
    ...finishedErrors(state),
    ...indexErrors(job),
    ...((state.status.ready ?? 0) > (state.status.active ?? 0)
      ? [invalidValue("status.ready", state.status.ready, "cannot set more ready pods than active")]
      : []),
  ];
}

function uncountedErrors({ uncountedTerminatedPods: uncounted }: JobStatus): FieldError[] {
  const seen = new Set<string>();
  return (["succeeded", "failed"] as const).flatMap((list) =>
    (uncounted?.[list] ?? []).flatMap((uid, index) => {
      const path = `status.uncountedTerminatedPods.${list}[${index}]`;
      if (uid === "") return [invalidValue(path, uid, "must not be empty")];
      if (seen.has(uid)) return [duplicate(path, uid)];
      seen.add(uid);
      return [];
    }),
  );
}

function conditionErrors({ isComplete, isFailed, isSuccessful, isFailing }: JobState): FieldError[] {
  const rules: readonly (readonly [boolean, string])[] = [
    [isComplete && isFailed, "cannot set Complete=True and Failed=true conditions"],
    [isComplete && isFailing, "cannot set Complete=True and FailureTarget=true conditions"],
    [isFailed && !isFailing, "cannot set Failed=True condition without the FailureTarget=true condition"],
    [isComplete && !isSuccessful, "cannot set Complete=True condition without the SuccessCriteriaMet=true condition"],
    [isSuccessful && isFailed, "cannot set SuccessCriteriaMet=True and Failed=true conditions"],
    [isSuccessful && isFailing, "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions"],
  ];
  return rules.filter(([isBroken]) => isBroken).map(([, detail]) => conditions(detail));
}

function timeErrors({ status, isComplete }: JobState): FieldError[] {
  const path = "status.completionTime";
  const { startTime, completionTime } = status;
  if (completionTime === undefined) {
    return isComplete ? [required(path, "completionTime is required for Complete jobs")] : [];
  }
  const errors: FieldError[] = [];
  if (!isComplete) {
    const detail = "cannot set completionTime when there is no Complete=True condition";
    errors.push(invalidValue(path, completionTime, detail));
  }
  if ((parseTime(completionTime) ?? 0) < (parseTime(startTime) ?? 0)) {
    errors.push(invalidValue(path, completionTime, "must be equal to or after `startTime`"));
  }
  return errors;
}

function finishedErrors({ status, isFinished }: JobState): FieldError[] {
  if (!isFinished) return [];
  const { active = 0, terminating = 0, startTime, uncountedTerminatedPods: uncounted } = status;
  const errors: FieldError[] = [];
  if (active > 0) errors.push(invalidValue("status.active", active, "active>0 is invalid for finished job"));
  if (startTime === undefined) errors.push(required("status.startTime", "startTime is required for finished job"));
  if (uncounted?.failed?.length || uncounted?.succeeded?.length) {
    errors.push(invalidValue("status.uncountedTerminatedPods", uncounted, "must be empty for finished job"));
  }
  if (terminating > 0) {
    errors.push(invalidValue("status.terminating", terminating, "terminating>0 is invalid for finished job"));
  }
  return errors;
}

function indexErrors({ spec, status }: Draft<Job>): FieldError[] {
  const { completedIndexes = "", failedIndexes } = status ?? {};
  const completions = spec?.completions;
  const errors: FieldError[] = [];
  if (completedIndexes !== "" && spec?.completionMode !== "Indexed") {
    const detail = "cannot set non-empty completedIndexes when non-indexed completion mode";
    errors.push(invalidValue("status.completedIndexes", completedIndexes, detail));
  }
  if (failedIndexes !== undefined && spec?.backoffLimitPerIndex === undefined) {
    const detail = "cannot set non-null failedIndexes when backoffLimitPerIndex is null";
    errors.push(invalidValue("status.failedIndexes", failedIndexes, detail));
  }
  if (completions === undefined) return errors;
  const completed = parseIndexes(completedIndexes, completions);
  const failed = parseIndexes(failedIndexes ?? "", completions);
  if (typeof completed === "string") {
    const detail = `error parsing completedIndexes: ${completed}`;
    errors.push(invalidValue("status.completedIndexes", completedIndexes, detail));
  }
  if (typeof failed === "string") {
    errors.push(invalidValue("status.failedIndexes", failedIndexes, `error parsing failedIndexes: ${failed}`));
  }
  if (typeof completed === "string" || typeof failed === "string") return errors;
  const overlap = firstOverlappingIndex(completed, failed);
  if (overlap !== undefined) {
    const detail = `failedIndexes and completedIndexes overlap at index: ${overlap}`;
    errors.push(invalidValue("status.failedIndexes", failedIndexes, detail));
  }
  return errors;
}

function transitionErrors(next: Draft<Job>, old: Draft<Job>): FieldError[] {
  const errors: FieldError[] = [];
  const after = next.status ?? {};
  const before = old.status ?? {};
  for (const type of ["Failed", "Complete", "FailureTarget"]) {
    if (isConditionTrue(before.conditions, type) && !isConditionTrue(after.conditions, type)) {
      errors.push(conditions(`cannot disable the terminal ${type}=True condition`));
    }
  }
  if ((after.failed ?? 0) < (before.failed ?? 0)) {
    errors.push(invalidValue("status.failed", after.failed ?? 0, "cannot decrease the failed counter"));
  }
  // When an indexed Job is scaled down, the removed indexes no longer count as succeeded.
  const canShrink = next.spec?.completions !== undefined && next.spec.completions === next.spec.parallelism;
  if (!canShrink && (after.succeeded ?? 0) < (before.succeeded ?? 0)) {
    errors.push(invalidValue("status.succeeded", after.succeeded ?? 0, "cannot decrease the succeeded counter"));
  }
  if (before.completionTime && after.completionTime && before.completionTime !== after.completionTime) {
    errors.push(invalidValue("status.completionTime", after.completionTime, "field is immutable"));
  }
  const isResumed = isConditionTrue(before.conditions, "Suspended") && !isConditionTrue(after.conditions, "Suspended");
  if (before.startTime && before.startTime !== after.startTime && !next.spec?.suspend && !isResumed) {
    errors.push(
      invalidValue("status.startTime", after.startTime ?? null, "field is immutable for unsuspended job once set"),
    );
  }
  const wasSuccessful = isConditionTrue(before.conditions, "SuccessCriteriaMet");
  const isSuccessful = isConditionTrue(after.conditions, "SuccessCriteriaMet");
  if (wasSuccessful && !isSuccessful) errors.push(conditions("cannot disable the SuccessCriteriaMet=True condition"));
  if (isConditionTrue(before.conditions, "Complete") && !wasSuccessful && isSuccessful) {
    const detail = "cannot set SuccessCriteriaMet=True for Job already has Complete=true conditions";
    errors.push(conditions(detail));
  }
  return errors;
}
