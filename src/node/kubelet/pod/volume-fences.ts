/**
 * Fences the pods of replicated volumes, for as long as those volumes can fail over
 * (docs/internals/volumes.md#the-order-of-a-failover).
 *
 * A failover relies on the `fenced` mark in the node's LocalVolumeInventory, so the order of the steps is what prevents
 * two writers:
 *
 * ```
 * arm    record on disk ─► start the pods' fences ─► set the mark
 * lift   withdraw the mark ─► check that no failover has begun, and remove the fences ─► delete the record
 * ```
 */
import * as v from "valibot";
import pLimit from "p-limit";
import type { Pod } from "#api/types/core.v1.ts";
import { equalJson, raceTimeout } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../base.ts";
import { PathIdentityRecords } from "../storage/identity/path-records.ts";
import type { VolumeInventory } from "../storage/inventory.ts";
import type { PodFencing } from "./fences.ts";
import { claimNameOf, specOf } from "./pod-spec.ts";

export interface FencedVolume {
  readonly claim: string;
  readonly directory: string;
}

export interface VolumeFencesOptions extends Pick<KubeletDependencies, "world" | "host" | "runtime" | "directory"> {
  readonly inventory: Pick<VolumeInventory, "confirmFences" | "withdrawFences">;
  readonly fences: Pick<PodFencing, "arm" | "lift">;
  readonly pods: () => readonly Pod[];
}

/** A node that cannot reach a server within this time stops with its fences in place. */
const stopMsMax = 4_000;

export class VolumeFences {
  readonly #options: VolumeFencesOptions;
  /** The fenced claims by namespace. They outlive the kubelet, so that a rebooted node waits for the servers. */
  readonly #records: PathIdentityRecords<string[]>;
  readonly #claims = new Map<string, readonly string[]>();
  /** The directories that the inventory marks, by namespace. */
  readonly #confirmed = new Map<string, readonly string[]>();
  readonly #turn = pLimit(1);
  #isStopping = false;

  constructor(options: VolumeFencesOptions) {
    this.#options = options;
    this.#records = new PathIdentityRecords(
      options.host,
      `${options.directory}/volume-fences.json`,
      v.array(v.string()),
    );
  }

  get areInUse(): boolean {
    return this.#claims.size > 0;
  }

  /** Call this before any pod starts. */
  async load(): Promise<void> {
    for (const [namespace, claims] of await this.#records.read()) this.#claims.set(namespace, claims);
  }

  covers(pod: Pod): boolean {
    return usesAny(pod, this.#claims.get(pod.metadata.namespace));
  }

  /** Fences exactly these of the namespace's volumes. Cheap if nothing changes. Repeat the call after a rejection. */
  set(namespace: string, volumes: readonly FencedVolume[]): Promise<void> {
    return this.#turn(async () => {
      const wanted = this.#isStopping ? [] : volumes;
      const dropsClaim = this.#claims.get(namespace)?.some((name) => !wanted.some(({ claim }) => claim === name));
      if (dropsClaim) await this.#lift(namespace);
      if (wanted.length > 0) await this.#arm(namespace, wanted);
    });
  }

  /** Keeps the volumes on this node while its agent is stopped on purpose. Never rejects. */
  async liftAll(): Promise<void> {
    const { clock, log } = this.#options.world;
    this.#isStopping = true;
    const lifts = Promise.all(Array.from(this.#claims.keys(), (namespace) => this.set(namespace, [])));
    const result = lifts.then(
      () => undefined,
      (error: unknown) => error,
    );
    const error = await raceTimeout(clock, stopMsMax, { result, late: "no server responded" });
    if (error !== undefined)
      log.warn("failed to lift the fences of replicated volumes, so their pods will stop", { error });
  }

  async #arm(namespace: string, volumes: readonly FencedVolume[]): Promise<void> {
    const { runtime, fences, inventory } = this.#options;
    const directories = volumes.map(({ directory }) => directory);
    if (equalJson(this.#confirmed.get(namespace), directories)) return;
    if (!runtime.liftFence) throw new Error(`the ${runtime.name} runtime cannot fence pods; use the embedded runtime`);
    const claims = volumes.map(({ claim }) => claim);
    await this.#records.set(namespace, claims);
    this.#claims.set(namespace, claims);
    for (const pod of this.#usersOf(namespace, claims))
      if (!(await fences.arm(pod))) throw new Error(`the pod ${pod.metadata.name} has no fence yet`);

    await inventory.confirmFences(new Set([...this.#directoriesExcept(namespace), ...directories]));
    this.#confirmed.set(namespace, directories);
  }

  async #lift(namespace: string): Promise<void> {
    const { fences, inventory } = this.#options;
    const claims = this.#claims.get(namespace)!;
    this.#confirmed.delete(namespace);
    await inventory.withdrawFences(this.#directoriesExcept(namespace));
    this.#claims.delete(namespace);
    try {
      for (const pod of this.#usersOf(namespace, claims)) await fences.lift(pod);
      await this.#records.set(namespace, undefined);
    } catch (error) {
      // Heartbeats must keep extending the fences that remain.
      this.#claims.set(namespace, claims);
      throw error;
    }
  }

  #directoriesExcept(namespace: string): ReadonlySet<string> {
    return new Set([...this.#confirmed].flatMap(([each, directories]) => (each === namespace ? [] : directories)));
  }

  #usersOf(namespace: string, claims: readonly string[]): readonly Pod[] {
    return this.#options.pods().filter((pod) => pod.metadata.namespace === namespace && usesAny(pod, claims));
  }
}

const usesAny = (pod: Pod, claims: readonly string[] | undefined): boolean =>
  claims !== undefined && (specOf(pod).volumes ?? []).some((volume) => claims.includes(claimNameOf(pod, volume) ?? ""));
