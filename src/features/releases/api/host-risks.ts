import { type Client, resourceReferences } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import { mayHaveHadTenant } from "#api/kubun/index.ts";
import type { SelfSubjectAccessReview } from "#api/types/authorization.v1.ts";
import type { ApplicationRef } from "./application.ts";
import type { Risk } from "./risks.ts";
import { hostRisksOf } from "./route-risks.ts";

/**
 * Returns a risk for each Ingress that changes, if an administrator applies it in a namespace that may have had a
 * tenant. Admission trusts an administrator with any host, but whoever may edit the namespace can write its releases
 * and its stored variables.
 */
export async function findHostRisks(
  { client, namespace }: Pick<ApplicationRef, "client" | "namespace">,
  manifests: readonly KubeObject[],
  present: readonly KubeObject[],
): Promise<readonly Risk[]> {
  const risks = hostRisksOf(manifests, present);
  if (risks.length === 0) return [];
  return (await mayHaveTenantWrites(client, namespace)) && (await mayClaimAnyHost(client)) ? risks : [];
}

/** Also returns true if the caller may not read the namespace or its RoleBindings. */
async function mayHaveTenantWrites(client: Client, namespace: string): Promise<boolean> {
  try {
    const { items } = await client.list(resourceReferences.roleBindings, { namespace });
    const { labels } = (await client.get(resourceReferences.namespaces, { name: namespace })).metadata;
    return mayHaveHadTenant(labels, items);
  } catch (error) {
    if (isReason(error, "Forbidden")) return true;
    throw error;
  }
}

/** The IngressHosts admission plugin trusts whoever may create HostClaims. Returns true if the access review fails. */
async function mayClaimAnyHost(client: Client): Promise<boolean> {
  const resourceAttributes = { verb: "create", group: "kubun.dev", resource: "hostclaims" };
  try {
    const response = await client.raw("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ spec: { resourceAttributes } }),
    });
    const { status } = (await response.json()) as SelfSubjectAccessReview;
    return status?.allowed !== false || Boolean(status.evaluationError);
  } catch {
    return true;
  }
}
