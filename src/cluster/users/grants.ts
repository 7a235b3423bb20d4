/**
 * A grant is an RBAC binding that `agent user add` created. It has a random label, and is revoked like a certificate. A
 * copy that returns from a backup or from the object history is therefore recognized, and removed again.
 */
import {
  type Client,
  createInformer,
  ignoreAlreadyExists,
  resourceReferences,
  type ResourceReference,
} from "#api/client/index.ts";
import { alreadyExists, isReason, keyOf, type Manifest } from "#api/index.ts";
import { type BoundRole, type UserRole, userRoles } from "#api/kubun/index.ts";
import type { RoleBinding } from "#api/types/rbac.v1.ts";
import { type Cancel, errorMessage, type World } from "#lib/base/index.ts";
import { sha256Hex } from "#lib/pki/index.ts";
import { type CredentialRegistry, credentialRetryMs } from "./credential-registry.ts";

/** A RoleBinding or a ClusterRoleBinding. */
export type RbacBinding = Pick<Manifest<RoleBinding>, "metadata" | "roleRef" | "subjects">;

const grantLabel = "kubun.dev/user-grant";
const apiGroup = "rbac.authorization.k8s.io";
const { roleBindings, clusterRoleBindings } = resourceReferences;
const resources: readonly ResourceReference<RbacBinding>[] = [clusterRoleBindings, roleBindings];

const resourceOf = ({ metadata }: RbacBinding): ResourceReference<RbacBinding> =>
  metadata.namespace ? roleBindings : clusterRoleBindings;
const nameOf = ({ metadata: { name = "", namespace } }: RbacBinding) => ({ name, ...(namespace && { namespace }) });
const bindingName = (user: string, role: UserRole): string => `kubun:user:${user}:${role}`;

/** The digest covers the binding's location, so that a tenant who copies a label cannot get its original revoked. */
export function grantDigestOf({ metadata: { namespace = "", name, labels } }: RbacBinding): string | undefined {
  const label = labels?.[grantLabel];
  return label === undefined ? undefined : sha256Hex(`${namespace}/${name}/${label}`);
}

/** Also true without the label, which a user with the `admin` role can remove. */
export const isBindingForUser = (user: string, { metadata }: RbacBinding): boolean =>
  userRoles.some((role) => metadata.name === bindingName(user, role));

export const bindingAppliesTo = (
  user: { readonly name: string; readonly groups: readonly string[] },
  { subjects = [] }: RbacBinding,
): boolean =>
  subjects.some(
    ({ kind, name }) => (kind === "User" && name === user.name) || (kind === "Group" && user.groups.includes(name)),
  );

/** Reports whether a binding other than the default ones applies to anonymous requests, or to every credential. */
export function isPublicBinding(binding: RbacBinding): boolean {
  const { namespace, labels } = binding.metadata;
  // A tenant can copy the label.
  const isDefault =
    (!namespace || namespace === "kube-public") && labels?.["kubernetes.io/bootstrapping"] !== undefined;
  const anyone = { name: "system:anonymous", groups: ["system:unauthenticated", "system:authenticated"] };
  return !isDefault && bindingAppliesTo(anyone, binding);
}

export const boundRoleOf = ({ metadata, roleRef }: RbacBinding): BoundRole => ({
  role: roleRef.name,
  namespace: metadata.namespace ?? "",
  binding: metadata.name,
});

export async function listBindings(client: Client): Promise<readonly RbacBinding[]> {
  return (await Promise.all(resources.map((resource) => client.list(resource)))).flatMap(({ items }) => items);
}

/** Creates the binding, or returns the one from an earlier call. Either way, admission rejects an escalation. */
export async function createGrant(
  client: Client,
  {
    name,
    role,
    namespace,
    label,
  }: { readonly name: string; readonly role: UserRole; readonly namespace: string | undefined; readonly label: string },
): Promise<RbacBinding> {
  const wanted: RbacBinding = {
    metadata: { name: bindingName(name, role), ...(namespace && { namespace }), labels: { [grantLabel]: label } },
    roleRef: { apiGroup, kind: "ClusterRole", name: role },
    subjects: [{ apiGroup, kind: "User", name }],
  };
  const resource = resourceOf(wanted);
  const binding =
    (await ignoreAlreadyExists(client.create(resource, wanted))) ?? (await client.get(resource, nameOf(wanted)));
  const { roleRef } = binding;
  if (roleRef.kind === "ClusterRole" && roleRef.name === role && bindingAppliesTo({ name, groups: [] }, binding))
    return binding;
  throw alreadyExists({ group: apiGroup, resource: resource.plural }, bindingName(name, role));
}

