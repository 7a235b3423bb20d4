/** Informers for the objects other than nodes and pods that decisions depend on. */
import { semanticallyEqual, type KubeObject } from "#api/index.ts";
import type { ReplicaSet, StatefulSet } from "#api/types/apps.v1.ts";
import type { ReplicationController } from "#api/types/core.v1.ts";
import { resourceReferences, type Informer, type InformerSet } from "#api/client/index.ts";
import { getKey } from "#lib/base/index.ts";
import type { Listers } from "../plugins/plugin.ts";
import { WorkloadSelectors } from "./workload-selectors.ts";

export function createListers(
  informers: InformerSet,
  handlers: {
    /** Called when a namespace's labels change. */
    readonly onLabels: () => void;
    /** Called when a disruption budget changes. */
    readonly onBudgets: () => void;
  },
): Omit<Listers, "storage" | "devices"> {
  const namespaces = informers.informer(resourceReferences.namespaces);
  const services = informers.informer(resourceReferences.services);
  services.addIndex("namespace", (service) => [service.metadata.namespace ?? ""]);
  const workloads: Readonly<Record<string, Informer<ReplicaSet | StatefulSet | ReplicationController>>> = {
    ReplicaSet: informers.informer(resourceReferences.replicaSets),
    StatefulSet: informers.informer(resourceReferences.statefulSets),
    ReplicationController: informers.informer(resourceReferences.replicationControllers),
  };
  const selectors = new WorkloadSelectors({
    services: (namespace) => services.byIndex("namespace", namespace),
    workload: (kind, key) => getKey(workloads, kind)?.get(key),
  });
  const budgets = informers.informer(resourceReferences.podDisruptionBudgets);
  budgets.addIndex("namespace", (budget) => [budget.metadata.namespace ?? ""]);
  onChange(budgets, ({ spec, status }) => [spec, status], handlers.onBudgets);
  onChange(namespaces, (namespace) => namespace.metadata.labels, handlers.onLabels);
  for (const informer of [services, ...Object.values(workloads)]) {
    onChange<KubeObject & { spec?: { selector?: unknown } }>(
      informer as Informer<KubeObject>,
      (object) => object.spec?.selector,
      () => selectors.forget(),
    );
  }
  return {
    namespaceLabels: (name) => namespaces.get(name)?.metadata.labels,
    spreadSelector: (template) => selectors.selectorOf(template),
    budgets: (namespace) => budgets.byIndex("namespace", namespace),
  };
}

/** Calls `call` when an object is added or deleted, or when the result of `select` changes. */
function onChange<T extends KubeObject>(informer: Informer<T>, select: (object: T) => unknown, call: () => void): void {
  informer.subscribe((change) => {
    if (change.type !== "updated" || !semanticallyEqual(select(change.old), select(change.object))) call();
  });
}
