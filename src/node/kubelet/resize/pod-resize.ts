/**
 * In-place resize for one pod: allocates the resources in its spec, and applies them.
 *
 * Sandboxes and containers record their initial size in an annotation. Only a resized pod also gets a file with the
 * later changes. A restarted kubelet reads both.
 *
 * @see k8s.io/kubernetes/pkg/kubelet/allocation
 */
import * as v from "valibot";
import { semanticallyEqual } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { errorMessage, type World } from "#lib/base/index.ts";
import { dictionary, opaqueObject, tryDecodeJson } from "#lib/base/schema/index.ts";
import { type CgroupResources, type Runtime, RuntimeError } from "#node/runtime/index.ts";
import type { KubeletEvents } from "../events.ts";
import type { KubeletHost } from "../host.ts";
import { findContainer, qosClassOf } from "../pod/pod-spec.ts";
import type { RuntimePod } from "../pod/runtime-cache.ts";
import { lowersMemoryLimit, memoryShrinkBlocker, planResize, type ResizeStep } from "./plan.ts";
import {
  type ContainerAllocation,
  containerAllocationOf,
  initialAllocationOf,
  podCgroupOf,
  type PodAllocation,
  podAllocationOf,
  withPodAllocation,
} from "./sizes.ts";

export interface PodResizeOptions {
  readonly world: World;
  readonly runtime: Runtime;
  readonly host: KubeletHost;
  readonly events: KubeletEvents;
  readonly podDirectory: (podUid: string) => string;
}

/** Why the node cannot resize a pod. `Deferred` lasts until other pods free resources. */
export interface ResizeRejection {
  readonly reason: "Deferred" | "Infeasible";
  readonly message: string;
}

export interface PodResizeState {
  /** When `actuate` next has work to do, or undefined if it has none. */
  readonly dueAtMs?: number | undefined;
  /** IDs of the containers that must restart to be resized. */
  readonly restarts: ReadonlySet<string>;
  /** The applied sizes of running containers, by ID. */
  readonly inForce: ReadonlyMap<string, ContainerAllocation>;
  readonly pending?: (ResizeRejection & { readonly generation: number | undefined }) | undefined;
  readonly inProgress?: { readonly error: string | undefined; readonly generation: number | undefined } | undefined;
}

export const notResized: PodResizeState = { restarts: new Set(), inForce: new Map() };

const allocationCheckpointSchema = v.object({
  allocated: opaqueObject<PodAllocation>(),
  /** The applied resources by ID, where they differ from the annotation. */
  sandboxes: dictionary(opaqueObject<CgroupResources>()),
  containers: dictionary(opaqueObject<ContainerAllocation>()),
});
export type AllocationCheckpoint = Readonly<v.InferOutput<typeof allocationCheckpointSchema>>;

const retryMs = 5_000;

const fileOf = ({ podDirectory }: PodResizeOptions, pod: Pod) => `${podDirectory(pod.metadata.uid)}/sizes.json`;

/** Returns what a previous kubelet allocated, or undefined if that is unknown and the spec applies. */
export async function readAllocationCheckpoint(
  options: PodResizeOptions,
  pod: Pod,
  { sandboxes }: RuntimePod,
): Promise<AllocationCheckpoint | undefined> {
  if (qosClassOf(pod) === "BestEffort") return undefined;
  const bytes = await options.host.readFile(fileOf(options, pod));
  const allocated = initialAllocationOf<PodAllocation>(sandboxes[0]);
  // A power cut may have left the file incomplete.
  const saved = tryDecodeJson(allocationCheckpointSchema, bytes) as AllocationCheckpoint | undefined;
  return saved ?? (allocated && { allocated, sandboxes: {}, containers: {} });
}

export class PodResize {
  readonly #options: PodResizeOptions;
  #sizes: AllocationCheckpoint;
  #isSaved = true;
  /**
   * The newest generation known to match the allocated sizes. Remembering it avoids comparisons, since most pod updates
   * do not change the spec.
   */
  #allocatedGeneration: number | undefined;
  /** False until the sizes may have changed. Most pods are never resized, and skip all comparisons. */
  #mayDiffer: boolean;
  #pending: PodResizeState["pending"];
  /** The generation whose sizes are allocated but not yet applied. */
  #started: { readonly generation: number | undefined } | undefined;
  #failure: { readonly message: string; readonly retryAtMs: number } | undefined;

  constructor(options: PodResizeOptions, pod: Pod, saved: AllocationCheckpoint | undefined) {
    this.#options = options;
    this.#sizes = saved ?? { allocated: podAllocationOf(pod), sandboxes: {}, containers: {} };
    this.#mayDiffer = (pod.metadata.generation ?? 1) > 1;
  }

  get isDeferred(): boolean {
    return this.#pending?.reason === "Deferred";
  }

  /** Returns the pod with the allocated sizes. */
  allocatedPod(wanted: Pod): Pod {
    return this.#isAllocated(wanted) ? wanted : withPodAllocation(wanted, this.#sizes.allocated);
  }

