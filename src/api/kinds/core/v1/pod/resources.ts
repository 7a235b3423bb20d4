/** Container and pod requests and limits: canonicalization, validation, aggregation, and the QoS class. */
import { validateDns1123Label, validateQualifiedName } from "#api/meta/checks.ts";
import { checkQualifiedName } from "#api/meta/names.ts";
import {
  addQuantities,
  canonicalQuantity,
  compareQuantities,
  formatQuantity,
  isCanonicalQuantity,
  quantityFormatMessage,
  quantityMilliValue,
  roundUpToMilli,
  tryParseQuantity,
  zeroQuantity,
} from "#api/meta/quantity.ts";
import type { Quantity } from "#api/meta/quantity.ts";
import { duplicate, fieldNotFound, forbiddenField, invalidValue, notSupported, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { containersOf } from "#api/meta/workloads.ts";
import type { Container, PodSpec, ResourceRequirements } from "#api/types/core.v1.ts";
import { getKey } from "#lib/base/index.ts";
import { isSidecar } from "./sidecar.ts";

export type ResourceList = Record<string, string>;

/** Rounds quantities up to milli units and writes them in canonical form. Validation reports invalid ones. */
export function normalizeResourceList(list: ResourceList | undefined): void {
  for (const name in list) {
    const text = list[name]!;
    if (isCanonicalQuantity(text)) continue;
    const quantity = tryParseQuantity(text);
    if (quantity) list[name] = formatQuantity(roundUpToMilli(quantity));
  }
}

export function normalizeQuantityField<K extends string>(holder: { [P in K]?: string } | undefined, field: K): void {
  if (holder?.[field] !== undefined) holder[field] = canonicalQuantity(holder[field]) as (typeof holder)[K];
}

const standardContainerResources: ReadonlySet<string> = new Set(["cpu", "memory", "ephemeral-storage"]);
/** Kinds whose object count a ResourceQuota can limit. */
export const objectCountResources: readonly string[] = [
  "configmaps",
  "persistentvolumeclaims",
  "pods",
  "replicationcontrollers",
  "resourcequotas",
  "secrets",
  "services",
  "services.loadbalancers",
  "services.nodeports",
];
/** Resource names without a domain prefix, including those that only ResourceQuotas use. */
const standardResources: ReadonlySet<string> = new Set([
  ...standardContainerResources,
  ...objectCountResources,
  "storage",
  ...["requests", "limits"].flatMap((kind) => [`${kind}.cpu`, `${kind}.memory`, `${kind}.ephemeral-storage`]),
  "requests.storage",
]);
const hugePagesPrefix = "hugepages-";

export const isHugePages = (name: string): boolean => name.startsWith(hugePagesPrefix);
export const isNativeResource = (name: string): boolean => !name.includes("/") || name.includes("kubernetes.io/");
/** Extended resources such as `nvidia.com/gpu` come in whole units, without overcommitment. */
export const isExtendedResource = (name: string): boolean =>
  !isNativeResource(name) && !name.startsWith("requests.") && checkQualifiedName(`requests.${name}`).length === 0;
export const isOvercommitAllowed = (name: string): boolean => isNativeResource(name) && !isHugePages(name);

interface ResourceRules {
  /** The names in `spec.resourceClaims`. Undefined where claims are not allowed. */
  readonly claimNames?: ReadonlySet<string>;
  /** Whether these are pod-level resources, which support fewer names. */
  readonly podLevel?: boolean;
}

export function validateResources(
  resources: ResourceRequirements | undefined,
  path: string,
  rules: ResourceRules = {},
): FieldError[] {
  if (!resources) return [];
  const errors: FieldError[] = [];
  const limits = resources.limits ?? {};
  const requests = resources.requests ?? {};
  for (const [name, text] of sorted(limits))
    errors.push(...validateEntry(name, text, `${path}.limits[${name}]`, rules));
  for (const [name, text] of sorted(requests)) {
    errors.push(
      ...validateEntry(name, text, `${path}.requests[${name}]`, rules),
      ...validateRequestAgainstLimit(name, text, getKey(limits, name), path),
    );
  }
  const names = [...Object.keys(limits), ...Object.keys(requests)];
  if (names.some(isHugePages) && !names.includes("cpu") && !names.includes("memory")) {
    errors.push(forbiddenField(path, "HugePages require cpu or memory"));
  }
  return [...errors, ...validateClaims(resources, `${path}.claims`, rules)];
}

function validateEntry(name: string, text: string, path: string, rules: ResourceRules): FieldError[] {
  return [
    ...(rules.podLevel ? validatePodLevelName(name, path) : validateContainerResourceName(name, path)),
    ...validateResourceQuantity(name, text, path),
    ...validateHugePages(name, text, path),
  ];
}

function validatePodLevelName(name: string, path: string): FieldError[] {
  const errors = validateResourceName(name, path);
  if (errors.length > 0 || name === "cpu" || name === "memory" || isHugePages(name)) return errors;
  return [notSupported(path, name, ["cpu", "hugepages-", "memory"])];
}

export function validateContainerResourceName(name: string, path: string): FieldError[] {
  const errors = validateResourceName(name, path);
  if (!name.includes("/") && !standardContainerResources.has(name) && !isHugePages(name)) {
    errors.push(invalidValue(path, name, "must be a standard resource for containers"));
  } else if (!isNativeResource(name) && !isExtendedResource(name)) {
    errors.push(invalidValue(path, name, "doesn't follow extended resource name standard"));
  }
  return errors;
}

export function validateResourceName(name: string, path: string): FieldError[] {
  const errors = validateQualifiedName(name, path);
  if (errors.length === 0 && !name.includes("/") && !standardResources.has(name) && !isHugePages(name)) {
    errors.push(invalidValue(path, name, "must be a standard resource type or fully qualified"));
  }
  return errors;
}

export function validateResourceQuantity(name: string, text: string, path: string): FieldError[] {
  const quantity = tryParseQuantity(text);
  if (!quantity) return [invalidValue(path, text, quantityFormatMessage)];
  if (quantity.nanos < 0n) return [invalidValue(path, text, "must be greater than or equal to 0")];
  if ((isExtendedResource(name) || name === "pods") && quantityMilliValue(quantity) % 1000n !== 0n) {
    return [invalidValue(path, text, "must be an integer")];
  }
  return [];
}

function validateHugePages(name: string, text: string, path: string): FieldError[] {
  if (!isHugePages(name)) return [];
  const page = tryParseQuantity(name.slice(hugePagesPrefix.length));
  const quantity = tryParseQuantity(text);
  if (!quantity || (page && page.nanos > 0n && quantity.nanos % page.nanos === 0n)) return [];
  return [invalidValue(path, text, `${text} is not positive integer multiple of ${name}`)];
}

function validateRequestAgainstLimit(
  name: string,
  requestText: string,
  limitText: string | undefined,
  path: string,
): FieldError[] {
  if (limitText === undefined) {
    if (isOvercommitAllowed(name)) return [];
    return [required(`${path}.limits`, "Limit must be set for non overcommitable resources")];
  }
  const request = tryParseQuantity(requestText);
  const limit = tryParseQuantity(limitText);
  if (!request || !limit) return [];
  const order = compareQuantities(request, limit);
  const rule = isOvercommitAllowed(name) ? "less than or equal to" : "equal to";
  if (order === 0 || (order < 0 && isOvercommitAllowed(name))) return [];
  const detail = `must be ${rule} ${name} limit of ${formatQuantity(limit)}`;
  return [invalidValue(`${path}.requests`, formatQuantity(request), detail)];
}

function validateClaims(resources: ResourceRequirements, path: string, rules: ResourceRules): FieldError[] {
  const errors: FieldError[] = [];
  const known = [...(rules.claimNames ?? [])].sort();
  const isKnown = new Set(known);
  const list = known.length === 0 ? " which is empty" : `: ${known.join(", ")}`;
  const detail = `must be one of the names in pod.spec.resourceClaims${list}`;
  const seen = new Set<string>();
  const withRequest = new Set<string>();
  for (const [index, claim] of (resources.claims ?? []).entries()) {
    const field = `${path}[${index}]`;
    if (!claim.name) {
      errors.push(required(field));
      continue;
    }
    const key = claim.request ? `${claim.name}/${claim.request}` : claim.name;
    // An entry without a request means all requests of the claim.
    const overlaps = seen.has(claim.name) || seen.has(key);
    const coversEarlier = !claim.request && withRequest.has(claim.name);
    if (overlaps || coversEarlier) errors.push(duplicate(field, seen.has(claim.name) ? claim.name : key));
    if (claim.request) errors.push(...validateDns1123Label(claim.request, `${field}.request`));
    seen.add(key);
    if (claim.request) withRequest.add(claim.name);
    if (!isKnown.has(claim.name)) errors.push({ ...fieldNotFound(field, claim.name), detail });
  }
  return errors;
}

/**
 * Returns a pod's effective requests: the sum over containers and sidecars, or the init container peak if that is
 * higher.
 */
export function aggregateRequests(spec: PodSpec): Map<string, Quantity> {
  return aggregateResources(spec, (container) => container.resources?.requests);
}

export function aggregateResources(
  spec: PodSpec,
  listOf: (container: Container) => ResourceList | undefined,
): Map<string, Quantity> {
  const total = new Map<string, Quantity>();
  const sidecars = new Map<string, Quantity>();
  const peak = new Map<string, Quantity>();
  for (const container of spec.containers ?? []) addList(total, listOf(container));
  for (const container of spec.initContainers ?? []) {
    // An init container runs at the same time as the sidecars before it.
    const needs = isSidecar(container) ? sidecars : new Map(sidecars);
    addList(needs, listOf(container));
    for (const [name, quantity] of needs) raise(peak, name, quantity);
  }
  for (const [name, quantity] of sidecars) total.set(name, addQuantities(total.get(name) ?? zeroQuantity, quantity));
  for (const [name, quantity] of peak) raise(total, name, quantity);
  return total;
}

function addList(sum: Map<string, Quantity>, list: ResourceList | undefined): void {
  for (const [name, text] of Object.entries(list ?? {})) {
    const quantity = tryParseQuantity(text);
    if (quantity) sum.set(name, addQuantities(sum.get(name) ?? zeroQuantity, quantity));
  }
}

function raise(peak: Map<string, Quantity>, name: string, quantity: Quantity): void {
  const old = peak.get(name);
  if (!old || compareQuantities(old, quantity) < 0) peak.set(name, quantity);
}

export const hasPodLevelResources = ({ resources }: PodSpec): boolean =>
  resources !== undefined && Object.keys({ ...resources.requests, ...resources.limits }).length > 0;

export type QosClass = "Guaranteed" | "Burstable" | "BestEffort";

/**
 * A pod is Guaranteed if all containers have limits for cpu and memory, and equal requests. It is BestEffort if no
 * container has requests or limits. If the pod has pod-level resources, only these count.
 */
export function qosClass(spec: PodSpec): QosClass {
  const holders: readonly ResourceRequirements[] = hasPodLevelResources(spec)
    ? [spec.resources!]
    : containersOf(spec).map((container) => container.resources ?? {});
  let asks = false;
  let guaranteed = true;
  for (const { requests, limits } of holders) {
    for (const name of ["cpu", "memory"]) {
      const request = tryParseQuantity(requests?.[name] ?? "0") ?? zeroQuantity;
      const limit = tryParseQuantity(limits?.[name] ?? "0") ?? zeroQuantity;
      if (request.nanos > 0n || limit.nanos > 0n) asks = true;
      if (limit.nanos === 0n || compareQuantities(request, limit) !== 0) guaranteed = false;
    }
  }
  if (!asks) return "BestEffort";
  return guaranteed ? "Guaranteed" : "Burstable";
}

const sorted = (list: ResourceList): [string, string][] => Object.entries(list).sort(([a], [b]) => (a < b ? -1 : 1));
