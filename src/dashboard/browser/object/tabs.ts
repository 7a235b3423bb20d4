/** The tabs of each resource. They are separate from the views, so that the search does not have to load those. */
import { type Resource, resourceName } from "../../model/resources.ts";
import { type TabName, tabNames } from "../../model/routes.ts";
import { mayDo, type Permission } from "../state/permissions.ts";

const workloads = [
  "pods",
  "deployments.apps",
  "statefulsets.apps",
  "daemonsets.apps",
  "replicasets.apps",
  "jobs.batch",
];
/** The resources whose view has `podsOf`. */
const withPods = [...workloads, "services"];

const resourcesByTab: Partial<Record<TabName, readonly string[]>> = {
  monitoring: [...workloads, "cronjobs.batch", "nodes"],
  logs: withPods,
  terminal: withPods,
};

export const tabsOf = (resource: Resource): readonly TabName[] =>
  tabNames.filter((tab) => resourcesByTab[tab]?.includes(resourceName(resource)) ?? true);

/** Keeps a tab until the server has said no, so that a link to it opens no other tab first. */
export function permittedTabsOf(resource: Resource, namespace: string | undefined): readonly TabName[] {
  const needs: Partial<Record<TabName, Permission>> = {
    logs: { verb: "get", resource: "pods", subresource: "log", namespace },
    terminal: { verb: "create", resource: "pods", subresource: "exec", namespace },
  };
  return tabsOf(resource).filter((tab) => !needs[tab] || mayDo(needs[tab]) !== false);
}
