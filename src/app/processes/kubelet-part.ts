/** The process of the kubelet: also the container runtime, the pod network, and the routes to pods of other nodes. */
import { createEventRecorder, createInformerSet, type Informer, resourceReferences } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { createSystemWorld } from "#lib/base/io.ts";
import type { KeepRunning, World } from "#lib/base/index.ts";
import { createLinuxHost, createLogind, type KubeletServer, serveKubelet, servePodsApi } from "#node/kubelet/io.ts";
import { createKubelet, type KubeletOptions } from "#node/kubelet/index.ts";
import { NftPolicyTable } from "#node/policy/io.ts";
import { NetworkPolicies } from "#node/policy/index.ts";
import { type Addresses, clusterFamilies } from "../config/addresses.ts";
import type { NodeConfig } from "../config/node-config.ts";
import type { DataPaths } from "../config/paths.ts";
import { type ImageCall, type NodeImages, type NodeTls, startImages } from "../parts/images.ts";
import { PeerRoutes } from "../parts/peer-routes.ts";
import { agentCommand, createNodeRuntime, type NodeRuntime } from "../parts/runtime.ts";
import { RunningParts } from "../running-parts.ts";
import { superviseProcess } from "../supervision/supervisor.ts";
import { kubernetesVersion } from "../version.ts";
import { type ApiAccess, connectToApi } from "./api-access.ts";
import { readIngressMetrics } from "./ingress-metrics.ts";
import type { PartProgram } from "./part-program.ts";

export interface RuntimeSetup {
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  /** Of the pods on this node. */
  readonly podCidr: string;
}

export interface PreparedRuntime {
  /** The node's address for its pods in each IP family. Absent with the simulated runtime. */
  readonly gateways: readonly string[] | undefined;
}

export interface KubeletSetup {
  readonly role: "server" | "worker";
  readonly addresses: Addresses;
  /** `nodes`: may read all Nodes. A kubelet may only read its own. */
  readonly api: { readonly kubelet: ApiAccess; readonly nodes: ApiAccess };
  /** Of port 10250. */
  readonly tls: NodeTls;
}

export type KubeletMethods = {
  /** Prepares the machine for pods. Rejects with what the machine lacks. */
  readonly prepare: (setup: RuntimeSetup) => Promise<PreparedRuntime>;
  /** Resolves with the name of the runtime. */
  readonly start: (setup: KubeletSetup) => Promise<string>;
  /** For port 10250. */
  readonly useCertificates: (tls: NodeTls) => Promise<void>;
  readonly callImages: (call: ImageCall) => Promise<unknown>;
};

/**
 * A node that is silent for longer is not ready. If its machine is dead, its pods are replaced within 10 s, because they
 * tolerate that for 5 s by default.
 * The kubelet renews its Lease every second.
 */
const leaseDurationSeconds = 4;

interface Prepared extends RuntimeSetup {
  readonly world: World;
  readonly runtime: NodeRuntime;
  readonly keepRunning: KeepRunning;
}

export function kubeletPart(): PartProgram<KubeletMethods> {
  const parts = new RunningParts(createSystemWorld({ level: "info" }));
  let prepared: Prepared | undefined;
  let server: KubeletServer | undefined;
  let images: NodeImages | undefined;
  const isPrepared = (): Prepared => {
    if (prepared === undefined) throw new Error("the runtime is not prepared");
    return prepared;
  };
  return {
    methods: {
      async prepare(setup) {
        const world = createSystemWorld({ level: setup.config.logLevel });
        const { keepRunning } = superviseProcess(world);
        const runtime = await createNodeRuntime({ ...setup, world });
        parts.add("runtime", () => runtime.runtime.close());
        prepared = { ...setup, world, runtime, keepRunning };
        return { gateways: runtime.network?.gateways };
      },
      async start(setup) {
        const network = await startNetwork(isPrepared(), setup, parts);
        images = network && startImages({ ...isPrepared(), ...setup, nodes: network.nodes });
        parts.add("images", async () => images?.shared.stop());
        const check = async (query: URLSearchParams) =>
          (await import("../checks/index.ts")).checkRunningNode(
            isPrepared().config,
            network?.nodes.list() ?? [],
            query,
          );
        const extras = { admitToNetwork: network?.admitToNetwork, sharedImages: images?.shared, check };
        server = await startKubelet(isPrepared(), { ...setup, ...extras }, parts);
        return isPrepared().runtime.runtime.name;
      },
      async useCertificates(tls) {
        server?.reload(tls);
        images?.useCertificates(tls);
      },
      async callImages({ method, parameters }) {
        if (images === undefined) throw new Error("the kubelet has not started yet; try again");
        return (images.commands[method] as (...of: readonly unknown[]) => Promise<unknown>)(...parameters);
      },
    },
    stop: () => parts.stop(),
  };
}

