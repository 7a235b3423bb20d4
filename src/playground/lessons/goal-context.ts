/** The queries that lesson goals use to inspect their cluster. */
import { type ResourceReference, resourceReferences } from "#api/client/index.ts";
import { isConditionTrue, type KubeObject } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Cluster } from "#lab/library/public.ts";
import type { ActionLog } from "./action-log.ts";

export interface LessonGoal {
  /** The goal is met if the result is truthy. An error, such as for a missing object, means that it is not met. */
  readonly isMet: (evidence: GoalContext) => unknown;
}

export class GoalContext {
  readonly cluster: Cluster;
  readonly history: ActionLog;
  /** A goal can store names or UIDs here for the next goal. */
  remembered: readonly string[] = [];

  constructor(cluster: Cluster, history: ActionLog) {
    this.history = history;
    this.cluster = cluster;
  }

  meets({ isMet }: LessonGoal): Promise<boolean> {
    return Promise.try(isMet, this).then(Boolean, () => false);
  }

  /** Rejects if the object does not exist. */
  get<T extends KubeObject>(resource: ResourceReference<T>, name: string, namespace = "default"): Promise<T> {
    return this.cluster.client.get(resource, { name, namespace });
  }

  /** Returns the ready pods in `default` that have this `app` label and are on a node that is powered on. */
  async readyPods(app: string): Promise<Pod[]> {
    const selection = { namespace: "default", labelSelector: `app=${app}` };
    const { items } = await this.cluster.client.list(resourceReferences.pods, selection);
    return items.filter(
      ({ metadata, spec, status }) =>
        isConditionTrue(status?.conditions, "Ready") &&
        !metadata.deletionTimestamp &&
        this.cluster.node(spec.nodeName!).isUp,
    );
  }

  /**
   * Returns true if the Deployment wants `count` pods and has exactly that many, all updated and ready. Its `app` label
   * must equal its name.
   */
  async hasRolledOut(name: string, count: number): Promise<boolean> {
    const { metadata, spec, status } = await this.get(resourceReferences.deployments, name);
    const counts = [spec?.replicas, status?.replicas, status?.updatedReplicas, (await this.readyPods(name)).length];
    return status?.observedGeneration === metadata.generation && counts.every((each) => each === count);
  }

  /** Returns the response body. Rejects unless the status is 2xx. */
  async page(url: string): Promise<string> {
    const response = await this.cluster.visit(url);
    if (!response.ok) throw new Error(`${url} returned status ${response.status}`);
    return response.text();
  }

  async log({ metadata: { namespace, name } }: Pod): Promise<string> {
    return (await this.cluster.client.raw(`/api/v1/namespaces/${namespace}/pods/${name}/log?tailLines=3`)).text();
  }
}
