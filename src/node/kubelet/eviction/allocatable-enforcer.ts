/**
 * Keeps pods out of the reserved resources, by limiting the cgroup that contains all pods.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/cm
 */
import { type ComponentProblem, FailureTracker } from "#api/problems/index.ts";
import { type Cancel, repeat } from "#lib/base/index.ts";
import type { KubepodsLimits, NodeStats } from "#node/runtime/index.ts";
import type { KubeletDependencies } from "../base.ts";

/** cgroup v1 rejects a limit below the current usage, and systemd resets the limits of a slice when it reloads. */
const periodMs = 10_000;

export class AllocatableEnforcer {
  readonly #base: KubeletDependencies;
  readonly #limits: KubepodsLimits;
  readonly #failure: FailureTracker;
  readonly #cancel: Cancel;
  /** Shows that the limits are this node's, because all nodes on a host share the cgroup. */
  readonly #marker: string;
  #isMarkerCurrent = false;

  constructor(base: KubeletDependencies, limits: KubepodsLimits) {
    const { clock } = base.world;
    this.#base = base;
    this.#limits = limits;
    this.#marker = `${base.directory}/allocatable-enforced`;
    const verb = this.#hasLimits ? "enforce" : "lift the limits of an earlier";
    this.#failure = new FailureTracker(clock, `${verb} --system-reserved and --kube-reserved`);
    this.#cancel = repeat(clock, periodMs, () => this.apply());
  }

  get problem(): ComponentProblem | undefined {
    return this.#failure.problem;
  }

  /**
   * Sets the limits, or lifts those of an earlier run. Call this at startup and after a sandbox is created, because the
   * cgroup exists only while it has pods. Never rejects, so that a node can start on a full disk.
   */
  async apply(): Promise<void> {
    await this.#failure
      .track(this.#hasLimits ? this.#enforce() : this.#lift())
      .catch((error: unknown) => this.#base.world.log.warn("failed to update the limits for all pods", { error }));
  }

  async #enforce(): Promise<void> {
    const { host, runtime } = this.#base;
    try {
      if (!this.#isMarkerCurrent) await host.writeFileInPlace(this.#marker, "", 0o600);
      this.#isMarkerCurrent = true;
    } finally {
      await runtime.allPodsCgroup?.setLimits(this.#limits);
    }
  }

  async #lift(): Promise<void> {
    const { host, runtime } = this.#base;
    if (!this.#isMarkerCurrent && (await host.readFile(this.#marker))) {
      await runtime.allPodsCgroup?.setLimits({});
      await host.removeTree(this.#marker);
    }
    this.#isMarkerCurrent = true;
    this.#cancel();
  }

  /** Returns the runtime's node stats, with `allocatableMemory.available` if memory is reserved. */
  async nodeStats(): Promise<NodeStats> {
    const { runtime, directory } = this.#base;
    const stats = await runtime.nodeStats(directory);
    const capacity = this.#limits.memoryBytes;
    if (capacity === undefined) return stats;
    const available = Math.max(0, capacity - (runtime.allPodsCgroup?.usedMemoryBytes() ?? 0));
    return { ...stats, supplies: { ...stats.supplies, "allocatableMemory.available": { available, capacity } } };
  }

  stop(): void {
    this.#cancel();
  }

  get #hasLimits(): boolean {
    return Object.values(this.#limits).some((limit) => limit !== undefined);
  }
}
