/** `agent create rolebinding` and `agent create clusterrolebinding`. */
import type { Draft } from "#api/index.ts";
import type { RoleBinding, Subject } from "#api/types/rbac.v1.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import { UsageError } from "#cli/errors.ts";
import { type CommandDefinition, defineCommand } from "#cli/program/syntax.ts";

const apiGroup = "rbac.authorization.k8s.io";

export function createRoleBindingCommand(kind: "RoleBinding" | "ClusterRoleBinding"): CommandDefinition {
  const command = kind.toLowerCase();
  return defineCommand(`${command} <name>` as "rolebinding <name>", `create a ${kind}`)
    .option("--role <name>", "Role to grant (RoleBindings only)")
    .option("--clusterrole <name>", "ClusterRole to grant")
    .repeatable("--user <name>", "user to grant it to; repeatable")
    .repeatable("--group <name>", "group to grant it to; repeatable")
    .repeatable("--serviceaccount <namespace:name>", "ServiceAccount to grant it to; repeatable")
    .with(createFlags)
    .examples(`agent create ${command} ci-view --clusterrole view --serviceaccount default:ci`)
    .runs("non-destructive", async (io, name, options) => {
      const { role, clusterrole } = options;
      if (kind === "ClusterRoleBinding" && (role !== undefined || clusterrole === undefined))
        throw new UsageError("specify --clusterrole; a ClusterRoleBinding cannot grant a Role");
      if ((role === undefined) === (clusterrole === undefined))
        throw new UsageError("specify either --role or --clusterrole");
      const subjects: Subject[] = [
        ...options.user.map((user) => ({ kind: "User", apiGroup, name: user })),
        ...options.group.map((group) => ({ kind: "Group", apiGroup, name: group })),
        ...options.serviceaccount.map(serviceAccountOf),
      ];
      const object: Draft<RoleBinding> = {
        apiVersion: `${apiGroup}/v1`,
        kind,
        metadata: { name },
        ...(subjects.length > 0 && { subjects }),
        roleRef: { apiGroup, kind: role === undefined ? "ClusterRole" : "Role", name: role ?? clusterrole! },
      };
      await createObject(io, options, { object });
    });
}

function serviceAccountOf(text: string): Subject {
  const [, namespace, name] = /^([^:]+):([^:]+)$/.exec(text) ?? [];
  if (name === undefined) throw new UsageError(`--serviceaccount takes NAMESPACE:NAME, not ${JSON.stringify(text)}`);
  return { kind: "ServiceAccount", name, namespace };
}
