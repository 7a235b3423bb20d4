/** `agent create role` and `agent create clusterrole`. */
import type { Draft } from "#api/index.ts";
import type { PolicyRule, Role } from "#api/types/rbac.v1.ts";
import { parseList } from "#cli/arguments/lists.ts";
import { createFlags, createObject } from "#cli/changes/create-object.ts";
import type { RestMapper } from "#cli/connection/discovery.ts";
import { openSession } from "#cli/connection/session.ts";
import { UsageError } from "#cli/errors.ts";
import { type CommandDefinition, defineCommand, defineFlags, type OptionsOf } from "#cli/program/syntax.ts";
import { printWarning } from "#cli/terminal/progress.ts";

const ruleFlags = defineFlags()
  .repeatable("--verb <verbs>", "allowed verbs, such as get,list,watch")
  .repeatable("--resource <resources>", "resources, such as pods,deployments.apps,pods/log")
  .repeatable("--resource-name <name>", "allow only the object with this name; repeatable");

/** RBAC accepts any verb, so only a warning can reveal a typo. */
export const resourceVerbs: ReadonlySet<string> = new Set(
  "* get list watch create update patch delete deletecollection proxy use bind escalate impersonate approve sign attest".split(
    " ",
  ),
);

export function createRoleCommand(kind: "Role" | "ClusterRole"): CommandDefinition {
  const command = kind.toLowerCase() as Lowercase<typeof kind>;
  return defineCommand(`${command} <name>` as "role <name>", `create a ${kind}`)
    .with(ruleFlags)
    .with(createFlags)
    .examples(`agent create ${command} pod-reader --verb get,list,watch --resource pods`)
    .runs("non-destructive", async (io, name, options) => {
      if (options.verb.length === 0 || options.resource.length === 0)
        throw new UsageError("specify both --verb and --resource, as in --verb get,list --resource pods");
      for (const verb of parseList(options.verb))
        if (!resourceVerbs.has(verb)) printWarning(io, `'${verb}' is not a standard resource verb`);
      const session = await openSession(io, options);
      const rules = rulesOf(await session.catalogue(), options);
      const object: Draft<Role> = { apiVersion: "rbac.authorization.k8s.io/v1", kind, metadata: { name }, rules };
      await createObject(io, options, { object, session });
    });
}

/** Returns one rule per API group, sorted by group. */
function rulesOf(catalogue: RestMapper, options: OptionsOf<typeof ruleFlags>): PolicyRule[] {
  const listed = parseList(options.verb);
  const verbs = listed.includes("*") ? ["*"] : listed;
  const resourceNames = [...new Set(options.resourceName)];
  const resources = parseList(options.resource).map((text) => resolve(catalogue, text));
  return [...Map.groupBy(resources, ({ group }) => group)]
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([group, members]) => ({
      verbs,
      apiGroups: [group],
      resources: [...new Set(members.map(({ resource }) => resource))],
      ...(resourceNames.length > 0 && { resourceNames }),
    }));
}

/** Resolves `TYPE[.GROUP][/SUBRESOURCE]`, where the type may be a short name or `*`. */
function resolve(catalogue: RestMapper, text: string): { readonly group: string; readonly resource: string } {
  const [type = "", ...subresource] = text.split("/");
  const [found, ...others] =
    type === "*" || type.startsWith("*.") ? [{ group: type.slice(2), plural: "*" }] : catalogue.resolve(type);
  if (others.length > 0) throw new UsageError(`${type} is a category; list its resources, such as pods,services`);
  return { group: found.group, resource: [found.plural, ...subresource].join("/") };
}
