/**
 * Roles and bindings, indexed by their subjects. The cost of a decision depends on the bindings of the user and its
 * groups, not on the number of bindings in the cluster.
 */
import type { Draft } from "#api/index.ts";
import { serviceAccountUsername } from "#api/kubun/index.ts";
import type { ClusterRole, ClusterRoleBinding, PolicyRule, Role, RoleBinding, Subject } from "#api/types/rbac.v1.ts";
import { Cache } from "#lib/cache/index.ts";
import type { UserInfo } from "../types.ts";

export const rbacGroup = "rbac.authorization.k8s.io";

/** A rule and the binding that grants it. */
export interface BoundPolicyRule {
  readonly rule: PolicyRule;
  readonly grant: RbacGrant;
}

/** One subject of one binding. */
export interface RbacGrant {
  /** The binding's namespace, or empty for a ClusterRoleBinding. */
  readonly namespace: string;
  readonly bindingName: string;
  readonly roleKind: string;
  readonly roleName: string;
  readonly subject: Subject;
  /** Of the binding's last change. */
  readonly revision: number;
}

/** A user's rules in a namespace, cluster-wide rules first. `problems` lists missing roles. */
export interface EffectiveRules {
  readonly rules: readonly BoundPolicyRule[];
  readonly problems: readonly string[];
}

const heldRuleBytes = 40;

