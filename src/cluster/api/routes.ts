/**
 * Routes under `/kubun/v1/`: joining and leaving, join tokens, members and upgrades. The API server's authorizer
 * controls access.
 */
import type { Client } from "#api/client/index.ts";
import { unknownPath } from "#api/index.ts";
import { heartbeatPath, revocationsPath, usersPath } from "#api/kubun/index.ts";
import type { ExtensionRequest } from "#apiserver/index.ts";
import { servingNames } from "#cluster/certificates/index.ts";
import type { BinaryStore } from "#cluster/upgrade/io.ts";
import { cidrsOf, Counts, type World } from "#lib/base/index.ts";
import { type ClusterPki, keyProof, sha256Hex } from "#lib/pki/index.ts";
import { createRouter, type RouteHandler } from "#lib/router/index.ts";
import {
  clusterPaths,
  type ClusterSettings,
  JoinService,
  type NodeState,
  readNodes,
  RoleChanger,
} from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { hurryRotations, rotateAuthorities } from "./authority-handlers.ts";
import { listCertificates, reportCertificates } from "./certificate-handlers.ts";
import type { ClusterCall, ClusterContext } from "./cluster-call.ts";
import { takeHeartbeat } from "./heartbeat-handler.ts";
import { serverFiles, workerFiles } from "./join-files.ts";
import {
  joinNode,
  renewCertificates,
  reportRotation,
  sendAuthority,
  sendMembership,
  sendServerFiles,
} from "./join-handlers.ts";
import { leaveNode } from "./leave-handlers.ts";
import { changeMember, listMembers, listServers, removeMember } from "./member-handlers.ts";
import { createToken, deleteToken, listTokens } from "./token-handlers.ts";
import { openTunnel, relayToNode, takeStream } from "./tunnel-handlers.ts";
import {
  abortUpgrade,
  exchangeReport,
  sendBinary,
  showUpgrade,
  startUpgrade,
  uploadBinary,
} from "./upgrade-handlers.ts";
import { addUser, listUsers, revokeUser, sendRevocations } from "./user-handlers.ts";

const routes: Readonly<Record<string, RouteHandler<ClusterCall>>> = {
  [`POST ${heartbeatPath}`]: takeHeartbeat,
  [`GET ${clusterPaths.ca}`]: sendAuthority,
  [`POST ${clusterPaths.join}`]: joinNode,
  [`POST ${clusterPaths.membership}`]: sendMembership,
  [`POST ${clusterPaths.certificates}`]: renewCertificates,
  [`GET ${clusterPaths.nodeCertificates}`]: listCertificates,
  [`POST ${clusterPaths.nodeCertificates}`]: reportCertificates,
  [`POST ${clusterPaths.authorities}`]: rotateAuthorities,
  [`PATCH ${clusterPaths.authorities}`]: hurryRotations,
  [`POST ${clusterPaths.rotationReports}`]: reportRotation,
  [`POST ${clusterPaths.promotion}`]: sendServerFiles,
  [`GET ${clusterPaths.servers}`]: listServers,
  [`POST ${clusterPaths.leave}`]: leaveNode,
  [`GET ${clusterPaths.tunnel}`]: openTunnel,
  [`GET ${clusterPaths.tunnelStreams}/:id`]: takeStream,
  [`GET ${clusterPaths.tunnelRelay}/:name`]: relayToNode,
  [`GET ${clusterPaths.tokens}`]: listTokens,
  [`POST ${clusterPaths.tokens}`]: createToken,
  [`DELETE ${clusterPaths.tokens}/:id`]: deleteToken,
  [`GET ${usersPath}`]: listUsers,
  [`POST ${usersPath}`]: addUser,
  [`DELETE ${usersPath}`]: revokeUser,
  [`GET ${revocationsPath}`]: sendRevocations,
  [`GET ${clusterPaths.members}`]: listMembers,
  [`PATCH ${clusterPaths.members}/:name`]: changeMember,
  [`DELETE ${clusterPaths.members}/:name`]: removeMember,
  [`GET ${clusterPaths.snapshotSchedule}`]: async ({ readSnapshotSchedule }) =>
    Response.json(await readSnapshotSchedule()),
  [`GET ${clusterPaths.upgrade}`]: showUpgrade,
  [`POST ${clusterPaths.upgrade}`]: startUpgrade,
  [`DELETE ${clusterPaths.upgrade}`]: abortUpgrade,
  [`PUT ${clusterPaths.upgradeBinaries}/:sum`]: uploadBinary,
  [`GET ${clusterPaths.upgradeBinaries}/:sum`]: sendBinary,
  [`POST ${clusterPaths.upgradeReports}`]: exchangeReport,
};

