/**
 * Manages one pod's volumes and devices: sets them up, refreshes them when a source changes, and retries after
 * failures.
 */
import { hasResourceClaims } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { errorMessage, exactBackoffMs, raceTimeout, type World } from "#lib/base/index.ts";
import type { DownwardApiInput } from "../containers/downward-api.ts";
import { DevicesError } from "../devices/devices-error.ts";
import type { PodDevices } from "../devices/pod-devices.ts";
import type { KubeletEvents } from "../events.ts";
import { isPluginVolume } from "../storage/pod-storage.ts";
import { AttachLimitError, ClaimNotBoundError } from "../storage/volume-plugin.ts";
import { VolumeError } from "../volumes/volume-error.ts";
import type { VolumeManager } from "../volumes/volume-manager.ts";
import type { VolumesState } from "./plan.ts";
import type { PodRejection } from "./supported-fields.ts";

export interface PodVolumesOptions {
  readonly world: World;
  readonly events: KubeletEvents;
  readonly volumes: VolumeManager;
  readonly devices: PodDevices;
}

/** Same backoff as upstream's volume operations. */
const backoff = { initialMs: 500, maxMs: 122_000 };
/** How often a claim may be found unbound without a warning. This takes about eight seconds. */
const quietBindingAttempts = 4;

export class PodVolumes {
  readonly #options: PodVolumesOptions;
  #state: VolumesState;
  #retryTearDown: () => void = () => undefined;
  #isStopped = false;
  #failures = 0;
  #failure: string | undefined;
  /** A source has changed since the last setup began. */
  #isChanged = false;
  /** A new container uses a volume that the last setup did not include. */
  #isIncomplete = false;

  constructor(options: PodVolumesOptions, pod: Pod) {
    this.#options = options;
    // A restarted kubelet does not know what has been prepared or mounted. Starting in the state `failed` makes the
    // kubelet either repeat the setup, which is harmless, or tear the volumes down.
    const hasDevices = hasResourceClaims(pod) || options.devices.allocations.of(pod.metadata.uid).length > 0;
    const hasDrivers = hasDevices || (pod.spec?.volumes?.some(isPluginVolume) ?? false);
    this.#state = hasDrivers || pod.status?.startTime ? { type: "failed", retryAtMs: 0 } : { type: "unmounted" };
  }

  get state(): VolumesState {
    return this.#state;
  }

  /** The error that keeps the pod's containers from starting. */
  get failure(): string | undefined {
    return this.#state.type === "failed" ? this.#failure : undefined;
  }

  /** Never rejects: a failure is recorded as an Event and retried later. Returns a refusal if the pod must fail. */
  async setUp(pod: Pod, input: DownwardApiInput, signal: AbortSignal): Promise<PodRejection | undefined> {
    const { world, volumes, devices } = this.#options;
    const wasMounted = this.#state.type === "mounted";
    this.#isChanged = false;
    this.#isIncomplete = false;
    try {
      const { refreshAtMs } = await volumes.setUp(pod, input, signal);
      await devices.prepare(pod);
      this.#failures = 0;
      this.#failure = undefined;
      this.#state = {
        type: "mounted",
        isStale: this.#isChanged,
        ...(refreshAtMs === undefined ? {} : { refreshAtMs }),
      };
    } catch (error) {
      if (!signal.aborted) this.#reportFailure(pod, error);
      const retryAtMs = this.#isChanged ? 0 : world.clock.now() + this.#nextDelayMs();
      // Running containers keep their current content.
      this.#state = wasMounted
        ? { type: "mounted", isStale: false, refreshAtMs: retryAtMs }
        : { type: "failed", retryAtMs };
      if (error instanceof VolumeError && error.cause instanceof AttachLimitError && pod.status?.phase !== "Running")
        return { reason: "VolumeAttachmentLimitExceeded", message: `Pod was rejected: ${error.cause.message}` };
    }
    if (this.#isIncomplete) this.moreAreUsed();
    return undefined;
  }

  /** Call this when the pod starts using more volumes. No container starts until setup has run again. */
  moreAreUsed(): void {
    this.#isIncomplete = true;
    if (this.#state.type !== "unmounted") this.#state = { type: "failed", retryAtMs: 0 };
  }

  #reportFailure(pod: Pod, error: unknown): void {
    const { world, events } = this.#options;
    const isBinding = error instanceof VolumeError && error.cause instanceof ClaimNotBoundError;
    if (isBinding && this.#failures < quietBindingAttempts) return;
    const message = errorMessage(error);
    this.#failure = message;
    const isDevices = error instanceof DevicesError;
    events.pod(pod, "Warning", isDevices ? error.reason : "FailedMount", message);
    if (!isDevices && !(error instanceof VolumeError))
      world.log.warn("failed to set up a pod's volumes", { pod: pod.metadata.name, error });
  }

  #nextDelayMs(): number {
    return exactBackoffMs(backoff, this.#failures++);
  }

  /**
   * Unmounts persistent volumes, but keeps the pod's own files, such as emptyDirs, for the next `setUp`. Never rejects:
   * a failure is recorded as an Event.
   */
  async unmountClaims(pod: Pod): Promise<void> {
    const { events, volumes } = this.#options;
    this.#state = { type: "failed", retryAtMs: 0 };
    await volumes.unmountStorage(pod.metadata.uid).catch((error: unknown) => {
      events.pod(pod, "Warning", "FailedUnmount", `UnmountVolume.TearDown failed: ${errorMessage(error)}`);
    });
  }

  /** Resolves once nothing is mounted or prepared. Keeps retrying while drivers are missing or failing. */
  async tearDown(pod: Pod): Promise<void> {
    const { world, events, volumes } = this.#options;
    for (this.#failures = 0; ;) {
      const { promise: woken, resolve } = Promise.withResolvers<void>();
      this.#retryTearDown = resolve;
      try {
        await volumes.tearDown(pod.metadata.uid);
        break;
      } catch (error) {
        events.pod(pod, "Warning", "FailedUnmount", `UnmountVolume.TearDown failed: ${errorMessage(error)}`);
        await raceTimeout(world.clock, this.#nextDelayMs(), { result: woken, late: undefined });
        if (this.#isStopped) throw error;
      }
    }
    await this.#releaseDevices(pod);
    this.#state = { type: "unmounted" };
  }

  stop(): void {
    this.#isStopped = true;
    this.#retryTearDown();
  }

  #releaseDevices(pod: Pod): Promise<void> {
    const { events, devices } = this.#options;
    return devices.release(pod.metadata.uid, (why) =>
      events.pod(pod, "Warning", "FailedUnprepareDynamicResources", why),
    );
  }

  /** Call this when a volume's source object, or the pod's labels or annotations, have changed. */
  sourcesChanged(): void {
    this.#isChanged = true;
    this.#retryTearDown();
    if (this.#state.type === "mounted") this.#state = { ...this.#state, isStale: true };
    if (this.#state.type === "failed") this.#state = { ...this.#state, retryAtMs: 0 };
  }
}
