/** The profile of every namespace that kubun creates (docs/internals/security.md#namespace-grants). */
import { forbiddingQuotas, isReason, parseQuantity, quantityValue } from "#api/index.ts";
import { administratorsOnlyLabel, hasGrant, podSecurityEnforceLabel, storeQuotaAnnotation } from "#api/kubun/index.ts";
import type { ResourceQuotaSpec, ScopedResourceSelectorRequirement } from "#api/types/core.v1.ts";
import { undefinedIfNotFound } from "./if-found.ts";
import { ignoreAlreadyExists } from "./ignore-already-exists.ts";
import { resourceReferences } from "./resources.ts";
import type { Client } from "./types.ts";

export interface EnsureNamespaceOptions {
  readonly client: Client;
  readonly namespace: string;
  readonly warn: (text: string) => void;
  /** Whether a user is about to get write access. That ends `administratorsOnlyLabel`, also on an existing namespace. */
  readonly isForTenant?: boolean;
}

/** Counts cannot protect the store, because any object may have a megabyte. Its share does that. */
const storeShare = "25%";
const podsMax = 1000;
/** A tenant must leave room for the other namespaces' rollouts. */
const tenantPodShare = 2 / 3;
const countsName = "kubun";

const forbidding = (scope: ScopedResourceSelectorRequirement): ResourceQuotaSpec => ({
  hard: { pods: "0" },
  scopeSelector: { matchExpressions: [scope] },
});

/** By name. Only counts, because a quota for CPU or memory would reject pods without requests. */
const quotas = {
  [forbiddingQuotas.priority]: forbidding({
    scopeName: "PriorityClass",
    operator: "In",
    values: ["system-cluster-critical", "system-node-critical"],
  }),
  [forbiddingQuotas.affinity]: forbidding({ scopeName: "CrossNamespacePodAffinity", operator: "Exists" }),
  [countsName]: {
    hard: {
      pods: String(podsMax),
      // Includes finished pods, which controllers still match against their selectors.
      "count/pods": "3000",
      services: "500",
      "services.nodeports": "200",
      persistentvolumeclaims: "500",
      configmaps: "2000",
      secrets: "2000",
      "count/ingresses.networking.k8s.io": "500",
      "count/networkpolicies.networking.k8s.io": "500",
      "count/volumesnapshots.snapshot.storage.k8s.io": "500",
    },
  },
};

/**
 * Creates the namespace if it is missing. Does nothing for a user who may not read it, whose next write fails if it is
 * missing.
 *
 * @returns whether it was created
 */
export async function ensureNamespace({
  client,
  namespace: name,
  warn,
  isForTenant,
}: EnsureNamespaceOptions): Promise<boolean> {
  const { namespaces, resourceQuotas } = resourceReferences;
  const limitPods = () =>
    limitTenantPods(client, name).catch(
      ifForbidden(() => warn(`the pods of ${name} can fill the nodes, because you may not change its ResourceQuota`)),
    );
  const found = await undefinedIfNotFound(client.get(namespaces, { name })).catch(ifForbidden(() => null));
  if (found && isForTenant && hasGrant(found, administratorsOnlyLabel)) {
    await limitPods();
    const patch = { metadata: { labels: { [administratorsOnlyLabel]: null } } };
    // While the user's RoleBinding exists, the label has no effect anyway.
    await client.patch(namespaces, { name }, patch, { type: "merge" }).catch(ifForbidden(() => undefined));
  }
  if (found !== undefined) return false;

  const create = (grants = {}) => {
    const labels = { [podSecurityEnforceLabel]: "baseline", ...grants };
    const annotations = { [storeQuotaAnnotation]: storeShare };
    return ignoreAlreadyExists(client.create(namespaces, { metadata: { name, labels, annotations } }));
  };
  const creation = isForTenant ? create() : create({ [administratorsOnlyLabel]: "true" }).catch(ifForbidden(create));
  if (!(await creation)) return false;
  const creations = Object.entries(quotas).map(([quota, spec]) =>
    client.create(resourceQuotas, { metadata: { namespace: name, name: quota }, spec }),
  );
  await Promise.all(creations).catch(
    ifForbidden(() => warn(`the new namespace ${name} has no ResourceQuota, because you may not create one`)),
  );
  if (isForTenant) await limitPods();
  return true;
}

/** Lowers the default number of pods to a share of what the nodes can run, but leaves room to replace every present pod. */
async function limitTenantPods(client: Client, namespace: string): Promise<void> {
  const { nodes, resourceQuotas } = resourceReferences;
  const name = { namespace, name: countsName };
  const quota = await undefinedIfNotFound(client.get(resourceQuotas, name));
  if (countOf(quota?.spec?.hard) !== podsMax) return;
  const capacity = (await client.list(nodes)).items.reduce((sum, { status }) => sum + countOf(status?.allocatable), 0);
  const pods = Math.max(Math.floor(capacity * tenantPodShare), 2 * countOf(quota?.status?.used));
  if (capacity > 0 && pods < podsMax)
    await client.patch(resourceQuotas, name, { spec: { hard: { pods: String(pods) } } }, { type: "merge" });
}

const countOf = (resources: ResourceQuotaSpec["hard"]): number =>
  Number(quantityValue(parseQuantity(resources?.["pods"] ?? "0")));

function ifForbidden<T>(fallback: () => T): (error: unknown) => T {
  return (error) => {
    if (isReason(error, "Forbidden")) return fallback();
    throw error;
  };
}
