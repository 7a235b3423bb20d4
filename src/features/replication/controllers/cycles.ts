/**
 * Runs the cycles of one VolumeReplication: ask the standby what it has, take snapshots on the primary, and have the
 * standby fetch them. The leader thereby knows the age of each copy from its own clock, without a write to the store.
 */
import { formatTime, kubeletEndpointOf, kubeletPortDefault } from "#api/index.ts";
import { callKubelet } from "#api/kubelet/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { ControllerContext } from "#control/controllers/public.ts";
import { equalJson, errorMessage, shortLine, sleep } from "#lib/base/index.ts";
import { generationOf, primaryRoutes, type StandbyCopy, standbyRoutes, type StandbyState } from "../api/index.ts";
import { captureSetsOf, type ReplicationGroup } from "./group.ts";

const pollMs = 200;
const errorLengthMax = 400;

/** The text comes from a node, and ends up in alerts. */
export const describeFailure = (error: unknown): string => shortLine(errorMessage(error), errorLengthMax);

const snapshotsOf = (copy: StandbyCopy | undefined) =>
  copy?.snapshots.map(({ directory, generation }) => ({ directory, generation }));

export class Cycles {
  readonly standby: string;
  readonly #context: Pick<ControllerContext, "world" | "client">;
  readonly #name: string;
  #running: AbortController | undefined;
  #startedMs = Number.NEGATIVE_INFINITY;
  #copy: { readonly copy: StandbyCopy | undefined; readonly seenMs: number } | undefined;
  /** Why the last cycle failed. */
  failure: { readonly message: string; readonly isOfStandby: boolean; readonly isOfPrimary: boolean } | undefined;

  constructor(context: Pick<ControllerContext, "world" | "client">, name: string, standby: string) {
    this.#context = context;
    this.#name = name;
    this.standby = standby;
  }

  /** False until the standby has responded or a cycle has failed. */
  get isKnown(): boolean {
    return this.#copy !== undefined || this.failure !== undefined;
  }

  /** What the standby last had, with its age as of now. */
  get copy(): StandbyCopy | undefined {
    const { copy, seenMs = 0 } = this.#copy ?? {};
    return copy?.ageMs === undefined ? copy : { ...copy, ageMs: copy.ageMs + this.#nowMs() - seenMs };
  }

  /** Starts a cycle if one is due, and calls `onEnd` after it. Returns the time until the next is due. */
  runIfDue(primary: Node, group: ReplicationGroup, intervalMs: number, onEnd: () => void): number {
    const dueInMs = this.#startedMs + intervalMs - this.#nowMs();
    if (this.#running || dueInMs > 0) return this.#running ? intervalMs : dueInMs;
    const running = (this.#running = new AbortController());
    this.#startedMs = this.#nowMs();
    void this.#run(primary, group, running.signal).then(() => {
      this.#running = undefined;
      onEnd();
    });
    return intervalMs;
  }

  async probe(options: { readonly signal?: AbortSignal; readonly stopsTransfer?: boolean }): Promise<StandbyState> {
    const { signal, stopsTransfer } = options;
    const askedMs = this.#nowMs();
    const caller = { ...this.#context, ...(signal && { signal }) };
    const route = stopsTransfer ? standbyRoutes.stopTransfer : standbyRoutes.state;
    const state = await callKubelet(caller, this.standby, route, { name: this.#name });
    // A standby that has restarted no longer knows the age of its copy, but this leader may.
    const isKnown =
      state.copy?.ageMs === undefined && this.#copy && equalJson(state.copy?.snapshots, snapshotsOf(this.#copy.copy));
    if (!isKnown) this.#copy = { copy: state.copy, seenMs: askedMs };
    return state;
  }

  cancel(): void {
    this.#running?.abort();
  }

  /** Never rejects. */
  async #run(primary: Node, group: ReplicationGroup, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#context.world;
    const caller = { ...this.#context, signal };
    const name = this.#name;
    let nodeName = this.standby;
    let isOfStandby = true;
    try {
      const { isReceiving, hasPoolFailed, copy } = await this.probe({ signal });
      // Any other failed transfer may be the primary's fault, and another standby would fare no better.
      isOfStandby = hasPoolFailed;
      // The previous leader has started a transfer, which may have run for hours.
      if (isReceiving) return;

      nodeName = primary.metadata.name;
      const endpoint = kubeletEndpointOf(primary, { defaultPort: kubeletPortDefault });
      if (endpoint === undefined) throw new Error("the node has no address");
      const capturedMs = this.#nowMs();
      const copyTime = formatTime(clock.now());
      // The primary keeps each parent, so the standby must not choose how many there are.
      const parents = group.members.flatMap(
        ({ directory }) => copy?.snapshots.find((each) => each.directory === directory) ?? [],
      );
      const capture = { name, standby: this.standby, sets: captureSetsOf(group), parents };
      const snapshots = await callKubelet(caller, nodeName, primaryRoutes.capture, capture);
      const volumes = group.members.map(({ volume, directory, capacityBytes }) => {
        const generation = generationOf(snapshots, directory);
        if (generation === undefined) throw new Error(`the node has no snapshot of ${directory}`);
        const { namespace, name: claim } = volume.spec.claimRef!;
        return { directory, generation, claim: `${namespace}/${claim}`, capacityBytes };
      });

      nodeName = this.standby;
      const sync = { name, id: random.uuid(), primary: endpoint, volumes, copyTime };
      const poll = () =>
        callKubelet(caller, nodeName, standbyRoutes.sync, { ...sync, ageMs: this.#nowMs() - capturedMs });
      // The standby normally holds each poll, but a compromised one need not.
      while (!(await poll())) await sleep(clock, pollMs);
      this.#copy = { copy: { snapshots: volumes, copyTime, ageMs: 0 }, seenMs: capturedMs };
      this.failure = undefined;
    } catch (error) {
      if (signal.aborted) return;
      this.failure = {
        message: `${nodeName}: ${describeFailure(error)}`,
        isOfStandby,
        isOfPrimary: nodeName !== this.standby,
      };
    }
  }

  #nowMs(): number {
    return this.#context.world.clock.monotonicMs();
  }
}
