/**
 * The worker that runs one pod. Each pass reads the runtime's state, calls the planner (`plan.ts`), launches the
 * plan's actions and reports the status. Any change triggers another pass. Actions run concurrently, and each has a
 * key, so that the planner never starts the same action twice.
 *
 * A worker's lifecycle follows its pod's API object. `stop` leads from any state to `stopped`.
 *
 * ```
 * bound ──► deleting ──► orphaned ──► removed
 *   │                       ▲
 *   └───────────────────────┘ the object is force-deleted
 * ```
 *
 * @see k8s.io/kubernetes/pkg/kubelet
 */
import { type Client, clientForPod, resourceReferences } from "#api/client/index.ts";
import { findCondition, keyOf, parseTime } from "#api/index.ts";
import { isWaitingForMultus } from "#api/kubun/index.ts";
import { type ComponentProblem, FailureTracker } from "#api/problems/index.ts";
import type { Pod, PodStatus } from "#api/types/core.v1.ts";
import { type Cancel, errorMessage, exactBackoffMs, repeat, sleep, raceTimeout } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../base.ts";
import { podLogDirectory, sandboxConfigOf } from "../containers/container-config.ts";
import type { ContainerRun } from "../containers/pod-logs.ts";
import type { ContainerSubsystem } from "../containers/subsystem.ts";
import { dnsConfigOf, omittedSearchDomains, usesHostNameservers } from "../containers/dns.ts";
import type { DownwardApiInput } from "../containers/downward-api.ts";
import { terminationMessageFile, TerminationMessages } from "../containers/termination-message.ts";
import { type Eviction, evictionTimeoutMs } from "../eviction/eviction-manager.ts";
import { generatedPathsOf } from "../layout/volume-paths.ts";
import type { HostInfo } from "../node/host-info.ts";
import type { NodeSubsystem } from "../node/subsystem.ts";
import type { KubeletOptions } from "../options.ts";
import { healthcheckOf } from "../probes/healthcheck.ts";
import type { ProbeManager, ProbeTarget } from "../probes/probe-manager.ts";
import type { ServicePortMonitor } from "../probes/service-ports.ts";
import { PodResize, type ResizeRejection, type AllocationCheckpoint } from "../resize/pod-resize.ts";
import type { InterruptedContainers } from "../shutdown/interruptions.ts";
import { isMarkedForRescheduling, type PodShutdown, shutdownFailure } from "../shutdown/plan.ts";
import type { VolumeSubsystem } from "../volumes/subsystem.ts";
import { ContainerStopper } from "./container-stopper.ts";
import type { PodFencing } from "./fences.ts";
import {
  isContainerLive,
  isPostStartPending,
  planPod,
  type PodAction,
  type PodPlan,
  type PodView,
  reportedStatus,
  containerStartKey,
  type PodTermination,
} from "./plan.ts";
import {
  containersOf,
  describePod,
  findContainer,
  graceSecondsOf,
  isTerminalPhase,
  specOf,
  usedVolumesOf,
} from "./pod-spec.ts";
import { podStatusOf, withLastComputedStatus } from "./pod-status.ts";
import { PodVolumes } from "./pod-volumes.ts";
import { preemptionFailure } from "./preemption.ts";
import { ContainerReplacements } from "./replacements.ts";
import { failedCallBackoff } from "./restart-backoff.ts";
import { currentRestartRound } from "./rounds.ts";
import type { RuntimeCache, RuntimePod } from "./runtime-cache.ts";
import {
  hasJoined,
  isSandboxOutdated,
  joinedNetworkOf,
  offeredNetworksOf,
  sharedNetworkAnnotationsOf,
} from "./shared-network.ts";
import { StartHistory } from "./start-history.ts";
import { podResourceVersion } from "./status-writer.ts";

/** The parts of the kubelet that all workers share. */
export interface PodWorkerDependencies {
  readonly base: KubeletDependencies;
  readonly hostInfo: Pick<HostInfo, "runtimeVersion" | "podPidsLimit">;
  readonly node: Pick<NodeSubsystem, "enforcer" | "downwardApi" | "object" | "state">;
  readonly volumes: VolumeSubsystem;
  readonly containers: ContainerSubsystem;
  readonly runtimeCache: RuntimeCache;
  readonly probes: ProbeManager;
  readonly servicePorts: Pick<ServicePortMonitor, "messageOf">;
  readonly fences: Pick<PodFencing, "extend" | "holds" | "isFenced">;
  readonly interruptions: Pick<InterruptedContainers, "applyTo">;
  /** Returns whether the pod comes from the offline cache, and so may be older than its containers. */
  readonly isStale: (pod: Pod) => boolean;
  readonly cni: KubeletOptions["cni"];
}

