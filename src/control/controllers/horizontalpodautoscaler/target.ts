/** Reads an autoscaler's target: its scale subresource and its pods. */
import { type Client, type Informer, objectPath, type ResourceReference } from "#api/client/index.ts";
import { labelPairs, parseLabelSelector, requiredLabels, selectorMatches } from "#api/index.ts";
import type { Scale } from "#api/types/autoscaling.v1.ts";
import type { HorizontalPodAutoscaler } from "#api/types/autoscaling.v2.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { byNamespace } from "../shared/pods.ts";
import type { ServedKinds } from "../shared/served-kinds.ts";

export interface ScaleTarget {
  readonly scale: Scale;
  rescale(replicas: number): Promise<unknown>;
}

/** Throws if the kind is not served or has no `scale` subresource, or if the object does not exist. */
export async function readScaleTarget(
  client: Client,
  kinds: ServedKinds,
  of: HorizontalPodAutoscaler,
): Promise<ScaleTarget> {
  const reference = of.spec.scaleTargetRef;
  await kinds.ready;
  const resource = kinds.findKind(reference) as ResourceReference<Scale> | undefined;
  // A namespaced autoscaler must not scale a cluster-scoped object.
  if (!resource?.namespaced) throw new Error(`no matches for kind "${reference.kind}" in "${reference.apiVersion}"`);
  const name = { name: reference.name, namespace: of.metadata.namespace };
  const response = await client.raw(objectPath(resource, name, "scale"), { headers: { accept: "application/json" } });
  return {
    scale: (await response.json()) as Scale,
    // No resourceVersion precondition, because a busy workload's status changes constantly.
    rescale: (replicas) =>
      client.patch(resource, name, { spec: { replicas } }, { type: "merge", subresource: "scale" }),
  };
}

const byLabel = "namespaceAndLabel";

/** Finds each autoscaler's pods, and detects autoscalers that select the same pod. */
export class HpaSelectorIndex {
  readonly #pods: Informer<Pod>;
  /** Pod UIDs by autoscaler key. `#keys` is the inverse. */
  readonly #uids = new Map<string, readonly string[]>();
  readonly #keys = new Map<string, Set<string>>();

  constructor(pods: Informer<Pod>) {
    this.#pods = pods;
  }

  /**
   * `rival` is the key of another autoscaler that selects one of the pods. Throws if `text` is not a valid selector.
   */
  select(key: string, namespace: string, text: string): { readonly pods: readonly Pod[]; readonly rival?: string } {
    // Add the index lazily so that clusters without autoscalers do not pay for it.
    this.#pods.addIndex(byLabel, ({ metadata }) =>
      labelPairs(metadata.labels).map((pair) => `${metadata.namespace}/${pair}`),
    );
    const selector = parseLabelSelector(text);
    const [label] = requiredLabels(selector);
    const near = label
      ? this.#pods.byIndex(byLabel, `${namespace}/${label}`)
      : this.#pods.byIndex(byNamespace, namespace);
    const pods = near.filter(({ metadata }) => selectorMatches(selector, metadata.labels));
    this.forget(key);
    const uids = pods.map(({ metadata }) => metadata.uid);
    const [rival] = uids.flatMap((uid) => this.#keys.get(uid)?.values().next().value ?? []);
    this.#uids.set(key, uids);
    for (const uid of uids) this.#keys.set(uid, (this.#keys.get(uid) ?? new Set<string>()).add(key));
    return rival === undefined ? { pods } : { pods, rival };
  }

  forget(key: string): void {
    for (const uid of this.#uids.get(key) ?? []) {
      const keys = this.#keys.get(uid)!;
      keys.delete(key);
      if (keys.size === 0) this.#keys.delete(uid);
    }
    this.#uids.delete(key);
  }
}
