/** The podFailurePolicy of a Job (KEP-3329): the first rule that matches a failed pod decides. Pure. */
import type { Job, PodFailurePolicyAction, PodFailurePolicyRule } from "#api/types/batch.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";

export interface FailurePolicyResult {
  readonly action: PodFailurePolicyAction;
  /** A Job that fails because of the rule gets this message in its condition. */
  readonly message: string;
}

/** Without a policy, or if no rule matches, the failure counts. */
export function applyFailurePolicy(job: Job, pod: Pod): FailurePolicyResult {
  for (const [index, rule] of (job.spec?.podFailurePolicy?.rules ?? []).entries()) {
    const cause = rule.onExitCodes ? exitCodeCause(rule.onExitCodes, pod) : conditionCause(rule, pod);
    if (cause) return { action: rule.action, message: `${cause} matching ${rule.action} rule at index ${index}` };
  }
  return { action: "Count", message: "" };
}

function exitCodeCause(
  { containerName, operator, values }: NonNullable<PodFailurePolicyRule["onExitCodes"]>,
  { metadata, status }: Pod,
): string | undefined {
  // The exit codes of a pod that is still running do not count, since its containers may be restarted.
  if (status?.phase !== "Failed") return undefined;
  for (const { name, state } of [...(status.containerStatuses ?? []), ...(status.initContainerStatuses ?? [])]) {
    const exitCode = state?.terminated?.exitCode ?? 0;
    if (exitCode === 0 || (containerName && containerName !== name)) continue;
    if (values.includes(exitCode) !== (operator === "In")) continue;
    return `Container ${name} for pod ${metadata.namespace}/${metadata.name} failed with exit code ${exitCode}`;
  }
  return undefined;
}

function conditionCause({ onPodConditions = [] }: PodFailurePolicyRule, { metadata, status }: Pod): string | undefined {
  const met = onPodConditions.find(({ type, status: wanted = "True" }) =>
    status?.conditions?.some((each) => each.type === type && each.status === wanted),
  );
  return met && `Pod ${metadata.namespace}/${metadata.name} has condition ${met.type}`;
}
