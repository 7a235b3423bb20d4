/** What the goals of a lesson may ask about its cluster. */
import { type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { isConditionTrue, type KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Cluster } from "#lab/library/public.ts";

export interface Goal {
  /** The goal is met if the result is truthy. An error, as for an object that does not exist, means that it is not. */
  readonly isMet: (evidence: Evidence) => unknown;
}

export class Evidence {
  readonly cluster: Cluster;
  /** In slow motion, the user has seen a kubelet start a container. */
  hasWatchedStart = false;
  /** A goal can leave names or UIDs here for the next one. */
  remembered: readonly string[] = [];

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  meets({ isMet }: Goal): Promise<boolean> {
    return Promise.try(isMet, this).then(Boolean, () => false);
  }

  /** Rejects if the object does not exist. */
  get<T extends KubeObject>(resource: ResourceReference<T>, name: string, namespace = "default"): Promise<T> {
    return this.cluster.client.get(resource, { name, namespace });
  }

  /** Returns the pods of the namespace `default` with this value of the label `app` that are ready, on a machine that is up. */
  async readyPods(app: string): Promise<Pod[]> {
    const selection = { namespace: "default", labelSelector: `app=${app}` };
    const { items } = await this.cluster.client.list(resourceReferences.pods, selection);
    return items.filter(
      ({ metadata, spec, status }) =>
        isConditionTrue(status?.conditions, "Ready") &&
        !metadata.deletionTimestamp &&
        this.cluster.node(spec!.nodeName!).isUp,
    );
  }

  /** The Deployment has the label `app` of its own name. It wants `count` pods, and has these and no others. */
  async hasRolledOut(name: string, count: number): Promise<boolean> {
    const { metadata, spec, status } = await this.get(resourceReferences.deployments, name);
    const counts = [spec?.replicas, status?.replicas, status?.updatedReplicas, (await this.readyPods(name)).length];
    return status?.observedGeneration === metadata.generation && counts.every((each) => each === count);
  }

  /** Resolves with the page at the address. Rejects unless its status is a success. */
  async page(url: string): Promise<string> {
    const response = await this.cluster.visit(url);
    if (!response.ok) throw new Error(`${url} has the status ${response.status}`);
    return response.text();
  }

  async log({ metadata: { namespace, name } }: Pod): Promise<string> {
    return (await this.cluster.client.raw(`/api/v1/namespaces/${namespace}/pods/${name}/log?tailLines=3`)).text();
  }
}
