/** The profile of every namespace that kubun creates (decision 0240). */
import { isReason } from "#api/index.ts";
import { administratorsOnlyLabel, hasGrant, podSecurityEnforceLabel, storeQuotaAnnotation } from "#api/kubun/index.ts";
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
/** Only counts, because a quota for CPU or memory would reject pods without requests. */
const hard = {
  pods: "1000",
  services: "500",
  persistentvolumeclaims: "500",
  configmaps: "2000",
  secrets: "2000",
  "count/ingresses.networking.k8s.io": "500",
  "count/networkpolicies.networking.k8s.io": "500",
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
  const found = await undefinedIfNotFound(client.get(namespaces, { name })).catch(ifForbidden(() => null));
  if (found && isForTenant && hasGrant(found, administratorsOnlyLabel)) {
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
  await client
    .create(resourceQuotas, { metadata: { namespace: name, name: "kubun" }, spec: { hard } })
    .catch(ifForbidden(() => warn(`the new namespace ${name} has no ResourceQuota, because you may not create one`)));
  return true;
}

function ifForbidden<T>(fallback: () => T): (error: unknown) => T {
  return (error) => {
    if (isReason(error, "Forbidden")) return fallback();
    throw error;
  };
}
