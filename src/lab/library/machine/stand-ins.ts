/** Stand-ins that a simulated machine runs instead of the host components and host functions of `src/app`. */
import * as app from "#app/public.ts";
import { kubernetesRelease, unknownPath } from "#api/index.ts";
import { heartbeatPath, nodeUser } from "#api/kubun/index.ts";
import type { ApiServer } from "#apiserver/index.ts";
import { type ComponentRunner, finished, type StandIn, standIn, started } from "#app/public.ts";
import { takeHeartbeat } from "#cluster/api/index.ts";
import { readMemberInfos } from "#cluster/membership/index.ts";
import { joinHostPort, sleep } from "#lib/base/index.ts";
import type { Kubelet } from "#node/kubelet/index.ts";
import { clusterPaths, type ProbeAnswer, type ProbeTarget } from "#store/cluster/index.ts";
import type { Boot } from "./boot.ts";
import { defaultConfig } from "./config.ts";
import { createSimulatedKubelet, simulatedVersion } from "./kubelet.ts";
import { observeWrites } from "./messages.ts";
import { kubeletConnector, outboundTransport } from "./outbound.ts";
import { NodeRouting } from "./routing.ts";
import { never, type Peer, reaches, settings } from "./surroundings.ts";
import type { NodeListener } from "./composition.ts";

/** What the machine serves to the network. The fields are set as the stand-ins start. */
export interface Serving {
  api?: ApiServer;
  routing?: NodeRouting;
  kubelet?: Kubelet;
}

const nothing = () => undefined;

/** Host components that have no stand-in here are skipped. */
export function standInsOf(boot: Boot, listeners: readonly NodeListener[], serving: Serving): readonly StandIn[] {
  const { machine, surroundings } = boot;
  const { onMessage } = surroundings;
  return [
    // A simulated node has no offline cache, so it starts no pods while its servers are unreachable.
    standIn(app.offlineMode, () => started({ use: nothing, canStart: never })),
    standIn(app.subprocesses, () => started({ metricsSources: new Map() })),
    standIn(app.certificates, () => started({ follow: () => nothing })),
    standIn(app.firstAddresses, () => started(addressesOf(machine))),
    standIn(app.nodeConnections, () => started({ probe: (target: ProbeTarget) => probe(boot, target) })),
    standIn(app.snapshotWatch, () => started({ status: async () => ({ schedules: [], warnings: [] }) })),
    standIn(
      app.encryption,
      ({ store: { storage } }) =>
        started({
          storage: onMessage ? observeWrites(storage, machine.name, onMessage) : storage,
          lead: () => nothing,
          unreadable: async () => [],
          repairKeyFile: () => false,
        }),
      { store: app.store },
    ),
    standIn(
      app.apiListeners,
      ({ apiServer }) => {
        serving.api = apiServer;
        return finished;
      },
      { apiServer: app.apiServer },
    ),
    standIn(app.clientOfWorker, () => started(kubeletClient(boot))),
    standIn(app.servicesProcess, () => {
      serving.routing = new NodeRouting(boot, listeners);
      return finished;
    }),
    standIn(app.kubeletProcess, async () => {
      serving.kubelet = await createSimulatedKubelet(boot, kubeletClient(boot));
      await serving.kubelet.start();
      return finished;
    }),
  ];
}

function kubeletClient({ machine, clientFor }: Boot) {
  const user = nodeUser(machine.name);
  return clientFor({
    user: machine.isServer ? user : { ...user, groups: ["system:nodes", "system:authenticated"] },
    userAgent: "kubelet",
  });
}

/** Provides the host functions that components list in `needs`, and the slots that host components would fill. */
export function provideHostFunctions(runner: ComponentRunner, boot: Boot): void {
  const { machine, surroundings } = boot;
  const { rootCa, certificateSigner, tokenKeys } = surroundings.credentials;
  if (!machine.isServer) runner.provide(app.nodeClient, kubeletClient(boot));
  // Only host functions read this slot.
  runner.provide(app.hostExtensions, undefined as never);
  runner.provide(app.preparePodNetwork, async (podCidr, { identity }) => {
    identity.setPodCidr(podCidr);
    return { podCidr, addresses: addressesOf(machine) };
  });
  runner.provide(app.openReplicaIo, async ({ cluster: { clusterId, memberId } }) => {
    const servers = surroundings.machines.filter(({ isServer }) => isServer);
    const addresses = Object.fromEntries(servers.map((each) => [each.id, peerAddressOf(each)]));
    const founders = { voters: [servers.map(({ id }) => id)], learners: [], addresses };
    return {
      memberOptions: {
        disk: boot.disk,
        peers: surroundings.raftNetwork.transport(machine.id, boot.process),
        origin: { clusterId, memberId, founders },
        // Keep the log small, because the disk is in memory.
        segmentSizeBytes: 256 * 1024,
        snapshotLogBytes: 2 * 1024 * 1024,
        onFatal: (error) => surroundings.timeline.fail(error),
      },
      setAlternatives: nothing,
      reload: nothing,
      exitAsRemoved: () => surroundings.timeline.fail(new Error(`${machine.name} was removed from the cluster`)),
    };
  });
  runner.provide(app.releaseClusterPorts, async () => undefined);
  runner.provide(app.publicNodeKey, nothing);
  runner.provide(app.localClient, (api, caller) => boot.clientFor(caller, api));
  runner.provide(app.controllerHostOptions, () => ({ rootCa, certificateSigner }));
  runner.provide(app.apiServerHostOptions, ({ store: { storage, member } }) => ({
    serviceAccounts: { issuer: `https://kubernetes.default.svc.${settings.clusterDomain}`, ...tokenKeys },
    version,
    kubelet: kubeletConnector(boot),
    transport: outboundTransport(boot),
    extension: () => async (request) => {
      const route = `${request.method} ${request.url.pathname}`;
      if (route === `POST ${heartbeatPath}`) return takeHeartbeat({ request, storage });
      if (route === `GET ${clusterPaths.members}`) return Response.json(await readMemberInfos(storage, member));
      throw unknownPath();
    },
  }));
}

export const peerAddressOf = ({ address }: Peer): string => joinHostPort(address, defaultConfig.peerPort);

const addressesOf = ({ address }: Peer): app.Addresses => ({
  server: `https://${joinHostPort(address, settings.apiPort)}`,
  advertise: address,
  internal: [address],
  node: address,
});

const version = {
  major: String(kubernetesRelease.major),
  minor: String(kubernetesRelease.minor),
  gitVersion: simulatedVersion,
  gitCommit: "",
  gitTreeState: "clean",
  buildDate: "1970-01-01T00:00:00Z",
  goVersion: "",
  compiler: "",
  platform: "linux/amd64",
};

const connectMsMax = 1_000;

async function probe({ world, machine, surroundings }: Boot, { address }: ProbeTarget): Promise<ProbeAnswer> {
  const target = surroundings.machines.find((each) => each.address === address);
  if (target && reaches(machine, target)) return target.kubelet ? "accepted" : "refused";
  await sleep(world.clock, connectMsMax);
  return "none";
}
