/** The kubelet itself, with its server on port 10250 and its Pods API socket. */
import { RequestMetrics } from "#api/client/index.ts";
import { serverLabel } from "#api/index.ts";
import { isKubeletClientQuarantined } from "#cluster/credential-rotation/io.ts";
import { repeat, untilAborted } from "#lib/base/index.ts";
import { openPkiDirectory } from "#lib/pki/index.ts";
import { RevocationList } from "#lib/pki/io.ts";
import { EgressGuard } from "#node/egress/index.ts";
import {
  createKubelet,
  createSimulatedKubeletHost,
  type Kubelet,
  type KubeletOptions,
  type ShutdownProgress,
} from "#node/kubelet/index.ts";
import { createLinuxHost, MetricsPorts, serveKubelet, serveSockets } from "#node/kubelet/io.ts";
import { withCache } from "#node/offline-mode/index.ts";
import { defineComponent, startedComponent, whileRunning } from "../../components/component.ts";
import { hasVirtualIps } from "../../config/features.ts";
import { ownRunner } from "../../components/runner.ts";
import { agentCommand } from "../../config/agent-command.ts";
import { diskReservesOf } from "../../config/data-directory/disk-reserves.ts";
import { readInstanceId } from "../../config/instance.ts";
import { kubernetesVersion } from "../../config/version.ts";
import { agentIpcChannel } from "../agent-ipc-channel.ts";
import { connectToApi } from "../api-access.host.ts";
import { egressInputOf } from "../egress-input.ts";
import { formatMemoryMetrics } from "../memory-metrics.ts";
import { offlineCache } from "../offline-cache.ts";
import type { NodeTls } from "../protocol.ts";
import { sharedImages } from "./images.ts";
import { metricsComponentsOf, readCertificateMetrics, fetchAgentMetrics } from "./metrics.ts";
import { allNamespaces, allNodes, networkPolicies } from "./network.ts";
import { listedAddressesOf } from "./pod-addresses.ts";
import { kubeletAddressResolver } from "./reach-kubelet.ts";
import { isSmallCluster } from "./small-cluster.ts";
import { containerRuntime } from "./runtime.ts";
import { kubeletSetup } from "./setup.ts";
import { kubeletComposition } from "./environment.ts";

/** Upstream's lease duration. With such a long grace period, a heartbeat every second would only cost CPU time. */
const leaseOnlySecondsMin = 40;

