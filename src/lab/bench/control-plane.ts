/**
 * An in-process control plane equivalent to a kubun server's: durable store, API server, controllers and scheduler.
 * Each component has its own identity, and requests go through the full handler chain. There is no client port and no
 * kubelet.
 */
import { join } from "node:path";
import { type Client, createClient } from "#api/client/index.ts";
import { createLocalClient } from "#api/client/io.ts";
import { resources } from "#api/index.ts";
import { systemAdminUser, controllerUser, systemUser } from "#api/kubun/index.ts";
import { type ApiServer, createApiServer, type ApiServerLimits, type UserInfo } from "#apiserver/index.ts";
import type { ControlPlaneComposition } from "#app/index.ts";
import type { Controllers } from "#control/controllers/index.ts";
import { type Scheduler, startScheduler } from "#control/scheduler/index.ts";
import { type HollowNodes, type HollowNodesOptions, startHollowNodes } from "#lab/hollow/index.ts";
import type { World } from "#lib/base/index.ts";
import { createCa, createKey, issueCertificate } from "#lib/pki/index.ts";
import {
  createFileDisk,
  type Member,
  type MemberStatus,
  openMember,
  peerCertificate,
  startConsensusThread,
} from "#store/member/index.ts";
import { ApiCallCounter } from "./calls.ts";

export interface ControlPlaneOptions {
  readonly world: World;
  readonly composition: ControlPlaneComposition;
  /** Empty directory for the store. */
  readonly directory: string;
  /** Number of store members. All run in this process and communicate over TLS. The API server uses the leader. */
  readonly members: 1 | 3;
  /** Whether to batch concurrent writes into one request. */
  readonly batches: boolean;
  readonly limits?: Partial<ApiServerLimits>;
}

export interface ControlPlane {
  /** Client with administrator permissions. */
  readonly client: Client;
  clientAs(user: UserInfo): Client;
  /** Returns the number of requests served, excluding watches. */
  readonly requests: () => number;
  readonly calls: Pick<ApiCallCounter, "take">;
  /** Returns the current and the oldest available revision. */
  readonly store: () => Pick<MemberStatus, "revision" | "compactRevision">;
  startHollowNodes(options: Pick<HollowNodesOptions, "nodes" | "heartbeatMs" | "lifeOf">): Promise<HollowNodes>;
  /** Starts the named controllers, or all of them by default. */
  startControllers(names?: readonly string[]): Promise<Controllers>;
  startScheduler(): Promise<Scheduler>;
  close(): Promise<void>;
}

const kubelets: UserInfo = { ...systemAdminUser, username: "system:kubelets" };

/** Large enough for 65,536 nodes with 254 pods each. */
const clusterCidr = "10.0.0.0/8";

export async function startControlPlane(options: ControlPlaneOptions): Promise<ControlPlane> {
  const { world, batches } = options;
  const members = options.members === 1 ? [await openSingleMember(options)] : await openThree(options);
  const leader = await leaderOf(world, members);
  const apiServer = await serve(options, leader);
  const parts: { stop(): Promise<void> }[] = [];
  const calls = new ApiCallCounter();
  let requests = 0;

  const clientAs = (user: UserInfo): Client => {
    const transport = (request: Request) => {
      requests += 1;
      return apiServer.handle(request, user);
    };
    const client = (batches ? createLocalClient : createClient)({ userAgent: "bench", transport });
    return calls.counted(user.username.replace(/^system:(serviceaccount:kube-system:)?/, ""), client);
  };

  async function started<T extends { readonly started: Promise<void>; stop(): Promise<void> }>(part: T): Promise<T> {
    parts.push(part);
    await part.started;
    return part;
  }

  const client = clientAs(systemAdminUser);
  return {
    client,
    clientAs,
    requests: () => requests,
    calls,
    store: () => leader.status(),
    async startHollowNodes(of) {
      const hollow = startHollowNodes({
        world,
        client: clientAs(kubelets),
        heartbeats: clientAs(kubelets),
        ...of,
      });
      parts.push(hollow);
      await hollow.registered;
      return hollow;
    },
    startControllers: (names) =>
      started(
        options.composition.controllers.start({
          world,
          names,
          clientFor: (name) => clientAs(controllerUser(name)),
          options: { rootCa: "", clusterCidr },
        }),
      ),
    startScheduler: () => started(startScheduler({ world, client: clientAs(systemUser("system:kube-scheduler")) })),
    async close() {
      for (const part of parts.reverse()) await part.stop();
      await apiServer.close();
      for (const member of members) await member.close();
    },
  };
}

