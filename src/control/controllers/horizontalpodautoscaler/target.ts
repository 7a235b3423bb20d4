/** The workload of an autoscaler: its scale, of whatever kind, and its pods. */
import { type Client, type Informer, objectPath, type ResourceReference } from "#api/client/index.ts";
import { labelPairs, parseLabelSelector, requiredLabels, selectorMatches } from "#api/index.ts";
import type { Scale } from "#api/types/autoscaling.v1.ts";
import type { HorizontalPodAutoscaler } from "#api/types/autoscaling.v2.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { byNamespace } from "../shared/pods.ts";
import type { ServedKinds } from "../shared/served-kinds.ts";

export interface Target {
  readonly scale: Scale;
  rescale(replicas: number): Promise<unknown>;
}

/** Rejects if the kind is not served, has no subresource `scale`, or the object does not exist. */
export async function readTarget(client: Client, kinds: ServedKinds, of: HorizontalPodAutoscaler): Promise<Target> {
  const reference = of.spec!.scaleTargetRef;
  await kinds.ready;
  const resource = kinds.findKind(reference) as ResourceReference<Scale> | undefined;
  // An autoscaler of one namespace must not scale what belongs to the whole cluster.
  if (!resource?.namespaced) throw new Error(`no matches for kind "${reference.kind}" in "${reference.apiVersion}"`);
  const name = { name: reference.name, namespace: of.metadata.namespace };
  const response = await client.raw(objectPath(resource, name, "scale"), { headers: { accept: "application/json" } });
  return {
    scale: (await response.json()) as Scale,
    // The write has no precondition, because the status of a busy workload changes all the time.
    rescale: (replicas) =>
      client.patch(resource, name, { spec: { replicas } }, { type: "merge", subresource: "scale" }),
  };
}

const byLabel = "namespaceAndLabel";

/** Finds the pods of autoscalers, and notices when two of them have the same pods. */
export class SelectedPods {
  readonly #pods: Informer<Pod>;
  /** `#uids` holds the uids of pods by the key of the autoscaler, and the other way round. */
  readonly #uids = new Map<string, readonly string[]>();
  readonly #keys = new Map<string, Set<string>>();

  constructor(pods: Informer<Pod>) {
    this.#pods = pods;
  }

  /** `rival` is the key of another autoscaler that has selected one of the pods. Throws if `text` is no selector. */
  select(key: string, namespace: string, text: string): { readonly pods: readonly Pod[]; readonly rival?: string } {
    // Clusters without autoscalers do not pay for this index.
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
    const uids = pods.map(({ metadata }) => metadata.uid!);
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
