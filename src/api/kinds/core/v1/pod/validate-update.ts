/** Validation of pod updates: few spec fields may change, and finished containers must stay finished. */
import { keepField } from "#api/kinds/resource-definition.ts";
import type { Draft } from "#api/meta/object.ts";
import { containersOf } from "#api/meta/workloads.ts";
import { parseIp } from "#lib/base/index.ts";
import { validateDns1123Subdomain, validateIp, validateQualifiedName } from "#api/meta/checks.ts";
import { canonicalJson } from "#api/meta/hash.ts";
import { describeDifferences, semanticallyEqual } from "#api/meta/equality.ts";
import { duplicate, forbiddenField, invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import type {
  Container,
  ContainerStatus,
  NodeAffinity,
  NodeSelectorTerm,
  Pod,
  PodSchedulingGate,
  PodSpec,
  Toleration,
} from "#api/types/core.v1.ts";
import { validatePodAnnotationUpdate } from "./annotations.ts";
import { isSidecar } from "./sidecar.ts";
import { validateImageWhitespace } from "./validate-containers.ts";
import { int32Max } from "./validate-spec.ts";

const updatableFields = [
  "`spec.containers[*].image`",
  "`spec.initContainers[*].image`",
  "`spec.activeDeadlineSeconds`",
  "`spec.tolerations` (only additions to existing tolerations)",
  "`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)",
].join(",");

export function validatePodUpdate(next: Draft<Pod>, old: Draft<Pod>): FieldError[] {
  const errors = validatePodAnnotationUpdate(
    next.metadata.annotations,
    old.metadata.annotations,
    "metadata.annotations",
  );
  const after = next.spec ?? ({} as PodSpec);
  const before = old.spec ?? ({} as PodSpec);
  for (const list of ["containers", "initContainers"] as const) {
    const path = `spec.${list}`;
    if ((after[list]?.length ?? 0) !== (before[list]?.length ?? 0)) {
      return [...errors, forbiddenField(path, "pod updates may not add or remove containers")];
    }
    errors.push(...validateImages(after[list] ?? [], path));
  }
  const deadline = validateDeadline(after, before);
  if (deadline.length > 0) return [...errors, ...deadline];
  errors.push(
    ...validateOnlyAddedTolerations(after.tolerations ?? [], before.tolerations ?? []),
    ...validateOnlyRemovedGates(after.schedulingGates ?? [], before.schedulingGates ?? []),
  );
  if (semanticallyEqual(after, before)) return errors;
  const masked = maskUpdatable(after, before);
  if ((before.schedulingGates?.length ?? 0) > 0) errors.push(...validateGatedPlacement(masked, before));
  if (!semanticallyEqual(masked, before)) {
    const differences = describeDifferences(before, masked, "spec").join("\n");
    errors.push(
      forbiddenField("spec", `pod updates may not change fields other than ${updatableFields}\n${differences}`),
    );
  }
  return errors;
}

function validateImages(containers: readonly Container[], path: string): FieldError[] {
  return containers.flatMap((container, index) =>
    container.image ? validateImageWhitespace(container, `${path}[${index}]`) : [required(`${path}[${index}].image`)],
  );
}

/** The deadline may be set or reduced. */
function validateDeadline(after: PodSpec, before: PodSpec): FieldError[] {
  const path = "spec.activeDeadlineSeconds";
  const deadline = after.activeDeadlineSeconds;
  const previous = before.activeDeadlineSeconds;
  if (deadline === undefined) {
    if (previous === undefined) return [];
    return [invalidValue(path, null, "must not update from a positive integer to nil value")];
  }
  if (deadline < 0 || deadline > int32Max) {
    return [invalidValue(path, deadline, `must be between 0 and ${int32Max}, inclusive`)];
  }
  if (previous !== undefined && previous < deadline) {
    return [invalidValue(path, deadline, "must be less than or equal to previous value")];
  }
  return [];
}

function validateOnlyAddedTolerations(after: readonly Toleration[], before: readonly Toleration[]): FieldError[] {
  const keyOf = ({ tolerationSeconds: _seconds, ...rest }: Toleration): string => canonicalJson(rest);
  const kept = new Set(after.map(keyOf));
  if (before.every((each) => kept.has(keyOf(each)))) return [];
  return [forbiddenField("spec.tolerations", "existing toleration can not be modified except its tolerationSeconds")];
}

function validateOnlyRemovedGates(
  after: readonly PodSchedulingGate[],
  before: readonly PodSchedulingGate[],
): FieldError[] {
  const errors: FieldError[] = [];
  const known = new Set(before.map(({ name }) => name));
  for (const [index, gate] of after.entries()) {
    if (known.has(gate.name)) continue;
    const detail = `only deletion is allowed, but found new scheduling gate '${gate.name}'`;
    errors.push(forbiddenField(`spec.schedulingGates[${index}].name`, detail));
  }
  return errors;
}

/** Returns the new spec with the old values of all fields that may change. */
function maskUpdatable(after: PodSpec, before: PodSpec): PodSpec {
  const withOldImages = (next: readonly Container[] | undefined, old: readonly Container[] | undefined): Container[] =>
    (next ?? []).map((each, index) => {
      const image = old?.[index]?.image;
      return image === undefined ? each : { ...each, image };
    });
  const masked: PodSpec = {
    ...after,
    containers: withOldImages(after.containers, before.containers),
    initContainers: withOldImages(after.initContainers, before.initContainers),
  };
  keepField(masked, before, "activeDeadlineSeconds");
  keepField(masked, before, "schedulingGates");
  keepField(masked, before, "tolerations");
  if ((before.terminationGracePeriodSeconds ?? 0) < 0 && after.terminationGracePeriodSeconds === 1) {
    keepField(masked, before, "terminationGracePeriodSeconds");
  }
  return masked;
}

/** Node selector and node affinity of a gated pod may become stricter. Resets both in `masked` to their old values. */
function validateGatedPlacement(masked: PodSpec, before: PodSpec): FieldError[] {
  const errors: FieldError[] = [];
  if (!semanticallyEqual(masked.nodeSelector, before.nodeSelector, "nodeSelector")) {
    const kept = Object.entries(before.nodeSelector ?? {}).every(
      ([key, value]) => masked.nodeSelector?.[key] === value,
    );
    if (!kept) {
      const detail = "only additions to spec.nodeSelector are allowed (no mutations or deletions)";
      errors.push(invalidValue("spec.nodeSelector", masked.nodeSelector ?? {}, detail));
    }
    keepField(masked, before, "nodeSelector");
  }
  const next = masked.affinity?.nodeAffinity;
  const old = before.affinity?.nodeAffinity;
  if (!semanticallyEqual(next, old)) {
    errors.push(...validateNodeAffinityNarrowed(next, old));
    const affinity = { ...masked.affinity };
    if (old) affinity.nodeAffinity = old;
    else delete affinity.nodeAffinity;
    if (Object.keys(affinity).length === 0 && !before.affinity) delete masked.affinity;
    else masked.affinity = affinity;
  }
  return errors;
}

function validateNodeAffinityNarrowed(next: NodeAffinity | undefined, old: NodeAffinity | undefined): FieldError[] {
  const path = "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";
  const oldTerms = old?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  const nextTerms = next?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms ?? [];
  if (oldTerms.length === 0) return [];
  if (oldTerms.length !== nextTerms.length) {
    const detail = "no additions/deletions to non-empty NodeSelectorTerms list are allowed";
    return [invalidValue(path, nextTerms, detail)];
  }
  return nextTerms.flatMap((term, index) => {
    if (onlyAdds(term, oldTerms[index] ?? {})) return [];
    const detail = "only additions are allowed (no mutations or deletions)";
    return [invalidValue(`${path}[${index}]`, term, detail)];
  });
}

/** All requirements of a term must hold, so additional ones make it stricter. An empty term matches nothing. */
function onlyAdds(next: NodeSelectorTerm, old: NodeSelectorTerm): boolean {
  const fields = ["matchExpressions", "matchFields"] as const;
  const isEmpty = (term: NodeSelectorTerm): boolean => fields.every((field) => (term[field]?.length ?? 0) === 0);
  if (isEmpty(old)) return isEmpty(next);
  return fields.every((field) => {
    const kept = (next[field] ?? []).slice(0, old[field]?.length ?? 0);
    return semanticallyEqual(kept, old[field]);
  });
}

const systemConditions: ReadonlySet<string> = new Set(["PodScheduled", "Ready", "Initialized"]);

export function validatePodStatusUpdate(next: Draft<Pod>, old: Draft<Pod>): FieldError[] {
  const errors = validatePodAnnotationUpdate(
    next.metadata.annotations,
    old.metadata.annotations,
    "metadata.annotations",
  );
  const status = next.status ?? ({} as NonNullable<Draft<Pod>["status"]>);
  const before = old.status ?? ({} as NonNullable<Draft<Pod>["status"]>);
  for (const [index, condition] of (status.conditions ?? []).entries()) {
    if (systemConditions.has(condition.type)) continue;
    errors.push(...validateQualifiedName(condition.type ?? "", `metadata.conditions[${index}].Type`));
  }
  if ((next.spec?.nodeName ?? "") !== (old.spec?.nodeName ?? "")) {
    errors.push(forbiddenField("status.nodeName", "may not be changed directly"));
  }
  if (status.nominatedNodeName && status.nominatedNodeName !== before.nominatedNodeName) {
    errors.push(...validateDns1123Subdomain(status.nominatedNodeName, "status.nominatedNodeName"));
  }
  if (before.qosClass) errors.push(...validateImmutable(status.qosClass, before.qosClass, "status.qosClass"));
  errors.push(...validateTransitions(next, old));
  errors.push(...validateAddresses(status.podIPs, "status.podIPs"));
  if (status.hostIPs?.length) {
    const first = status.hostIPs[0]?.ip ?? "";
    if (status.hostIP !== first) errors.push(invalidValue("status.hostIPs[0].ip", first, "must be equal to `hostIP`"));
    errors.push(...validateAddresses(status.hostIPs, "status.hostIPs"));
  }
  return errors;
}

/** A terminated container that is not restarted cannot be waiting or running again. */
function validateTransitions(next: Draft<Pod>, old: Draft<Pod>): FieldError[] {
  const errors: FieldError[] = [];
  const compare = (
    list: "containerStatuses" | "initContainerStatuses" | "ephemeralContainerStatuses",
    mayRestart: (status: ContainerStatus) => boolean,
  ): void => {
    const nextOf = new Map((next.status?.[list] ?? []).map((each) => [each.name, each]));
    for (const [index, before] of (old.status?.[list] ?? []).entries()) {
      if (!before.state?.terminated || mayRestart(before)) continue;
      const after = nextOf.get(before.name);
      if (!after || after.state?.terminated) continue;
      const detail = "may not be transitioned to non-terminated state";
      errors.push(forbiddenField(`status.${list}[${index}].state`, detail));
    }
  };
  const mayRestart = restartPredicateOf(old);
  compare("containerStatuses", mayRestart);
  compare("initContainerStatuses", mayRestart);
  compare("ephemeralContainerStatuses", () => false);
  return errors;
}

/**
 * Returns a predicate for whether a terminated init or app container in `pod` may transition back to waiting or
 * running.
 */
export function restartPredicateOf(pod: Draft<Pod>): (status: ContainerStatus) => boolean {
  const policy = pod.spec?.restartPolicy ?? "Always";
  const specOf = new Map(containersOf(pod.spec).map((each) => [each.name, each]));
  const restartsAll = [...specOf.values()].some(({ restartPolicyRules }) =>
    restartPolicyRules?.some(({ action }) => action === "RestartAllContainers"),
  );
  return (status) => {
    if (restartsAll) return true;
    const container = specOf.get(status.name);
    const own = container?.restartPolicy ?? policy;
    if (own === "Always" || isSidecar(container) || (container?.restartPolicyRules?.length ?? 0) > 0) return true;
    return own === "OnFailure" && (status.state?.terminated?.exitCode ?? 0) !== 0;
  };
}

/** Allows at most one address of each IP family. */
function validateAddresses(addresses: readonly { ip?: string }[] | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const seen = new Set<string>();
  const families = new Set<string>();
  for (const [index, { ip = "" }] of (addresses ?? []).entries()) {
    errors.push(...validateIp(ip, `${path}[${index}]`));
    if (seen.has(ip)) errors.push(duplicate(`${path}[${index}]`, { ip }));
    seen.add(ip);
    families.add(parseIp(ip)?.family ?? "");
  }
  if ((addresses?.length ?? 0) > families.size) {
    errors.push(invalidValue(path, addresses, "may specify no more than one IP for each IP family"));
  }
  return errors;
}