async function serve({ world, composition, limits }: ControlPlaneOptions, { storage }: Member): Promise<ApiServer> {
  const { key, publicKey } = createKey();
  const noKubelet = () => Promise.reject(new Error("simulated nodes have no kubelet to call"));
  const server = await createApiServer({
    world,
    storage,
    resources,
    additions: composition.additions,
    serviceAccounts: { issuer: "https://kubernetes.default.svc", privateKeyPem: key, publicKeyPem: publicKey },
    serviceCidr: "172.16.0.0/16",
    nodePortRange: { first: 30_000, last: 32_767 },
    advertise: { addresses: [], port: 6443 },
    version: {
      major: "1",
      minor: "37",
      gitVersion: "v1.37.2",
      gitCommit: "",
      gitTreeState: "clean",
      buildDate: "",
      goVersion: "",
      compiler: "bun",
      platform: "linux",
    },
    kubelet: { request: noKubelet, upgrade: noKubelet },
    controllerRules: composition.controllers.permissions(),
    // Some benchmarks run without the node controller, which removes the taint from new nodes.
    admission: { enable: [], disable: ["TaintNodesByCondition"] },
    limits,
  });
  await server.ready;
  return server;
}

const onFatal = (error: unknown): never => {
  throw error;
};

async function openSingleMember({ world, directory }: ControlPlaneOptions): Promise<Member> {
  const consensus = await startConsensusThread({ directory, logLevel: "error" });
  return openMember({ world, consensus, disk: createFileDisk(), directory, onFatal });
}

async function openThree({ world, directory }: ControlPlaneOptions): Promise<readonly Member[]> {
  const clusterId = "bench";
  const ids = [1, 2, 3];
  const nowMs = world.clock.now();
  const authority = await createCa({ commonName: "kubun-bench-peers", nowMs, validDays: 1 });
  const disk = createFileDisk();
  const threads = await Promise.all(
    ids.map(async (memberId) => {
      const own = join(directory, `member-${memberId}`);
      const request = { ...peerCertificate({ clusterId, memberId }), nowMs, validDays: 1 };
      const { certificate: cert, key } = await issueCertificate(authority, request);
      await disk.makeDirectory(own);
      const listen = { hostname: "127.0.0.1", port: 0 };
      const peers = { clusterId, memberId, listen, tls: { ca: authority.certificate, cert, key } };
      return { memberId, own, consensus: await startConsensusThread({ directory: own, logLevel: "error", peers }) };
    }),
  );
  const addresses = Object.fromEntries(
    threads.map(({ memberId, consensus }) => [memberId, `127.0.0.1:${consensus.peerPort}`]),
  );
  const initialMembers = { voters: [ids], learners: [], addresses };
  return Promise.all(
    threads.map(({ memberId, own, consensus }) =>
      openMember({ world, consensus, disk, directory: own, onFatal, origin: { clusterId, memberId, initialMembers } }),
    ),
  );
}

async function leaderOf({ clock }: World, members: readonly Member[]): Promise<Member> {
  for (;;) {
    const leader = members.find((member) => member.status().role === "leader");
    if (leader !== undefined) return leader;
    await new Promise<void>((resolve) => clock.after(10, resolve));
  }
}
