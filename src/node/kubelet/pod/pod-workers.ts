/**
 * Manages this node's pod workers: admits pods, allocates their resources, and cleans up orphaned pods.
 *
 * @see k8s.io/kubernetes/pkg/kubelet
 */
import { resourceReferences } from "#api/client/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import { backoffMs, sleep, raceTimeout } from "#lib/base/index.ts";
import { podsDirectoryOf } from "../base.ts";
import type { ContainerRun } from "../containers/pod-logs.ts";
import type { EvictablePod } from "../eviction/eviction-manager.ts";
import { type NodeLayout, findHostPathMismatches } from "../layout/expectations.ts";
import { readAllocationCheckpoint, type AllocationCheckpoint } from "../resize/pod-resize.ts";
import { referencedObjectsOf } from "../volumes/configmaps-and-secrets.ts";
import { admitPod, admitResize, admitToNode, type NodeCapacity } from "./admission.ts";
import type { PodReporter } from "./pod-reporter.ts";
import { isStaticPod, isTerminalPhase, qosClassOf, specOf } from "./pod-spec.ts";
import { PodWorker, type PodWorkerListener, type PodWorkerDependencies, runtimeHandlerOf } from "./pod-worker.ts";
import { preemptionFailure, selectVictims } from "./preemption.ts";
import { failedCallBackoff } from "./restart-backoff.ts";
import { ignoredFields, type PodRejection } from "./supported-fields.ts";

/** A victim's grace period must not delay a critical pod for longer than this. */
const preemptionWaitMsMax = 60_000;

export class PodWorkers {
  readonly #parts: PodWorkerDependencies;
  readonly #reporter: PodReporter;
  readonly #layout: NodeLayout;
  readonly #workers = new Map<string, PodWorker>();
  /** New pods whose admission is waiting for a fresh read of the Node, by UID. */
  readonly #waiting = new Map<string, Pod>();
  /** Critical pods that wait for their victims to stop, by UID. They already count against the node's capacity. */
  readonly #preemptors = new Map<string, Pod>();
  #isStopped = false;

  constructor(parts: PodWorkerDependencies, reporter: PodReporter) {
    const { base, hostInfo, containers } = parts;
    const { runtimeName } = hostInfo.runtimeVersion;
    this.#parts = parts;
    this.#reporter = reporter;
    this.#layout = { runtimeName, driverDirectory: base.driverDirectory, logRoot: containers.logRoot };
  }

