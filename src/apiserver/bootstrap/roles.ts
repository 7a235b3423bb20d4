/**
 * Creates the built-in roles and bindings, or adds their missing rules and subjects. There are many, so they are
 * written concurrently.
 */
import { cloneJson } from "#lib/base/index.ts";
import { type Draft, isReason, type KubeObject, type ResourceDefinition } from "#api/index.ts";
import type { ClusterRole, ClusterRoleBinding, Role, RoleBinding } from "#api/types/rbac.v1.ts";
import type { BootstrapPolicy } from "../authz/bootstrap-policy.ts";
import { reconciledBinding, reconciledRole } from "../authz/reconcile-roles.ts";
import { rbacGroup } from "../authz/rbac-index.ts";
import type { WatchCache } from "../cache/watch-cache.ts";
import { objectKey } from "../registry/keys.ts";
import { mutateCopy } from "../registry/copy.ts";
import type { Registry, WriteRequest } from "../registry/registry.ts";
import type { ApiScheme } from "../registry/scheme.ts";

export interface BootstrapRolesOptions {
  readonly registry: Registry;
  readonly versions: ApiScheme;
  /** Must be synced, because any role missing from it is created. */
  readonly cache: WatchCache;
  readonly policy: BootstrapPolicy;
  readonly request: WriteRequest;
}

export async function bootstrapRoles(options: BootstrapRolesOptions): Promise<void> {
  const { clusterRoles, roles, clusterRoleBindings, roleBindings } = options.policy;
  await Promise.all([
    ...clusterRoles.map((each) => convergeRole(options, "clusterroles", each)),
    ...roles.map((each) => convergeRole(options, "roles", each)),
  ]);
  await Promise.all([
    ...clusterRoleBindings.map((each) => convergeBinding(options, "clusterrolebindings", each)),
    ...roleBindings.map((each) => convergeBinding(options, "rolebindings", each)),
  ]);
}

async function convergeRole(
  options: BootstrapRolesOptions,
  resource: string,
  wanted: Draft<Role> | Draft<ClusterRole>,
) {
  await converge(options, resource, wanted, async (definition, present) => {
    if (reconciledRole(present as Draft<ClusterRole>, wanted) === undefined) return;
    await options.registry.update(
      definition,
      keyOf(wanted),
      mutateCopy((current) => reconciledRole(current as Draft<ClusterRole>, wanted) ?? current),
      options.request,
    );
  });
}

async function convergeBinding(
  options: BootstrapRolesOptions,
  resource: string,
  wanted: Draft<RoleBinding> | Draft<ClusterRoleBinding>,
) {
  const { registry, request } = options;
  await converge(options, resource, wanted, async (definition, present) => {
    const step = reconciledBinding(present as Draft<RoleBinding>, wanted);
    if (step.type === "update") {
      const { object } = step;
      await registry.update(definition, keyOf(wanted), () => cloneJson(object), request);
    } else if (step.type === "replace") {
      await registry.delete(definition, keyOf(wanted), { propagation: "Background" }, request);
      await registry.create(definition, cloneJson(step.object), request);
    }
  });
}

async function converge(
  { registry, versions, cache, request }: BootstrapRolesOptions,
  resource: string,
  wanted: KubeObject,
  change: (definition: ResourceDefinition, present: KubeObject) => Promise<void>,
): Promise<void> {
  const definition = versions.find({ group: rbacGroup, version: "v1", resource });
  if (definition === undefined) return;
  const known = cache.resource(definition);
  const present = known.get(objectKey(known.prefix, keyOf(wanted)));
  if (present !== undefined) return change(definition, versions.decode(definition, present));
  try {
    await registry.create(definition, cloneJson(wanted), request);
  } catch (error) {
    // Another API server created it concurrently.
    if (!isReason(error, "AlreadyExists")) throw error;
  }
}

function keyOf({ metadata }: KubeObject): { namespace: string; name: string } {
  return { namespace: metadata.namespace ?? "", name: metadata.name ?? "" };
}
