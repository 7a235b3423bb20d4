/** Validation of affinity, tolerations and topology spread constraints. */
import { validateDns1123Subdomain, validateOptionalOneOf } from "#api/meta/checks.ts";
import { validateSelectorRequirement, validateLabelName, validateLabelSelector } from "#api/meta/labels.ts";
import { checkDns1123Label, checkLabelValue } from "#api/meta/names.ts";
import { duplicate, forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import type {
  Affinity,
  NodeAffinity,
  NodeSelector,
  NodeSelectorRequirement,
  NodeSelectorTerm,
  PodAffinity,
  PodAffinityTerm,
  Toleration,
  TopologySpreadConstraint,
} from "#api/types/core.v1.ts";

export function validateAffinity(affinity: Affinity | undefined, path: string): FieldError[] {
  if (!affinity) return [];
  return [
    ...validateNodeAffinity(affinity.nodeAffinity, `${path}.nodeAffinity`),
    ...validatePodAffinity(affinity.podAffinity, `${path}.podAffinity`),
    ...validatePodAffinity(affinity.podAntiAffinity, `${path}.podAntiAffinity`),
  ];
}

const requiredTerms = "requiredDuringSchedulingIgnoredDuringExecution";
const preferredTerms = "preferredDuringSchedulingIgnoredDuringExecution";

function validateNodeAffinity(affinity: NodeAffinity | undefined, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const must = affinity?.[requiredTerms];
  if (must) errors.push(...validateNodeSelector(must, `${path}.${requiredTerms}`));
  for (const [index, term] of (affinity?.[preferredTerms] ?? []).entries()) {
    const field = `${path}.${preferredTerms}[${index}]`;
    errors.push(...validateWeight(term.weight, field));
    // Values of preferences are not checked, as upstream.
    errors.push(...validateNodeSelectorTerm(term.preference ?? {}, `${field}.preference`, { checkValues: false }));
  }
  return errors;
}

function validateWeight(weight: number | undefined, path: string): FieldError[] {
  if (weight !== undefined && weight >= 1 && weight <= 100) return [];
  return [invalidValue(`${path}.weight`, weight ?? 0, "must be in the range 1-100")];
}

export function validateNodeSelector(selector: NodeSelector, path: string): FieldError[] {
  const field = `${path}.nodeSelectorTerms`;
  const terms = selector.nodeSelectorTerms ?? [];
  if (terms.length === 0) return [required(field, "must have at least one node selector term")];
  return terms.flatMap((term, index) => validateNodeSelectorTerm(term, `${field}[${index}]`, { checkValues: true }));
}

interface TermRules {
  readonly checkValues: boolean;
}

function validateNodeSelectorTerm(term: NodeSelectorTerm, path: string, rules: TermRules): FieldError[] {
  return [
    ...(term.matchExpressions ?? []).flatMap((each, index) =>
      validateSelectorRequirement(each, `${path}.matchExpressions[${index}]`, { ...rules, comparesNumbers: true }),
    ),
    ...(term.matchFields ?? []).flatMap((each, index) => validateFieldMatch(each, `${path}.matchFields[${index}]`)),
  ];
}

/** The only selectable node field is metadata.name. */
function validateFieldMatch(requirement: NodeSelectorRequirement, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const values = requirement.values ?? [];
  if (requirement.operator !== "In" && requirement.operator !== "NotIn") {
    errors.push(invalidValue(`${path}.operator`, requirement.operator ?? "", "not a valid selector operator"));
  } else if (values.length !== 1) {
    const detail = "must be only one value when `operator` is 'In' or 'NotIn' for node field selector";
    errors.push(required(`${path}.values`, detail));
  }
  if (requirement.key !== "metadata.name") {
    errors.push(invalidValue(`${path}.key`, requirement.key ?? "", "not a valid field selector key"));
    return errors;
  }
  return [...errors, ...values.flatMap((value, index) => validateDns1123Subdomain(value, `${path}.values[${index}]`))];
}

function validatePodAffinity(affinity: PodAffinity | undefined, path: string): FieldError[] {
  return [
    ...(affinity?.[requiredTerms] ?? []).flatMap((term, index) =>
      validatePodAffinityTerm(term, `${path}.${requiredTerms}[${index}]`),
    ),
    ...(affinity?.[preferredTerms] ?? []).flatMap((term, index) => {
      const field = `${path}.${preferredTerms}[${index}]`;
      return [
        ...validateWeight(term.weight, field),
        ...validatePodAffinityTerm(term.podAffinityTerm ?? { topologyKey: "" }, `${field}.podAffinityTerm`),
      ];
    }),
  ];
}

function validatePodAffinityTerm(term: PodAffinityTerm, path: string): FieldError[] {
  const errors = [
    ...validateLabelSelector(term.labelSelector, `${path}.labelSelector`, { checkValues: true }),
    ...validateLabelSelector(term.namespaceSelector, `${path}.namespaceSelector`, { checkValues: true }),
  ];
  for (const name of term.namespaces ?? []) {
    for (const message of checkDns1123Label(name)) errors.push(invalidValue(`${path}.namespace`, name, message));
  }
  errors.push(...validateMatchLabelKeys(term, path));
  if (!term.topologyKey) errors.push(required(`${path}.topologyKey`, "can not be empty"));
  return [...errors, ...validateLabelName(term.topologyKey ?? "", `${path}.topologyKey`)];
}

function validateMatchLabelKeys(term: PodAffinityTerm, path: string): FieldError[] {
  const errors: FieldError[] = [];
  for (const field of ["matchLabelKeys", "mismatchLabelKeys"] as const) {
    const keys = term[field] ?? [];
    if (keys.length > 0 && !term.labelSelector) {
      errors.push(forbiddenField(`${path}.${field}`, "must not be specified when labelSelector is not set"));
      continue;
    }
    errors.push(...keys.flatMap((key, index) => validateLabelName(key, `${path}.${field}[${index}]`)));
  }
  for (const [index, key] of (term.matchLabelKeys ?? []).entries()) {
    if (Object.hasOwn(term.labelSelector?.matchLabels ?? {}, key)) {
      errors.push(invalidValue(`${path}[${index}]`, key, "exists in both matchLabelKeys and labelSelector"));
    }
    if (term.mismatchLabelKeys?.includes(key)) {
      const detail = "exists in both matchLabelKeys and mismatchLabelKeys";
      errors.push(invalidValue(`${path}.matchLabelKeys[${index}]`, key, detail));
    }
  }
  return errors;
}

export const taintEffects = ["NoSchedule", "PreferNoSchedule", "NoExecute"];

export function validateTolerations(tolerations: readonly Toleration[] | undefined, path: string): FieldError[] {
  return (tolerations ?? []).flatMap((each, index) => validateToleration(each, `${path}[${index}]`));
}

function validateToleration(toleration: Toleration, path: string): FieldError[] {
  const {
    key = "",
    operator = "",
    value = "",
    effect = "",
    tolerationSeconds,
  } = toleration as {
    readonly [field in keyof Toleration]: Toleration[field];
  } & { operator?: string; effect?: string };
  const errors: FieldError[] = [];
  if (key !== "") errors.push(...validateLabelName(key, `${path}.key`));
  else if (operator !== "Exists") {
    const detail = 'operator must be Exists when `key` is empty, which means "match all values and all keys"';
    errors.push(invalidValue(`${path}.operator`, operator, detail));
  }
  if (tolerationSeconds !== undefined && effect !== "NoExecute") {
    const detail = "effect must be 'NoExecute' when `tolerationSeconds` is set";
    errors.push(invalidValue(`${path}.effect`, effect, detail));
  }
  if (operator === "" || operator === "Equal") {
    const messages = checkLabelValue(value);
    if (messages.length > 0) errors.push(invalidValue(`${path}.operator`, value, messages.join(";")));
  } else if (operator === "Exists") {
    if (value !== "") {
      errors.push(invalidValue(`${path}.operator`, value, "value must be empty when `operator` is 'Exists'"));
    }
  } else {
    errors.push(notSupported(`${path}.operator`, operator, ["Equal", "Exists"]));
  }
  if (effect !== "") errors.push(...validateOptionalOneOf(`${path}.effect`, effect, taintEffects));
  return errors;
}

const scheduleActions = ["DoNotSchedule", "ScheduleAnyway"];
const inclusionPolicies = ["Honor", "Ignore"];

export function validateTopologySpread(
  constraints: readonly TopologySpreadConstraint[] | undefined,
  path: string,
): FieldError[] {
  const pairs = (constraints ?? []).map((each) => `{${each.topologyKey}, ${each.whenUnsatisfiable}}`);
  // As upstream, a duplicate is reported on the earlier constraint.
  const last = new Map(pairs.map((pair, index) => [pair, index]));
  return (constraints ?? []).flatMap((constraint, index) => {
    const field = `${path}[${index}]`;
    const errors = validateSpreadConstraint(constraint, field);
    const pair = pairs[index]!;
    if (last.get(pair)! > index) {
      errors.push(duplicate(`${field}.{topologyKey, whenUnsatisfiable}`, pair));
    }
    return errors;
  });
}

function validateSpreadConstraint(constraint: TopologySpreadConstraint, path: string): FieldError[] {
  const { maxSkew = 0, minDomains, whenUnsatisfiable } = constraint;
  const errors: FieldError[] = [];
  if (maxSkew <= 0) errors.push(invalidValue(`${path}.maxSkew`, maxSkew, "must be greater than zero"));
  if (!constraint.topologyKey) errors.push(required(`${path}.topologyKey`, "can not be empty"));
  if (!scheduleActions.includes(whenUnsatisfiable)) {
    errors.push(notSupported(`${path}.whenUnsatisfiable`, whenUnsatisfiable ?? "", scheduleActions));
  }
  if (minDomains !== undefined) {
    const field = `${path}.minDomains`;
    if (minDomains <= 0) errors.push(invalidValue(field, minDomains, "must be greater than zero"));
    if (whenUnsatisfiable !== "DoNotSchedule") {
      const detail = `can only use minDomains if whenUnsatisfiable=DoNotSchedule, not ${whenUnsatisfiable}`;
      errors.push(invalidValue(field, minDomains, detail));
    }
  }
  for (const field of ["nodeAffinityPolicy", "nodeTaintsPolicy"] as const) {
    errors.push(...validateOptionalOneOf(`${path}.${field}`, constraint[field], inclusionPolicies));
  }
  errors.push(
    ...validateSpreadKeys(constraint.matchLabelKeys ?? [], constraint.labelSelector, `${path}.matchLabelKeys`),
    ...validateLabelSelector(constraint.labelSelector, `${path}.labelSelector`, { checkValues: true }),
  );
  return errors;
}

function validateSpreadKeys(keys: readonly string[], selector: LabelSelector | undefined, path: string): FieldError[] {
  if (keys.length === 0) return [];
  const errors: FieldError[] = [];
  if (!selector) errors.push(forbiddenField(path, "must not be specified when labelSelector is not set"));
  const selected = new Set([
    ...Object.keys(selector?.matchLabels ?? {}),
    ...(selector?.matchExpressions ?? []).map((each) => each.key),
  ]);
  for (const [index, key] of keys.entries()) {
    errors.push(...validateLabelName(key, `${path}[${index}]`));
    if (selected.has(key)) {
      errors.push(invalidValue(`${path}[${index}]`, key, "exists in both matchLabelKeys and labelSelector"));
    }
  }
  return errors;
}
