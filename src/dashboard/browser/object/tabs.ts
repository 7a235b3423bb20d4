/** The tabs of each resource. They are separate from the views, so that the search does not have to load those. */
import { type Resource, resourceName } from "../../model/resources.ts";
import { type TabName, tabNames } from "../../model/routes.ts";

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
