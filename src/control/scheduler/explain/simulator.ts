/** Simulates placements on a copy of the cluster using the scheduler engine, for the node autoscaler. Pure. */
import type { Node, Pod } from "#api/types/core.v1.ts";
import { defaultProfile } from "../configuration/default-profile.ts";
import type { SchedulerProfile } from "../configuration/profile.ts";
import { SchedulingEngine } from "../engine/engine.ts";
import { ClusterIndex } from "../engine/index/cluster-index.ts";
import { schedulerPlugins } from "../plugins/index.ts";
import { activePlugins, type Listers, type Snapshot } from "../plugins/plugin.ts";
import { ClusterState } from "../state/cluster-state.ts";
import type { PodInfo } from "../state/pod-template.ts";

export interface SchedulingSimulatorOptions {
  readonly listers: Listers;
  readonly nodes: Iterable<Node>;
  /** Scheduled pods consume their node's resources. */
  readonly pods: Iterable<Pod>;
  /** Defaults to the default profile. */
  readonly profiles?: readonly SchedulerProfile[] | undefined;
}

/** Placements never preempt. Pods of other schedulers fit nowhere. */
export class SchedulingSimulator {
  readonly #cluster = new ClusterState();
  readonly #engines: ReadonlyMap<string, { readonly engine: SchedulingEngine; readonly snapshot: Snapshot }>;
  readonly #infos = new WeakMap<Pod, PodInfo>();

  constructor({ listers, nodes, pods, profiles = [defaultProfile] }: SchedulingSimulatorOptions) {
    const index = new ClusterIndex();
    this.#cluster.observe(index);
    for (const node of nodes) this.#cluster.putNode(node);
    for (const pod of pods) if (pod.spec?.nodeName) this.#cluster.putPod(pod);
    this.#engines = new Map(
      profiles.map((each) => {
        const profile = { ...each, filters: each.filters.difference(new Set(["DefaultPreemption"])) };
        const snapshot = { ...listers, cluster: this.#cluster, plugins: schedulerPlugins, profile };
        return [profile.schedulerName, { engine: new SchedulingEngine(snapshot, index), snapshot }];
      }),
    );
  }

  putNode(node: Node): void {
    this.#cluster.putNode(node);
  }

  /** Deletes the node with its pods. */
  deleteNode(name: string): void {
    for (const pod of this.podsOn(name)) this.remove(pod);
    this.#cluster.deleteNode(name);
  }

  podsOn(name: string): readonly Pod[] {
    return this.#cluster.node(name)?.pods.map(({ pod }) => pod) ?? [];
  }

  /** Places an unscheduled pod where the scheduler would. Returns the node, or undefined if the pod fits nowhere. */
  place(pod: Pod): string | undefined {
    const info = this.#infoOf(pod);
    const decision = this.#engineOf(pod)?.engine.decide(info, { seed: 0 });
    if (decision?.type !== "bind") return undefined;
    this.#cluster.assume(info, decision.nodeName);
    return decision.nodeName;
  }

  /** Places the pod on this node if it fits. Much faster than `place` while nodes are being added and removed. */
  placeOn(pod: Pod, name: string): boolean {
    const info = this.#infoOf(pod);
    const node = this.#cluster.node(name);
    const found = this.#engineOf(pod);
    if (node === undefined || found === undefined || !found.engine.fits(info, node)) return false;
    const { snapshot } = found;
    if (activePlugins(snapshot).some(({ gate, refuseAll }) => gate?.(info) ?? refuseAll?.(info, snapshot)))
      return false;
    this.#cluster.assume(info, name);
    return true;
  }

  /** Places the pod on the node without checking that it fits. */
  put(pod: Pod, name: string): void {
    this.#cluster.assume(this.#infoOf(pod), name);
  }

  remove(pod: Pod): void {
    this.#cluster.deletePod(pod.metadata.uid);
  }

  /** Returns an equivalence class. Pods in the same class fit on the same nodes. */
  classOf(pod: Pod): object {
    const info = this.#infoOf(pod);
    return info.hasOwnNeeds ? info : info.template;
  }

  #infoOf(pod: Pod): PodInfo {
    if (!this.#infos.has(pod)) {
      const { nodeName: _, ...spec } = pod.spec;
      this.#infos.set(pod, this.#cluster.podInfo({ ...pod, spec }));
    }
    return this.#infos.get(pod)!;
  }

  #engineOf({ spec }: Pod) {
    return this.#engines.get(spec?.schedulerName ?? defaultProfile.schedulerName);
  }
}
