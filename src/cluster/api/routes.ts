/**
 * Routes under `/kubun/v1/`: joining and leaving, join tokens, members and upgrades. The API server's authorizer
 * controls access.
 */
import type { Client } from "#api/client/index.ts";
import { unknownPath } from "#api/index.ts";
import { heartbeatPath, revocationsPath, usersPath } from "#api/kubun/index.ts";
import type { ExtensionRequest } from "#apiserver/index.ts";
import { servingCertificateSans } from "#cluster/certificates/index.ts";
import type { BinaryStore } from "#cluster/upgrade/io.ts";
import { cidrsOf, PerClientCounter, type World } from "#lib/base/index.ts";
import { type ClusterPki, proofOfPossession, sha256Hex } from "#lib/pki/index.ts";
import { createRouter, type RouteHandler } from "#lib/router/index.ts";
import {
  clusterApiPaths,
  type ClusterSettings,
  JoinService,
  type NodeState,
  readNodeRecords,
  RoleChanger,
} from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { expediteCaRotations, rotateCas } from "./ca-handlers.ts";
import { listCertificates, reportCertificates } from "./certificate-handlers.ts";
import type { ClusterApiRequest, ClusterContext } from "./cluster-api-request.ts";
import { handleNodeHeartbeat } from "./heartbeat-handler.ts";
import { serverPkiFiles, workerPkiFiles } from "./join-files.ts";
import {
  joinNode,
  renewCertificates,
  reportRotation,
  serveCaBundle,
  handleMembershipRequest,
  serveServerPkiFiles,
} from "./join-handlers.ts";
import { handleNodeLeave } from "./leave-handlers.ts";
import { changeMember, listMembers, listServers, removeMember } from "./member-handlers.ts";
import { createToken, deleteToken, listTokens } from "./token-handlers.ts";
import { openTunnel, relayToNode, acceptTunnelStream } from "./tunnel-handlers.ts";
import {
  abortUpgrade,
  finalizeUpgrade,
  handleUpgradeReport,
  serveUpgradeBinary,
  getUpgradeStatus,
  startUpgrade,
  uploadBinary,
} from "./upgrade-handlers.ts";
import { addUser, listUsers, revokeUser, serveRevocationList } from "./user-handlers.ts";

const routes: Readonly<Record<string, RouteHandler<ClusterApiRequest>>> = {
  [`POST ${heartbeatPath}`]: handleNodeHeartbeat,
  [`GET ${clusterApiPaths.ca}`]: serveCaBundle,
  [`POST ${clusterApiPaths.join}`]: joinNode,
  [`POST ${clusterApiPaths.membership}`]: handleMembershipRequest,
  [`POST ${clusterApiPaths.certificates}`]: renewCertificates,
  [`GET ${clusterApiPaths.nodeCertificates}`]: listCertificates,
  [`POST ${clusterApiPaths.nodeCertificates}`]: reportCertificates,
  [`POST ${clusterApiPaths.authorities}`]: rotateCas,
  [`PATCH ${clusterApiPaths.authorities}`]: expediteCaRotations,
  [`POST ${clusterApiPaths.rotationReports}`]: reportRotation,
  [`POST ${clusterApiPaths.promotion}`]: serveServerPkiFiles,
  [`GET ${clusterApiPaths.servers}`]: listServers,
  [`POST ${clusterApiPaths.leave}`]: handleNodeLeave,
  [`GET ${clusterApiPaths.tunnel}`]: openTunnel,
  [`GET ${clusterApiPaths.tunnelStreams}/:id`]: acceptTunnelStream,
  [`GET ${clusterApiPaths.tunnelRelay}/:name`]: relayToNode,
  [`GET ${clusterApiPaths.tokens}`]: listTokens,
  [`POST ${clusterApiPaths.tokens}`]: createToken,
  [`DELETE ${clusterApiPaths.tokens}/:id`]: deleteToken,
  [`GET ${usersPath}`]: listUsers,
  [`POST ${usersPath}`]: addUser,
  [`DELETE ${usersPath}`]: revokeUser,
  [`GET ${revocationsPath}`]: serveRevocationList,
  [`GET ${clusterApiPaths.members}`]: listMembers,
  [`PATCH ${clusterApiPaths.members}/:name`]: changeMember,
  [`DELETE ${clusterApiPaths.members}/:name`]: removeMember,
  [`GET ${clusterApiPaths.snapshotSchedule}`]: async ({ readSnapshotSchedule }) =>
    Response.json(await readSnapshotSchedule()),
  [`GET ${clusterApiPaths.upgrade}`]: getUpgradeStatus,
  [`POST ${clusterApiPaths.upgrade}`]: startUpgrade,
  [`DELETE ${clusterApiPaths.upgrade}`]: abortUpgrade,
  [`POST ${clusterApiPaths.upgradeFinalize}`]: finalizeUpgrade,
  [`PUT ${clusterApiPaths.upgradeBinaries}/:sum`]: uploadBinary,
  [`GET ${clusterApiPaths.upgradeBinaries}/:sum`]: serveUpgradeBinary,
  [`POST ${clusterApiPaths.upgradeReports}`]: handleUpgradeReport,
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
  /** See `joinVersion`. */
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
  const filesOfServer = () => serverPkiFiles(pki, options.readEncryptionKeys());
  const filesOfWorker: ClusterContext["workerFiles"] = async (record) => {
    const nodes = await readNodeRecords(storage);
    const names = servingCertificateSans(record, { nodes, serviceCidrs: cidrsOf(settings.serviceCidr) });
    return workerPkiFiles(record, pki, { nowMs: world.clock.now(), names });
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
    relays: new PerClientCounter(),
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
      isSignature: proofOfPossession.isValid,
      nodeState: options.nodeState,
      answersAt: options.answersAt,
      files: async (record) => (record.role === "server" ? filesOfServer() : filesOfWorker(record)),
    }),
  };
  return (request) => route(new Request(request.url.href, { method: request.method }), { ...context, request });
}
