/** The identities that a server's components use to call its API server. */
import { serviceAccountUsername } from "./service-account-users.ts";

interface ComponentUser {
  readonly username: string;
  readonly groups: readonly string[];
}

/** Client name used by the informers that all controllers share. */
export const informerIdentity = "kube-controller-manager";

export const systemAdminUser: ComponentUser = {
  username: "system:admin",
  groups: ["system:masters", "system:authenticated"],
};

export function systemUser(username: string): ComponentUser {
  return { username, groups: ["system:authenticated"] };
}

export const controllerManagerUser = systemUser("system:kube-controller-manager");

export function nodeUser(nodeName: string): ComponentUser {
  return { username: `system:node:${nodeName}`, groups: ["system:nodes", "kubun:servers", "system:authenticated"] };
}

/**
 * Returns the controller's ServiceAccount, named as in upstream Kubernetes. The shared informers run as the controller
 * manager.
 */
export function controllerUser(name: string): ComponentUser {
  if (name === informerIdentity) return controllerManagerUser;
  return { username: serviceAccountUsername("kube-system", name), groups: ["system:authenticated"] };
}
