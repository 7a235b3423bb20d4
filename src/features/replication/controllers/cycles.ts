/**
 * Runs the cycles of one VolumeReplication: ask the standby what it has, take snapshots on the primary, and have the
 * standby fetch them. The leader thereby knows the age of each copy from its own clock, without a write to the store.
 */
import { firstUidOf, formatTime, kubeletEndpointOf, kubeletPortDefault } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import {
  type Captured,
  type Lineage,
  primaryRoutes,
  standbyRoutes,
  type StandbyState,
  type VolumeCopy,
  volumeCopyOf,
  volumeSetsFeature,
} from "../api/index.ts";
import { type SetCopy, setCopyOf } from "./conditions.ts";
import { describeFailure, type NodeContext } from "./context.ts";
import { directoriesOf, type ReplicationGroup, unionOf } from "../api/group.ts";
import { isCopySetAside, keepRewoundCopy } from "./newer-copies.ts";

export interface CyclePlan {
  readonly primary: Node;
  readonly sets: readonly ReplicationGroup[];
  /** The sets that get no new copy. They keep the one that they have. */
  readonly skipped: readonly ReplicationGroup[];
  /** Fails the volumes that a container may still write to. */
  readonly isFinal?: boolean;
}

/** Pods on a primary that has just started wait for a cycle. */
const primaryRetryMs = 2_000;
/** Slow cycles must not keep the disks busy all the time. */
const leadShareMax = 0.25;

export const copiesSetsSeparately = (node: Node | undefined): boolean =>
  node?.status?.declaredFeatures?.includes(volumeSetsFeature) ?? false;

export class Cycles {
  readonly standby: string;
  readonly #context: NodeContext;
  readonly #name: string;
  #running: AbortController | undefined;
  #startedMs = Number.NEGATIVE_INFINITY;
  #durationMs = 0;
  #copies = new Map<string, { readonly copy: VolumeCopy; readonly seenMs: number }>();
  /** The primary's last response, by directory. */
  #captured = new Map<string, Captured>();
  /** Why the primary could not take snapshots, by directory. */
  #captureErrors = new Map<string, string>();
  /** The standby's last response. */
  state: StandbyState | undefined;
  /** Why the last cycle failed as a whole. */
  failure: { readonly message: string; readonly isOfStandby: boolean; readonly isOfPrimary: boolean } | undefined;
  /** Why the primary's pool cannot be written. */
  poolFault: string | undefined;

  constructor(context: NodeContext, name: string, standby: string) {
    this.#context = context;
    this.#name = name;
    this.standby = standby;
  }

  /** False until the standby has responded or a cycle has failed. */
  get isKnown(): boolean {
    return this.state !== undefined || this.failure !== undefined;
  }