export class RbacIndex {
  /** The key is `<namespace>/<name>`. ClusterRoles have no namespace. */
  readonly #roles = new Map<string, readonly PolicyRule[]>();
  readonly #roleRevisions = new Map<string, number>();
  readonly #bindings = new Map<string, readonly RbacGrant[]>();
  /** Grants by subject, then by binding namespace. */
  readonly #bySubject = new Map<string, Map<string, Set<RbacGrant>>>();
  /**
   * Keyed by namespace, user and groups, and cleared whenever a role or binding changes. Bounded, because
   * unauthenticated clients control part of the key.
   */
  readonly #effectiveRules = new Cache<string, EffectiveRules>({
    name: "rbac-rules",
    bytesMax: 16 * 1024 * 1024,
    ageMs: 5 * 60_000,
    bytesOf: ({ rules, problems }) => 200 + heldRuleBytes * rules.length + 150 * problems.length,
  });
  /**
   * The last result per UserInfo object. All requests on a connection use the same UserInfo object, so this avoids
   * building a cache key for most requests.
   */
  #lastOfUser = new WeakMap<UserInfo, { readonly namespace: string; readonly effectiveRules: EffectiveRules }>();

  setRole({ metadata, rules = [] }: Draft<Role> | Draft<ClusterRole>): void {
    const key = `${metadata.namespace ?? ""}/${metadata.name}`;
    this.#roles.set(key, rules);
    this.#roleRevisions.set(key, revisionOf({ metadata }));
    this.#forget();
  }

  deleteRole(of: { readonly namespace: string; readonly name: string }): void {
    for (const map of [this.#roles, this.#roleRevisions]) map.delete(`${of.namespace}/${of.name}`);
    this.#forget();
  }

  setBinding(binding: Draft<RoleBinding> | Draft<ClusterRoleBinding>): void {
    const { name = "", namespace = "" } = binding.metadata;
    this.deleteBinding({ namespace, name });
    const { kind: roleKind, name: roleName } = binding.roleRef;
    const grants = (binding.subjects ?? []).map((subject): RbacGrant => {
      return { namespace, bindingName: name, roleKind, roleName, subject, revision: revisionOf(binding) };
    });
    this.#bindings.set(`${namespace}/${name}`, grants);
    for (const grant of grants) this.#grantsOf(subjectKey(grant), namespace).add(grant);
  }

  deleteBinding({ namespace, name }: { readonly namespace: string; readonly name: string }): void {
    const key = `${namespace}/${name}`;
    for (const grant of this.#bindings.get(key) ?? []) {
      const subject = subjectKey(grant);
      const grants = this.#grantsOf(subject, namespace);
      grants.delete(grant);
      const byNamespace = this.#bySubject.get(subject)!;
      if (grants.size === 0) byNamespace.delete(namespace);
      if (byNamespace.size === 0) this.#bySubject.delete(subject);
    }
    this.#bindings.delete(key);
    this.#forget();
  }

  clear(): void {
    this.#roles.clear();
    this.#roleRevisions.clear();
    this.#bindings.clear();
    this.#bySubject.clear();
    this.#forget();
  }

  /** Returns undefined when there is no such role. */
  rulesOf(ref: { readonly kind: string; readonly namespace: string; readonly name: string }) {
    return this.#roles.get(`${ref.kind === "Role" ? ref.namespace : ""}/${ref.name}`);
  }

  /** Returns the revision since which neither the grant's binding nor its role has changed. */
  unchangedSince({ revision, roleKind, namespace, roleName }: RbacGrant): number {
    return Math.max(
      revision,
      this.#roleRevisions.get(`${roleKind === "Role" ? namespace : ""}/${roleName}`) ?? Infinity,
    );
  }

  /** Returns cluster-wide rules and, unless `namespace` is empty, those of the namespace. */
  effectiveRulesOf(user: UserInfo, namespace: string): EffectiveRules {
    const last = this.#lastOfUser.get(user);
    if (last?.namespace === namespace) return last.effectiveRules;
    const key = JSON.stringify([namespace, user.username, user.groups]);
    const effectiveRules = this.#effectiveRules.getOrCreate(key, () => this.#collect(user, namespace));
    this.#lastOfUser.set(user, { namespace, effectiveRules });
    return effectiveRules;
  }

  #forget(): void {
    this.#effectiveRules.clear();
    this.#lastOfUser = new WeakMap();
  }

  #collect({ username, groups }: UserInfo, namespace: string): EffectiveRules {
    const subjects = [userKey(username), ...new Set(groups.map(groupKey))];
    const rules: BoundPolicyRule[] = [];
    const problems = new Set<string>();
    for (const scope of namespace === "" ? [""] : ["", namespace]) {
      const grants = subjects.flatMap((subject) => [...(this.#bySubject.get(subject)?.get(scope) ?? [])]);
      for (const grant of grants) {
        const found = this.rulesOf({ kind: grant.roleKind, namespace: scope, name: grant.roleName });
        if (found === undefined) problems.add(notFoundText(grant));
        else for (const rule of found) rules.push({ rule, grant });
      }
    }
    return { rules, problems: [...problems] };
  }

  #grantsOf(subject: string, namespace: string): Set<RbacGrant> {
    let byNamespace = this.#bySubject.get(subject);
    if (byNamespace === undefined) this.#bySubject.set(subject, (byNamespace = new Map()));
    let grants = byNamespace.get(namespace);
    if (grants === undefined) byNamespace.set(namespace, (grants = new Set()));
    return grants;
  }
}

const revisionOf = ({ metadata }: Pick<Draft<Role>, "metadata">): number =>
  Number(metadata.resourceVersion ?? Infinity);

const userKey = (name: string): string => `user ${name}`;
const groupKey = (name: string): string => `group ${name}`;

/** A ServiceAccount is indexed by its user name. Its default namespace is that of the binding. */
function subjectKey({ subject, namespace }: RbacGrant): string {
  if (subject.kind === "Group") return groupKey(subject.name);
  if (subject.kind !== "ServiceAccount") return userKey(subject.name);
  return userKey(serviceAccountUsername(subject.namespace || namespace, subject.name));
}

const notFoundText = ({ roleKind, roleName }: RbacGrant): string =>
  `${roleKind.toLowerCase()}.${rbacGroup} ${JSON.stringify(roleName)} not found`;

/** Returns a text such as `ClusterRoleBinding "x" of ClusterRole "y" to Group "z"`. */
export function formatRbacGrant({ namespace, bindingName, roleKind, roleName, subject }: RbacGrant): string {
  const kind = namespace === "" ? "ClusterRoleBinding" : "RoleBinding";
  const binding = namespace === "" ? bindingName : `${bindingName}/${namespace}`;
  const holder = subject.kind === "ServiceAccount" ? `${subject.name}/${subject.namespace || namespace}` : subject.name;
  return `${kind} ${JSON.stringify(binding)} of ${roleKind} ${JSON.stringify(roleName)} to ${subject.kind} ${JSON.stringify(holder)}`;
}
