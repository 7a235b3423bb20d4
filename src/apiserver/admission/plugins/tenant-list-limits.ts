/**
 * TenantListLimits: bounds the lists and maps of the objects that every node and controller interprets. Their work is
 * often a product of such lengths, and Kubernetes limits few of them. The limit covers every field, so that it needs no
 * knowledge of which product is expensive.
 */
import { forbidden, type KubeObject } from "#api/index.ts";
import { mayGrantWrites, storeQuotaAnnotation } from "#api/kubun/index.ts";
import type { RoleBinding } from "#api/types/rbac.v1.ts";
import { resourceName } from "#apiserver/registry/keys.ts";
import type { DeepReadonly } from "#lib/base/index.ts";
import { type AdmissionPlugin, forResource, type PluginContext } from "../plugin.ts";

const pods = { group: "", resource: "pods" };
const matchers = [
  forResource(pods),
  forResource(pods, "ephemeralcontainers"),
  ...["replicationcontrollers", "services"].map((resource) => forResource({ group: "", resource })),
  ...["daemonsets", "deployments", "replicasets", "statefulsets"].map((resource) =>
    forResource({ group: "apps", resource }),
  ),
  ...["cronjobs", "jobs"].map((resource) => forResource({ group: "batch", resource })),
  forResource({ group: "networking.k8s.io", resource: "networkpolicies" }),
];
const roleBindings = { group: "rbac.authorization.k8s.io", resource: "rolebindings" };

const entriesMaxOf = (field: string): number => (/\.(env|args|command)$/.test(field) ? 2_500 : 250);

export function tenantListLimits(context: PluginContext): AdmissionPlugin {
  return {
    name: "TenantListLimits",
    operations: ["CREATE", "UPDATE"],
    isReusable: true,
    matches: (request) => matchers.some((matches) => matches(request)),
    async validate({ definition, namespace, name, object, old }) {
      const { annotations = {} } = (await context.namespace(namespace))?.metadata ?? {};
      if (!(storeQuotaAnnotation in annotations)) return;
      if (!(context.list(roleBindings, namespace) as readonly RoleBinding[]).some(mayGrantWrites)) return;

      for (const [field, count] of countEntries(object)) {
        if (count <= entriesMaxOf(field) || count <= (countEntries(old).get(field) ?? 0)) continue;
        const reason =
          `${field} has ${count} entries in all, and a namespace with users allows ${entriesMaxOf(field)}; an administrator ` +
          `can lift this limit and the namespace's share of the store with "agent annotate namespace ${namespace} ${storeQuotaAnnotation}-"`;
        throw forbidden(resourceName(definition), name, reason);
      }
    },
  };
}

/** Returns the total length of each list and map, by its path without indexes. */
function countEntries(object: DeepReadonly<KubeObject> | undefined): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const add = (field: string, count: number) => counts.set(field, (counts.get(field) ?? 0) + count);
  const visit = (value: unknown, field: string): void => {
    if (typeof value !== "object" || value === null) return;
    if (Array.isArray(value)) add(field, value.length);
    else if (mapPattern.test(field)) add(field, Object.keys(value).length);
    for (const [key, child] of Object.entries(value)) visit(child, Array.isArray(value) ? field : `${field}.${key}`);
  };
  visit(object?.metadata.labels, "metadata.labels");
  visit((object as { readonly spec?: unknown } | undefined)?.spec, "spec");
  return counts;
}

/** The maps with free keys. JSON does not distinguish them from objects with fixed fields. */
const mapPattern = /\.(labels|matchLabels|selector|nodeSelector|limits|requests|volumeAttributes)$/;