  /** What the standby last had, with its age as of now. */
  volumeCopyOf(directory: string): VolumeCopy | undefined {
    const { copy, seenMs = 0 } = this.#copies.get(directory) ?? {};
    return copy?.ageMs === undefined ? copy : { ...copy, ageMs: copy.ageMs + this.#nowMs() - seenMs };
  }

  copyOf(set: ReplicationGroup): SetCopy | undefined {
    return setCopyOf(directoriesOf(set).map((directory) => this.volumeCopyOf(directory)));
  }

  /** Reports whether the standby has the directory's snapshot of the last cycle, intact. */
  hasLatest(directory: string): boolean {
    const copy = this.volumeCopyOf(directory);
    return copy !== undefined && !copy.isDamaged && copy.generation === this.#captured.get(directory)?.generation;
  }

  /** Returns why the set's last cycle failed, and names the claim that was the cause. */
  failureOf({ members }: ReplicationGroup): string | undefined {
    if (this.failure) return this.failure.message;
    for (const { volume, directory } of members) {
      const received = this.state?.failures?.find((each) => each.directory === directory);
      const error =
        this.#captureErrors.get(directory) ?? (received && `${this.standby}: ${describeFailure(received.message)}`);
      if (error !== undefined) return `cannot copy ${volume.spec.claimRef!.name}: ${error}`;
    }
    return undefined;
  }

  /** Reports whether the primary could not take the set's snapshots. */
  lacksSource(set: ReplicationGroup): boolean {
    return this.failure?.isOfPrimary === true || directoriesOf(set).some((each) => this.#captureErrors.has(each));
  }

  /** Starts a cycle if one is due, and calls `onEnd` after it. Returns the time until the next is due. */
  runIfDue(plan: CyclePlan, intervalMs: number, onEnd: () => void): number {
    // A copy ages until the next one has arrived, so a cycle starts early by as long as the last one took.
    const leadMs = Math.min(this.#durationMs, leadShareMax * intervalMs);
    const periodMs = Math.min(intervalMs - leadMs, this.failure?.isOfPrimary ? primaryRetryMs : Infinity);
    const dueInMs = this.#startedMs + periodMs - this.#nowMs();
    if (this.#running || dueInMs > 0) return this.#running ? periodMs : dueInMs;
    void this.run(plan).then(onEnd);
    return periodMs;
  }

  /** Never rejects. A long transfer continues afterwards, and later cycles leave its set out. */
  async run(plan: CyclePlan): Promise<void> {
    const { signal } = (this.#running = new AbortController());
    this.#startedMs = this.#nowMs();
    const step = { nodeName: this.standby, isOfStandby: true };
    try {
      await this.#run(plan, step, signal);
    } catch (error) {
      const { nodeName, isOfStandby } = step;
      const message = `${nodeName}: ${describeFailure(error)}`;
      if (!signal.aborted) this.failure = { message, isOfStandby, isOfPrimary: nodeName !== this.standby };
    }
    this.#durationMs = this.#nowMs() - this.#startedMs;
    this.#running = undefined;
  }

  async probe(options: { readonly signal?: AbortSignal; readonly stopsTransfer?: boolean }): Promise<StandbyState> {
    const { signal, stopsTransfer } = options;
    const seenMs = this.#nowMs();
    const caller = { ...this.#context, ...(signal && { signal }) };
    const route = stopsTransfer ? standbyRoutes.stopTransfer : standbyRoutes.state;
    const state = (this.state = await callKubelet(caller, this.standby, route, { name: this.#name }));
    const known = this.#copies;
    this.#copies = new Map();
    for (const snapshot of state.copy?.snapshots ?? []) {
      const copy = volumeCopyOf({ ...state.copy!, snapshots: [snapshot] }, snapshot.directory)!;
      const old = known.get(copy.directory);
      // A standby that has restarted no longer knows the age of its copy, but this leader may.
      const isKnown = copy.ageMs === undefined && old?.copy.generation === copy.generation;
      const entry = isKnown ? { ...old, copy: { ...old.copy, isDamaged: copy.isDamaged } } : { copy, seenMs };
      this.#copies.getOrInsert(copy.directory, entry);
    }
    return state;
  }

  /** Returns the primary's lineage, unless its pool cannot be read. */
  async probePrimary({ metadata }: Node, signal?: AbortSignal): Promise<Lineage | undefined> {
    const caller = { ...this.#context, ...(signal && { signal }) };
    const { lineage, poolFault } = await callKubelet(caller, metadata.name, primaryRoutes.state, { name: this.#name });
    this.poolFault = poolFault;
    return lineage;
  }

  cancel(): void {
    this.#running?.abort();
  }

  async #run(plan: CyclePlan, step: { nodeName: string; isOfStandby: boolean }, signal: AbortSignal): Promise<void> {
    const { world, nodes } = this.#context;
    const caller = { ...this.#context, signal };
    const { standby } = this;
    const name = this.#name;
    const primaryName = plan.primary.metadata.name;
    const isPerSet = [plan.primary, nodes.get(standby)].every(copiesSetsSeparately);
    const { isReceiving, receiving = [], hasPoolFailed, poolFault } = await this.probe({ signal });
    if (poolFault !== undefined) throw new Error(poolFault);
    // Any other failed transfer may be the primary's fault, and another standby would fare no better.
    step.isOfStandby = hasPoolFailed;
    if (!isPerSet && plan.skipped.length > 0) {
      const claim = plan.skipped[0]!.members[0]!.volume.spec.claimRef!.name;
      throw new Error(
        `${claim} cannot be copied, which stops the others until this node and ${primaryName} are upgraded`,
      );
    }
    if (!isPerSet && isReceiving) return;

    step.nodeName = primaryName;
    const endpoint = kubeletEndpointOf(plan.primary, { defaultPort: kubeletPortDefault });
    if (endpoint === undefined) throw new Error("the node has no address");
    const lineage = isPerSet ? await this.probePrimary(plan.primary, signal) : undefined;
    const isBusy = (set: ReplicationGroup) => directoriesOf(set).some((each) => receiving.includes(each));
    const due = plan.sets.filter((set) => !plan.skipped.includes(set) && !isBusy(set));
    const directoriesExcept = (sets: readonly ReplicationGroup[]) =>
      plan.sets.filter((set) => !sets.includes(set)).flatMap(directoriesOf);
    const { members } = unionOf(plan.sets);
    const parents = members.flatMap(({ volume, directory }) => {
      const copy = this.volumeCopyOf(directory);
      if (copy === undefined || isCopySetAside(volume, standby, copy)) return [];
      return { directory, generation: copy.generation, ...(copy.isDamaged && { isDamaged: true }) };
    });
    const capturedMs = this.#nowMs();
    const copyTime = formatTime(world.clock.now());
    const { isFinal } = plan;
    const capture = { name, standby, sets: due.map(directoriesOf), parents, skipped: directoriesExcept(due), isFinal };
    const results = new Map<string, Captured>(
      (await callKubelet(caller, primaryName, primaryRoutes.capture, capture)).map((each) => [each.directory, each]),
    );
    this.#captured = results;
    const failed = due.flatMap(directoriesOf).filter((directory) => !results.get(directory)?.generation);
    const errorOf = (directory: string) => describeFailure(results.get(directory)?.error ?? "it has no snapshot");
    this.#captureErrors = new Map(failed.map((directory) => [directory, `${primaryName}: ${errorOf(directory)}`]));

    step.nodeName = standby;
    for (const member of members) {
      const copy = this.volumeCopyOf(member.directory);
      if (copy && results.get(member.directory)?.isRewound)
        await keepRewoundCopy(caller, { name, standby, at: `${primaryName}/${member.directory}` }, member.volume, copy);
    }
    const captured = due.filter((set) => !directoriesOf(set).some((each) => failed.includes(each)));
    if (isPerSet || failed.length === 0) {
      const volumes = captured.flatMap((set, index) =>
        set.members.map(({ volume, directory, capacityBytes }) => ({
          directory,
          generation: results.get(directory)!.generation!,
          claim: `${volume.spec.claimRef!.namespace}/${volume.spec.claimRef!.name}`,
          volumeUid: firstUidOf(volume),
          capacityBytes,
          ...(isPerSet && { set: index }),
        })),
      );
      const sync = { name, id: world.random.uuid(), primary: endpoint, volumes, skipped: directoriesExcept(captured) };
      await callKubelet(caller, standby, standbyRoutes.sync, {
        ...sync,
        lineage: lineage && [...lineage],
        copyTime,
        ageMs: this.#nowMs() - capturedMs,
      });
      await this.probe({ signal });
    }
    this.failure = undefined;
  }

  #nowMs(): number {
    return this.#context.world.clock.monotonicMs();
  }
}
