/**
 * The kubelet: runs the containers of this node's pods as the API demands, and reports their status to the API. This
 * file joins the parts. What to do about a pod is decided in pod/plan.ts.
 */
import { isMirrorPod, mirrorAnnotation } from "#api/index.ts";
import type { Node, Pod, Taint } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";
import { type Client, createEventRecorder, createInformer, resourceReferences } from "#api/client/index.ts";
import type { DnsConfig, Runtime } from "#node/runtime/index.ts";
import { createContainerStarter } from "./containers/container-start.ts";
import { createPodLogs } from "./containers/pod-logs.ts";
import { createImageManager, type SharedImages } from "./containers/images.ts";
import { PrivateImages } from "./containers/private-images.ts";
import { Drivers } from "./devices/drivers.ts";
import { PreparedClaims } from "./devices/prepared-claims.ts";
import { createKubeletEvents } from "./events.ts";
import { allocatableOf } from "./eviction/allocatable.ts";
import { EvictionManager, type EvictionPolicy } from "./eviction/eviction-manager.ts";
import { ImageCollector } from "./eviction/image-collector.ts";
import { createMeasurePod } from "./eviction/measure-pod.ts";
import { StorageWatch } from "./eviction/storage-watch.ts";
import { defaultHardThresholds, type Threshold, thresholdsOf } from "./eviction/thresholds.ts";
import type { ImagePolicy } from "./eviction/unused-images.ts";
import type { KubeletHost, Machine } from "./host.ts";
import { hugePageCapacity, withoutHugePages } from "./node/huge-pages.ts";
import { NodeAgent } from "./node/node-agent.ts";
import type { NodeFacts } from "./node/node-status.ts";
import { createPluginCall, type PluginCall } from "./plugins/plugin-call.ts";
import { PluginRegistry } from "./plugins/plugin-registry.ts";
import { Fences } from "./pod/fences.ts";
import type { AdmitToNetwork } from "./pod/pod-worker.ts";
import { PodWorkers } from "./pod/pod-workers.ts";
import { createRuntimeCache } from "./pod/runtime-cache.ts";
import { createStatusWriter } from "./pod/status-writer.ts";
import { createProbeManager } from "./probes/probe-manager.ts";
import { configurationOf } from "./server/configuration.ts";
import { PodsApi } from "./server/pods-api.ts";
import { createKubeletApi, type KubeletApi } from "./server/routes.ts";
import { NodeShutdown, type NodeShutdownOptions } from "./shutdown/node-shutdown.ts";
import { MirrorPods } from "./static/mirror-pods.ts";
import { StaticPods } from "./static/static-pods.ts";
import { measureRuntime } from "./stats/measured-runtime.ts";
import { ProbeCounts } from "./stats/probe-metrics.ts";
import { TerminationCounts } from "./stats/termination-metrics.ts";
import { createReports } from "./stats/reports.ts";
import { createStorage } from "./storage/create-storage.ts";
import { createReferenceCache } from "./volumes/configmaps-and-secrets.ts";
import { CertificateSources } from "./volumes/certificate-sources.ts";
import { createVolumeManager } from "./volumes/volume-manager.ts";

