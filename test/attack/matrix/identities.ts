/** The built-in identities: the columns of the authorization matrix. */
import { controllerManagerUser, controllerUser, nodeUser, systemUser } from "#api/kubun/index.ts";
import type { CertificateUser } from "#apiserver/index.ts";
import { controllerSet } from "#cmd/agent/controllers.ts";
import { actors } from "../api-server.ts";

const user = (username: string): CertificateUser => ({ username, groups: [] });

/** Undefined sends no credentials. Every request targets the namespace `team` and objects of the node n1. */
export const identities: ReadonlyMap<string, CertificateUser | undefined> = new Map<
  string,
  CertificateUser | undefined
>([
  ["anonymous", undefined],
  ["no-role", actors.outsider],
  ["pod", { username: "system:serviceaccount:team:default", groups: ["system:serviceaccounts"] }],
  ["view", user("viewer")],
  ["edit", actors.editor],
  ["admin", actors.owner],
  ["other-admin", user("other-admin")],
  ["pusher", user("pusher")],
  ["cluster-admin", user("cluster-admin")],
  ["monitoring", { username: "prometheus", groups: ["system:monitoring"] }],
  ["own-node", actors.kubelet],
  ["other-node", { username: "system:node:n2", groups: ["system:nodes", "kubun:node:n2"] }],
  ["server-node", nodeUser("s1")],
  ["proxy", actors.proxy],
  ["dns", actors.dns],
  ["scheduler", systemUser("system:kube-scheduler")],
  ["autoscaler", systemUser("system:node-autoscaler")],
  ["alerts", systemUser("system:alerts")],
  ["informers", controllerManagerUser],
  ...[...controllerSet.permissions().keys()].toSorted().map((name) => [name, controllerUser(name)] as const),
]);