  get all(): readonly PodWorker[] {
    return [...this.#workers.values()];
  }

  get pods(): readonly Pod[] {
    return this.all.map(({ pod }) => pod);
  }

  /** Reports pods that expect a host path that the node lacks, and pods that cannot be cleaned up. */
  get problems(): readonly ComponentProblem[] {
    const impaired = this.counted.flatMap(({ pod }): ComponentProblem[] =>
      findHostPathMismatches(pod, this.#layout)
        .filter(({ isEssential }) => isEssential)
        .map(({ message }) => ({
          code: "NodeAgentDegraded",
          detail: `The pod ${pod.metadata.namespace}/${pod.metadata.name} mounts ${message}`,
        })),
    );
    return [...impaired, ...[...this.#workers.values()].flatMap(({ problem }) => problem ?? [])];
  }

  /** The workers of the pods that count against the node's capacity. */
  get counted(): readonly PodWorker[] {
    return [...this.#workers.values()].filter(({ isCounted }) => isCounted);
  }

  /** The pods whose containers are running or may start. */
  get evictable(): readonly EvictablePod[] {
    return [...this.#workers.values()]
      .filter(({ isEvictable }) => isEvictable)
      .map((worker) => ({
        pod: worker.pod,
        evict: (eviction) => {
          this.#parts.base.events.pod(worker.pod, "Warning", "Evicted", eviction.message);
          worker.evict(eviction);
          return worker.down;
        },
      }));
  }

  /** Frees the disk space that terminal pods still use. */
  async reclaimDisk(): Promise<void> {
    for (const worker of [...this.#workers.values()]) await worker.reclaimDisk();
  }

  get(uid: string | undefined): PodWorker | undefined {
    return uid === undefined ? undefined : this.#workers.get(uid);
  }

  /**
   * Adopts the pods that a previous kubelet admitted. Every pod gets its previously allocated resources back before any
   * pod is allowed to grow.
   */
  async restore(pods: readonly Pod[]): Promise<void> {
    const { base, runtimeCache } = this.#parts;
    const read = async (pod: Pod) => readAllocationCheckpoint(base, pod, await runtimeCache.pod(pod.metadata.uid));
    const sizes = await Promise.all(pods.map(read));
    for (const [index, pod] of pods.entries()) this.#add(pod, sizes[index]);
    for (const pod of pods) this.accept(pod);
    // Read the RuntimeClasses of running pods too, so that the RuntimeClasses enter the offline cache. Errors resurface
    // at the next sandbox creation.
    for (const pod of pods) void runtimeHandlerOf(base.client, pod).catch(() => undefined);
  }

  /** Handles the creation or update of a pod's API object. */
  accept(pod: Pod): void {
    const uid = pod.metadata.uid;
    if (this.#waiting.has(uid)) return void this.#waiting.set(uid, pod);
    if (this.#preemptors.has(uid)) return void this.#preemptors.set(uid, pod);
    const known = this.#workers.get(uid);
    if (known) return this.#update(known, pod);
    const node = this.#parts.node.object;
    // The cached Node may have outdated labels and taints, so re-read it before rejecting a pod.
    if (isNew(pod) && !isStaticPod(pod) && node && admitToNode(pod, node)) void this.#startAfterReading(pod);
    else this.#start(pod, undefined);
  }

  /** Handles the deletion of a pod's API object. */
  remove(uid: string): void {
    this.#waiting.delete(uid);
    this.#preemptors.delete(uid);
    this.#workers.get(uid)?.remove();
    this.#allocateDeferred();
  }

  /** Cleans up pods that have no API object. `known` must be complete. */
  async removeOrphans(known: ReadonlySet<string>): Promise<void> {
    const { world, host, directory } = this.#parts.base;
    const { runtimeCache, volumes } = this.#parts;
    const uids = [
      ...(await runtimeCache.uids()),
      ...(await host.list(podsDirectoryOf(directory))),
      ...volumes.podsOfDrivers(),
    ];
    for (const uid of new Set(uids)) {
      if (known.has(uid) || this.#workers.has(uid)) continue;
      const sandbox = (await runtimeCache.pod(uid)).sandboxes[0];
      const metadata = { uid, name: sandbox?.podName ?? "unknown", namespace: sandbox?.podNamespace ?? "unknown" };
      world.log.info("cleaning up an orphaned pod", metadata);
      this.#add({ metadata, spec: { containers: [] } }).remove();
    }
  }

  async containerRuns(): Promise<readonly ContainerRun[]> {
    return (await Promise.all([...this.#workers.values()].map((worker) => worker.containerRuns()))).flat();
  }

  stop(): void {
    this.#isStopped = true;
    for (const worker of this.#workers.values()) worker.stop();
  }

  #add(pod: Pod, sizes?: AllocationCheckpoint): PodWorker {
    const listener: PodWorkerListener = {
      report: this.#reporter.follow(pod),
      onTerminated: (terminated) => this.#reporter.deleteObject(terminated),
      onRemoved: (uid) => this.#forget(uid),
    };
    const worker = new PodWorker(this.#parts, listener, pod, sizes);
    this.#workers.set(pod.metadata.uid, worker);
    return worker;
  }

  #update(worker: PodWorker, pod: Pod): void {
    this.#parts.volumes.references.follow(pod.metadata.uid, referencedObjectsOf(pod));
    worker.update(pod);
    this.#allocate(worker);
    this.#allocateDeferred();
  }

  #start(pod: Pod, refusalByNode: PodRejection | undefined): void {
    // The pod stays pending. If it were rejected, its controller might keep creating more.
    if (this.#parts.node.state.isShuttingDown() && !pod.metadata.deletionTimestamp) return;
    const refusal = isNew(pod) ? (refusalByNode ?? this.#admit(pod)) : undefined;
    const mayPreempt = refusal?.reason.startsWith("OutOf") && !this.#parts.isStale(pod);
    const victims = mayPreempt ? selectVictims(pod, this.#capacityFor(pod)) : [];
    if (victims.length > 0) return void this.#startAfterPreempting(pod, victims);
    const { events } = this.#parts.base;
    this.#parts.volumes.references.follow(pod.metadata.uid, referencedObjectsOf(pod));
    const worker = this.#add(pod);
    if (refusal) {
      events.pod(pod, "Warning", refusal.reason, refusal.message);
      worker.fail({ reason: refusal.reason, message: `Pod was rejected: ${refusal.message}` });
    } else if (isNew(pod)) {
      for (const message of ignoredFields(pod, this.#parts.hostInfo.runtimeVersion))
        events.pod(pod, "Warning", "FieldIgnored", message);
      for (const { message, isEssential } of findHostPathMismatches(pod, this.#layout))
        events.pod(pod, isEssential ? "Warning" : "Normal", "NotOnThisNode", message);
    }
    worker.wake();
  }

  #admit(pod: Pod): PodRejection | undefined {
    const { node, hostInfo } = this.#parts;
    return admitPod({
      pod,
      ...this.#capacityFor(pod),
      pressure: node.state.pressure(),
      features: hostInfo.runtimeVersion,
    });
  }

  async #startAfterReading(first: Pod): Promise<void> {
    const { world, client, nodeName } = this.#parts.base;
    const uid = first.metadata.uid;
    this.#waiting.set(uid, first);
    for (let retries = 0; this.#waiting.has(uid); retries++) {
      const node = await client.get(resourceReferences.nodes, { name: nodeName }).catch((error: unknown) => {
        world.log.warn("failed to read the Node to admit a pod, will retry", { pod: first.metadata.name, error });
      });
      const pod = this.#waiting.get(uid);
      if (!pod || this.#isStopped) return;
      if (node) {
        this.#waiting.delete(uid);
        return this.#start(pod, admitToNode(pod, node));
      }
      await sleep(world.clock, backoffMs(failedCallBackoff, retries, world.random));
    }
  }

  async #startAfterPreempting(first: Pod, victims: readonly Pod[]): Promise<void> {
    const { world, events } = this.#parts.base;
    const uid = first.metadata.uid;
    this.#preemptors.set(uid, first);
    const stops = victims.map((victim) => {
      // A victim that is itself a waiting preemptor has no worker yet.
      const worker = this.get(victim.metadata.uid) ?? this.#add(victim);
      this.#preemptors.delete(victim.metadata.uid);
      events.pod(victim, "Warning", preemptionFailure.reason, preemptionFailure.message);
      worker.fail(preemptionFailure);
      return worker.down;
    });
    await raceTimeout(world.clock, preemptionWaitMsMax, { result: Promise.all(stops), late: undefined });
    const pod = this.#preemptors.get(uid);
    this.#preemptors.delete(uid);
    if (pod && !this.#isStopped) this.#start(pod, undefined);
  }

  #allocate(worker: PodWorker): void {
    if (this.#parts.isStale(worker.pod)) return;
    worker.allocate((pod) => admitResize(pod, this.#capacityFor(pod)));
  }

  /**
   * Retries deferred resizes, since resources may have been freed. Higher-priority pods go first, then Guaranteed ones.
   */
  #allocateDeferred(): void {
    const rank = ({ pod }: PodWorker) => 2 * (specOf(pod).priority ?? 0) + Number(qosClassOf(pod) === "Guaranteed");
    const deferred = [...this.#workers.values()].filter(({ isDeferred }) => isDeferred);
    for (const worker of deferred.sort((a, b) => rank(b) - rank(a))) this.#allocate(worker);
    // A pod that grew in one resource may have shrunk in another.
    if (deferred.some(({ isDeferred }) => !isDeferred)) this.#allocateDeferred();
  }

  /**
   * For a static pod, only other static pods count against the capacity, so that pods from the API cannot crowd out a
   * static pod.
   */
  #capacityFor(pod: Pod): NodeCapacity {
    const counts = (other: Pod) => other.metadata.uid !== pod.metadata.uid && (isStaticPod(other) || !isStaticPod(pod));
    return {
      others: [...this.counted.map((each) => each.pod), ...this.#preemptors.values()].filter(counts),
      allocatable: this.#parts.node.downwardApi.allocatable,
    };
  }

  #forget(uid: string): void {
    const { volumes, containers } = this.#parts;
    this.#workers.delete(uid);
    volumes.references.follow(uid, []);
    containers.images.forget(uid);
    this.#reporter.forget(uid);
  }
}

/** Admission is only for new pods. A pod with a start time was admitted before the kubelet restarted. */
const isNew = ({ metadata, status }: Pod): boolean =>
  !status?.startTime && !metadata.deletionTimestamp && !isTerminalPhase(status?.phase);
