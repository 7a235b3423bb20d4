/** Reviews what a namespace's ServiceAccounts may do, because an editor can create any of them, and act as it. */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { isReason } from "#api/index.ts";
import { serviceAccountGroups, serviceAccountUsername } from "#api/kubun/index.ts";
import type { SubjectAccessReview } from "#api/types/authorization.v1.ts";
import type { Subject } from "#api/types/rbac.v1.ts";

export interface PowerfulAccount {
  readonly name: string;
  /** Completes "which may …". */
  readonly permission: string;
}

/**
 * Returns a ServiceAccount that can become root on the nodes, or "unknown" if the reviews are forbidden or fail.
 * `leadsToRoot` decides whether running pods in a namespace is enough for that.
 */
export async function findPowerfulAccount(
  client: Client,
  namespace: string,
  leadsToRoot: (namespace: string) => Promise<boolean>,
): Promise<PowerfulAccount | "unknown" | undefined> {
  let isUnknown = false;
  try {
    for (const [name, scopes] of await listAccounts(client, namespace)) {
      const findAllowed = async (permissions: readonly Permission[]): Promise<Permission | undefined> => {
        const answers = await Promise.all(permissions.map((each) => review(client, namespace, name, each)));
        isUnknown ||= answers.includes(undefined);
        return permissions[answers.indexOf(true)];
      };
      const direct = await findAllowed([...rootPermissions, ...scopes.flatMap(podSecurityPermissions)]);
      if (direct) return { name, permission: describe(direct) };
      for (const scope of scopes.filter((each) => each !== namespace)) {
        const indirect = await findAllowed(podPermissions(scope));
        if (indirect && (await leadsToRoot(scope))) return { name, permission: describe(indirect) };
      }
    }
  } catch (error) {
    if (!isReason(error, "Forbidden")) throw error;
    return "unknown";
  }
  return isUnknown ? "unknown" : undefined;
}

interface Permission {
  readonly verb: string;
  readonly group: string;
  /** May include a subresource, as in `pods/exec`. */
  readonly resource: string;
  readonly namespace?: string;
  readonly name?: string;
}

const allow = (
  verbs: string,
  group: string,
  resources: string,
  on: Pick<Permission, "namespace" | "name"> = {},
): readonly Permission[] =>
  resources.split(" ").flatMap((resource) => verbs.split(" ").map((verb) => ({ verb, group, resource, ...on })));

const describe = ({ verb, resource, namespace }: Permission): string =>
  `${verb} ${resource}${namespace ? ` in ${namespace}` : ""}`;

const rbac = "rbac.authorization.k8s.io";

/** Each of these runs code in the namespace, or acts as its ServiceAccounts. */
const podPermissions = (namespace: string): readonly Permission[] => [
  ...allow("create patch update", "", "pods", { namespace }),
  ...allow("create", "", "pods/exec serviceaccounts/token", { namespace }),
  ...allow("impersonate", "", "serviceaccounts", { namespace }),
  ...allow("create patch update", "apps", "deployments daemonsets statefulsets replicasets", { namespace }),
  ...allow("create", "batch", "jobs cronjobs", { namespace }),
];

/** Each of these can turn off the namespace's Pod Security. */
const podSecurityPermissions = (namespace: string): readonly Permission[] => [
  ...allow("patch update", "", "namespaces", { namespace, name: namespace }),
  ...allow("bind", rbac, "clusterroles", { namespace, name: "cluster-admin" }),
  ...allow("escalate", rbac, "roles", { namespace }),
];

/** A permission for all namespaces includes kube-system. */
const rootPermissions: readonly Permission[] = [
  ...podPermissions("kube-system"),
  ...allow("get list", "", "secrets", { namespace: "kube-system" }),
  ...allow("impersonate", "", "users"),
  ...allow("impersonate", "", "groups", { name: "system:masters" }),
  ...allow("escalate", rbac, "clusterroles"),
  ...allow("get create", "", "nodes/proxy"),
  ...allow("create", "", "persistentvolumes"),
  ...allow("create patch update", "admissionregistration.k8s.io", "mutatingwebhookconfigurations"),
];

/** Returns the accounts that exist or that a binding names, each with its own namespace and those of its RoleBindings. */
async function listAccounts(client: Client, namespace: string): Promise<ReadonlyMap<string, readonly string[]>> {
  const [existing, clusterWide, namespaced] = await Promise.all([
    client.list(resourceReferences.serviceAccounts, { namespace }),
    client.list(resourceReferences.clusterRoleBindings),
    client.list(resourceReferences.roleBindings),
  ]);
  const accounts = new Map(
    ["default", ...existing.items.map(({ metadata }) => metadata.name)].map((name) => [name, [namespace]]),
  );
  for (const { metadata, subjects = [] } of [...clusterWide.items, ...namespaced.items]) {
    const scope = metadata.namespace ?? namespace;
    for (const name of subjects.flatMap((subject) => accountOf(subject, scope, namespace) ?? []))
      accounts.set(name, [...new Set([namespace, ...(accounts.get(name) ?? []), scope])]);
  }
  return accounts;
}

/** The account `default` stands for the groups that all accounts of the namespace share. */
function accountOf({ kind, name, namespace: own }: Subject, scope: string, namespace: string): string | undefined {
  if (kind === "Group") return serviceAccountGroups(namespace).includes(name) ? "default" : undefined;
  if (kind === "ServiceAccount") return (own || scope) === namespace ? name : undefined;
  const prefix = serviceAccountUsername(namespace, "");
  return name.startsWith(prefix) ? name.slice(prefix.length) : undefined;
}

/** Returns undefined if an authorizer has failed. */
async function review(
  client: Client,
  namespace: string,
  name: string,
  permission: Permission,
): Promise<boolean | undefined> {
  const [resource, subresource] = permission.resource.split("/");
  const resourceAttributes = { ...permission, resource, subresource };
  const response = await client.raw("/apis/authorization.k8s.io/v1/subjectaccessreviews", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({
      spec: {
        user: serviceAccountUsername(namespace, name),
        groups: serviceAccountGroups(namespace),
        resourceAttributes,
      },
    }),
  });
  const { status } = (await response.json()) as SubjectAccessReview;
  return status?.allowed || (status?.evaluationError ? undefined : false);
}
