/** The kubelet part that maintains the Node object and the node lease. */
import { createInformer, resourceReferences } from "#api/client/index.ts";
import { shuttingDownMessage } from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { raceTimeout } from "#lib/base/index.ts";
import type { KubeletDependencies } from "../base.ts";
import type { DownwardApiInput } from "../containers/downward-api.ts";
import { AllocatableEnforcer } from "../eviction/allocatable-enforcer.ts";
import { allocatableOf, kubepodsLimitsOf } from "../eviction/allocatable.ts";
import { defaultEvictionPolicy } from "../eviction/defaults.ts";
import type { PressureCondition } from "../eviction/pressure.ts";
import type { KubeletOptions } from "../options.ts";
import type { HostInfo } from "./host-info.ts";
import { withoutHugePages } from "./huge-pages.ts";
import { NodeAgent, type NodeAgentOptions } from "./node-agent.ts";
import type { NodeStatusInput } from "./node-status.ts";

export interface NodeSubsystem extends Disposable {
  /** The Node as last read or written. Undefined before registration. */
  readonly object: Node | undefined;
  readonly problem: ComponentProblem | undefined;
  readonly enforcer: AllocatableEnforcer;
  /** Used by the downward API and by admission. */
  readonly downwardApi: Omit<DownwardApiInput, "podIps">;
  /** The node's current state, read from the sources registered with `follow`. */
  readonly state: NodeState;
  /** Registers sources of node state. The owner of a source must call `refresh` when its state changes. */
  follow(sources: Partial<NodeState>): void;
  /** Writes the status soon, if it has changed. */
  readonly refresh: () => void;
  /** Resolves once the Node exists and its lease is held. `onHeartbeat` is called for every heartbeat from then on. */
  register(onHeartbeat: HeartbeatListener): Promise<void>;
  /** Starts watching the Node for changes by other clients. */
  watch(): void;
  /** Returns the Node as the watch last reported it, with the changes of other clients that `object` may lack. */
  readonly watched: () => Node | undefined;
}

type HeartbeatListener = NonNullable<NodeAgentOptions["onHeartbeat"]>;

export interface NodeState {
  readonly pressure: () => ReadonlySet<PressureCondition>;
  readonly explainDiskPressure: (message: string) => string;
  readonly isShuttingDown: () => boolean;
  /** Returns whether any pod has a fence, which only heartbeats can extend. */
  readonly hasFences: () => boolean;
  /** Returns why the kubelet makes no progress, or undefined if it does. */
  readonly stall: () => string | undefined;
  readonly volumesInUse: () => readonly string[];
  readonly features: () => readonly string[];
  /** Returns the extended resources of device plugins. */
  readonly devices: () => Pick<NodeStatusInput, "capacity" | "allocatable">;
}

type NodeSettings = Pick<
  KubeletOptions,
  | "addresses"
  | "allocatable"
  | "cni"
  | "eviction"
  | "systemReserved"
  | "kubeReserved"
  | "labels"
  | "taints"
  | "version"
  | "port"
  | "instance"
  | "isLeaseOnly"
  | "alignsWrites"
  | "leasePeriodMs"
  | "leaseDurationSeconds"
>;

const defaultLeasePeriodMs = 1000;
const defaultLeaseDurationSeconds = 40;
const imagesWaitMs = 2_000;
const statusPeriodMs = 5 * 60_000;

export function createNodeSubsystem(
  base: KubeletDependencies,
  hostInfo: HostInfo,
  settings: NodeSettings,
): NodeSubsystem {
  const { world, client, runtime, nodeName } = base;
  const { addresses } = settings;
  const { thresholds } = settings.eviction ?? defaultEvictionPolicy;
  const allocatable = settings.allocatable ?? withoutHugePages(allocatableOf(hostInfo.capacity, thresholds, settings));
  const limits = kubepodsLimitsOf({ ...hostInfo.capacity, pid: String(hostInfo.pidCapacity) }, settings);
  const enforcer = new AllocatableEnforcer(base, limits);
  const hostIps = addresses.flatMap(({ type, address }) => (type === "InternalIP" ? [address] : []));
  const state: NodeState = {
    pressure: () => new Set(),
    explainDiskPressure: (message) => message,
    isShuttingDown: () => false,
    hasFences: () => false,
    stall: () => undefined,
    volumesInUse: () => [],
    features: () => [],
    devices: () => ({ capacity: {}, allocatable: {} }),
  };
  let onHeartbeat: HeartbeatListener = () => () => undefined;
  let images: NodeStatusInput["images"] = [];

  /** Falls back to the last list, because the status must still be written while the runtime is down or hangs. */
  async function listImages(): Promise<NodeStatusInput["images"]> {
    const result = runtime.images.list().then(
      (listed) => (images = listed),
      (error: unknown) => world.log.warn("failed to list images for the node status", { error }),
    );
    await raceTimeout(world.clock, imagesWaitMs, { result, late: undefined });
    return images;
  }

  const agent = new NodeAgent({
    world,
    client,
    statusPeriodMs,
    instance: settings.instance,
    isFirstStart: hostInfo.isFirstStart,
    leasePeriodMs: settings.leasePeriodMs ?? defaultLeasePeriodMs,
    leaseDurationSeconds: settings.leaseDurationSeconds ?? defaultLeaseDurationSeconds,
    isLeaseOnly: () => settings.isLeaseOnly === true && !state.hasFences(),
    alignsWrites: settings.alignsWrites,
    onHeartbeat: () => onHeartbeat(),
    input: async (): Promise<NodeStatusInput> => ({
      nodeName,
      addresses,
      capacity: { ...hostInfo.capacity, ...state.devices().capacity },
      allocatable: { ...allocatable, ...state.devices().allocatable },
      labels: settings.labels ?? {},
      taints: settings.taints ?? [],
      machine: hostInfo.machine,
      kubeletVersion: settings.version,
      runtimeVersion: hostInfo.runtimeVersion,
      kubeletPort: settings.port,
      images: await listImages(),
      pressure: state.pressure(),
      explainDiskPressure: state.explainDiskPressure,
      notReady: state.isShuttingDown()
        ? shuttingDownMessage
        : (runtime.problem?.() ?? state.stall() ?? settings.cni?.notReady),
      volumesInUse: state.volumesInUse(),
      features: state.features(),
    }),
  });
  settings.cni?.onInstalled(() => void agent.refresh());
  const fieldSelector = `metadata.name=${nodeName}`;
  const informer = createInformer({ world, client, resource: resourceReferences.nodes, fieldSelector });
  const stack = new DisposableStack();
  stack.defer(() => informer.stop());
  stack.defer(() => agent.stop());
  stack.defer(() => enforcer.stop());

  return {
    get object() {
      return agent.node;
    },
    get problem() {
      return agent.problem;
    },
    downwardApi: { nodeName, hostIps, allocatable },
    state,
    enforcer,
    follow: (sources) => void Object.assign(state, sources),
    refresh: () => void agent.refresh(),
    register(listener) {
      onHeartbeat = listener;
      return agent.start();
    },
    watched: () => informer.get(nodeName),
    watch() {
      stack.defer(
        informer.subscribe((change) => {
          if (change.type !== "deleted")
            agent.observe(change.object, change.type === "updated" ? change.old : undefined);
        }),
      );
      informer.start();
    },
    [Symbol.dispose]: () => stack.dispose(),
  };
}