export interface PodWorkerListener {
  readonly report: (pod: Pod, status: PodStatus) => void;
  /** Called when a deleted pod has terminated, so that its API object can be removed. Never rejects. */
  readonly onTerminated: (pod: Pod) => Promise<void>;
  /** Called when a pod without an API object has been completely cleaned up. */
  readonly onRemoved: (podUid: string) => void;
}

export interface PodFailure {
  readonly reason: string;
  readonly message: string;
  /** Shortens the pod's grace period. */
  readonly graceSeconds?: number;
  /** True if the node caused the failure, not the pod. */
  readonly isDisruption?: boolean;
}

type WorkerState =
  /** The pod exists in the API. */
  | "bound"
  /** The pod was marked for deletion and has terminated, so the kubelet is deleting its object. */
  | "deleting"
  /** The object is gone, and the worker is cleaning up the node. */
  | "orphaned"
  | "removed"
  | "stopped";

/** Passes run one at a time. `again` means that a pass is running and another pass must follow. */
type PassState = "idle" | "running" | "again";

const retryMs = 5_000;
const resolversMs = 5_000;
/** Also the grace period of a pod whose object is gone. */
const terminationSecondsMin = 1;

export class PodWorker {
  readonly #base: KubeletDependencies;
  readonly #parts: PodWorkerDependencies;
  readonly #listener: PodWorkerListener;
  readonly #uid: string;
  readonly #acceptedAtMs: number;
  readonly #volumes: PodVolumes;
  readonly #stops: ContainerStopper;
  readonly #messages: TerminationMessages;
  readonly #resize: PodResize;
  readonly #replacements = new ContainerReplacements();
  readonly #starts = new StartHistory();
  /** Caches the newest sandbox's network admission, unless it was denied. */
  #network: { readonly sandboxId: string; readonly admitted: Promise<string | undefined> } | undefined;
  /** Keys of the actions in progress. */
  readonly #busy = new Set<string>();
  /** For each container name, the instance for which a BackOff Event was already recorded. */
  readonly #announcedBackoffs = new Map<string, string>();
  /** Aborted when the pod terminates, to cancel starts in progress. */
  readonly #starting = new AbortController();
  /** The pod as it is in the API. */
  #wanted: Pod;
  /** The pod with its allocated resources. */
  #pod: Pod;
  #state: WorkerState = "bound";
  #passes: PassState = "idle";
  #running = Promise.resolve();
  #deletion: Promise<void> | undefined;
  #shutdown: PodShutdown | undefined;
  /**
   * Set once a plan finds that no container will restart. Stays set after the runtime's container records are removed.
   */
  #finishedAtMs: number | undefined;
  #failure: PodFailure | undefined;
  #termination: PodTermination | undefined;
  #sandboxRetryAtMs = 0;
  #failedRemovals = 0;
  readonly #stoppedSandboxes = new Set<string>();
  #lastStatus: PodStatus | undefined;
  /** Set once the exited containers are removed from the runtime. The last status is then reported unchanged. */
  #isStatusFinal = false;
  /** Monotonic time by which an evicted or force-deleted pod should be down. */
  #killedByMs: number | undefined;
  /** As of the last pass. False if that pass failed, because the state of the containers is then unknown. */
  #hasLiveContainers = false;
  #reclaimed: Promise<void> | undefined;
  #reclaimFailure: FailureTracker | undefined;
  #cleaning: Promise<void> | undefined;
  #cancelTimer: Cancel = () => undefined;
  readonly #cancelResolvers: Cancel | undefined;
  readonly #down = Promise.withResolvers<void>();
  readonly #suspended = Promise.withResolvers<void>();

  constructor(parts: PodWorkerDependencies, listener: PodWorkerListener, pod: Pod, sizes?: AllocationCheckpoint) {
    const { base, volumes, containers, runtimeCache } = parts;
    const { world, runtime, host, events } = base;
    this.#base = base;
    this.#parts = parts;
    this.#listener = listener;
    this.#resize = new PodResize(base, pod, sizes);
    this.#wanted = pod;
    this.#pod = this.#resize.allocatedPod(pod);
    this.#uid = pod.metadata.uid!;
    this.#failure = interruptedEviction(pod);
    this.#acceptedAtMs = parseTime(pod.status?.startTime) ?? world.clock.now();
    this.#volumes = new PodVolumes({ world, events, volumes: volumes.volumes, devices: volumes.devices }, pod);
    this.#messages = new TerminationMessages(base);
    const podIp = async () => this.#podIps(await runtimeCache.pod(this.#uid))[0] ?? "";
    const probeOutputOf = (id: string) => parts.probes.fatalOutputOf(id);
    this.#stops = new ContainerStopper({ world, runtime, host, events, podIp, probeOutputOf });
    if (runtime.updateSandboxDns && usesHostNameservers(pod, containers.names))
      this.#cancelResolvers = repeat(world.clock, resolversMs, () => this.#followResolvers());
  }