export interface KubeletOptions {
  readonly world: World;
  readonly client: Client;
  readonly runtime: Runtime;
  readonly host: KubeletHost;
  readonly nodeName: string;
  /** Pod directories and volumes live here. */
  readonly directory: string;
  /** Container logs; default `<directory>/logs`. See also pod-logs.ts. */
  readonly logDirectory?: string;
  readonly addresses: NodeFacts["addresses"];
  /** Default: all that the machine has. */
  readonly capacity?: Readonly<Record<string, string>>;
  /** Default: the capacity without what the eviction thresholds keep free. */
  readonly allocatable?: Readonly<Record<string, string>>;
  readonly maxPods?: number;
  /** Containers that name no seccomp profile get `RuntimeDefault`. Default: true. */
  readonly seccompDefault?: boolean;
  /** Most processes and threads of a pod. Default: half of what the machine allows. */
  readonly podPidsLimit?: number | undefined;
  /** The longest delay before the restart of a container. Default: 5 minutes. */
  readonly restartDelayMsMax?: number | undefined;
  /** Default: as `defaultEviction`. */
  readonly eviction?: EvictionPolicy;
  readonly imageGarbageCollection?: ImagePolicy;
  readonly labels?: Readonly<Record<string, string>>;
  /** Given to the Node when it is created. */
  readonly taints?: readonly Taint[];
  readonly clusterDns: readonly string[];
  readonly clusterDomain: string;
  /** e.g. `v1.36.0+kubun`. */
  readonly version: string;
  /** Port of the kubelet server, as the Node tells it. */
  readonly port: number;
  /** Default: at once. */
  readonly admitToNetwork?: AdmitToNetwork;
  /** Of other parts of the node, for `/metrics`. In Prometheus' text format. */
  readonly moreMetrics?: () => Promise<string>;
  /** Answers `/check`, for `agent check`. Absent: the path does not exist. */
  readonly check?: (query: URLSearchParams) => Promise<object>;
  /** Images that were loaded on nodes of the cluster. Default: none. */
  readonly sharedImages?: SharedImages | undefined;
  /** Where drivers of devices and volumes expect the kubelet: they register and mount below it. Default: `directory`. */
  readonly driverDirectory?: string;
  /** Calls drivers. Default: gRPC over their sockets. */
  readonly callPlugin?: PluginCall;
  /** The folder with the manifests of static pods. Absent: none. */
  readonly manifestDirectory?: string | undefined;
  /** Absent: a shutdown of the machine does not wait for pods. */
  readonly shutdown?: Pick<NodeShutdownOptions, "source" | "periods"> | undefined;
  readonly leasePeriodMs?: number;
  readonly leaseDurationSeconds?: number;
}

export interface Kubelet {
  /** Resolves when the node is registered and every accepted pod has a worker. */
  start(): Promise<void>;
  /** Containers keep running. */
  stop(): Promise<void>;
  /** Answers the requests to port 10250. */
  readonly api: KubeletApi;
  /** The gRPC methods by which programs of the node read its pods. */
  readonly podsApi: PodsApi["methods"];
  /** As last read or written. */
  readonly node: Node | undefined;
}

const defaultMaxPods = 110;
const leasePeriodMs = 1000;
const leaseDurationSeconds = 40;
const statusPeriodMs = 5 * 60_000;

const minuteMs = 60_000;
const none = new Map<never, never>();
const defaultThresholds: readonly Threshold[] = thresholdsOf({
  hard: defaultHardThresholds,
  soft: none,
  softGracePeriodMs: none,
  minimumReclaim: none,
});
const defaultEviction: EvictionPolicy = {
  thresholds: defaultThresholds,
  transitionPeriodMs: 5 * minuteMs,
  podGraceSecondsMax: 0,
};
const defaultImagePolicy: ImagePolicy = {
  highThresholdPercent: undefined,
  lowThresholdPercent: 80,
  minimumAgeMs: 2 * minuteMs,
};

/** Read from the machine and the runtime when the kubelet starts. */
interface HostInfo {
  readonly machine: Machine;
  readonly capacity: Readonly<Record<string, string>>;
  readonly dns: DnsConfig;
  readonly runtimeVersion: NodeFacts["runtimeVersion"];
  readonly podPidsLimit: number;
}

