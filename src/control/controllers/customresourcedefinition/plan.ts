/**
 * Decides whether a CRD's names are accepted and whether it is served. Pure.
 *
 * - If all names are available in the group, they are reserved for this CRD and it becomes Established.
 * - If a name is in use, the remaining names are still accepted.
 * - An Established CRD stays Established even if its new names are rejected.
 */
import { type ApiApproval, apiApprovalOf, isConditionTrue, setCondition } from "#api/index.ts";
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionCondition,
  CustomResourceDefinitionNames,
  CustomResourceDefinitionStatus,
} from "#api/types/apiextensions.v1.ts";

export type CrdNames = Partial<CustomResourceDefinitionNames>;

/** `others` lists the accepted names of the other CRDs in the group. */
export function planCrdStatus(
  definition: CustomResourceDefinition,
  others: readonly CrdNames[],
  now: string,
): CustomResourceDefinitionStatus {
  const { status, spec, metadata } = definition;
  const { names, conflict } = acceptNames(spec.names, status?.acceptedNames ?? {}, others);
  const conditions = [
    conflict ?? { type: "NamesAccepted", status: "True", reason: "NoConflicts", message: "no conflicts found" },
    establishment(status, conflict === undefined),
    ...approvalConditions(apiApprovalOf(spec.group, metadata.annotations)),
  ];
  return {
    ...status,
    acceptedNames: names,
    conditions: conditions.reduce<CustomResourceDefinitionCondition[]>(
      (all, each) => setCondition(all, each, now),
      status?.conditions ?? [],
    ),
  };
}

function establishment(
  status: CustomResourceDefinitionStatus | undefined,
  areNamesAccepted: boolean,
): CustomResourceDefinitionCondition {
  const type = "Established";
  if (areNamesAccepted || isConditionTrue(status?.conditions, type)) {
    return { type, status: "True", reason: "InitialNamesAccepted", message: "the initial names have been accepted" };
  }
  return { type, status: "False", reason: "NotAccepted", message: "not all names are accepted" };
}

interface Acceptance {
  readonly names: CustomResourceDefinitionNames;
  /** Reports the last conflict found. */
  readonly conflict: CustomResourceDefinitionCondition | undefined;
}

function acceptNames(
  wanted: CustomResourceDefinitionNames,
  accepted: CrdNames,
  others: readonly CrdNames[],
): Acceptance {
  const resources = new Set(
    others.flatMap(({ plural, singular, shortNames = [] }) => [plural, singular, ...shortNames]),
  );
  const kinds = new Set(others.flatMap(({ kind, listKind }) => [kind, listKind]));
  let conflict: CustomResourceDefinitionCondition | undefined;
  const names: CrdNames = { ...accepted, categories: wanted.categories ?? [] };
  if (wanted.categories === undefined) delete names.categories;
  const refuse = (reason: string, taken: readonly string[]): void => {
    const texts = taken.map((name) => `${JSON.stringify(name)} is already in use`);
    const message = texts.length > 1 ? `[${texts.join(", ")}]` : texts[0]!;
    conflict = { type: "NamesAccepted", status: "False", reason, message };
  };
  const claim = (
    field: "plural" | "singular" | "kind" | "listKind",
    used: ReadonlySet<unknown>,
    reason: string,
  ): void => {
    const name = wanted[field];
    if (name === undefined) return;
    if (name !== accepted[field] && used.has(name)) refuse(reason, [name]);
    else names[field] = name;
  };
  claim("plural", resources, "PluralConflict");
  claim("singular", resources, "SingularConflict");
  const { shortNames = [] } = wanted;
  const taken = shortNames.filter((name) => !accepted.shortNames?.includes(name) && resources.has(name));
  if (taken.length > 0) refuse("ShortNamesConflict", taken);
  else if (shortNames.length > 0) names.shortNames = shortNames;
  else delete names.shortNames;
  claim("kind", kinds, "KindConflict");
  claim("listKind", kinds, "ListKindConflict");
  return { names: { plural: "", kind: "", ...names }, conflict };
}

function approvalConditions(approval: ApiApproval | undefined): readonly CustomResourceDefinitionCondition[] {
  if (approval === undefined) return [];
  const reasons = {
    approved: "ApprovedAnnotation",
    bypassed: "UnapprovedAnnotation",
    invalid: "InvalidAnnotation",
    missing: "MissingAnnotation",
  };
  const type = "KubernetesAPIApprovalPolicyConformant";
  const status = approval.state === "approved" ? "True" : "False";
  return [{ type, status, reason: reasons[approval.state], message: approval.reason }];
}