export const kubelet = defineComponent({
  name: "kubelet",
  runsIn: "kubelet",
  needs: {
    cache: offlineCache,
    setup: kubeletSetup,
    agent: agentIpcChannel,
    runtime: containerRuntime,
    nodes: allNodes,
    namespaces: allNamespaces,
    images: sharedImages,
    policies: whileRunning(networkPolicies),
    runner: ownRunner,
    composition: kubeletComposition,
  },
  async start(
    {
      world,
      config,
      paths,
      print,
      cache,
      setup,
      agent,
      runtime,
      nodes,
      namespaces,
      images,
      policies,
      runner,
      composition,
    },
    { signal, isBlockedBy },
  ) {
    const { role, addresses, api } = setup;
    let { tls } = setup;
    const isSimulated = config.runtime === "simulated";
    const admitToNetwork: KubeletOptions["admitToNetwork"] = async (pod, podAddresses) => {
      const current = policies.current();
      return current === undefined ? "NetworkPolicy enforcement is restarting" : current.admit(pod, podAddresses);
    };
    const diskReserves = diskReservesOf(config, paths);
    const host = createLinuxHost({ directory: paths.kubelet, agentCommand: agentCommand(), diskReserves });
    const requests = new RequestMetrics(world.clock);
    const client = withCache(connectToApi(api.kubelet, "kubelet", requests), cache);
    const reachNode = kubeletAddressResolver(agent, nodes);
    const egress = new EgressGuard({
      ...egressInputOf(config),
      clock: world.clock,
      nodes: () => nodes?.list() ?? [],
      services: () => instance.services.list(),
      hasNetworkPolicies: (namespace) => policies.current()?.protects(namespace) ?? true,
      mayReachPod: (address, namespace) => policies.current()?.mayReachPod(address, namespace) ?? false,
    });
    const instance: Kubelet = await createKubelet({
      world,
      client,
      offlineCache: cache,
      isQuarantined: (certificate) => isKubeletClientQuarantined(openPkiDirectory(paths.pki), certificate),
      revocations: new RevocationList(paths.kubeletRevocations),
      runtime: runtime.runtime,
      host: isSimulated ? createSimulatedKubeletHost(host, paths.kubelet) : { ...host, egress },
      nodeName: config.nodeName,
      instance: {
        id: readInstanceId(config),
        address: addresses.node,
        isOnlyServer: setup.isOnlyServer,
      },
      directory: paths.kubelet,
      driverDirectory: config.driverDir,
      logDirectory: config.podLogsDir,
      otherDirectories: [
        { name: "the store", path: paths.member },
        { name: "the object history", path: paths.history },
        { name: "retained logs", path: paths.logArchive },
        { name: "backups", path: paths.backups },
        { name: "the backup cache", path: paths.backupWork },
        { name: "the registry", path: paths.registry },
        { name: "quarantined files", path: paths.quarantine },
      ],
      addresses: [
        ...addresses.internal.map((address) => ({ type: "InternalIP" as const, address })),
        ...config.externalAddresses.map((address) => ({ type: "ExternalIP" as const, address })),
        { type: "Hostname", address: config.nodeName },
      ],
      maxPods: config.maxPods,
      seccompDefault: config.seccompDefault,
      ...config.kubelet,
      labels: { ...(role === "server" ? { [serverLabel]: "" } : {}), ...config.labels },
      taints: config.taints,
      clusterDns: config.disabled.has("dns") ? [] : [config.dnsAddress],
      hasVirtualIps: hasVirtualIps(config),
      clusterDomain: config.clusterDomain,
      version: kubernetesVersion,
      port: config.kubeletPort,
      leaseDurationSeconds: config.nodeLeaseDurationSeconds,
      isLeaseOnly: config.isRemote || config.nodeLeaseDurationSeconds >= leaseOnlySecondsMin,
      alignsWrites: () => role === "server" || isSmallCluster(nodes),
      moreMetrics: async () => requests.format() + formatMemoryMetrics() + (await readCertificateMetrics(world, agent)),
      sharedImages: images?.shared,
      reachPeer: async (from) => ({
        from: await reachNode(from),
        tls: { ca: tls.apiServerCa, cert: tls.client.certificate, key: tls.client.key },
      }),
      extensions: composition.extensions.map((create) =>
        create({
          config,
          paths,
          runner,
          namespaces,
          nodes: () => nodes?.list() ?? [],
          nodeAuthorities: () => tls.apiServerCa,
          reachNode,
        }),
      ),
      offerServers:
        role === "worker"
          ? async (servers) =>
              (await import("../../admin-socket/client.ts")).callAdminSocket(config, "offerServers", { servers })
          : undefined,
      admitToNetwork: runtime.network && admitToNetwork,
      cni: runtime.cni?.monitor,
    });
    runtime.network?.followListedAddresses(() =>
      instance
        .pods()
        .flatMap((pod) => listedAddressesOf(pod).map((address) => ({ address, namespace: pod.metadata.namespace }))),
    );
    await using stack = new AsyncDisposableStack();
    const server = await serveKubelet({
      world,
      api: instance.api,
      address: addresses.advertise,
      port: config.kubeletPort,
      ...tls,
    });
    stack.defer(() => server.close());
    const sockets = stack.use(serveSockets(config.driverDir, instance.sockets, world.log));
    // Open these ports before pods start, so that no pod can take over a port that monitoring scrapes.
    const { network } = runtime;
    const metricsPorts =
      network &&
      nodes &&
      new MetricsPorts({
        world,
        client,
        nodeName: config.nodeName,
        services: instance.services,
        nodes,
        components: metricsComponentsOf(config, role),
        read: (component) => fetchAgentMetrics(world.clock, agent, component),
        address: network.gateways[0]!,
        tls,
        network,
      });
    stack.defer(() => metricsPorts?.stop());
    stack.defer(() => instance.stop());
    // A cloned node never finishes starting, and must report why.
    const stopWatching = repeat(world.clock, 1_000, () => {
      const cloned = instance.problems().find(({ code }) => code === "NodeCloned");
      if (cloned) isBlockedBy(cloned);
    });
    await untilAborted(instance.start(), signal).finally(stopWatching);
    print("runtime", runtime.runtime.name);
    const useCertificates = (next: NodeTls): void => {
      tls = next;
      server.reload(next);
      metricsPorts?.reload(next);
    };
    const problems = () => [...sockets.problems, ...instance.problems(), ...(metricsPorts?.problems ?? [])];
    let progress: ShutdownProgress | undefined;
    const stopPods = (): ShutdownProgress => {
      if (progress !== undefined) return progress;
      void instance
        .shutDown(config.kubelet.shutdownPeriods)
        .catch((error: unknown) => world.log.error("failed to stop pods for a shutdown", { error }))
        .then(() => (progress = "done"));
      return (progress = "stopping");
    };
    const { localPods, refreshTokens, checkPool } = instance;
    const { closeQuarantinedStreams } = instance.api;
    return startedComponent(
      { useCertificates, stopPods, problems, localPods, refreshTokens, checkPool, closeQuarantinedStreams },
      stack.move(),
    );
  },
});

/**
 * Reports the problems of drivers, device plugins, monitoring and log collectors, which do not stop the node from
 * running other pods.
 */
export const nodeAgents = defineComponent({
  name: "node-agents",
  runsIn: "kubelet",
  needs: { kubelet },
  start: (needs) => startedComponent(needs.kubelet),
  health: ({ problems }) => problems(),
});
