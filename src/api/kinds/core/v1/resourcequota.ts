import type { Draft } from "#api/meta/object.ts";
import { getKey, lookupTable } from "#lib/base/index.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateQualifiedName } from "#api/meta/checks.ts";
import { quantityMilliValue, tryParseQuantity } from "#api/meta/quantity.ts";
import { invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import { defineResource, separateStatusStrategy, statusSubresource, initialStatus } from "../../resource-definition.ts";
import type { ResourceQuota, ResourceQuotaSpec, ScopedResourceSelectorRequirement } from "#api/types/core.v1.ts";
import { objectCountResources, normalizeResourceList, validateResourceQuantity } from "./pod/resources.ts";

export const resourceQuotas = defineResource<ResourceQuota>({
  group: "",
  version: "v1",
  kind: "ResourceQuota",
  plural: "resourcequotas",
  shortNames: ["quota"],
  namespaced: true,
  returnsDeleted: true,
  roles: { read: "view" },
  subresources: [statusSubresource("ResourceQuota")],
  defaults: ({ spec, status }) => {
    normalizeResourceList(spec?.hard);
    normalizeResourceList(status?.hard);
    normalizeResourceList(status?.used);
  },
  ...separateStatusStrategy,
  prepareForCreate: initialStatus({}),
  validate: ({ spec }) => validateSpec(spec ?? {}, "spec"),
  validateUpdate: (next, old) =>
    validateImmutable(next.spec?.scopes?.toSorted(), old.spec?.scopes?.toSorted(), "spec.scopes"),
  validateStatusUpdate: ({ status }) => [
    ...validateAmounts(status?.hard, "status.hard"),
    ...validateAmounts(status?.used, "status.used"),
  ],
  columns: [
    nameColumn,
    textColumn("Request", "Used and allowed requests and objects", (quota) => usage(quota, (name) => !isLimit(name))),
    textColumn("Limit", "Used and allowed limits of containers", (quota) => usage(quota, isLimit)),
    ageColumn,
  ],
});

const isLimit = (name: string): boolean => name.startsWith("limits.");

function usage({ status }: Draft<ResourceQuota>, shows: (name: string) => boolean): string {
  const names = Object.keys(status?.hard ?? {})
    .filter(shows)
    .sort();
  return names.map((name) => `${name}: ${getKey(status?.used, name) ?? "0"}/${getKey(status?.hard, name)}`).join(", ");
}

const compute = ["cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"];
const storage = ["ephemeral-storage", "requests.ephemeral-storage", "limits.ephemeral-storage", "requests.storage"];
const standard: ReadonlySet<string> = new Set([...compute, ...objectCountResources, ...storage]);

const isStandard = (name: string): boolean => standard.has(name) || /^(requests\.)?hugepages-/.test(name);

/** The standard resources that each scope allows. */
const scopes = lookupTable<readonly string[]>({
  BestEffort: ["pods"],
  NotBestEffort: ["pods", ...compute],
  Terminating: ["pods", ...compute],
  NotTerminating: ["pods", ...compute],
  PriorityClass: ["pods", ...compute],
  CrossNamespacePodAffinity: ["pods", ...compute],
  VolumeAttributesClass: ["persistentvolumeclaims", "requests.storage"],
});
const opposites = [
  ["BestEffort", "NotBestEffort"],
  ["Terminating", "NotTerminating"],
] as const;

function validateSpec(spec: ResourceQuotaSpec, path: string): FieldError[] {
  return [
    ...validateAmounts(spec.hard, `${path}.hard`),
    ...validateScopes(spec, `${path}.scopes`),
    ...validateScopeSelector(spec, `${path}.scopeSelector.matchExpressions`),
  ];
}

function validateAmounts(list: Readonly<Record<string, string>> | undefined, path: string): FieldError[] {
  return Object.entries(list ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([name, text]) => validateAmount(name, text, `${path}[${name}]`));
}

function validateAmount(name: string, text: string, path: string): FieldError[] {
  const errors = validateQualifiedName(name, path);
  if (!name.includes("/") && !isStandard(name)) {
    errors.push(invalidValue(path, name, "must be a standard resource for quota"));
  }
  const faults = validateResourceQuantity(name, text, path);
  const quantity = tryParseQuantity(text);
  if (
    faults.length === 0 &&
    objectCountResources.includes(name) &&
    quantity &&
    quantityMilliValue(quantity) % 1000n !== 0n
  ) {
    faults.push(invalidValue(path, text, "must be an integer"));
  }
  return [...errors, ...faults];
}

/** Returns whether the quota has a standard resource that cannot be combined with `scope`. */
function isOutOfScope({ hard }: ResourceQuotaSpec, scope: string): boolean {
  const covered = scopes[scope];
  return covered !== undefined && Object.keys(hard ?? {}).some((name) => isStandard(name) && !covered.includes(name));
}

const contradict = (chosen: readonly string[]): boolean =>
  opposites.some((pair) => pair.every((scope) => chosen.includes(scope)));

function validateScopes(spec: ResourceQuotaSpec, path: string): FieldError[] {
  const chosen: readonly string[] = spec.scopes ?? [];
  const errors: FieldError[] = [];
  for (const scope of new Set(chosen)) {
    if (!Object.hasOwn(scopes, scope)) errors.push(invalidValue(path, chosen, "unsupported scope"));
    if (isOutOfScope(spec, scope)) errors.push(invalidValue(path, chosen, "unsupported scope applied to resource"));
  }
  if (contradict(chosen)) errors.push(invalidValue(path, chosen, "conflicting scopes"));
  return errors;
}

function validateScopeSelector(spec: ResourceQuotaSpec, path: string): FieldError[] {
  const expressions = spec.scopeSelector?.matchExpressions ?? [];
  const errors = expressions.flatMap((each) => validateScopeExpression(spec, each, path));
  if (contradict(expressions.map(({ scopeName }) => scopeName))) {
    errors.push(invalidValue(path, spec.scopes ?? null, "conflicting scopes"));
  }
  return errors;
}

const scopesWithValues = ["PriorityClass", "VolumeAttributesClass"];

function validateScopeExpression(
  spec: ResourceQuotaSpec,
  { scopeName, operator, values = [] }: Partial<ScopedResourceSelectorRequirement>,
  path: string,
): FieldError[] {
  const errors: FieldError[] = [];
  const scope: string = scopeName ?? "";
  if (!Object.hasOwn(scopes, scope)) errors.push(invalidValue(`${path}.scopeName`, scope, "unsupported scope"));
  if (isOutOfScope(spec, scope)) {
    errors.push(invalidValue(path, spec.scopeSelector, "unsupported scope applied to resource"));
  }
  if (Object.hasOwn(scopes, scope) && !scopesWithValues.includes(scope) && operator !== "Exists") {
    const detail =
      "must be 'Exist' when scope is any of ResourceQuotaScopeTerminating, ResourceQuotaScopeNotTerminating, ResourceQuotaScopeBestEffort, ResourceQuotaScopeNotBestEffort or ResourceQuotaScopeCrossNamespacePodAffinity";
    errors.push(invalidValue(`${path}.operator`, operator ?? "", detail));
  }
  switch (operator) {
    case "In":
    case "NotIn":
      if (values.length > 0) return errors;
      return [
        ...errors,
        required(`${path}.values`, "must be at least one value when `operator` is 'In' or 'NotIn' for scope selector"),
      ];
    case "Exists":
    case "DoesNotExist":
      if (values.length === 0) return errors;
      return [
        ...errors,
        invalidValue(
          `${path}.values`,
          values,
          "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope selector",
        ),
      ];
    default:
      return [...errors, invalidValue(`${path}.operator`, operator ?? "", "not a valid selector operator")];
  }
}
