/** NamespaceGrants: only administrators may add, change or remove the labels that grant something to a namespace. */
import { forbidden } from "#api/index.ts";
import { isGrantLabel } from "#api/kubun/index.ts";
import type { AdmissionPlugin, PluginContext } from "../plugin.ts";

/** Only `cluster-admin` is allowed this. */
export const everything = { type: "resource", verb: "*", group: "*", resource: "*", namespace: "", name: "" } as const;

export function namespaceGrants(context: PluginContext): AdmissionPlugin {
  return {
    name: "NamespaceGrants",
    isRequired: true,
    operations: ["CREATE", "UPDATE"],
    // A write to a subresource can change labels too.
    matches: ({ definition }) => definition.group === "" && definition.plural === "namespaces",
    async validate({ object, old, name, user }) {
      const before = old?.metadata.labels ?? {};
      const after = object!.metadata.labels ?? {};
      const changed = Object.keys({ ...before, ...after }).find(
        (key) => isGrantLabel(key) && before[key] !== after[key],
      );
      if (changed === undefined || (await context.allows(user, everything))) return;
      const reason = `only an administrator (cluster-admin) may change the label ${changed}`;
      throw forbidden({ group: "", resource: "namespaces" }, name, reason);
    },
  };
}