export function createKubelet(options: KubeletOptions): Kubelet {
  const log = options.world.log.with({ component: "kubelet" });
  const measured = measureRuntime(options.runtime, options.world.clock);
  const { runtime } = measured;
  const parts = createParts({ ...options, runtime, world: { ...options.world, log } });
  const { workers, runtimeCache, pods, services, ownNode, nodeAgent, devices, drivers } = parts;
  let isStopped = false;
  const unsubscribe: (() => void)[] = [];

  const allPods = () => [...[...pods.list()].filter((pod) => !isMirrorPod(pod)), ...(parts.staticPods?.pods ?? [])];
  const reports = createReports({
    world: options.world,
    nodeName: options.nodeName,
    version: options.version,
    host: options.host,
    measured,
    probes: parts.probeCounts,
    terminations: parts.terminations,
    machine: parts.machine,
    claimsOf: parts.claimsOf,
    moreMetrics: options.moreMetrics,
    pods: allPods,
  });

  return {
    async start() {
      await parts.readHostInfo();
      const onRuntimeChange = (sandboxId: string) => {
        if (sandboxId === "") void nodeAgent.refresh();
        runtimeCache.invalidate();
        workers.get(runtimeCache.uidOfSandbox(sandboxId))?.wake();
      };
      unsubscribe.push(runtime.onChange(onRuntimeChange));
      if (options.sharedImages) unsubscribe.push(options.sharedImages.onLoaded(() => void parts.retryPulls()));
      await parts.eviction.start();
      await devices.load();
      await parts.volumePlugins.csi.load();
      await parts.staticPods?.start();
      void parts.shutdown?.start();
      services.start();
      pods.start();
      await Promise.all([nodeAgent.start(), services.synced, pods.synced]);
      if (isStopped) return;
      unsubscribe.push(
        ownNode.subscribe((change) => {
          if (change.type !== "deleted")
            nodeAgent.observe(change.object, change.type === "updated" ? change.old : undefined);
        }),
      );
      ownNode.start();
      // The registration of a CSI driver changes the Node, so that must exist.
      for (const part of [parts.plugins, drivers, parts.volumePlugins.drivers]) await part.start();
      unsubscribe.push(await followPods(parts));
      parts.podsApi.isReady = true;
      await parts.images.start();
      parts.storage.start();
    },
    async stop() {
      isStopped = true;
      for (const end of unsubscribe) end();
      for (const part of [parts.eviction, parts.storage, parts.images, parts.certificates, reports]) part.stop();
      for (const part of [parts.plugins, parts.volumePlugins.drivers]) part.stop();
      for (const part of [
        workers,
        drivers,
        devices,
        parts.probes,
        nodeAgent,
        pods,
        services,
        ownNode,
        parts.references,
      ])
        part.stop();
      for (const part of [parts.staticPods, parts.mirrors, parts.shutdown]) part?.stop();
      await parts.statuses.stop();
      parts.recorder.stop();
      await runtime.close();
    },
    api: createKubeletApi({
      world: { ...options.world, log },
      client: options.client,
      nodeName: options.nodeName,
      runtime,
      host: options.host,
      pods: allPods,
      runtimePod: (uid) => runtimeCache.pod(uid),
      localVolumes: parts.volumePlugins.local,
      imageBlob: (digest) => options.sharedImages?.blob(digest),
      reports,
      check: options.check,
      configuration: () => configurationOf({ ...options, podPidsLimit: parts.podPidsLimit() }),
    }),
    podsApi: parts.podsApi.methods,
    get node() {
      return nodeAgent.node;
    },
  };
}

