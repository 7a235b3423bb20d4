/**
 * Keeps pods out of the reserved resources, by limiting the cgroup that contains all pods.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/cm
 */
import { type ComponentProblem, LastingFailure } from "#api/problems/index.ts";
import { type Cancel, repeat } from "#lib/base/index.ts";
import type { AllPodsLimits, NodeStats } from "#node/runtime/index.ts";
import type { KubeletBase } from "../base.ts";

/** cgroup v1 rejects a limit below the current usage, and systemd resets the limits of a slice when it reloads. */
const periodMs = 10_000;

export class AllocatableEnforcer {
  readonly #base: KubeletBase;
  readonly #limits: AllPodsLimits;
  readonly #failure: LastingFailure;
  readonly #cancel: Cancel | undefined;

  constructor(base: KubeletBase, limits: AllPodsLimits) {
    const { clock } = base.world;
    this.#base = base;
    this.#limits = limits;
    this.#failure = new LastingFailure(clock, "enforce --system-reserved and --kube-reserved");
    if (this.#hasLimits) this.#cancel = repeat(clock, periodMs, () => this.apply());
  }

  get problem(): ComponentProblem | undefined {
    return this.#failure.problem;
  }

  /**
   * Sets the limits, or lifts those of an earlier run. A marker file shows whether the limits are this node's, because all
   * nodes on a host share the cgroup. Never rejects, so that a node can start on a full disk.
   */
  async start(): Promise<void> {
    const { world, host, runtime, directory } = this.#base;
    const marker = `${directory}/allocatable-enforced`;
    try {
      if (this.#hasLimits) await host.writeFileInPlace(marker, "", 0o600);
      else if (await host.readFile(marker)) {
        await runtime.allPodsCgroup?.setLimits({});
        await host.removeTree(marker);
      }
    } catch (error) {
      world.log.warn("failed to record or lift the limits for all pods", { error });
    }
    await this.apply();
  }

  /** Call this after a sandbox is created, because the cgroup exists only while it has pods. Never rejects. */
  async apply(): Promise<void> {
    const { world, runtime } = this.#base;
    const cgroup = this.#hasLimits && runtime.allPodsCgroup;
    if (!cgroup) return;
    await this.#failure
      .track(cgroup.setLimits(this.#limits))
      .catch((error: unknown) => world.log.warn("failed to set the limits for all pods", { error }));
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
    this.#cancel?.();
  }

  get #hasLimits(): boolean {
    return Object.values(this.#limits).some((limit) => limit !== undefined);
  }
}
