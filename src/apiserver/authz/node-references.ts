/**
 * Authorizes access to the Secrets and ConfigMaps that every node needs because other objects reference them. RBAC
 * cannot express that.
 */
import type { ResourceName } from "#api/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { AuthorizerMode } from "./authorizer.ts";

export interface SecretOrConfigMapRef {
  readonly kind: "Secret" | "ConfigMap";
  readonly namespace: string;
  readonly name: string;
}

export type IsReferenced = (data: SecretOrConfigMapRef) => boolean;

/** `list` reads the objects of one namespace from the watch cache, or those of all namespaces if it is empty. */
export type NodeReferences = (list: (of: ResourceName, namespace: string) => readonly unknown[]) => IsReferenced;

const kinds = lookupTable<SecretOrConfigMapRef["kind"]>({ secrets: "Secret", configmaps: "ConfigMap" });

export const createProxyAuthorizer = (isReferenced: IsReferenced): AuthorizerMode => ({
  authorize({ username }, attributes) {
    if (username !== "system:kube-proxy" || attributes.type === "path") return undefined;
    const { group, resource, verb, namespace, name } = attributes;
    const kind = group === "" && Object.hasOwn(kinds, resource) ? kinds[resource] : undefined;
    const isRead = ["get", "list", "watch"].includes(verb) && namespace !== "" && name !== "";
    return kind && isRead && isReferenced({ kind, namespace, name }) ? { allowed: true, reason: "" } : undefined;
  },
  rulesFor: () => undefined,
});