/** Gives the pods of the API to the workers. The informer must be complete. Resolves with the function that ends this. */
async function followPods({ pods, workers, mirrors, statuses }: ReturnType<typeof createParts>): Promise<() => void> {
  const listed = () => [...pods.list()].filter((pod) => !isMirrorPod(pod));
  const uids = () => new Set(listed().map(({ metadata }) => metadata.uid!));
  // Pods that were admitted before a restart come first. New ones get the room that is left.
  const admitted = listed().filter(({ status }) => status?.startTime);
  await workers.restore(admitted);
  await workers.removeOrphans(uids());
  const present = uids();
  for (const { metadata } of admitted) if (!present.has(metadata.uid!)) workers.remove(metadata.uid!);

  const remove = (pod: Pod) =>
    isMirrorPod(pod) ? statuses.forget(pod.metadata.uid!) : workers.remove(pod.metadata.uid!);
  mirrors.sync();
  return pods.subscribe((change) => {
    const { object } = change;
    // The informer missed the deletion: another pod has the same name now.
    if (change.type === "updated" && change.old.metadata.uid !== object.metadata.uid) remove(change.old);
    if (change.type === "deleted") remove(object);
    else if (!isMirrorPod(object)) workers.accept(object);
    if (!isMirrorPod(object)) return;
    mirrors.sync();
    workers.get(object.metadata.annotations?.[mirrorAnnotation])?.wake();
  });
}

