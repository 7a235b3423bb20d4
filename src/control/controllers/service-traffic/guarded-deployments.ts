/** Indexes the Deployments that have a rollout guard, along with their ReplicaSets and Services. */
import { type Informer, type InformerSet, resourceReferences } from "#api/client/index.ts";
import { controllerOf, keyOf, rolloutGuardOf, selectorFromLabels, selectorMatches } from "#api/index.ts";
import type { Deployment, ReplicaSet } from "#api/types/apps.v1.ts";
import type { Service } from "#api/types/core.v1.ts";
import { byControllerUid, byNamespace, childrenOf, controllerUidIndex, namespaceIndex } from "../shared/pods.ts";

const guardedByNamespace = "guardedByNamespace";

export class GuardedDeployments {
  readonly deployments: Informer<Deployment>;
  readonly replicaSets: Informer<ReplicaSet>;
  readonly services: Informer<Service>;

  constructor(informers: InformerSet) {
    this.deployments = informers.informer(resourceReferences.deployments);
    this.replicaSets = informers.informer(resourceReferences.replicaSets);
    this.services = informers.informer(resourceReferences.services);
    this.deployments.addIndex(guardedByNamespace, (each) => (rolloutGuardOf(each) ? namespaceIndex(each) : []));
    this.replicaSets.addIndex(byControllerUid, controllerUidIndex);
    this.services.addIndex(byNamespace, namespaceIndex);
  }

  /** Returns the guarded Deployments whose pods this Service selects. */
  behind(serviceKey: string): readonly Deployment[] {
    const service = this.services.get(serviceKey);
    if (service === undefined) return [];
    return this.deployments
      .byIndex(guardedByNamespace, service.metadata.namespace)
      .filter((each) => selects(service, each));
  }

  /** Returns the keys of the Services that select the Deployment's pods, or none if it is not guarded. */
  servicesOf(deployment: Deployment): readonly string[] {
    if (rolloutGuardOf(deployment) === undefined) return [];
    const services = this.services.byIndex(byNamespace, deployment.metadata.namespace);
    return services.filter((each) => selects(each, deployment)).map(keyOf);
  }

  /** Returns the ReplicaSet's Deployment, if it is guarded. */
  ownerOf(replicaSet: ReplicaSet): readonly Deployment[] {
    const owner = this.deployments.get(`${replicaSet.metadata.namespace}/${controllerOf(replicaSet)?.name}`);
    return owner && rolloutGuardOf(owner) ? [owner] : [];
  }

  replicaSetsOf({ metadata }: Deployment): readonly ReplicaSet[] {
    return childrenOf(this.replicaSets, metadata);
  }
}

function selects({ spec }: Service, deployment: Deployment): boolean {
  const selector = selectorFromLabels(spec?.selector);
  return selector.length > 0 && selectorMatches(selector, deployment.spec?.template.metadata?.labels);
}
