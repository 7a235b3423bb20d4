/** One engine for each profile; pods choose theirs by `spec.schedulerName`. */
import { defaultProfile } from "../configuration/default-profile.ts";
import type { SchedulerProfile, PluginName } from "../configuration/profile.ts";
import type { SchedulingDecision } from "../decision/decision.ts";
import type { Snapshot } from "../plugins/plugin.ts";
import type { ClusterEvent } from "../state/cluster-state.ts";
import type { PodInfo } from "../state/pod-template.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { SchedulingEngine } from "./engine.ts";
import type { ClusterIndex } from "./index/cluster-index.ts";

export class ProfileEngines {
  readonly #byName: ReadonlyMap<string, { readonly engine: SchedulingEngine; readonly snapshot: Snapshot }>;

  constructor(profiles: readonly SchedulerProfile[], context: Omit<Snapshot, "profile">, index: ClusterIndex) {
    this.#byName = new Map(
      profiles.map((profile) => {
        const snapshot = { ...context, profile };
        return [profile.schedulerName, { engine: new SchedulingEngine(snapshot, index), snapshot }];
      }),
    );
  }

  get names(): readonly string[] {
    return [...this.#byName.keys()];
  }

  /** Returns whether one of the profiles is responsible for the pod, and the pod is not being deleted. */
  has(pod: Pod): boolean {
    return this.#byName.has(schedulerNameOf(pod)) && !pod.metadata.deletionTimestamp;
  }

  engineOf(pod: Pod): SchedulingEngine {
    return this.#byName.get(schedulerNameOf(pod))!.engine;
  }

  snapshotOf(pod: Pod): Snapshot {
    return this.#byName.get(schedulerNameOf(pod))!.snapshot;
  }

  decide(info: PodInfo, options: { readonly seed: number }): SchedulingDecision {
    return this.engineOf(info.pod).decide(info, options);
  }

  mayFitAfterEvent(info: PodInfo, { node }: ClusterEvent, refusedBy: ReadonlySet<PluginName>): boolean {
    return !node || this.engineOf(info.pod).mayFitAfterEvent(info, node, refusedBy);
  }

  forgetBudgets(): void {
    for (const { engine } of this.#byName.values()) engine.forgetBudgets();
  }
}

export function schedulerNameOf({ spec }: Pod): string {
  return spec?.schedulerName || defaultProfile.schedulerName;
}
