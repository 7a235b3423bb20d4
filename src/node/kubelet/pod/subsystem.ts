/** The kubelet part that runs a worker for each pod, feeds the workers their input, and reports their results. */
import { sharedNetworkAnnotation } from "#api/kubun/index.ts";
import { type Informer, isOffline, type InformerStaleness } from "#api/client/index.ts";
import { isMirrorPod, keyOf, mirrorAnnotation } from "#api/index.ts";
import type { Pod } from "#api/types/core.v1.ts";
import type { KubeletDependencies } from "../base.ts";
import type { ContainerSubsystem } from "../containers/subsystem.ts";
import type { HostInfo } from "../node/host-info.ts";
import type { NodeSubsystem } from "../node/subsystem.ts";
import type { KubeletOptions } from "../options.ts";
import { createProbeManager, type ProbeManager } from "../probes/probe-manager.ts";
import { ServicePortMonitor } from "../probes/service-ports.ts";
import { PodsApi } from "../server/pods-api.ts";
import { InterruptedContainers } from "../shutdown/interruptions.ts";
import { MirrorPods } from "../static/mirror-pods.ts";
import { StaticPods } from "../static/static-pods.ts";
import { ProbeCounts } from "../stats/probe-metrics.ts";
import { TerminationCounts } from "../stats/termination-metrics.ts";
import type { VolumeSubsystem } from "../volumes/subsystem.ts";
import { PodFencing } from "./fences.ts";
import { OfflinePods } from "./offline-pods.ts";
import { PodReporter } from "./pod-reporter.ts";
import { isStaticPod } from "./pod-spec.ts";
import { PodWorkers } from "./pod-workers.ts";
import { createRuntimeCache, type RuntimeCache } from "./runtime-cache.ts";
import { createStatusWriter, type StatusWriter } from "./status-writer.ts";
import { VolumeFences } from "./volume-fences.ts";
import { Watchdog } from "./watchdog.ts";

export interface PodSubsystem extends Disposable {
  readonly workers: PodWorkers;
  readonly runtimeCache: RuntimeCache;
  readonly statuses: StatusWriter;
  readonly fences: PodFencing;
  readonly volumeFences: VolumeFences;
  readonly interruptions: InterruptedContainers;
  readonly probeCounts: ProbeCounts;
  readonly terminations: TerminationCounts;
  readonly podsApi: PodsApi;
  readonly watchdog: Watchdog;
  readonly offline: OfflinePods | undefined;
  /** Returns the pods from the API and the static pods, without mirror pods. */
  readonly list: () => readonly Pod[];
  /** Works without an API server. */
  startStaticPods(): Promise<void>;
  /** Starts syncing pods from the API, and resolves once each has a worker. `boundPods` must be current. */
  followApi(): Promise<void>;
}

export interface PodSubsystemOptions {
  readonly hostInfo: HostInfo;
  readonly node: Pick<NodeSubsystem, "enforcer" | "object" | "downwardApi" | "state" | "refresh">;
  readonly volumes: VolumeSubsystem;
  readonly containers: ContainerSubsystem;
  /** The pods that are bound to this node. */
  readonly boundPods: Informer<Pod> & InformerStaleness;
  readonly settings: Pick<KubeletOptions, "cni" | "manifestDirectory" | "offlineCache" | "sharedImages">;
}

/**
 * Probes, statuses, fences and static pods all call back into the pod workers that use them, so these components are
 * built together.
 */