  /** The pod with its allocated resources. */
  get pod(): Pod {
    return this.#pod;
  }

  /** The last status that the worker reported. */
  get status(): PodStatus | undefined {
    return this.#lastStatus;
  }

  /** Resolves once the containers, sandbox and volumes are permanently down. */
  readonly down = this.#down.promise;

  /** Resolves once a node shutdown has stopped a pod that will run again on this node. */
  readonly suspended = this.#suspended.promise;

  /** Resolves once the worker has reported all changes so far, and has deleted the object of a terminated pod. */
  get synced(): Promise<void> {
    return this.#running.then(() => this.#deletion);
  }

  /** Whether the pod counts against the node's capacity. Terminal, deleted and kubelet-failed pods do not. */
  get isCounted(): boolean {
    return this.#hasObject && !this.#failure && !isTerminalPhase(this.#pod.status?.phase);
  }

  /** Numbers of volumes that the pod needs and has. `actual` is 0 until all are set up. */
  get volumeCounts(): { readonly desired: number; readonly actual: number } {
    const desired = usedVolumesOf(this.#pod).length;
    return { desired, actual: this.#volumes.state.type === "mounted" ? desired : 0 };
  }

  /** Handles an update of the API object. */
  update(next: Pod): void {
    // The watch may lag behind the response to the worker's own write.
    if (podResourceVersion(next) < podResourceVersion(this.#pod)) return;
    const labelsOf = ({ metadata }: Pod) => JSON.stringify([metadata.labels, metadata.annotations]);
    if (labelsOf(next) !== labelsOf(this.#pod)) this.#volumes.sourcesChanged();
    if (usedVolumesOf(next).length > usedVolumesOf(this.#pod).length) this.#volumes.moreAreUsed();
    // Pull backoff is per image, so a corrected name is pulled immediately.
    if (imagesOf(next) !== imagesOf(this.#pod)) this.#starts.forgetFailures("pull");
    this.#wanted = next;
    this.#pod = this.#resize.allocatedPod(next);
    this.wake();
  }

  /** Whether a resize is waiting for other pods to free resources. */
  get isDeferred(): boolean {
    return this.#resize.isDeferred && this.isActive;
  }

  /** Allocates the resources in the pod's spec, unless `refusalOf` returns a reason not to. */
  allocate(refusalOf: (pod: Pod) => ResizeRejection | undefined): void {
    if (!this.isActive || !this.#resize.allocate(this.#wanted, refusalOf)) return;
    this.#pod = this.#resize.allocatedPod(this.#wanted);
    // The downward API exposes the resources.
    this.#volumes.sourcesChanged();
    this.wake();
  }

  /** Handles deletion of the API object by cleaning up everything that is left of the pod. */
  remove(): void {
    if (this.#hasObject) {
      this.#state = "orphaned";
      this.#killedByMs = this.#base.world.clock.monotonicMs() + evictionTimeoutMs;
    }
    this.wake();
  }

  /** Whether the pod's containers are running or may start. */
  get isActive(): boolean {
    return this.isCounted && !this.#termination;
  }

  /** Fails the pod, because the kubelet rejected or evicted it. */
  fail(failure: PodFailure): void {
    this.#failure ??= failure;
    this.wake();
  }

  /** Advances the pod to the next stage of a node shutdown. */
  shutDown(shutdown: PodShutdown): void {
    this.#shutdown = shutdown;
    this.#starting.abort(new Error("the node is shutting down"));
    this.wake();
  }

  /** True for a terminating pod too, because it can keep writing for as long a grace period as it likes. */
  get isEvictable(): boolean {
    return this.#hasObject && this.#killedByMs === undefined && !this.#isTerminal;
  }

  evict(eviction: Eviction): void {
    this.#failure = { reason: "Evicted", ...eviction };
    this.#killedByMs = this.#base.world.clock.monotonicMs() + evictionTimeoutMs;
    this.wake();
  }

  /**
   * Frees the disk space of a terminal pod. Waits for a pod that is about to be killed, so that no other pod is evicted
   * in its place. Never rejects, and a slow removal continues in the background.
   */
  async reclaimDisk(): Promise<void> {
    const { clock } = this.#base.world;
    const waitMs = (this.#killedByMs ?? -Infinity) - clock.monotonicMs();
    if (waitMs > 0) await raceTimeout(clock, waitMs, { result: this.down.then(() => this.#cleaning), late: undefined });
    if (!this.#hasObject || !this.#isTerminal) return;
    await raceTimeout(clock, evictionTimeoutMs, { result: this.#reclaim(), late: undefined });
  }

  get problem(): ComponentProblem | undefined {
    if (!this.#isUnkillableOrphan) return this.#reclaimFailure?.problem;
    return {
      code: "NodeAgentDegraded",
      detail: `The deleted pod ${keyOf(this.#pod)} cannot be killed. It may block moves, imports and deletions of volumes on this node`,
      remedy: 'Read the kernel log ("dmesg") for a disk or mount that hangs, and reboot the node.',
    };
  }

  /** Only the kubelet can report such a pod, because its API object is gone. */
  get #isUnkillableOrphan(): boolean {
    return !this.#hasObject && this.#hasLiveContainers && this.#base.world.clock.monotonicMs() > this.#killedByMs!;
  }

  get #isTerminal(): boolean {
    return isTerminalPhase((this.#lastStatus ?? this.#pod.status)?.phase);
  }

  /** Removes everything that a terminal pod has written, except to persistent volumes. Its status does not change. */
  #reclaim(): Promise<void> {
    const { world, runtime, host } = this.#base;
    const { runtimeCache, volumes } = this.#parts;
    const remove = async (): Promise<void> => {
      const found = await runtimeCache.pod(this.#uid);
      for (const { id } of found.containers) await this.#removeContainer(id, found);
      for (const { id } of found.sandboxes) await runtime.removeSandbox(id);
      runtimeCache.invalidate();
      await this.#removeGeneratedFiles();
      for (const { path } of volumes.volumes.emptyDirsOnDisk(this.#pod)) await host.removeTree(path);
    };
    this.#isStatusFinal = true;
    const { namespace, name } = this.#pod.metadata;
    this.#reclaimFailure ??= new FailureTracker(world.clock, `free the disk space of pod ${namespace}/${name}`);
    return (this.#reclaimed ??= this.#reclaimFailure.track(remove()).catch((error: unknown) => {
      world.log.warn("failed to free a pod's disk space", { pod: name, error });
      this.#reclaimed = undefined;
    }));
  }

  async #removeGeneratedFiles(): Promise<void> {
    const { host, podDirectory } = this.#base;
    for (const path of Object.values(generatedPathsOf(podDirectory(this.#uid)))) await host.removeTree(path);
  }

  /** Handles a change to an object that the pod refers to. */
  referencesChanged(): void {
    this.#volumes.sourcesChanged();
    this.#starts.forgetFailures("configure");
    this.wake();
  }

  /** Handles a change to a pod that offers its network under this name. */
  networkChanged(name: string): void {
    if (joinedNetworkOf(this.#pod) !== name) return;
    this.#sandboxRetryAtMs = 0;
    this.wake();
  }

  /** Makes containers that are waiting for an image retry immediately. */
  imageArrived(): void {
    this.#starts.forgetFailures("pull");
    this.wake();
  }

  /** Stops the worker, but leaves the containers running. */
  stop(): void {
    this.#state = "stopped";
    this.#volumes.stop();
    this.#cancelTimer();
    this.#cancelResolvers?.();
  }

  /** Schedules a pass. If a pass is running, the new pass follows it. */
  wake(): void {
    if (this.#isOver) return;
    const isIdle = this.#passes === "idle";
    this.#passes = "again";
    if (isIdle) this.#running = this.#run();
  }

  get #hasObject(): boolean {
    return this.#state === "bound" || this.#state === "deleting";
  }

  get #isOver(): boolean {
    return this.#state === "removed" || this.#state === "stopped";
  }

  async #run(): Promise<void> {
    while (this.#passes === "again" && !this.#isOver) {
      this.#passes = "running";
      const endStep = this.#base.metrics.beginStep("sync");
      try {
        await this.#pass();
      } catch (error) {
        const { name, namespace } = this.#pod.metadata;
        this.#base.world.log.error("failed to sync a pod", { pod: name, namespace, error });
        this.#hasLiveContainers = false;
        this.#wakeIn(retryMs);
      }
      endStep();
    }
    this.#passes = "idle";
  }

  #wakeIn(delayMs: number): void {
    this.#cancelTimer();
    this.#cancelTimer = this.#base.world.clock.after(Math.max(0, delayMs), () => this.wake());
  }

  async #pass(): Promise<void> {
    const { world, events } = this.#base;
    const wasBusy = [...this.#busy];
    const offered = joinedNetworkOf(this.#pod) === undefined ? [] : await this.#offeredNetworks();
    const found = await this.#parts.runtimeCache.pod(this.#uid);
    await this.#messages.read(this.#pod, found.containers);
    if (this.#state === "stopped") return;
    // `found` may lack the result of an action that has finished meanwhile, and the plan would then repeat that action.
    if (wasBusy.some((key) => !this.#busy.has(key))) return this.wake();
    this.#hasLiveContainers = found.containers.some(isContainerLive);
    this.#decideTermination();
    this.#watchProbes(found);
    const view = { ...this.#viewOf(found), isSandboxOutdated: isSandboxOutdated(this.#pod, found, offered) };
    const plan = planPod(view);
    if (plan.fail && !this.#failure) {
      this.#failure = plan.fail;
      events.pod(this.#pod, plan.fail === shutdownFailure ? "Warning" : "Normal", plan.fail.reason, plan.fail.message);
      return this.wake();
    }
    if (plan.finished) this.#finishedAtMs ??= view.nowMs;
    this.#announceBackoffs(plan);
    for (const action of plan.actions) {
      if (action.type === "stopContainer") this.#replacements.noteStop(view, action);
      this.#launch(action, found);
    }
    const gapEndMs = this.#replacements.gapEndMs(view);
    if (gapEndMs === undefined) this.#report({ ...view, busy: new Set(this.#busy) }, plan);
    this.#cancelTimer();
    const wakeAtMs = Math.min(plan.wakeAtMs ?? Number.POSITIVE_INFINITY, gapEndMs ?? Number.POSITIVE_INFINITY);
    if (Number.isFinite(wakeAtMs)) this.#wakeIn(wakeAtMs - world.clock.now());
    if (plan.suspended) this.#suspended.resolve();
    if (plan.terminated) this.#finish(found);
  }

  async #offeredNetworks(): Promise<ReturnType<typeof offeredNetworksOf>> {
    return offeredNetworksOf(this.#pod, await this.#parts.runtimeCache.all());
  }

  #decideTermination(): void {
    if (this.#shutdown?.stage === "stopping" && this.#finishedAtMs === undefined && isMarkedForRescheduling(this.#pod))
      this.#failure ??= shutdownFailure;
    const { deletionTimestamp } = this.#pod.metadata;
    if (this.#hasObject && !deletionTimestamp && !this.#failure) return;
    const ownSeconds = Math.min(this.#failure?.graceSeconds ?? Number.POSITIVE_INFINITY, graceSecondsOf(this.#pod));
    const graceSeconds = Math.max(terminationSecondsMin, this.#hasObject ? ownSeconds : 0);
    // The deletion timestamp is no deadline: it comes from another clock, and this node may learn of it late.
    const deadlineMs = Math.min(
      this.#termination?.deadlineMs ?? Number.POSITIVE_INFINITY,
      this.#base.world.clock.now() + graceSeconds * 1000,
    );
    if (!this.#termination) this.#starting.abort(new Error("the pod is being terminated"));
    this.#termination = { deadlineMs };
  }

  #viewOf(found: RuntimePod): PodView {
    const { sandboxes } = found;
    const containers = this.#parts.interruptions.applyTo(this.#pod, found.containers);
    return {
      nowMs: this.#base.world.clock.now(),
      restartDelayMsMax: this.#parts.containers.restartDelayMsMax,
      pod: this.#pod,
      isStale: this.#parts.isStale(this.#pod),
      hasVolumeFence: this.#parts.fences.isFenced(this.#pod),
      holdsFence: this.#parts.fences.holds(found.sandboxes[0]?.id ?? ""),
      finishedAtMs: this.#finishedAtMs,
      termination: this.#termination,
      shutdown: this.#hasObject ? this.#shutdown : undefined,
      sandboxes,
      stoppedSandboxes: this.#stoppedSandboxes,
      containers,
      round: currentRestartRound(this.#pod, containers),
      busy: new Set(this.#busy),
      volumes: this.#volumes.state,
      hasBrokenMount: this.#parts.volumes.hasBrokenMount(this.#uid),
      sandboxRetryAtMs: this.#sandboxRetryAtMs,
      lastStarts: this.#starts.byContainer,
      probes: this.#parts.probes.resultOf,
      resize: this.#resize.observe(this.#pod, found),
      replaced: this.#replacements.byContainer,
    };
  }

  #report(view: PodView, plan: PodPlan): void {
    if (!this.#hasObject) return;
    if (this.#isStatusFinal && this.#lastStatus) return this.#listener.report(this.#pod, this.#lastStatus);
    const status = podStatusOf({
      view: { ...view, pod: withLastComputedStatus(view.pod, this.#lastStatus) },
      plan,
      runtimeName: this.#base.runtime.name,
      features: this.#parts.hostInfo.runtimeVersion,
      hostIps: this.#parts.node.downwardApi.hostIps,
      acceptedAtMs: this.#acceptedAtMs,
      terminationMessages: this.#messages.byContainer,
      killMessageOf: (id) => this.#stops.killMessageOf(id),
      volumeFailure: this.#volumes.failure,
      closedPorts: this.#parts.servicePorts.messageOf(this.#uid),
      deviceHealth: (name) => this.#parts.volumes.devices.allocations.healthOf(this.#pod.metadata.uid, name),
      ...(this.#failure ? { failure: this.#failure } : {}),
    });
    this.#lastStatus = status;
    this.#listener.report(this.#pod, status);
  }

  /** Records one Event per backoff. */
  #announceBackoffs({ delayed }: PodPlan): void {
    for (const { id, name } of delayed) {
      if (this.#announcedBackoffs.get(name) === id) continue;
      this.#announcedBackoffs.set(name, id);
      const message = `Back-off restarting failed container ${name} in pod ${describePod(this.#pod)}`;
      this.#base.events.container(this.#pod, { name }, "Warning", "BackOff", message);
    }
  }

  #watchProbes(found: RuntimePod): void {
    const podIp = this.#podIps(found)[0] ?? "";
    const isTerminating = this.#termination !== undefined || this.#shutdown !== undefined;
    // The node lifecycle controller changes only this condition, not the containers' statuses.
    const wasReady = findCondition(this.#pod.status?.conditions, "Ready")?.status === "True";
    const targets = found.containers.flatMap((status): ProbeTarget[] => {
      const { id, name, state, startedAtMs } = status;
      const target = findContainer(this.#pod, name);
      if (!target || state !== "running" || isPostStartPending({ busy: this.#busy }, target)) return [];
      const { container } = target;
      const last = reportedStatus(this.#pod, name);
      const isSame = last?.containerID?.endsWith(`//${id}`) ?? false;
      const reported = { started: isSame && last?.started === true, ready: isSame && wasReady && last?.ready === true };
      return [
        {
          pod: this.#pod,
          containerId: id,
          container,
          healthcheck: healthcheckOf(status),
          podIp,
          startedAtMs,
          reported,
          isTerminating,
        },
      ];
    });
    this.#parts.probes.watch(this.#uid, targets);
  }

  #podIps({ sandboxes }: RuntimePod): readonly string[] {
    return specOf(this.#pod).hostNetwork ? this.#parts.node.downwardApi.hostIps : (sandboxes[0]?.ips ?? []);
  }

  #inputOf(found: RuntimePod): DownwardApiInput {
    return { ...this.#parts.node.downwardApi, podIps: this.#podIps(found) };
  }

  /** Runs an action concurrently with other actions. When the action completes, it triggers another pass. */
  #launch(action: PodAction, found: RuntimePod): void {
    if (action.type === "runPreStop") return this.#stops.prepare(this.#pod, action);
    const isStop = action.type === "stopContainer";
    const done = isStop ? this.#stops.stop(this.#pod, action) : this.#perform(action, found);
    if (!done) return;
    const isStart = action.type === "startContainer";
    const keys = isStart ? [action.key, containerStartKey(action.target.container.name)] : [action.key];
    for (const key of keys) this.#busy.add(key);
    const { world } = this.#base;
    void done
      .catch(async (error: unknown) => {
        world.log.error("failed to run a pod action", { action: action.type, pod: this.#pod.metadata.name, error });
        // The key stays busy meanwhile, which delays the next attempt.
        if (action.type === "removeContainer" || action.type === "removeSandbox")
          await sleep(world.clock, exactBackoffMs(failedCallBackoff, this.#failedRemovals++));
        else if (!isStop) this.#sandboxRetryAtMs = world.clock.now() + retryMs;
      })
      .finally(() => {
        for (const key of keys) this.#busy.delete(key);
        this.#parts.runtimeCache.invalidate();
        this.wake();
      });
  }

  async #perform(
    action: Exclude<PodAction, { type: "stopContainer" | "runPreStop" }>,
    found: RuntimePod,
  ): Promise<void> {
    const { runtime, metrics } = this.#base;
    switch (action.type) {
      case "setUpVolumes":
        return this.#volumes
          .setUp(this.#pod, this.#inputOf(found), this.#starting.signal)
          .then((refusal) => refusal && this.fail(refusal));
      case "unmountClaims":
        return this.#volumes.unmountClaims(this.#pod);
      case "tearDownVolumes":
        return this.#volumes.tearDown(this.#pod);
      case "runSandbox":
        return this.#runSandbox(action.attempt, found).finally(metrics.beginStep("create"));
      case "stopSandbox":
        await runtime.stopSandbox(action.sandboxId);
        return void this.#stoppedSandboxes.add(action.sandboxId);
      case "removeSandbox":
        return runtime.removeSandbox(action.sandboxId);
      case "resize":
        return this.#resize.actuate(this.#pod, found);
      case "startContainer":
        return this.#startContainer(action, found);
      case "removeContainer":
        return this.#removeContainer(action.containerId, found);
    }
  }

  /** Returns the pod's containers that the runtime still has, oldest first. */
  async containerRuns(): Promise<readonly ContainerRun[]> {
    const { runtimeCache, interruptions, containers } = this.#parts;
    const found = await runtimeCache.pod(this.#uid);
    const directory = podLogDirectory(containers.logRoot, this.#pod);
    return interruptions
      .applyTo(this.#pod, found.containers)
      .toSorted((a, b) => a.createdAtMs - b.createdAtMs)
      .map((container) => ({
        sandbox: found.sandboxes.find(({ id }) => id === container.sandboxId)!,
        container,
        logPath: `${directory}/${container.name}/${container.attempt}.log`,
      }));
  }

  /** Tells the extensions that one container, or else all containers, will be removed. */
  async #announceRemoval(id?: string): Promise<void> {
    for (const extension of this.#parts.containers.extensions) {
      if (!extension.beforeContainerRemoval) continue;
      const runs = (await this.containerRuns()).filter(({ container }) => id === undefined || container.id === id);
      await Promise.all(runs.map((run) => extension.beforeContainerRemoval!(run)));
    }
  }

  async #removeContainer(id: string, { containers }: RuntimePod): Promise<void> {
    await this.#announceRemoval(id);
    this.#messages.forget(id);
    this.#replacements.forget(id);
    this.#stops.forget(id);
    await this.#base.runtime.removeContainer(id);
    const container = containers.find((each) => each.id === id);
    if (!container) return;
    const { host, podDirectory } = this.#base;
    await host.removeTree(terminationMessageFile(podDirectory(this.#uid), container.name, container.attempt));
    await this.#parts.containers.logs.removeContainer(this.#pod, container);
  }

  /**
   * Updates the sandbox's resolv.conf from the host's resolv.conf. Only pods that use the host's name servers directly
   * need this. All other pods use cluster DNS, which tracks the host's name servers itself.
   */
  async #followResolvers(): Promise<void> {
    const { events, runtime, host } = this.#base;
    const { runtimeCache, containers } = this.#parts;
    if (!this.isActive || this.#isOver) return this.#cancelResolvers?.();
    try {
      const machine = await host.resolvConf();
      // Some tools truncate the file before rewriting it.
      if (machine.servers.length === 0) return;
      for (const { id, state } of (await runtimeCache.pod(this.#uid)).sandboxes) {
        if (state === "ready") await runtime.updateSandboxDns?.(id, dnsConfigOf(this.#pod, containers.names, machine));
      }
    } catch (error) {
      const message = `The pod keeps its former name servers: ${errorMessage(error)}. Recreate the pod to use the host's current ones.`;
      events.pod(this.#pod, "Warning", "DNSConfigForming", message);
    }
  }

  async #runSandbox(attempt: number, { sandboxes }: RuntimePod): Promise<void> {
    const { world, client, runtime, host, events } = this.#base;
    const { names, logRoot, extensions } = this.#parts.containers;
    const pidsLimit = this.#parts.hostInfo.podPidsLimit;
    const pod = this.#pod;
    if (sandboxes.length > 0) {
      events.pod(pod, "Normal", "SandboxChanged", "Pod sandbox changed, it will be killed and re-created.");
    }
    try {
      const { cni } = this.#parts;
      if (cni && isWaitingForMultus(pod, cni.pluginTypes))
        throw new Error("the pod's networks need Multus, which is not running; if you removed it, recreate the pod");
      const runtimeHandler = await runtimeHandlerOf(client, pod);
      const machineDns = await host.resolvConf();
      const omitted = omittedSearchDomains(pod, names, machineDns);
      if (omitted.length > 0) {
        const message = `The node has too many search domains, so the pod does not get these: ${omitted.join(" ")}`;
        events.pod(pod, "Warning", "DNSConfigForming", message);
      }
      const config = sandboxConfigOf({ pod, attempt, names, machineDns, logRoot, pidsLimit });
      const network = joinedNetworkOf(pod);
      const [joined] = network === undefined ? [] : await this.#offeredNetworks();
      if (network !== undefined && !joined)
        throw new Error(`it uses the network of ${network}, which does not run on this node`);
      const annotations = { ...config.annotations, ...sharedNetworkAnnotationsOf(pod, joined) };
      for (const each of extensions) Object.assign(annotations, each.sandboxAnnotations?.(pod));
      // Reuse the IP address. Without the API, the network rules on this node and on its peers could not be updated for
      // a new address.
      const preferredIp = this.#parts.isStale(pod) ? pod.status?.podIP : undefined;
      // Stop the previous sandbox to release its address and ports, but keep the sandbox for its logs.
      if (sandboxes[0]) await runtime.stopSandbox(sandboxes[0].id);
      const sandboxId = await runtime.runSandbox({
        ...config,
        annotations,
        runtimeHandler,
        preferredIp,
        networkOf: joined?.id,
      });
      await this.#parts.fences.extend(pod, sandboxId);
      await this.#parts.node.enforcer.apply();
      this.#sandboxRetryAtMs = 0;
      this.#starts.forgetFailures();
    } catch (error) {
      const message = errorMessage(error);
      events.pod(pod, "Warning", "FailedCreatePodSandBox", `Failed to create pod sandbox: ${message}`);
      this.#sandboxRetryAtMs = world.clock.now() + retryMs;
    }
  }

  async #startContainer(
    { target, attempt, round, sandboxId, leftover, backoff }: Extract<PodAction, { type: "startContainer" }>,
    found: RuntimePod,
  ): Promise<void> {
    const failure = await this.#parts.containers.start({
      pod: this.#pod,
      container: target.container,
      attempt,
      round,
      sandboxId,
      instances: found.containers,
      ...(leftover === undefined ? {} : { leftover }),
      input: this.#inputOf(found),
      network: this.#admitToNetwork(sandboxId, found),
      signal: this.#starting.signal,
      stop: (request) => this.#stops.stop(this.#pod, request),
    });
    this.#starts.record(target.container.name, backoff, failure);
  }

  /** Requests network admission once per sandbox, and again after a denial. */
  #admitToNetwork(sandboxId: string, found: RuntimePod): Promise<string | undefined> {
    if (specOf(this.#pod).hostNetwork || hasJoined(found.sandboxes[0])) return Promise.resolve(undefined);
    if (this.#network?.sandboxId === sandboxId) return this.#network.admitted;
    const admitted = this.#parts.containers.admitToNetwork(this.#pod, this.#podIps(found)).then((refusal) => {
      if (refusal !== undefined) this.#network = undefined;
      return refusal;
    });
    this.#network = { sandboxId, admitted };
    return admitted;
  }

  /** Handles a terminated pod: has its API object deleted, or cleans up the node if the object is already gone. */
  #finish(found: RuntimePod): void {
    this.#down.resolve();
    if (!this.#hasObject) {
      if (!this.#busy.has("remove")) this.#cleaning = this.#cleanUp(found);
      return;
    }
    if (this.#isTerminal && this.#lastStatus?.reason === "Evicted") void this.#reclaim();
    if (!this.#pod.metadata.deletionTimestamp || this.#state === "deleting") return;
    this.#state = "deleting";
    this.#deletion = this.#listener.onTerminated(this.#pod);
  }

  async #cleanUp({ sandboxes }: RuntimePod): Promise<void> {
    const { world, runtime } = this.#base;
    const { runtimeCache } = this.#parts;
    const { logs } = this.#parts.containers;
    this.#busy.add("remove");
    const warn = (error: unknown) =>
      world.log.warn("failed to clean up a pod", { pod: this.#pod.metadata.name, error });
    try {
      await this.#announceRemoval();
      for (const { id } of sandboxes) await runtime.removeSandbox(id);
      await this.#volumes.tearDown(this.#pod);
      if (logs.keptMs === 0) await this.#removeFiles();
      else {
        await this.#removeGeneratedFiles();
        world.clock.after(logs.keptMs, () => void this.#removeFiles().catch(warn));
      }
      this.#state = "removed";
      this.#cancelTimer();
      runtimeCache.invalidate();
      this.#listener.onRemoved(this.#uid);
    } catch (error) {
      warn(error);
      this.#wakeIn(retryMs);
    } finally {
      this.#busy.delete("remove");
    }
  }

  async #removeFiles(): Promise<void> {
    const { host, podDirectory } = this.#base;
    await this.#parts.containers.logs.removePod(this.#uid);
    // Remove the pod directory last, because a restarted kubelet uses the directory to find the pod's leftovers.
    await host.removeTree(podDirectory(this.#uid));
  }
}

/** Returns undefined for a pod without a RuntimeClass. Rejects if the class cannot be read. */
export async function runtimeHandlerOf(client: Client, pod: Pod): Promise<string | undefined> {
  const name = specOf(pod).runtimeClassName;
  if (!name) return undefined;
  return (await clientForPod(client, pod.metadata.uid).get(resourceReferences.runtimeClasses, { name })).handler;
}

/** Resumes an eviction, preemption or shutdown termination that a kubelet restart interrupted. */
function interruptedEviction({ status }: Pod): PodFailure | undefined {
  if (isTerminalPhase(status?.phase)) return undefined;
  if (status?.reason === preemptionFailure.reason) return preemptionFailure;
  if (status?.reason !== "Evicted" && status?.reason !== shutdownFailure.reason) return undefined;
  return { reason: status.reason, message: status.message ?? "", graceSeconds: 1 };
}

const imagesOf = (pod: Pod): string =>
  containersOf(pod)
    .map(({ container }) => container.image)
    .join(" ");
