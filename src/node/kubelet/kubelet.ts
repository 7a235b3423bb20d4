/**
 * The kubelet runs the pods that are bound to this node, and reports their status to the API server. This file wires
 * its parts together. The per-pod decisions are in `pod/plan.ts`.
 *
 * @see k8s.io/kubernetes/pkg/kubelet
 */
import { createEventRecorder, createInformer, type Informer, resourceReferences } from "#api/client/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node, Pod, Service } from "#api/types/core.v1.ts";
import type { LocalPod } from "#node/offline-mode/index.ts";
import { type KubeletDependencies, podDirectoriesOf } from "./base.ts";
import { createContainerSubsystem } from "./containers/subsystem.ts";
import { createKubeletEvents } from "./events.ts";
import { createEvictionSubsystem } from "./eviction/subsystem.ts";
import type { KubeletExtensionContext } from "./extension.ts";
import { readHostInfo } from "./node/host-info.ts";
import { createNodeSubsystem } from "./node/subsystem.ts";
import type { KubeletOptions } from "./options.ts";
import { createPluginCall, createPluginWatch } from "./plugins/plugin-call.ts";
import { createPodSubsystem } from "./pod/subsystem.ts";
import { kubeletConfigurationOf } from "./server/configuration.ts";
import { createPodResourcesApi } from "./server/pod-resources-api.ts";
import { createKubeletApi, type KubeletApi } from "./server/routes.ts";
import type { SocketMethods } from "./server/socket-paths.ts";
import { shutDownNode } from "./shutdown/node-shutdown.ts";
import type { ShutdownPeriod } from "./shutdown/plan.ts";
import { instrumentRuntime } from "./stats/instrumented-runtime.ts";
import { createStatsProvider } from "./stats/stats-provider.ts";
import { PodWorkerMetrics } from "./stats/pod-worker-metrics.ts";
import { createVolumeSubsystem, type VolumeSubsystem } from "./volumes/subsystem.ts";

export interface Kubelet {
  /** Resolves once the node is registered or in offline mode, and every admitted pod has a PodWorker. */
  start(): Promise<void>;
  /** Stops the kubelet, but leaves containers running. */
  stop(): Promise<void>;
  /** Takes the node out of service and stops its pods, in bounded time. Call it at most once. A new kubelet resumes the pods. */
  shutDown(periods: readonly ShutdownPeriod[]): Promise<void>;
  /** Serves the kubelet API on port 10250. */
  readonly api: KubeletApi;
  /** The gRPC methods served to local clients over Unix sockets. */
  readonly sockets: SocketMethods;
  /** Reports problems with this node's pods, drivers and device plugins. */
  problems(): readonly ComponentProblem[];
  /** Returns the local state of the pods, which the API server may not know yet. */
  readonly localPods: () => readonly LocalPod[];
  readonly refreshTokens: VolumeSubsystem["refreshTokens"];
  readonly checkPool: VolumeSubsystem["checkPool"];
  /** Returns the pods that the node should run. */
  readonly pods: () => readonly Pod[];
  /** The Node as last read or written. */
  readonly node: Node | undefined;
  /** Synced before the first non-static pod starts. */
  readonly services: Informer<Service>;
}

/**
 * Starts the runtime and inspects the host. The kubelet makes no API requests until `start` is called.
 *
 * @example
 * ```ts
 * const kubelet = await createKubelet(options);
 * await kubelet.start();
 * ```
 */
