/** Compares the index with an uncached model, to check that it never serves stale results. */
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import type { Draft } from "#api/index.ts";
import type { ClusterRole, RoleBinding, Subject } from "#api/types/rbac.v1.ts";
import type { UserInfo } from "../types.ts";
import { createAuthorizer, type AuthorizationDecision } from "./authorizer.ts";
import { createRbacAuthorizer } from "./rbac-authorizer.ts";
import { RbacIndex } from "./rbac-index.ts";
import { ruleAllowsResourceName, matchesResource } from "./rule-match.ts";

const names = ["a", "b", "c"] as const;
const scope = fc.constantFrom("", "n1", "n2");
const name = fc.constantFrom(...names);

const role: fc.Arbitrary<Draft<ClusterRole>> = fc.record({
  metadata: fc.record({ name, namespace: scope }),
  rules: fc.array(
    fc.record({
      verbs: fc.constantFrom(["get"], ["list"], ["*"]),
      apiGroups: fc.constant([""]),
      resources: fc.constantFrom(["pods"], ["secrets"], ["*"]),
    }),
    { maxLength: 2 },
  ),
});
const subject: fc.Arbitrary<Subject> = fc.record({
  kind: fc.constantFrom("User", "Group", "ServiceAccount"),
  name: fc.constantFrom("u1", "u2", "g1", "sa"),
  namespace: scope,
});
const binding: fc.Arbitrary<Draft<RoleBinding>> = fc.record({
  metadata: fc.record({ name, namespace: scope }),
  roleRef: fc.record({ kind: fc.constantFrom("Role", "ClusterRole"), name }),
  subjects: fc.array(subject, { maxLength: 3 }),
});
const key = fc.record({ name, namespace: scope });
const step = fc.oneof(
  role.map((object) => ({ type: "setRole", object }) as const),
  key.map((of) => ({ type: "deleteRole", of }) as const),
  binding.map((object) => ({ type: "setBinding", object }) as const),
  key.map((of) => ({ type: "deleteBinding", of }) as const),
);

const users: readonly UserInfo[] = [
  { username: "u1", groups: ["g1"] },
  { username: "u2", groups: [] },
  { username: "system:serviceaccount:n1:sa", groups: ["g2"] },
];
const idOf = ({ name: own, namespace = "" }: { name?: string; namespace?: string }) => `${namespace}/${own}`;

class Model {
  readonly roles = new Map<string, Draft<ClusterRole>>();
  readonly bindings = new Map<string, Draft<RoleBinding>>();

  allows(
    user: UserInfo,
    asked: { verb: string; group: string; resource: string; name: string; namespace: string },
  ): boolean {
    return [...this.bindings.values()].some(({ metadata, roleRef, subjects = [] }) => {
      const own = metadata.namespace ?? "";
      if (own !== "" && own !== asked.namespace) return false;
      const isBound = subjects.some((each) => {
        if (each.kind === "Group") return user.groups.includes(each.name);
        if (each.kind === "User") return user.username === each.name;
        return user.username === `system:serviceaccount:${each.namespace || own}:${each.name}`;
      });
      const found = this.roles.get(idOf({ name: roleRef.name, namespace: roleRef.kind === "Role" ? own : "" }));
      return (
        isBound &&
        (found?.rules ?? []).some((rule) => matchesResource(rule, asked) && ruleAllowsResourceName(rule, asked.name))
      );
    });
  }
}

test("the RBAC index matches an uncached reference model after every change", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 25 }), (steps) => {
      const index = new RbacIndex();
      const model = new Model();
      const authorizer = createAuthorizer(() => [createRbacAuthorizer(index)]);
      for (const each of steps) {
        if (each.type === "setRole") {
          index.setRole(each.object);
          model.roles.set(idOf(each.object.metadata), each.object);
        } else if (each.type === "deleteRole") {
          index.deleteRole(each.of);
          model.roles.delete(idOf(each.of));
        } else if (each.type === "setBinding") {
          index.setBinding(each.object);
          model.bindings.set(idOf(each.object.metadata), each.object);
        } else {
          index.deleteBinding(each.of);
          model.bindings.delete(idOf(each.of));
        }
        for (const user of users) {
          for (const namespace of ["", "n1", "n2"]) {
            for (const resource of ["pods", "secrets"]) {
              const asked = { verb: "get", group: "", resource, namespace, name: "x" };
              const { allowed } = authorizer.authorize(user, { type: "resource", ...asked }) as AuthorizationDecision;
              expect([user.username, namespace, resource, allowed]).toEqual([
                user.username,
                namespace,
                resource,
                model.allows(user, asked),
              ]);
            }
          }
        }
      }
    }),
    { numRuns: 100 },
  );
});