export async function removeGrant(client: Client, binding: RbacBinding): Promise<void> {
  const uid = binding.metadata.uid!;
  const resource = resourceOf(binding);
  const name = nameOf(binding);
  try {
    await client.delete(resource, name, { preconditions: { uid } });
    // A binding stays in effect while a finalizer delays its deletion, and its own user may have added the finalizer.
    if ((await client.get(resource, name)).metadata.uid !== uid) return;
    await client.patch(resource, name, { metadata: { uid, finalizers: null } }, { type: "merge" });
  } catch (error) {
    // After a conflict, the name belongs to another binding.
    if (isReason(error, "NotFound", "Conflict")) return;
    throw new Error(`failed to delete the binding ${keyOf(binding)}: ${errorMessage(error)}`, { cause: error });
  }
}

/** A label begins with the time of the user's last revocation, which the user could not know in advance. */
export const grantLabelPrefix = (registry: CredentialRegistry, user: string): string =>
  `${registry.revocations.revokedUsers.get(user) ?? 0}.`;

/** A binding whose label was removed or replaced counts as revoked if its user ever was. */
export function isRevokedGrant(registry: CredentialRegistry, binding: RbacBinding): boolean {
  if (registry.isRevoked(grantDigestOf(binding) ?? "")) return true;
  const user = /^kubun:user:(.+):[a-z-]+$/.exec(binding.metadata.name)?.[1];
  if (user === undefined || !isBindingForUser(user, binding) || !registry.revocations.revokedUsers.has(user))
    return false;
  return !binding.metadata.labels?.[grantLabel]?.startsWith(grantLabelPrefix(registry, user));
}

/**
 * Removes revoked grants whenever they appear. Watches nothing until a user is revoked. It works in the background,
 * because a webhook can delay or reject a deletion, and must not hold up other revocations.
 */
export function removeRevokedGrants(world: World, client: Client, registry: CredentialRegistry): Cancel {
  const informers = resources.map((resource) => createInformer({ client, world, resource }));
  const pending = new Set<string>();
  let cancelRetry: Cancel | undefined;
  let isStopped = false;

  async function remove(binding: RbacBinding): Promise<void> {
    const uid = binding.metadata.uid!;
    if (pending.has(uid) || !isRevokedGrant(registry, binding)) return;
    pending.add(uid);
    try {
      // The label may refer to a revocation that this server has not seen yet.
      await registry.readRevocations();
      if (isRevokedGrant(registry, binding)) {
        await removeGrant(client, binding);
        world.log.info("removed a binding of a revoked user", nameOf(binding));
      }
      registry.grantFailures.delete(uid);
    } catch (error) {
      registry.grantFailures.set(uid, errorMessage(error));
      if (!isStopped) cancelRetry ??= world.clock.after(credentialRetryMs, removeAll);
    }
    pending.delete(uid);
  }

  function removeAll(): void {
    cancelRetry?.();
    cancelRetry = undefined;
    if (registry.revocations.revokedUsers.size === 0) return;
    for (const informer of informers) informer.start();
    const revoked = informers.flatMap((each) => [...each.list()]).filter((each) => isRevokedGrant(registry, each));
    for (const uid of registry.grantFailures.keys()) {
      if (!revoked.some(({ metadata }) => metadata.uid === uid)) registry.grantFailures.delete(uid);
    }
    for (const binding of revoked) void remove(binding);
  }

  for (const informer of informers) {
    informer.subscribe(({ type, object }) => {
      if (type !== "deleted") void remove(object);
    });
  }
  const cancel = registry.onReconcile(removeAll);
  return () => {
    isStopped = true;
    cancel();
    cancelRetry?.();
    for (const informer of informers) informer.stop();
  };
}
