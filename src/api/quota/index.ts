/**
 * ResourceQuota accounting: what an object uses, which quotas apply to it, and whether they are exceeded. The API
 * server uses it to admit writes, and the quota controller to recount usage.
 *
 * @see k8s.io/kubernetes/pkg/quota/v1/evaluator/core
 */
import { equalJson } from "#lib/base/index.ts";
import { qualifiedResource } from "../meta/status.ts";
import { parseQuantity, type Quantity, quantityFromValue, quantityValue } from "../meta/quantity.ts";
import type { Draft, KubeObject } from "../meta/object.ts";
import type { PersistentVolumeClaim, Pod, ResourceQuota, Service } from "../types/core.v1.ts";
import type { ResourceClaim } from "../types/resource.v1.ts";
import {
  addAmounts,
  type ResourceAmounts,
  describeResourceAmounts,
  exceededResourceNames,
  maxAmounts,
  maskAmounts,
  positiveAmounts,
  parseAmounts,
  subtractAmounts,
  withoutZeroAmounts,
} from "./amounts.ts";
import { missingPodQuotaResources, podResourceAmounts, podUsage } from "./pod-usage.ts";
import { forbiddenBy, quotaApplies } from "./scopes.ts";
import { deviceClassSuffix, deviceGroup, type DeviceLookup, deviceUsage } from "./device-usage.ts";

export {
  addAmounts,
  formatAmounts,
  positiveAmounts,
  parseAmounts,
  subtractAmounts,
  type ResourceAmounts,
} from "./amounts.ts";
export type { DeviceLookup } from "./device-usage.ts";
export { podResourceAmounts } from "./pod-usage.ts";
export { forbiddingQuotas, matchesQuotaScopes, quotaScopesOf } from "./scopes.ts";

export interface CountedObject {
  readonly group: string;
  readonly plural: string;
  readonly object: KubeObject;
  /** Only ResourceClaims need this. */
  readonly lookup?: DeviceLookup;
}

const one = parseQuantity(1);
/** Resources that quotas can also refer to without the newer `count/` prefix. */
const plainlyCounted: ReadonlySet<string> = new Set([
  "configmaps",
  "persistentvolumeclaims",
  "replicationcontrollers",
  "resourcequotas",
  "secrets",
  "services",
]);

export function objectUsageOf(counted: CountedObject, nowMs: number): ResourceAmounts {
  const { group, plural, object } = counted;
  if (group === "" && plural === "pods") return podUsage(object as Draft<Pod>, nowMs);
  const usage = new Map<string, Quantity>([[`count/${qualifiedResource({ group, resource: plural })}`, one]]);
  if (group === deviceGroup && plural === "resourceclaims") {
    return addAmounts(usage, deviceUsage(object as Draft<ResourceClaim>, counted.lookup, nowMs));
  }
  if (group !== "") return usage;
  if (plainlyCounted.has(plural)) usage.set(plural, one);
  if (plural === "services") addService(usage, object as Draft<Service>);
  if (plural === "persistentvolumeclaims") addClaim(usage, object as Draft<PersistentVolumeClaim>);
  return usage;
}

function addService(usage: Map<string, Quantity>, { spec }: Draft<Service>): void {
  const ports = spec?.ports ?? [];
  if (spec?.type === "NodePort") usage.set("services.nodeports", parseQuantity(ports.length));
  if (spec?.type !== "LoadBalancer") return;
  usage.set("services.loadbalancers", one);
  const wanted = spec.allocateLoadBalancerNodePorts === false ? ports.filter(({ nodePort }) => nodePort) : ports;
  usage.set("services.nodeports", parseQuantity(wanted.length));
}

const storageClassSuffix = ".storageclass.storage.k8s.io";

function addClaim(usage: Map<string, Quantity>, { metadata, spec, status }: Draft<PersistentVolumeClaim>): void {
  // A user can lower the request after an expansion has begun, but the volume may already be larger.
  const size = maxAmounts([spec?.resources?.requests, status?.allocatedResources].map(parseAmounts)).get("storage");
  const storage = size && quantityFromValue(quantityValue(size), size.format);
  const storageClass =
    metadata.annotations?.["volume.beta.kubernetes.io/storage-class"] ?? spec?.storageClassName ?? "";
  if (storage) usage.set("requests.storage", storage);
  if (storageClass === "") return;
  usage.set(`${storageClass}${storageClassSuffix}/persistentvolumeclaims`, one);
  if (storage) usage.set(`${storageClass}${storageClassSuffix}/requests.storage`, storage);
}

/** Returns whether objects of a kind can use the quota's resource `name`. */
export function appliesToKind({ group, plural }: Omit<CountedObject, "object">, name: string): boolean {
  if (name === `count/${qualifiedResource({ group, resource: plural })}`) return true;
  if (group === deviceGroup && plural === "resourceclaims")
    return name.endsWith(deviceClassSuffix) || isExtendedRequest(name);
  if (group !== "") return false;
  switch (plural) {
    case "pods":
      return name === "pods" || isPodResource(name);
    case "services":
      return name === "services" || name === "services.nodeports" || name === "services.loadbalancers";
    case "persistentvolumeclaims":
      return name === plural || name === "requests.storage" || name.includes(`${storageClassSuffix}/`);
    default:
      return plainlyCounted.has(plural) && name === plural;
  }
}

