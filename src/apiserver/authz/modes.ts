/** Which modes decide about a request, and in which order. */
import type { UserInfo } from "../types.ts";
import type { Attributes } from "./attributes.ts";
import type { AuthorizerMode } from "./authorizer.ts";

export interface Modes {
  /** Node and RBAC, which need no other server. */
  readonly builtIn: readonly AuthorizerMode[];
  /** The modes are in the order of the configuration, which may leave out the built-in ones. */
  readonly configured: readonly AuthorizerMode[];
}

/**
 * For the parts of the cluster and for what keeps nodes in it, the built-in modes decide first. So a webhook that fails
 * or refuses everything stops neither.
 */
export function modesFor(
  { builtIn, configured }: Modes,
  isOwnUser: (user: UserInfo) => boolean,
  user: UserInfo,
  attributes: Attributes | undefined,
): readonly AuthorizerMode[] {
  const isBuiltInFirst = isOwnUser(user) || (attributes?.type === "path" && isOwnPath(attributes.path));
  if (!isBuiltInFirst) return configured;
  return [...builtIn, ...configured.filter((mode) => !builtIn.includes(mode))];
}

/** Joining nodes and load balancers have no user. */
const isOwnPath = (path: string): boolean => /^\/(kubun\/v1|healthz|livez|readyz)(\/|$)/.test(path);

const components: ReadonlySet<string> = new Set([
  "system:kube-controller-manager",
  "system:kube-scheduler",
  "system:kube-proxy",
  "system:dns",
  "system:alerts",
  // The API servers use this name towards kubelets.
  "kube-apiserver",
]);

/** `controllers` are the names of their ServiceAccounts in kube-system. */
export function ownUsers(controllers: Iterable<string>): (user: UserInfo) => boolean {
  const accounts = new Set([...controllers].map((name) => `system:serviceaccount:kube-system:${name}`));
  return ({ username, groups }) =>
    components.has(username) || accounts.has(username) || groups.includes("system:nodes");
}