/** Creates the parts of the kubelet, each with the others that it needs. */
function createParts(options: KubeletOptions) {
  const { world, client, runtime, host, nodeName, directory } = options;
  const names = { clusterDns: options.clusterDns, clusterDomain: options.clusterDomain };
  const podsDirectory = `${directory}/pods`;
  const podDirectory = (uid: string) => `${podsDirectory}/${uid}`;
  let hostInfo: HostInfo | undefined;
  const isShuttingDown = (): boolean => shutdown?.isShuttingDown ?? false;
  const { facts, nodeFacts } = createFacts(
    options,
    () => hostInfo!,
    () => ({
      pressure: eviction.conditions,
      notReady: isShuttingDown() ? "node is shutting down" : runtime.problem?.(),
    }),
  );

  const recorder = createEventRecorder({ world, client, component: "kubelet", host: nodeName });
  const events = createKubeletEvents(recorder, nodeName);
  const runtimeCache = createRuntimeCache(runtime);
  const fieldSelector = `spec.nodeName=${nodeName}`;
  const pods = createInformer({ world, client, resource: resourceReferences.pods, fieldSelector });
  const ownNode = createInformer({
    world,
    client,
    resource: resourceReferences.nodes,
    fieldSelector: `metadata.name=${nodeName}`,
  });
  const services = createInformer({ world, client, resource: resourceReferences.services });
  const onChange = (podUid: string): void => workers.get(podUid)?.referencesChanged();
  const references = createReferenceCache({ world, client, onChange });
  const certificates = new CertificateSources({ world, client, events, nodeName, onChange });
  const call = options.callPlugin ?? createPluginCall(world);
  const root = options.driverDirectory ?? directory;
  const plugins = new PluginRegistry({
    world,
    host,
    call,
    directory: `${root}/plugins_registry`,
    onRegistered() {
      for (const pod of workers.pods) workers.get(pod.metadata.uid)?.referencesChanged();
    },
  });
  const volumePlugins = createStorage({
    world,
    client,
    host,
    events,
    references,
    plugins,
    call,
    nodeName,
    root,
    directory,
    podDirectory,
    node: (): Node | undefined => nodeAgent.node,
    pods: () => pods.list(),
    onInUseChanged: (): void => void nodeAgent.refresh(),
  });
  const volumes = createVolumeManager({
    world,
    client,
    host,
    references,
    certificates,
    podDirectory,
    storage: volumePlugins.pods,
  });
  const drivers = new Drivers({ world, client, nodeName, plugins });
  const devices = new PreparedClaims({
    world,
    client,
    host,
    drivers,
    call,
    directory: `${directory}/resource-claims`,
  });
  const images = createImageManager({
    world,
    runtime,
    events,
    shared: options.sharedImages,
    privateImages: new PrivateImages({ host, images: runtime.images, file: `${directory}/private-images.json` }),
    onPulled: () => void nodeAgent.refresh(),
  });
  const probeCounts = new ProbeCounts();
  const probes = createProbeManager({
    world,
    runtime,
    host,
    onChange: (podUid) => workers.get(podUid)?.wake(),
    onRun: (run) => probeCounts.add(run),
    onProblem({ podUid, container, kind, ok, output }) {
      const pod = workers.get(podUid)?.pod;
      if (pod === undefined) return;
      const probe = `${kind[0]!.toUpperCase()}${kind.slice(1)} probe`;
      if (ok) events.container(pod, container, "Warning", "ProbeWarning", `${probe} warning: ${output}`);
      else events.container(pod, container, "Warning", "Unhealthy", `${probe} failed: ${output}`);
    },
  });
  const onWritten = (pod: Pod) => workers.get(pod.metadata.uid) && workers.accept(pod);
  const statuses = createStatusWriter({ world, client, onWritten });
  const fences = new Fences({
    log: world.log,
    client,
    runtime,
    pods: () => workers.pods,
    sandboxes: async (uid) => (await runtimeCache.pod(uid)).sandboxes,
  });
  const nodeAgent = new NodeAgent({
    world,
    client,
    statusPeriodMs,
    facts: async () => ({ ...(await nodeFacts()), volumesInUse: volumePlugins.csi.inUse }),
    leasePeriodMs: options.leasePeriodMs ?? leasePeriodMs,
    leaseDurationSeconds: options.leaseDurationSeconds ?? leaseDurationSeconds,
    onHeartbeat: () => fences.heartbeat(),
  });
  const logRoot = options.logDirectory ?? `${directory}/logs`;
  const logs = createPodLogs(host, logRoot);
  const features = () => hostInfo!.runtimeVersion;
  const startContainer = createContainerStarter({
    world,
    runtime,
    host,
    events,
    images,
    volumes,
    devices,
    references,
    names,
    podDirectory,
    logs,
    features,
    services: () => services.list(),
    machine: () => hostInfo!.machine,
    seccomp: { isDefault: options.seccompDefault ?? true, directory: `${root}/seccomp` },
  });
  const podsApi = new PodsApi();
  const terminations = new TerminationCounts();
  const workers: PodWorkers = new PodWorkers({
    world,
    client,
    runtime,
    runtimeCache,
    host,
    events,
    probes,
    volumes,
    devices,
    images,
    references,
    statuses,
    names,
    podsDirectory,
    podDirectory,
    facts,
    startContainer,
    logRoot,
    logs,
    features,
    podsApi,
    terminations,
    podsOfDrivers: () => [...devices.podUids(), ...volumePlugins.csi.podUids()],
    node: () => nodeAgent.node,
    isShuttingDown,
    staticPods: {
      report: (pod, status) => staticPods?.report(pod, status),
      removed: (uid) => staticPods?.removed(uid),
    },
    admitToNetwork: options.admitToNetwork ?? (() => Promise.resolve(undefined)),
    machineDns: () => hostInfo!.dns,
    pidsLimit: () => hostInfo!.podPidsLimit,
    restartDelayMsMax: options.restartDelayMsMax,
    pressure: () => eviction.conditions,
    extendFence: (pod, sandboxId) => fences.extend(pod, sandboxId),
  });

  const mirrors: MirrorPods = new MirrorPods({
    world,
    client,
    pods,
    statuses,
    staticPods: () => staticPods?.pods ?? [],
    node: () => (pods.hasSynced ? nodeAgent.node : undefined),
  });
  const { manifestDirectory } = options;
  const staticPods: StaticPods | undefined = manifestDirectory
    ? new StaticPods({
        world,
        host,
        events,
        nodeName,
        workers,
        runtimeCache,
        mirrors,
        isShuttingDown,
        directory: manifestDirectory,
      })
    : undefined;
  const shutdown: NodeShutdown | undefined =
    options.shutdown &&
    new NodeShutdown({
      world,
      events,
      ...options.shutdown,
      workers: () => workers.counted,
      written: (uid) => statuses.written(uid),
      onChange: () => void nodeAgent.refresh(),
    });

  const measurePod = createMeasurePod({ runtime, runtimeCache, host, volumes });
  const evictable = () => workers.evictable;
  const storage = new StorageWatch({ world, measurePod, pods: evictable });
  const imageCollector = new ImageCollector({
    world,
    runtime,
    events,
    directory,
    policy: options.imageGarbageCollection ?? defaultImagePolicy,
    pods: () => evictable().map(({ pod }) => pod),
    onRemoved: () => void nodeAgent.refresh(),
  });
  const eviction: EvictionManager = new EvictionManager({
    world,
    runtime,
    events,
    directory,
    measurePod,
    pods: evictable,
    policy: options.eviction ?? defaultEviction,
    async reclaimDisk() {
      await workers.removeEndedContainers();
      await imageCollector.removeUnused();
    },
    onConditionsChanged: () => void nodeAgent.refresh(),
  });

  async function readHostInfo(): Promise<void> {
    const machine = await host.machine();
    const dns = await host.resolvConf();
    await runtime.start();
    const capacity = options.capacity ?? capacityOf(machine, options.maxPods ?? defaultMaxPods);
    await host.makeDirectory(directory, 0o700);
    const { supplies } = await runtime.nodeStats(directory);
    const podPidsLimit = options.podPidsLimit ?? Math.floor((supplies["pid.available"]?.capacity ?? 0) / 2);
    hostInfo = { machine, dns, capacity, podPidsLimit, runtimeVersion: await runtime.version() };
  }

  return {
    readHostInfo,
    recorder,
    runtimeCache,
    pods,
    services,
    ownNode,
    references,
    drivers,
    devices,
    probes,
    statuses,
    nodeAgent,
    workers,
    probeCounts,
    terminations,
    storage,
    eviction,
    certificates,
    images: imageCollector,
    staticPods,
    mirrors,
    shutdown,
    plugins,
    volumePlugins,
    podsApi,
    async retryPulls() {
      for (const uid of await images.forgetShared()) workers.get(uid)?.imageArrived();
    },
    machine: () => hostInfo?.machine,
    podPidsLimit: () => hostInfo?.podPidsLimit,
    claimsOf: (pod: Pod) => volumePlugins.pods.measure(pod),
  };
}

