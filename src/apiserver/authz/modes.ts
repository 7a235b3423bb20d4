/** Selects the authorization modes for a request, and their order. */
import { serviceAccountUsername } from "#api/kubun/index.ts";
import type { UserInfo } from "../types.ts";
import type { Attributes } from "./attributes.ts";
import type { AuthorizerMode } from "./authorizer.ts";

export interface AuthorizerModes {
  /** Node and RBAC, which need no other server. */
  readonly builtIn: readonly AuthorizerMode[];
  /** In configuration order. May omit the built-in modes. */
  readonly configured: readonly AuthorizerMode[];
}

/**
 * For cluster components and node membership requests, the built-in modes run first, so a webhook that fails or denies
 * everything cannot block them.
 */
export function authorizerModesFor(
  { builtIn, configured }: AuthorizerModes,
  isOwnUser: (user: UserInfo) => boolean,
  user: UserInfo,
  attributes: Attributes | undefined,
): readonly AuthorizerMode[] {
  const isBuiltInFirst = isOwnUser(user) || (attributes?.type === "path" && isOwnPath(attributes.path));
  if (!isBuiltInFirst) return configured;
  return [...builtIn, ...configured.filter((mode) => !builtIn.includes(mode))];
}

/** Joining nodes and load balancer health checks are unauthenticated. */
const isOwnPath = (path: string): boolean => /^\/(kubun\/v1|healthz|livez|readyz)(\/|$)/.test(path);

const components: ReadonlySet<string> = new Set([
  "system:kube-controller-manager",
  "system:kube-scheduler",
  "system:kube-proxy",
  "system:dns",
  "system:alerts",
  // The API servers' identity when they call kubelets.
  "kube-apiserver",
]);

/** `controllers` lists the controllers' ServiceAccount names in kube-system. */
export function systemUserMatcher(controllers: Iterable<string>): (user: UserInfo) => boolean {
  const accounts = new Set([...controllers].map((name) => serviceAccountUsername("kube-system", name)));
  return ({ username, groups }) =>
    components.has(username) || accounts.has(username) || groups.includes("system:nodes");
}