  /**
   * Allocates the resources in the spec, unless `refusalOf` returns a reason not to. Returns whether anything changed.
   */
  allocate(wanted: Pod, refusalOf: (pod: Pod) => ResizeRejection | undefined): boolean {
    const before = this.#pending;
    this.#pending = undefined;
    if (this.#isAllocated(wanted)) return before !== undefined;
    const { generation } = wanted.metadata;
    const refusal = refusalOf(wanted);
    if (refusal) {
      const isKnown = before?.reason === refusal.reason && before.generation === generation;
      this.#pending = isKnown ? before : { ...refusal, generation };
      if (!isKnown) this.#event(wanted, `Resize${refusal.reason}`, refusal.message);
      return !isKnown;
    }
    this.#sizes = { ...this.#sizes, allocated: podAllocationOf(wanted) };
    this.#isSaved = false;
    this.#mayDiffer = true;
    this.#failure = undefined;
    this.#started = { generation };
    this.#event(wanted, "ResizeStarted");
    return true;
  }

  /** `pod` has the allocated sizes. Records a ResizeCompleted Event once those sizes are applied. */
  observe(pod: Pod, found: RuntimePod): PodResizeState {
    if (!this.#mayDiffer) return this.#pending ? { ...notResized, pending: this.#pending } : notResized;
    const { steps, restarts, running } = this.#plan(pod, found);
    const isDue = steps.length > 0 || !this.#isSaved;
    if (!isDue) this.#failure = undefined;
    if (isDue || restarts.size > 0) this.#started ??= { generation: pod.metadata.generation };
    else if (this.#started) {
      this.#started = undefined;
      this.#event(pod, "ResizeCompleted");
    }
    return {
      dueAtMs: isDue ? (this.#failure?.retryAtMs ?? 0) : undefined,
      restarts,
      inForce: new Map(running.map(({ id, inForce }) => [id, inForce])),
      pending: this.#pending,
      inProgress: this.#started && { ...this.#started, error: this.#failure?.message },
    };
  }

  /** Updates the cgroups. Never rejects: a failure is recorded as an Event and retried later. */
  async actuate(pod: Pod, found: RuntimePod): Promise<void> {
    try {
      await this.#save(pod, found);
      for (const step of this.#plan(pod, found).steps) {
        await this.#perform(step, found.sandboxes[0]!.id);
        await this.#save(pod, found);
      }
      this.#failure = undefined;
    } catch (error) {
      const message = errorMessage(error);
      if (!this.#failure) this.#event(pod, "ResizeError", message);
      // Keep the first message. A new usage figure on every attempt would cause an API write each time.
      this.#failure = { message, ...this.#failure, retryAtMs: this.#options.world.clock.now() + retryMs };
    }
  }

  async #perform(step: ResizeStep, sandboxId: string): Promise<void> {
    const { runtime } = this.#options;
    if (lowersMemoryLimit(step)) {
      const usage = (await runtime.usage()).find((each) => each.sandboxId === sandboxId);
      const blocker = memoryShrinkBlocker(step, usage);
      if (blocker !== undefined) throw new Error(blocker);
    }
    if (step.type === "sandbox") {
      await runtime.updateSandboxResources(sandboxId, step.to);
      this.#sizes.sandboxes[sandboxId] = step.to;
      return;
    }
    try {
      await runtime.updateContainerResources(step.id, step.to);
      this.#sizes.containers[step.id] = step.size;
    } catch (error) {
      // The next instance is created with the new size.
      if (!(error instanceof RuntimeError && error.type === "NotRunning")) throw error;
    }
  }

  #plan(pod: Pod, { sandboxes: [sandbox], containers }: RuntimePod) {
    if (sandbox?.state !== "ready") return { steps: [], restarts: notResized.restarts, running: [] };
    const running = containers.flatMap((instance) => {
      const { id, name, state, sandboxId } = instance;
      const container = findContainer(pod, name)?.container;
      if (!container || state !== "running" || sandboxId !== sandbox.id) return [];
      const inForce =
        this.#sizes.containers[id] ?? initialAllocationOf(instance) ?? containerAllocationOf(pod, container);
      return [{ id, container, inForce }];
    });
    const first = initialAllocationOf<PodAllocation>(sandbox);
    const ofSandbox = this.#sizes.sandboxes[sandbox.id] ?? podCgroupOf(first ? withPodAllocation(pod, first) : pod);
    return { ...planResize(pod, ofSandbox, running), running };
  }

  async #save(pod: Pod, { sandboxes, containers }: RuntimePod): Promise<void> {
    const ids = new Set([...sandboxes, ...containers].map(({ id }) => id));
    const sizes = this.#sizes;
    for (const byId of [sizes.sandboxes, sizes.containers]) {
      for (const id of Object.keys(byId)) if (!ids.has(id)) delete byId[id];
    }
    await this.#options.host.writeFile(fileOf(this.#options, pod), JSON.stringify(sizes), 0o600);
    // Other sizes may have been allocated meanwhile.
    this.#isSaved = sizes === this.#sizes;
  }

  #isAllocated(wanted: Pod): boolean {
    const { generation = 0 } = wanted.metadata;
    if (generation === this.#allocatedGeneration) return true;
    const isAllocated = semanticallyEqual(podAllocationOf(wanted), this.#sizes.allocated);
    if (isAllocated) this.#allocatedGeneration = generation;
    return isAllocated;
  }

  /** Reasons and messages match upstream's. */
  #event(pod: Pod, reason: string, error?: string): void {
    const { initContainers, containers } = pod.spec;
    const [init, apps] = [initContainers, containers].map((list) =>
      list?.map(({ name, resources }) => ({ name, resources })),
    );
    const summary = JSON.stringify({
      initContainers: init,
      containers: apps,
      generation: pod.metadata.generation,
      error,
    });
    const message = `Pod resize ${reason.slice("Resize".length).toLowerCase()}: ${summary}`;
    this.#options.events.pod(pod, error === undefined ? "Normal" : "Warning", reason, message);
  }
}