/** What pods and the Node object tell about this node. */
function createFacts(
  options: KubeletOptions,
  hostInfo: () => HostInfo,
  health: () => Pick<NodeFacts, "pressure" | "notReady">,
) {
  const { nodeName, addresses, runtime } = options;
  const hostIps = addresses.flatMap(({ type, address }) => (type === "InternalIP" ? [address] : []));
  const { thresholds } = options.eviction ?? defaultEviction;
  const allocatable = () => options.allocatable ?? withoutHugePages(allocatableOf(hostInfo().capacity, thresholds));
  return {
    facts: () => ({ nodeName, hostIps, allocatable: allocatable() }),
    nodeFacts: async (): Promise<NodeFacts> => ({
      nodeName,
      addresses,
      capacity: hostInfo().capacity,
      allocatable: allocatable(),
      labels: options.labels ?? {},
      taints: options.taints ?? [],
      machine: hostInfo().machine,
      kubeletVersion: options.version,
      runtimeVersion: hostInfo().runtimeVersion,
      kubeletPort: options.port,
      images: await runtime.images.list(),
      ...health(),
    }),
  };
}

const capacityOf = (
  { cpus, memoryBytes, diskBytes, hugePages }: Machine,
  maxPods: number,
): Readonly<Record<string, string>> => ({
  cpu: String(cpus),
  memory: `${Math.floor(memoryBytes / 1024)}Ki`,
  "ephemeral-storage": `${Math.floor(diskBytes / 1024)}Ki`,
  pods: String(maxPods),
  "hugepages-1Gi": "0",
  "hugepages-2Mi": "0",
  ...hugePageCapacity(hugePages),
});
