/**
 * The leader tasks: what only the leader of the servers runs. They start in this order when this server becomes the
 * leader, and stop in the opposite order when another server takes over.
 */
import { createProviders } from "#control/autoscaler/providers/index.ts";
import { NodeAutoscaler } from "#control/autoscaler/index.ts";
import {
  alwaysOnControllers,
  type Controllers,
  kubeletServingSigner,
  type LoadBalancerOptions,
  startControllers,
} from "#control/controllers/index.ts";
import { startScheduler } from "#control/scheduler/index.ts";
import { cidrsOf, followClockSteps, joinHostPort } from "#lib/base/index.ts";
import { fingerprintOf, signCertificateRequest } from "#lib/pki/index.ts";
import { LeaderTaskRunner, MembershipReconciler, NodeProber, type NodeRecord } from "#store/cluster/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import { moveReplacementsOn } from "./certificates/replacement-task.ts";
import { reportCertificateWarnings } from "./certificates/warning-events.ts";
import { hostCertificateIssuer } from "./certificates/host-certificates.ts";
import { localAddress } from "./config/addresses.ts";
import { clusterPorts, portUser } from "./config/cluster-ports.ts";
import type { NodeConfig, Part } from "./config/node-config.ts";
import { component, controllerUser, localClient, nodeState } from "./identities.ts";
import { removeWorkersOfDeletedNodes } from "./membership/deleted-nodes.ts";
import { refuseNamesOfApi } from "./membership/kubelet-names.ts";
import { callExtender } from "./parts/extender-call.ts";
import { agentCommand } from "./parts/runtime.ts";
import { tryConnect } from "./parts/try-connect.ts";
import { leadUpgrades } from "./parts/upgrades.ts";
import { RunningParts } from "./running-parts.ts";
import type { ServerContext } from "./server-context.ts";

interface LeaderTask {
  readonly name: string;
  /** `--disable` with this name leaves the task out. */
  readonly disabledBy?: Part;
  /** Resolves with the function that stops the task; undefined: there is nothing to do. */
  readonly start: (leader: LeaderContext) => Promise<Stop | undefined> | Stop | undefined;
}

type Stop = () => Promise<void> | void;

/** Every write of a leader task is guarded by `leaderKey`: the store refuses it once another server leads. */
interface LeaderContext extends ServerContext {
  readonly leaderKey: LeaderKey;
  /** The controllers have done everything that they found at their start. */
  readonly onSettled: () => void;
}

const leaderTasks: readonly LeaderTask[] = [
  { name: "membership of Raft", start: reconcileMembership },
  { name: "encryption", start: ({ encryption, leaderKey }) => encryption.lead(leaderKey) },
  { name: "workers of deleted Nodes", start: removeWorkers },
  { name: "replacement of authorities", start: (leader) => moveReplacementsOn({ ...leader, ...leader.store }) },
  { name: "warnings about certificates", start: warnAboutCertificates },
  { name: "controllers", start: runControllers },
  { name: "scheduler", disabledBy: "scheduler", start: runScheduler },
  { name: "node autoscaler", disabledBy: "controllers", start: runNodeAutoscaler },
  { name: "availability of APIServices", start: ({ apiServer, leaderKey }) => apiServer.keepApiServices(leaderKey) },
  { name: "scheduled backups", start: ({ backups }) => backups.schedule()?.stop },
  { name: "upgrades", start: runUpgrades },
];

/** Takes part in the election, and runs the leader tasks for as long as this server leads. */
export function runLeaderTasks(server: ServerContext, onSettled: LeaderContext["onSettled"]): void {
  const { world, config, store, parts, supervisor } = server;
  const runner = new LeaderTaskRunner({
    world,
    async start(leaderKey) {
      const running = new RunningParts(world);
      for (const { name, disabledBy, start } of leaderTasks) {
        if (disabledBy !== undefined && config.disabled.has(disabledBy)) continue;
        const task = await supervisor.keepRunning(name, async () => {
          const stop = await start({ ...server, leaderKey, onSettled });
          return { stop: async () => stop?.() };
        });
        running.add(name, async () => task.stop());
      }
      return running;
    },
  });
  const election = store.elect(runner);
  parts.add("leader tasks", async () => {
    // The tasks stop before the leadership is given up, so those of the next leader do not run beside them.
    await runner.close();
    await election.close();
  });
}

async function reconcileMembership({ world, config, store, apiServer, leaderKey }: LeaderContext): Promise<Stop> {
  const publish = (servers: readonly NodeRecord[]): Promise<void> => {
    const endpoints = servers.map(({ endpoint }) => endpoint).filter((endpoint) => endpoint !== "");
    return apiServer.publishEndpoints(endpoints, leaderKey);
  };
  const reconciler = new MembershipReconciler({
    world,
    storage: store.storage,
    leaderKey,
    member: store.member,
    votersMax: config.votersMax,
    replaceAfterMs: config.replaceAfterMs,
    isNodeReady: async (name) => (await nodeState(apiServer, name)) === "ready",
    publish,
  });
  await reconciler.start();
  return () => reconciler.stop();
}

