/**
 * NamespaceGrants: only administrators may add, change or remove the labels that grant something to a namespace. A new
 * value for one of a namespace's settings must be valid.
 */
import { deletionRetentionAnnotation, forbidden, parseDeletionRetention, tryParseQuantity } from "#api/index.ts";
import { imageQuotaAnnotation, isGrantLabel, storeQuotaAnnotation } from "#api/kubun/index.ts";
import { parseStoreShare } from "#apiserver/registry/store-quota.ts";
import type { AdmissionPlugin, PluginContext } from "../plugin.ts";

/** Only `cluster-admin` is allowed this. */
export const everything = { type: "resource", verb: "*", group: "*", resource: "*", namespace: "", name: "" } as const;

const settings: readonly (readonly [annotation: string, isValid: (text: string) => boolean, expected: string])[] = [
  [
    storeQuotaAnnotation,
    (text) => parseStoreShare(text, 0) !== undefined,
    "a percentage or a size, such as 25% or 100Mi",
  ],
  [imageQuotaAnnotation, (text) => (tryParseQuantity(text)?.nanos ?? -1n) >= 0n, "a size such as 20Gi"],
  [
    deletionRetentionAnnotation,
    (text) => parseDeletionRetention(text) !== undefined,
    "off, or a time up to 365d, such as 7d",
  ],
];

export function namespaceGrants(context: PluginContext): AdmissionPlugin {
  return {
    name: "NamespaceGrants",
    isRequired: true,
    operations: ["CREATE", "UPDATE"],
    // A write to a subresource can change labels too.
    matches: ({ definition }) => definition.group === "" && definition.plural === "namespaces",
    async validate({ object, old, name, user }) {
      const refuse = (reason: string) => forbidden({ group: "", resource: "namespaces" }, name, reason);
      for (const [annotation, isValid, expected] of settings) {
        const text = object!.metadata.annotations?.[annotation];
        if (text !== undefined && text !== old?.metadata.annotations?.[annotation] && !isValid(text))
          throw refuse(`the annotation ${annotation} must be ${expected}`);
      }
      const before = old?.metadata.labels ?? {};
      const after = object!.metadata.labels ?? {};
      const changed = Object.keys({ ...before, ...after }).find(
        (key) => isGrantLabel(key) && before[key] !== after[key],
      );
      if (changed === undefined || (await context.allows(user, everything))) return;
      throw refuse(`only an administrator (cluster-admin) may change the label ${changed}`);
    },
  };
}
