/** Finds out whether a role lets its holder become root on the nodes. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isReason, parseWarningHeader } from "#api/index.ts";
import { formatLabelCommand, podSecurityEnforceLabel as enforceLabel, type UserRole } from "#api/kubun/index.ts";
import { displayName } from "#lib/base/index.ts";
import { findPowerfulAccount } from "./service-accounts.ts";

export interface RootAccess {
  /** Completes "can become root on every node, …". Undefined if the user cannot. */
  readonly how?: string;
  /** The user cannot, once the namespace has the `baseline` level, which its pods meet. */
  readonly needsBaseline?: boolean;
}

/** Changes nothing. A cluster-wide `cluster-admin` is not examined, because that role is root by name. `examined` collects the namespaces that the user reaches. */
export async function findRootAccess(
  client: Client,
  role: UserRole,
  namespace: string | undefined,
  examined: Set<string> = new Set(),
): Promise<RootAccess> {
  if (role === "view" || (role === "cluster-admin" && namespace === undefined)) return {};
  if (namespace === undefined)
    return { how: "through any namespace without Pod Security. To prevent that, use -n NAMESPACE." };
  if (role === "cluster-admin")
    return { how: "because this role can turn off the namespace's Pod Security. To prevent that, use --role admin." };
  const elsewhere = "To prevent that, use another namespace.";
  if (namespace === "kube-system")
    return { how: `through the ServiceAccount of a controller in ${namespace}. ${elsewhere}` };
  examined.add(namespace);
  const account = await findPowerfulAccount(client, namespace, async (other) => {
    if (examined.has(other)) return false;
    const { how, needsBaseline = false } = await findRootAccess(client, "edit", other, examined);
    return how !== undefined || needsBaseline;
  });
  if (account === "unknown")
    return {
      how: `if a ServiceAccount in ${namespace} can, which could not be checked. To check that, run this as an administrator.`,
    };
  if (account !== undefined)
    return {
      how: `through the ServiceAccount ${displayName(account.name)} in ${namespace}, which may ${account.permission}. ${elsewhere}`,
    };

  const found = await client.get(resourceReferences.namespaces, { name: namespace }).catch((error: unknown) => {
    if (isReason(error, "NotFound", "Forbidden")) return isReason(error, "NotFound") ? "missing" : "hidden";
    throw error;
  });
  if (found === "missing") return {};
  const remedy = `To prevent that, run:\n  ${formatLabelCommand(namespace, enforceLabel, "baseline")}`;
  if (found === "hidden") return { how: `unless the namespace ${namespace} enforces Pod Security. ${remedy}` };

  const level = found.metadata.labels?.[enforceLabel];
  const pods = await findViolations(client, namespace);
  if (pods?.length) return { how: `by entering these pods, which Pod Security would reject:\n  ${pods.join("\n  ")}` };
  if (level === "baseline" || level === "restricted") return {};
  if (level === undefined && pods !== undefined) return { needsBaseline: true };
  return { how: `because the namespace ${namespace} does not enforce Pod Security. ${remedy}` };
}

/** Returns undefined if the caller may not label the namespace. Pod Security does not stop pods that exist already. */
async function findViolations(client: Client, namespace: string): Promise<readonly string[] | undefined> {
  // Admission checks a namespace's existing pods whenever its version changes. A future version means the latest.
  const labels = { [enforceLabel]: "baseline", [`${enforceLabel}-version`]: "v1.999" };
  const dryRun = client.raw(`/api/v1/namespaces/${namespace}?dryRun=All`, {
    method: "PATCH",
    headers: { "content-type": "application/merge-patch+json" },
    body: JSON.stringify({ metadata: { labels } }),
  });
  return dryRun.then(
    ({ headers }) => parseWarningHeader(headers.get("warning")).slice(1),
    (error: unknown) => (isReason(error, "Forbidden") ? undefined : Promise.reject(error)),
  );
}
