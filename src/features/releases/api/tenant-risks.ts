/** Keeps an administrator from applying, unasked, what the users of a namespace have written. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isReason, type KubeObject } from "#api/index.ts";
import { mayHaveHadTenant } from "#api/kubun/index.ts";
import type { SelfSubjectAccessReview } from "#api/types/authorization.v1.ts";
import type { ApplicationRef, ApplicationState } from "./application.ts";
import { readUserName } from "./context.ts";
import { replacedConfigsOf } from "./history.ts";
import type { Release } from "./release.ts";
import type { Risk } from "./risks.ts";
import { hostRisksOf } from "./route-risks.ts";

/**
 * Returns a risk for each Ingress that changes, if an administrator applies it in a namespace that may have had a
 * tenant. Admission trusts an administrator with any host, but whoever may edit the namespace can make releases
 * and store variables.
 */
export async function findHostRisks(
  { client, namespace }: Pick<ApplicationRef, "client" | "namespace">,
  manifests: readonly KubeObject[],
  present: readonly KubeObject[],
): Promise<readonly Risk[]> {
  const risks = hostRisksOf(manifests, present);
  if (risks.length === 0) return [];
  return (await isAdministratorAmongTenants(client, namespace)) ? risks : [];
}

export const unknownAuthor = "an unknown user";

/** Returns who may have written what a release declares. Pure. */
export function authorsOf({ history, present }: ApplicationState, release: Release | undefined): readonly string[] {
  const recorded = history.find((each) => each.release === release);
  const isProven = release?.request && recorded && replacedConfigsOf(recorded, present).length === 0;
  return isProven ? [release.user, ...(release.authors ?? [])] : [unknownAuthor];
}

/** @param authorsByItem given the caller, returns who has chosen each setting that is taken over from the cluster */
export async function findAuthorRisks(
  { client, namespace }: Pick<ApplicationRef, "client" | "namespace">,
  authorsByItem: (user: string) => readonly (readonly [item: string, authors: readonly string[]])[],
): Promise<readonly Risk[]> {
  const user = await readUserName(client);
  const foreign = authorsByItem(user).flatMap(([item, authors]) =>
    authors.filter((each) => each !== user).map((name) => ({ name, item })),
  );
  if (foreign.length === 0 || !(await isAdministratorAmongTenants(client, namespace))) return [];
  return Array.from(
    Map.groupBy(foreign, ({ name }) => name),
    ([name, own]) => ({ type: "author", name, items: own.map(({ item }) => item) }),
  );
}

const isAdministratorAmongTenants = async (client: Client, namespace: string): Promise<boolean> =>
  (await mayHaveTenantWrites(client, namespace)) && mayClaimAnyHost(client);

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
