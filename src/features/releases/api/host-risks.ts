import { resourceReferences } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import { mayHaveHadTenant } from "#api/kubun/index.ts";
import type { ApplicationRef } from "./application.ts";
import type { Risk } from "./risks.ts";
import { hostRisksOf } from "./route-risks.ts";

/**
 * Returns a risk for each Ingress that changes, if the namespace may have had a tenant. Admission trusts an administrator
 * with any host, but whoever may edit the namespace can write its releases and its stored variables.
 */
export async function findHostRisks(
  { client, namespace }: Pick<ApplicationRef, "client" | "namespace">,
  manifests: readonly KubeObject[],
  present: readonly KubeObject[],
): Promise<readonly Risk[]> {
  const risks = hostRisksOf(manifests, present);
  if (risks.length === 0) return [];
  try {
    const { items } = await client.list(resourceReferences.roleBindings, { namespace });
    const { labels } = (await client.get(resourceReferences.namespaces, { name: namespace })).metadata;
    return mayHaveHadTenant(labels, items) ? risks : [];
  } catch (error) {
    // The caller is a tenant, whose hosts admission checks.
    if (isReason(error, "Forbidden")) return [];
    throw error;
  }
}