export function createPodSubsystem(base: KubeletDependencies, options: PodSubsystemOptions): PodSubsystem {
  const { world, client, runtime, host, events, metrics, nodeName } = base;
  const { hostInfo, node, volumes, containers, boundPods, settings } = options;
  const interruptions = new InterruptedContainers(base);
  const runtimeCache = createRuntimeCache(runtime, metrics);
  const podsApi = new PodsApi();
  const terminations = new TerminationCounts();
  const probeCounts = new ProbeCounts();

  const { offlineCache: cache } = settings;
  /** Until `followApi` is called, non-static pods can only come from the offline cache. */
  let isFromCache = true;

  const probes: ProbeManager = createProbeManager({
    world,
    runtime,
    host,
    wasFrozen: volumes.wasFrozen,
    isEager: () => isOffline(client),
    onChange: (podUid) => workers.get(podUid)?.wake(),
    onRun: (run) => probeCounts.add(run),
    onProblem({ podUid, container, kind, ok, output, isUnknown }) {
      const pod = workers.get(podUid)?.pod;
      if (pod === undefined) return;
      const probe = `${kind[0]!.toUpperCase()}${kind.slice(1)} probe`;
      const result = isUnknown ? "errored and resulted in unknown state" : "failed";
      if (ok) events.container(pod, container, "Warning", "ProbeWarning", `${probe} warning: ${output}`);
      else events.container(pod, container, "Warning", "Unhealthy", `${probe} ${result}: ${output}`);
    },
  });
  const servicePorts: ServicePortMonitor = new ServicePortMonitor({
    world,
    host,
    // Use the kubelet's own statuses, because others can write any address into the status in the API.
    pods: () => workers.pods.map((pod) => ({ ...pod, status: workers.get(pod.metadata.uid)?.status })),
    services: () => containers.services.list(),
    onChange: (podUid) => workers.get(podUid)?.wake(),
  });
  const onWritten = (pod: Pod) => workers.get(pod.metadata.uid) && workers.accept(pod);
  const statuses = createStatusWriter({ world, client, onWritten });
  const fences: PodFencing = new PodFencing({
    log: world.log,
    client,
    runtime,
    pods: () => workers.pods,
    sandboxes: async (uid) => (await runtimeCache.pod(uid)).sandboxes,
    hasVolumeFence: (pod) => volumeFences.covers(pod),
  });
  const volumeFences: VolumeFences = new VolumeFences({
    ...base,
    inventory: volumes.inventory,
    fences,
    pods: () => workers.pods,
  });
  const reporter = new PodReporter(base, {
    statuses,
    podsApi,
    terminations,
    onStatus(pod, status) {
      offline?.observe(pod, status);
      servicePorts.changed();
    },
    recordEnd: async (uid) => cache?.end(uid),
    staticPods: {
      report: (pod, status) => staticPods?.report(pod, status),
      removed: (uid) => staticPods?.removed(uid),
    },
  });
  const isStale = (pod: Pod) => isFromCache && !isStaticPod(pod);
  const parts = {
    base,
    hostInfo,
    node,
    volumes,
    containers,
    runtimeCache,
    probes,
    servicePorts,
    fences,
    interruptions,
    isStale,
    cni: settings.cni,
  };
  const workers: PodWorkers = new PodWorkers(parts, reporter);
  const offline: OfflinePods | undefined =
    cache && new OfflinePods({ cache, client, nodeName, boundPods, workers, runtimeCache });
  const mirrors: MirrorPods = new MirrorPods({
    world,
    client,
    pods: boundPods,
    statuses,
    staticPods: () => staticPods?.pods ?? [],
    node: () => (boundPods.hasSynced && !boundPods.isStale ? node.object : undefined),
  });
  const staticPods: StaticPods | undefined = settings.manifestDirectory
    ? new StaticPods({
        world,
        host,
        events,
        nodeName,
        workers,
        runtimeCache,
        mirrors,
        directory: settings.manifestDirectory,
      })
    : undefined;

  const watchdog: Watchdog = new Watchdog(
    world.clock,
    { "file access": () => host.list(base.directory), "the container runtime": () => runtimeCache.uids() },
    () => {
      reporter.setStalled(watchdog.problem !== undefined);
      node.refresh();
      for (const { metadata } of workers.pods) workers.get(metadata.uid)?.wake();
    },
  );

  const stack = new DisposableStack();
  for (const each of [mirrors, staticPods, probes, servicePorts, reporter, workers, watchdog])
    stack.defer(() => each?.stop());
  stack.defer(containers.services.subscribe(() => servicePorts.changed()));
  stack.defer(
    runtime.onChange((sandboxId) => {
      if (sandboxId === "") node.refresh();
      runtimeCache.invalidate();
      const worker = workers.get(runtimeCache.uidOfSandbox(sandboxId));
      worker?.wake();
      const network = worker?.pod.metadata.annotations?.[sharedNetworkAnnotation];
      if (network) for (const { metadata } of workers.pods) workers.get(metadata.uid)?.networkChanged(network);
    }),
  );
  const retryPulls = async (): Promise<void> => {
    for (const uid of await containers.images.forgetShared()) workers.get(uid)?.imageArrived();
  };
  if (settings.sharedImages) stack.defer(settings.sharedImages.onLoaded(() => void retryPulls()));
  volumes.onChange((podUid) => {
    const uids = podUid === undefined ? workers.pods.map(({ metadata }) => metadata.uid) : [podUid];
    for (const uid of uids) workers.get(uid)?.referencesChanged();
  });

  return {
    workers,
    runtimeCache,
    statuses,
    fences,
    volumeFences,
    interruptions,
    probeCounts,
    terminations,
    podsApi,
    watchdog,
    offline,
    list: () => [...[...boundPods.list()].filter((pod) => !isMirrorPod(pod)), ...(staticPods?.pods ?? [])],
    startStaticPods: async () => staticPods?.start(),
    async followApi() {
      for (const { metadata } of workers.pods.filter((pod) => !isStaticPod(pod))) {
        const pod = boundPods.get(keyOf({ metadata }));
        if (pod !== undefined && pod.metadata.uid === metadata.uid) workers.accept(pod);
        else workers.remove(metadata.uid);
        // The pod's volumes may be waiting for a token.
        workers.get(metadata.uid)?.referencesChanged();
      }
      isFromCache = false;
      const unsubscribe = await followPods(boundPods, { workers, mirrors, statuses });
      if (stack.disposed) return unsubscribe();
      stack.defer(unsubscribe);
      podsApi.isReady = true;
    },
    [Symbol.dispose]: () => stack.dispose(),
  };
}