/** Each entry has the form `DELETE /kubun/v1/tokens/:id`. */
export const clusterRoutes: readonly string[] = Object.keys(routes);

const route = createRouter(routes, () => {
  throw unknownPath();
});

export interface ClusterApiOptions extends Pick<
  ClusterContext,
  "nodeName" | "nodes" | "findLeaveBlockers" | "users" | "readEndpoints"
> {
  readonly world: World;
  readonly storage: Storage;
  /** Undefined with an external etcd. */
  readonly member: Member | undefined;
  /** The client acts as an administrator. */
  readonly client: Client;
  /** The fields of `pki` change when certificates are renewed. */
  readonly pki: ClusterPki;
  readonly clusterId: string;
  readonly settings: ClusterSettings;
  /** This server's Kubernetes version. A joining node's version must be compatible with it. */
  readonly version: string;
  readonly maxVoters: number;
  readonly nodeState: (name: string) => Promise<NodeState>;
  /** Returns whether a machine is alive at this `host:port`, meaning that it accepts or refuses a connection. */
  readonly answersAt: (address: string) => Promise<boolean>;
  /** Returns the contents of `encryption.keys`, which a new server needs. */
  readonly readEncryptionKeys: () => string;
  readonly readSnapshotSchedule: ClusterContext["readSnapshotSchedule"];
  /** Undefined if upgrades are disabled on this server. */
  readonly binaries: BinaryStore | undefined;
}

/** Returns the handler of all paths below `/kubun/`. */
export function createClusterApi(options: ClusterApiOptions): (request: ExtensionRequest) => Promise<Response> {
  const { world, storage, member, client, pki, settings, binaries } = options;
  const filesOfServer = () => serverFiles(pki, options.readEncryptionKeys());
  const filesOfWorker: ClusterContext["workerFiles"] = async (record) => {
    const nodes = await readNodes(storage);
    const names = servingNames(record, { nodes, serviceCidrs: cidrsOf(settings.serviceCidr) });
    return workerFiles(record, pki, { nowMs: world.clock.now(), names });
  };
  const context: ClusterContext = {
    world,
    storage,
    member,
    client,
    pki,
    binaries,
    roles: member && new RoleChanger({ world, storage, member, maxVoters: options.maxVoters }),
    findLeaveBlockers: options.findLeaveBlockers,
    nodeName: options.nodeName,
    nodes: options.nodes,
    users: options.users,
    readEndpoints: options.readEndpoints,
    relays: new Counts(),
    readSnapshotSchedule: options.readSnapshotSchedule,
    clusterId: options.clusterId,
    families: cidrsOf(settings.podCidr).map(({ family }) => family),
    serverFiles: filesOfServer,
    workerFiles: filesOfWorker,
    join: new JoinService({
      world,
      storage,
      settings,
      clusterId: options.clusterId,
      version: options.version,
      hasMembers: member !== undefined,
      maxVoters: options.maxVoters,
      sha256Hex,
      isRevoked: (secretSha256) => options.users.isRevoked(secretSha256),
      isSignature: keyProof.isValid,
      nodeState: options.nodeState,
      answersAt: options.answersAt,
      files: async (record) => (record.role === "server" ? filesOfServer() : filesOfWorker(record)),
    }),
  };
  return (request) => route(new Request(request.url.href, { method: request.method }), { ...context, request });
}
