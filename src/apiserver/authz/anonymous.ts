/** Limits anonymous requests to the public paths, because a tenant can bind its roles to `system:anonymous`. */
import { isAnonymousPath } from "../authn/index.ts";
import { anonymousUser } from "../context.ts";
import type { Attributes } from "./attributes.ts";
import type { AuthorizationDecision, Authorizer } from "./authorizer.ts";

export const limitAnonymous = (authorizer: Authorizer, isPublicOnly: () => boolean): Authorizer => ({
  ...authorizer,
  authorize(user, attributes) {
    const decision = authorizer.authorize(user, attributes);
    if (user.username !== anonymousUser.username || !isPublicOnly() || isPublic(attributes)) return decision;
    return decision instanceof Promise ? decision.then(overrule) : overrule(decision);
  },
});

const reason =
  "anonymous requests are limited to public paths; an administrator can start the servers with --anonymous-auth true";

/** A request that nothing allows keeps upstream's message. */
const overrule = (decision: AuthorizationDecision): AuthorizationDecision =>
  decision.allowed ? { allowed: false, denied: true, reason } : decision;

const statusPaths = /^\/(healthz|livez|readyz|version)\/?$/;

function isPublic(attributes: Attributes): boolean {
  if (attributes.type === "path") return statusPaths.test(attributes.path) || isAnonymousPath(attributes.path);
  const { verb, group, resource, namespace, name } = attributes;
  // kubeadm discovers a cluster through this ConfigMap.
  return (
    verb === "get" &&
    group === "" &&
    resource === "configmaps" &&
    namespace === "kube-public" &&
    name === "cluster-info"
  );
}