/** Feeds the API's pods to the workers. The informer must have synced. Returns a function that unsubscribes. */
async function followPods(
  pods: Informer<Pod>,
  { workers, mirrors, statuses }: { workers: PodWorkers; mirrors: MirrorPods; statuses: StatusWriter },
): Promise<() => void> {
  const listed = () => [...pods.list()].filter((pod) => !isMirrorPod(pod));
  const uids = () => new Set(listed().map(({ metadata }) => metadata.uid));
  // Restore previously admitted pods first. New pods get the remaining capacity.
  const admitted = listed().filter(({ status }) => status?.startTime);
  await workers.restore(admitted.filter(({ metadata }) => !workers.get(metadata.uid)));
  let known: ReadonlySet<string>;
  // A pod that is deleted meanwhile gets no worker, but may have a sandbox.
  do {
    known = uids();
    await workers.removeOrphans(known);
  } while (!known.isSubsetOf(uids()));
  const present = uids();
  for (const { metadata } of admitted) if (!present.has(metadata.uid)) workers.remove(metadata.uid);

  const remove = (pod: Pod) =>
    isMirrorPod(pod) ? statuses.forget(pod.metadata.uid) : workers.remove(pod.metadata.uid);
  mirrors.sync();
  return pods.subscribe((change) => {
    const { object } = change;
    // The informer missed a deletion, and a new pod has the same name.
    if (change.type === "updated" && change.old.metadata.uid !== object.metadata.uid) remove(change.old);
    if (change.type === "deleted") remove(object);
    else if (!isMirrorPod(object)) workers.accept(object);
    if (!isMirrorPod(object)) return;
    mirrors.sync();
    workers.get(object.metadata.annotations?.[mirrorAnnotation])?.wake();
  });
}