function removeWorkers({ world, store, apiServer, leaderKey }: LeaderContext): Stop {
  const user = component("system:kube-controller-manager");
  const client = localClient(apiServer, { user, part: "agent", leaderKey });
  return removeWorkersOfDeletedNodes({ world, storage: store.storage, leaderKey, client });
}

function warnAboutCertificates({ world, store, apiServer, leaderKey }: LeaderContext): Stop {
  const user = component("system:kube-controller-manager");
  const client = localClient(apiServer, { user, part: "agent", leaderKey });
  return reportCertificateWarnings({ world, storage: store.storage, client });
}

function runUpgrades({ world, store: { storage, member }, apiServer, leaderKey }: LeaderContext): Stop {
  const client = localClient(apiServer, { user: component("system:kube-controller-manager"), part: "agent" });
  return leadUpgrades({ world, storage, member, client, leaderKey });
}

/**
 * Controllers write the CA into objects, so they start again when it is replaced. They also do so when the clock was set,
 * because they wait for moments in wall time.
 */
async function runControllers(leader: LeaderContext): Promise<Stop> {
  let running = startControllersOnce(leader);
  void running.settled().then(leader.onSettled);
  let restarting = Promise.resolve();
  const restart = (): void => {
    restarting = restarting.then(async () => {
      await running.stop();
      running = startControllersOnce(leader);
    });
  };
  const cancels = [
    leader.certificates.follow(["ca", "kubeletCa", "tokenKeys"], restart),
    followClockSteps(leader.world.clock, restart),
  ];
  return async () => {
    for (const cancel of cancels) cancel();
    await restarting;
    await running.stop();
  };
}

function startControllersOnce(leader: LeaderContext): Controllers {
  const { world, config, node, store, pki, apiServer, supervisor, leaderKey } = leader;
  const { storage } = store;
  const prober = new NodeProber({ world, storage, name: config.nodeName, connect: tryConnect, leaderKey });
  return startControllers({
    world,
    keepRunning: supervisor.keepRunning,
    names: config.disabled.has("controllers") ? alwaysOnControllers : undefined,
    clientFor: (name) =>
      localClient(apiServer, { user: controllerUser(name), part: "kube-controller-manager", leaderKey }),
    options: {
      // With it, pods also reach kubelets. kubelet-names.ts tells why that is safe.
      rootCa: pki.ca.trusted + pki.kubeletCa.trusted,
      tokenKeyId: fingerprintOf(pki.tokenKeys[0]!),
      clusterCidr: node.cluster.settings.podCidr,
      ...(config.disabled.has("dns") ? {} : { dnsAddress: config.dnsAddress }),
      ...(config.disabled.has("load-balancer") ? {} : { loadBalancer: loadBalancerOptions(config) }),
      ...(config.disabled.has("ingress") ? {} : ingressOptions(leader)),
      // With `--api-only`, all objects wait, and their authors know it.
      ...(config.isApiOnly ? {} : { disabledParts: config.disabled }),
      volumeSnapshots: !config.disabled.has("volume-snapshots"),
      certificateSigner: {
        async sign(request, options) {
          if (options.signerName !== kubeletServingSigner) return signCertificateRequest(pki.ca, request, options);
          const certificate = await signCertificateRequest(pki.kubeletCa, request, options);
          return refuseNamesOfApi(certificate, cidrsOf(config.serviceCidr));
        },
      },
      probeNodes: (targets, onAnswer) => prober.probe(targets, onAnswer),
    },
  });
}

const ingressOptions = ({ world, config }: LeaderContext) => ({
  ingress: { userOfPort: (port: number) => portUser(config, port) },
  hostCertificates: hostCertificateIssuer(world, { ...config, name: config.nodeName, address: localAddress(config) }),
});

function loadBalancerOptions(config: NodeConfig): LoadBalancerOptions {
  return {
    cluster: clusterPorts(config),
    nodePorts: config.nodePorts,
    networks: new Map([
      ["the addresses of pods", config.podCidr],
      ["the addresses of Services", config.serviceCidr],
    ]),
  };
}

function runScheduler({ world, config, apiServer, leaderKey }: LeaderContext): Stop {
  const user = component("system:kube-scheduler");
  const client = localClient(apiServer, { user, part: "kube-scheduler", leaderKey });
  const scheduler = startScheduler({ world, client, options: config.scheduler, callExtender });
  return () => scheduler.stop();
}

function runNodeAutoscaler({ world, config, paths, addresses, apiServer, leaderKey }: LeaderContext): Stop {
  const client = localClient(apiServer, { user: component("system:node-autoscaler"), part: "agent", leaderKey });
  const server = joinHostPort(addresses.advertise, config.apiPort);
  const provider = createProviders({ folder: paths.providers, server, agentCommand: agentCommand() });
  const autoscaler = new NodeAutoscaler({ world, client, provider, profiles: config.scheduler?.profiles });
  return () => autoscaler.stop();
}
