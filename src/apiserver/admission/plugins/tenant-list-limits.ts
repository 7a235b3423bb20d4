/**
 * TenantListLimits: bounds the objects that every node and controller interprets, and the lists and maps in them. Their
 * work is often a product of such lengths, and Kubernetes limits few of them. The limit covers every field, so that it
 * needs no knowledge of which product is expensive.
 */
import { forbidden, type KubeObject } from "#api/index.ts";
import { mayGrantWrites, serviceAccountUsername, storeQuotaAnnotation } from "#api/kubun/index.ts";
import type { RoleBinding } from "#api/types/rbac.v1.ts";
import { resourceName } from "#apiserver/registry/keys.ts";
import type { DeepReadonly } from "#lib/base/index.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";
import { everything } from "./namespace-grants.ts";

/** The most objects in a namespace, by `group/resource`. The profile's ResourceQuota counts the unlimited ones. */
const objectsMax = new Map([
  ["/pods", Infinity],
  ["/replicationcontrollers", 200],
  ["/services", Infinity],
  ["apps/daemonsets", 200],
  ["apps/deployments", 200],
  ["apps/replicasets", 2_500],
  ["apps/statefulsets", 200],
  ["autoscaling/horizontalpodautoscalers", 200],
  ["batch/cronjobs", 200],
  ["batch/jobs", 2_000],
  ["networking.k8s.io/networkpolicies", Infinity],
  ["policy/poddisruptionbudgets", 200],
]);

/** Stands for all lists, maps and fields together. */
const wholeObject = "the object";

function entriesMaxOf(field: string): number {
  if (field === wholeObject) return 10_000;
  // Every object's selector is matched against every pod without an owner.
  if (field.startsWith("spec.selector")) return 32;
  return /\.(env|args|command|items)$/.test(field) ? 2_500 : 250;
}

const roleBindings = { group: "rbac.authorization.k8s.io", resource: "rolebindings" };
const resourceKeyOf = ({ definition }: AdmissionRequest): string => `${definition.group}/${definition.plural}`;

export function tenantListLimits(context: PluginContext): AdmissionPlugin {
  function findTooManyObjects(request: AdmissionRequest): string | undefined {
    const { operation, definition, namespace } = request;
    const countMax = objectsMax.get(resourceKeyOf(request))!;
    if (operation !== "CREATE" || countMax === Infinity) return undefined;
    if (context.list(resourceName(definition), namespace).length < countMax) return undefined;
    return `a namespace with users allows ${countMax} ${definition.plural}; delete some, or ask an administrator to apply this object`;
  }

  return {
    name: "TenantListLimits",
    operations: ["CREATE", "UPDATE"],
    isReusable: true,
    matches: (request) =>
      objectsMax.has(resourceKeyOf(request)) && ["", "ephemeralcontainers"].includes(request.subresource),
    async validate(request) {
      const { definition, namespace, name, user } = request;
      const { annotations = {} } = (await context.namespace(namespace))?.metadata ?? {};
      if (!(storeQuotaAnnotation in annotations)) return;
      if (!(context.list(roleBindings, namespace) as readonly RoleBinding[]).some(mayGrantWrites)) return;

      const reason = findTooManyObjects(request) ?? findLongList(request);
      if (reason !== undefined && !(await context.allows(user, everything)))
        throw forbidden(resourceName(definition), name, reason);
    },
  };
}

function findLongList({ object, old, user }: AdmissionRequest): string | undefined {
  // A controller copies a template that was checked, or that an administrator applied.
  if (user.username.startsWith(serviceAccountUsername("kube-system", ""))) return undefined;
  const long = [...countEntries(object)].filter(([field, count]) => count > entriesMaxOf(field));
  if (long.length === 0) return undefined;
  const before = countEntries(old);
  for (const [field, count] of long) {
    if (count <= (before.get(field) ?? 0)) continue;
    return `${field} has ${count} entries in all, and a namespace with users allows ${entriesMaxOf(field)}; ask an administrator to apply this object`;
  }
  return undefined;
}

/** Returns the total length of each list and map, by its path without indexes. */
function countEntries(object: DeepReadonly<KubeObject> | undefined): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  const add = (field: string, count: number) => counts.set(field, (counts.get(field) ?? 0) + count);
  let total = 0;
  const visit = (value: unknown, field: string): void => {
    if (typeof value !== "object" || value === null) return;
    const entries = Object.entries(value);
    if (Array.isArray(value) || mapPattern.test(field)) add(field, entries.length);
    total += entries.length;
    for (const [key, child] of entries) visit(child, Array.isArray(value) ? field : `${field}.${key}`);
  };
  visit(object?.metadata.labels, "metadata.labels");
  visit((object as { readonly spec?: unknown } | undefined)?.spec, "spec");
  return counts.set(wholeObject, total);
}

/** The maps with free keys. JSON does not distinguish them from objects with fixed fields. */
const mapPattern = /\.(labels|annotations|matchLabels|selector|nodeSelector|limits|requests|volumeAttributes)$/;