export async function createKubelet(options: KubeletOptions): Promise<Kubelet> {
  const { world, client, host, nodeName, directory, extensions = [] } = options;
  const measured = instrumentRuntime(options.runtime, world.clock);
  const { runtime } = measured;
  const hostInfo = await readHostInfo({ host, runtime, directory }, options);

  const recorder = createEventRecorder({ world, client, component: "kubelet", host: nodeName });
  const events = createKubeletEvents(recorder, nodeName);
  const driverDirectory = options.driverDirectory ?? directory;
  const metrics = new PodWorkerMetrics(world.clock);
  const base: KubeletDependencies = {
    world,
    client,
    runtime,
    host,
    events,
    metrics,
    nodeName,
    directory,
    podDirectory: podDirectoriesOf(directory),
    driverDirectory,
  };
  const fieldSelector = `spec.nodeName=${nodeName}`;
  const boundPods = createInformer({ world, client, resource: resourceReferences.pods, fieldSelector });
  const callPlugin = options.callPlugin ?? createPluginCall(world);
  const watchPlugin = options.watchPlugin ?? createPluginWatch(world);

  // Each part depends only on the parts above it. All parts are stopped synchronously, so no part observes a stopped
  // dependency.
  const parts = new DisposableStack();
  parts.defer(() => boundPods.stop());
  const node = parts.use(createNodeSubsystem(base, hostInfo, options));
  const volumes = parts.use(
    createVolumeSubsystem(base, {
      node,
      boundPods: () => boundPods.list(),
      podsSynced: boundPods.synced,
      workerPodOf: (uid): Pod | undefined => pods.workers.get(uid)?.pod,
      callPlugin,
      watchPlugin,
      reachPeer: options.reachPeer,
      async admitHostPaths(paths, signal) {
        for (const each of extensions) await each.admitHostPaths?.(base, paths, signal);
      },
    }),
  );
  const removeUnusedImages = (): Promise<void> => eviction.removeUnusedImages();
  const containers = parts.use(
    createContainerSubsystem(base, { hostInfo, node, volumes, settings: options, removeUnusedImages }),
  );
  const pods = parts.use(
    createPodSubsystem(base, { hostInfo, node, volumes, containers, boundPods, settings: options }),
  );
  node.follow({ stall: () => pods.watchdog.problem?.detail });
  const eviction = parts.use(createEvictionSubsystem(base, { node, pods, volumes, settings: options }));

  node.follow({
    hasFences: () => pods.fences.areInUse,
    features: () => extensions.flatMap((each) => each.declaredFeatures?.() ?? []),
  });

  const reports = createStatsProvider({
    world,
    nodeName,
    version: options.version,
    host,
    measured,
    work: metrics,
    volumeCounts: () => pods.workers.counted.map((worker) => worker.volumeCounts),
    probes: pods.probeCounts,
    terminations: pods.terminations,
    machine: () => hostInfo.machine,
    claimsOf: volumes.measureClaims,
    async moreMetrics() {
      const texts = await Promise.all([options.moreMetrics?.(), ...extensions.map((each) => each.metrics?.())]);
      return texts.join("");
    },
    pods: pods.list,
  });
  parts.defer(reports.stop);

  const started = Promise.withResolvers<void>();
  const runtimePod = (uid: string) => pods.runtimeCache.pod(uid);
  const forExtensions: KubeletExtensionContext = {
    ...base,
    pods: pods.list,
    runtimePod,
    containerRuns: () => pods.workers.containerRuns(),
    localVolumes: volumes.localVolumes,
    pool: volumes.pool,
    volumeFences: pods.volumeFences,
    reachPeer: options.reachPeer,
    paths: volumes.paths,
    mountPathOf: volumes.mountPathOf,
    sampleUsage: reports.sample,
    measureClaims: volumes.measureClaims,
    started: started.promise,
  };
  for (const each of extensions) each.start?.(forExtensions);

  /** Set by whichever start path runs first: with the API, or offline. */
  let begun: Promise<void> | undefined;

  async function startWithApi(): Promise<void> {
    await Promise.all([containers.loadServices(), boundPods.current, node.register(() => pods.fences.heartbeat())]);
    if (parts.disposed) return;
    node.watch();
    await (begun ??= volumes.startDrivers());
    await pods.followApi();
    await eviction.watchImages();
    eviction.watchStorage();
  }

  /** Never resolves on a node that reaches its servers. */
  async function startOffline(): Promise<void> {
    const { offlineCache: cache } = options;
    await Promise.all([containers.loadServices(), boundPods.synced]);
    await new Promise<void>((resolve) => cache?.subscribe(() => cache.isOffline && resolve()));
    if (parts.disposed) return;
    await (begun ??= volumes.startDrivers().then(() => pods.offline!.start()));
    eviction.watchStorage();
  }

  return {
    async start() {
      await node.enforcer.apply();
      await eviction.watchPressure();
      await volumes.load();
      await pods.interruptions.load();
      await pods.volumeFences.load();
      await pods.startStaticPods();
      boundPods.start();
      const withApi = startWithApi();
      await Promise.race([withApi, startOffline()]);
      // The race marked `withApi` as handled, but a later rejection must still crash the process.
      void withApi.then(started.resolve);
    },
    async stop() {
      if (pods.volumeFences.areInUse) await pods.volumeFences.liftAll();
      parts.dispose();
      const written = pods.statuses.stop();
      for (const each of extensions) await each.stop?.();
      // A shutdown has already waited for the API as long as it may.
      if (!node.state.isShuttingDown()) await written;
      recorder.stop();
      await runtime.close();
    },
    async shutDown(periods) {
      await Promise.all([pods.volumeFences.liftAll(), shutDownNode({ ...base, node, pods, periods })]);
    },
    api: createKubeletApi({
      world,
      client,
      nodeName,
      runtime,
      host,
      pods: pods.list,
      runtimePod,
      localVolumes: volumes.localVolumes,
      volumeArchives: volumes.volumeArchives,
      acceptPath: (path) => volumes.paths.acceptByUser(path),
      moreRoutes: (router) => extensions.forEach((each) => each.routes?.(forExtensions, router)),
      imageBlob: (digest) => options.sharedImages?.blob(digest),
      reports,
      revocations: options.revocations,
      isQuarantined: options.isQuarantined,
      offerServers: options.offerServers,
      configuration: () => kubeletConfigurationOf({ ...options, podPidsLimit: hostInfo.podPidsLimit }),
    }),
    sockets: {
      pods: pods.podsApi.methods,
      podResources: createPodResourcesApi({
        pods: () => pods.workers.counted.map(({ pod }) => pod),
        devices: volumes.devices,
        plugins: volumes.devicePlugins,
      }),
      devicePlugins: volumes.devicePlugins.methods,
    },
    problems: () =>
      [
        ...[node.problem, node.enforcer.problem, pods.watchdog.problem].filter((each) => each !== undefined),
        ...eviction.problems(),
        ...pods.workers.problems,
        ...pods.statuses.problems(),
        ...volumes.problems(),
        ...extensions.flatMap((each) => each.problems?.() ?? []),
      ].map(eviction.withDiskConsumers),
    refreshTokens: volumes.refreshTokens,
    checkPool: volumes.checkPool,
    localPods: () => pods.offline?.list() ?? [],
    pods: pods.list,
    services: containers.services,
    get node() {
      return node.object;
    },
  };
}
