/**
 * Maintains per-owner pod counts incrementally, so that a ReplicaSet does not scan all its pods whenever one changes.
 * Pods are tallied by label set, because selector and template matching depend on labels.
 */
import { controllerOf, type Draft, selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import type { ReplicaSet } from "#api/types/apps.v1.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { Informer } from "#api/client/index.ts";
import { isPodActive, isPodReady, isPodTerminal } from "../shared/pods.ts";
import { hasLabels, type PodCounts } from "./counts.ts";

interface Tally {
  readonly labels: Pod["metadata"]["labels"];
  pods: number;
  active: number;
  ready: number;
  terminating: number;
}

export class PodCounter {
  readonly #ownerKind: string;
  /** Keyed by the owner's `namespace/uid`, then by serialized labels. */
  readonly #podCounter = new Map<string, Map<string, Tally>>();
  /** Cache of serialized labels. An owner's pods often share one labels object. */
  readonly #names = new WeakMap<object, string>();

  constructor(pods: Informer<Pod>, ownerKind: string) {
    this.#ownerKind = ownerKind;
    pods.subscribe((change) => {
      if (change.type === "updated") this.#count(change.old, -1);
      this.#count(change.object, change.type === "deleted" ? -1 : 1);
    });
  }

  /**
   * Returns undefined if some pods no longer match the selector and must be released. Counts every ready pod as
   * available.
   */
  countsOf({ metadata: { namespace, uid }, spec }: Draft<ReplicaSet>): PodCounts | undefined {
    const selector = selectorFromLabelSelector(spec?.selector);
    const counts = { active: 0, ready: 0, available: 0, fullyLabeled: 0, terminating: 0 };
    for (const { labels, active, ready, terminating } of this.#podCounter.get(`${namespace}/${uid}`)?.values() ?? []) {
      if (!selectorMatches(selector, labels)) return undefined;
      counts.active += active;
      counts.ready += ready;
      counts.available += ready;
      counts.terminating += terminating;
      if (hasLabels(labels, spec?.template?.metadata?.labels)) counts.fullyLabeled += active;
    }
    return counts;
  }

  #count(pod: Pod, by: 1 | -1): void {
    const owner = controllerOf(pod);
    if (owner?.kind !== this.#ownerKind || isPodTerminal(pod)) return;
    const key = `${pod.metadata.namespace}/${owner.uid}`;
    let ofOwner = this.#podCounter.get(key);
    if (!ofOwner) this.#podCounter.set(key, (ofOwner = new Map()));
    const { labels = none } = pod.metadata;
    const name = this.#nameOf(labels);
    let tally = ofOwner.get(name);
    if (!tally) ofOwner.set(name, (tally = { labels, pods: 0, active: 0, ready: 0, terminating: 0 }));
    tally.pods += by;
    if (pod.metadata.deletionTimestamp) tally.terminating += by;
    if (isPodActive(pod)) {
      tally.active += by;
      if (isPodReady(pod)) tally.ready += by;
    }
    if (tally.pods > 0) return;
    ofOwner.delete(name);
    if (ofOwner.size === 0) this.#podCounter.delete(key);
  }

  #nameOf(labels: object): string {
    let name = this.#names.get(labels);
    if (name === undefined) this.#names.set(labels, (name = JSON.stringify(labels)));
    return name;
  }
}

const none = {};
