/** The kinds that have their own view. To add one, add a file and a line here. */
import type { KubeObject } from "#api/index.ts";
import { type Resource, resourceName } from "../../model/resources.ts";
import { configMapView, secretView } from "./data.tsx";
import { nodeView } from "./node.tsx";
import { podView } from "./pod.tsx";
import { serviceView } from "./service.tsx";
import type { KindView } from "./view.ts";
import { cronJobView, workloadView } from "./workload.tsx";
import { composition } from "../state/composition.ts";

const views = new Map<string, unknown>([
  ["pods", podView],
  ["nodes", nodeView],
  ["services", serviceView],
  ["configmaps", configMapView],
  ["secrets", secretView],
  ["deployments.apps", workloadView],
  ["statefulsets.apps", workloadView],
  ["daemonsets.apps", workloadView],
  ["replicasets.apps", workloadView],
  ["jobs.batch", workloadView],
  ["cronjobs.batch", cronJobView],
]);

export function kindViewOf(resource: Resource): KindView<KubeObject> {
  const name = resourceName(resource);
  return (views.get(name) ?? composition.views.get(name) ?? {}) as KindView<KubeObject>;
}