function isPodResource(name: string): boolean {
  const plain = name.replace(/^(requests|limits)\./, "");
  if (["cpu", "memory", "ephemeral-storage"].includes(plain) || plain.startsWith("hugepages-")) return true;
  return isExtendedRequest(name);
}

const isExtendedRequest = (name: string): boolean =>
  name.startsWith("requests.") && name.includes("/") && !name.includes(`${storageClassSuffix}/`);

/** Returns the resource that `count/<name>` refers to. */
export function objectCountResourceName(name: string): { readonly group: string; readonly plural: string } | undefined {
  if (!name.startsWith("count/")) return undefined;
  const [plural = "", ...group] = name.slice("count/".length).split(".");
  return { plural, group: group.join(".") };
}

/** Returns what the object uses of the quota. The result is empty if the quota does not apply to the object. */
export function usageInQuota(quota: Draft<ResourceQuota>, counted: CountedObject, nowMs: number): ResourceAmounts {
  if (!quotaApplies(quota, counted)) return new Map();
  return maskAmounts(objectUsageOf(counted, nowMs), parseAmounts(quota.spec?.hard));
}

export interface QuotaRequest {
  readonly counted: CountedObject;
  /** The object before an update. Undefined for a create. */
  readonly old: KubeObject | undefined;
  readonly nowMs: number;
}

export type QuotaResult =
  | { readonly type: "notApplicable" }
  | { readonly type: "fits"; readonly used: ResourceAmounts }
  | { readonly type: "refused"; readonly why: string };

/** Checks whether a write exceeds the quota, and returns the new usage. */
export function checkQuota(quota: Draft<ResourceQuota>, request: QuotaRequest): QuotaResult {
  const { metadata, status } = quota;
  const { counted, old, nowMs } = request;
  if (!quotaApplies(quota, counted)) return { type: "notApplicable" };
  const hard = parseAmounts(status?.hard);
  const concerned = new Set([...hard.keys()].filter((name) => appliesToKind(counted, name)));
  if (concerned.size === 0) return { type: "notApplicable" };
  // An update that moves an object into the scope of the quota is charged like a new object.
  const charged = old && quotaApplies(quota, { ...counted, object: old }) ? old : undefined;
  const pod = counted.group === "" && counted.plural === "pods" ? (counted.object as Draft<Pod>) : undefined;
  const setsPodAmounts = pod !== undefined && (charged === undefined || isResized(pod, charged as Draft<Pod>));
  const missing = setsPodAmounts ? missingPodQuotaResources(pod, concerned) : undefined;
  if (missing !== undefined) return { type: "refused", why: `failed quota: ${metadata.name}: ${missing}` };
  // An Infeasible condition is about the previous resize, and must not make this one free.
  const usage = setsPodAmounts
    ? podUsage({ ...pod, status: { ...pod.status, conditions: [] } }, nowMs)
    : objectUsageOf(counted, nowMs);
  const delta = maskAmounts(
    charged ? subtractAmounts(usage, objectUsageOf({ ...counted, object: charged }, nowMs)) : usage,
    concerned,
  );
  // Resources that a status reports are already in use, so they are counted but never rejected.
  const isEnforced = pod ? setsPodAmounts : !isClaimStatusUpdate(request);
  const growing: ResourceAmounts = isEnforced ? positiveAmounts(delta) : new Map();
  const used = parseAmounts(status?.used);
  const unknown = [...growing.keys()].filter((name) => !used.has(name)).sort();
  if (unknown.length > 0) {
    return { type: "refused", why: `status unknown for quota: ${metadata.name}, resources: ${unknown.join(",")}` };
  }
  const requested = withoutZeroAmounts(maskAmounts(delta, used));
  if (requested.size === 0) return { type: "notApplicable" };
  const next = addAmounts(used, requested);
  const exceeded = exceededResourceNames(maskAmounts(next, growing), hard);
  if (exceeded.size === 0) return { type: "fits", used: next };
  const text = (amounts: ResourceAmounts) => describeResourceAmounts(maskAmounts(amounts, exceeded));
  const why = `exceeded quota: ${metadata.name}, requested: ${text(requested)}, used: ${text(used)}, limited: ${text(hard)}`;
  const forbidden = forbiddenBy.get(metadata.name!);
  const remedy = `; this namespace forbids ${forbidden}. Remove that, or have an administrator delete the ResourceQuota`;
  return { type: "refused", why: forbidden === undefined ? why : why + remedy };
}

const isResized = (pod: Draft<Pod>, old: Draft<Pod>): boolean =>
  pod.spec !== old.spec &&
  (["requests", "limits"] as const).some(
    (kind) =>
      describeResourceAmounts(podResourceAmounts(pod, kind)) !== describeResourceAmounts(podResourceAmounts(old, kind)),
  );

const isClaimStatusUpdate = ({ counted: { plural, object }, old }: QuotaRequest): boolean =>
  plural === "persistentvolumeclaims" &&
  old !== undefined &&
  !equalJson((object as Draft<PersistentVolumeClaim>).status, (old as Draft<PersistentVolumeClaim>).status);
