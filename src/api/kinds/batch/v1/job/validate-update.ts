/**
 * Validation of Job updates. Parallelism may change, and scheduling constraints may change before the first pod starts.
 */
import { isConditionTrue } from "#api/meta/conditions.ts";
import { semanticallyEqual } from "#api/meta/equality.ts";
import type { Draft } from "#api/meta/object.ts";
import { invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import type { Job, JobSpec } from "#api/types/batch.v1.ts";
import type { Container, PodSpec, PodTemplateSpec } from "#api/types/core.v1.ts";

const immutable = ["completionMode", "podFailurePolicy", "backoffLimitPerIndex", "managedBy", "successPolicy"] as const;

export function validateJobUpdate(next: Draft<Job>, old: Draft<Job>): FieldError[] {
  const spec = next.spec ?? ({} as JobSpec);
  const before = old.spec ?? ({} as JobSpec);
  return [
    ...validateCompletions(spec, before),
    ...validateImmutable(spec.selector, before.selector, "spec.selector"),
    ...validateImmutable(frozenTemplate(spec.template, old), frozenTemplate(before.template, old), "spec.template"),
    ...immutable.flatMap((field) => validateImmutable(spec[field], before[field], `spec.${field}`)),
  ];
}

/** The completions of an indexed Job may change only together with its parallelism. */
function validateCompletions(next: JobSpec, old: JobSpec): FieldError[] {
  if (next.completionMode !== "Indexed") {
    return validateImmutable(next.completions, old.completions, "spec.completions");
  }
  if (semanticallyEqual(next.completions, old.completions, "completions")) return [];
  if (next.completions === undefined || next.completions === next.parallelism) return [];
  return [invalidValue("spec.completions", next.completions, "can only be modified in tandem with spec.parallelism")];
}

/**
 * Returns the template without its mutable fields. Only a suspended Job without running pods has any: queue controllers
 * set pod placement before resuming it.
 */
function frozenTemplate(template: PodTemplateSpec | undefined, old: Draft<Job>): PodTemplateSpec | undefined {
  const isSuspended = old.spec?.suspend === true;
  const hasStopped = old.status?.startTime === undefined || isConditionTrue(old.status.conditions, "Suspended");
  if (!template?.spec || !isSuspended || !hasStopped) return template;
  const { labels: _l, annotations: _a, ...metadata } = template.metadata ?? {};
  const { nodeSelector: _n, tolerations: _t, schedulingGates: _g, affinity, ...spec } = template.spec;
  const { nodeAffinity: _na, ...otherAffinity } = affinity ?? {};
  const frozen: PodSpec = {
    ...spec,
    containers: withoutResources(spec.containers) ?? [],
    ...(spec.initContainers ? { initContainers: withoutResources(spec.initContainers)! } : {}),
    ...(Object.keys(otherAffinity).length > 0 ? { affinity: otherAffinity } : {}),
  };
  return { metadata, spec: frozen };
}

function withoutResources(containers: readonly Container[] | undefined): Container[] | undefined {
  return containers?.map((container) => {
    const { resources: _, ...rest } = container;
    return rest;
  });
}