async function startKubelet(
  { config, paths, world, runtime }: Prepared,
  {
    role,
    addresses,
    api,
    tls,
    admitToNetwork,
    sharedImages,
    check,
  }: KubeletSetup & Pick<KubeletOptions, "admitToNetwork" | "sharedImages" | "check">,
  parts: RunningParts,
): Promise<KubeletServer> {
  const isServer = role === "server";
  const periods = config.kubelet.shutdownPeriods;
  const kubelet = createKubelet({
    world,
    client: connectToApi(api.kubelet, "kubelet"),
    runtime: runtime.runtime,
    host: createLinuxHost({ directory: paths.kubelet, agentCommand: agentCommand() }),
    nodeName: config.nodeName,
    directory: paths.kubelet,
    driverDirectory: config.driverDir,
    logDirectory: config.podLogs,
    addresses: [
      ...addresses.internal.map((address) => ({ type: "InternalIP" as const, address })),
      { type: "Hostname", address: config.nodeName },
    ],
    maxPods: config.maxPods,
    seccompDefault: config.seccompDefault,
    ...config.kubelet,
    shutdown: periods.length > 0 ? { periods, source: createLogind(world.log) } : undefined,
    labels: { ...(isServer ? { "node-role.kubernetes.io/control-plane": "" } : {}), ...config.labels },
    taints: config.taints,
    clusterDns: config.disabled.has("dns") ? [] : [config.dnsAddress],
    clusterDomain: config.clusterDomain,
    version: kubernetesVersion,
    port: config.kubeletPort,
    leaseDurationSeconds,
    moreMetrics: () => readIngressMetrics(paths.ingressSocket),
    sharedImages,
    check,
    ...(admitToNetwork ? { admitToNetwork } : {}),
  });
  const server = await serveKubelet({
    world,
    api: kubelet.api,
    address: addresses.advertise,
    port: config.kubeletPort,
    ...tls,
  });
  parts.add("kubelet server", () => server.close());
  parts.add("Pods API", servePodsApi(config.driverDir, kubelet.podsApi, world.log));
  await kubelet.start();
  parts.add("kubelet", () => kubelet.stop());
  return server;
}

/** Routes to pods of other nodes, and NetworkPolicies. */
async function startNetwork(
  prepared: Prepared,
  { api }: KubeletSetup,
  parts: RunningParts,
): Promise<(Pick<KubeletOptions, "admitToNetwork"> & { readonly nodes: Informer<Node> }) | undefined> {
  const { config, world, runtime } = prepared;
  const { network } = runtime;
  if (!network) return undefined;
  const informers = createInformerSet({ client: connectToApi(api.nodes, "kube-proxy"), world });
  parts.add("informers", async () => informers.stop());
  const nodes = informers.informer(resourceReferences.nodes);
  const routes = new PeerRoutes({ world, nodes, nodeName: config.nodeName, network });
  parts.add("routes", async () => routes.stop());
  return { nodes, admitToNetwork: await startPolicies(prepared, { api: api.nodes, nodes }, parts) };
}

/** In the process that starts the pods: while the rules have no owner, no pod starts either. */
async function startPolicies(
  { config, world, keepRunning }: Prepared,
  { api, nodes }: { readonly api: ApiAccess; readonly nodes: Informer<Node> },
  parts: RunningParts,
): Promise<KubeletOptions["admitToNetwork"]> {
  const { nodeName } = config;
  let policies: NetworkPolicies | undefined;
  const running = await keepRunning("network policies", async () => {
    const client = connectToApi(api, "network-policies");
    const events = createEventRecorder({ world, client, component: "network-policies", host: nodeName });
    const dnsAddress = config.disabled.has("dns") ? undefined : config.dnsAddress;
    const tables = clusterFamilies(config).map((family) => new NftPolicyTable({ family, dnsAddress }));
    const started = new NetworkPolicies({ world, client, nodeName, nodes, tables, events });
    started.start();
    policies = started;
    return {
      stop() {
        policies = undefined;
        started.stop();
        events.stop();
      },
    };
  });
  parts.add("network policies", async () => running.stop());
  return async (pod, addresses) =>
    policies === undefined ? "NetworkPolicies start again" : policies.admit(pod, addresses);
}
