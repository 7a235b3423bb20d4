/**
 * The admin socket's methods: operations that only this machine's administrator may perform and that do not fit the
 * Kubernetes API, such as loading an image from a file. The client's types are derived from `adminMethods`.
 */
import * as v from "valibot";
import type { ServerListOfferResponse } from "#api/kubelet/index.ts";
import type { Node, Pod } from "#api/types/core.v1.ts";
import {
  type Encryption,
  type EncryptionStatus,
  recordKeysCopied,
  recordKeysExported,
} from "#apiserver/encryption/index.ts";
import { type LeaveClient, type MemberInfo, readMemberInfos } from "#cluster/membership/index.ts";
import { readMembersWithDowntime } from "#cluster/upgrade/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import type { ImageCommands } from "#node/images/index.ts";
import type { PoolCheck, ShutdownProgress } from "#node/kubelet/index.ts";
import type { OfflineStatus } from "#node/offline-mode/index.ts";
import type { ImportOptions } from "#node/runtime/images/index.ts";
import type { ClusterSnapshotInfo, SnapshotLocation, SnapshotScheduleStatus } from "#store/cluster-snapshot/index.ts";
import { type ServerAddress, serverAddressSchema } from "#store/cluster/index.ts";
import type { Member, ScrubResult } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { ComponentStatus } from "../components/runner.ts";
import { readEncryptionKeyFile } from "../config/data-directory/key-file.ts";
import { kubunVersion } from "../config/version.ts";
import type { Scrubber } from "../scrub/scrub.host.ts";
import type { RotationAdminContext, rotationMethods } from "./credential-rotation.ts";
import { startKeyRotation } from "./encryption.ts";

export interface AdminSocketNode {
  /** While starting, a node serves only `status`, `useServers` and `stopPods`. */
  readonly isStarting?: boolean;
  /** Undefined unless the node uses the embedded runtime. */
  readonly images: ImageCommands | undefined;
  readonly subprocesses: () => readonly SubprocessStatus[];
  /** Returns the component statuses from all of the node's processes. */
  readonly components: () => Promise<readonly ComponentStatus[]>;
  readonly offline?: () => OfflineStatus | undefined;
  /** Returns false if the agent process has no restartable component with this name. */
  readonly injectError: (component: string) => boolean;
  /** Makes the node use these server addresses, and persists them across restarts. */
  readonly useServers?: (servers: readonly ServerAddress[]) => Promise<void>;
  readonly stopPods?: (() => Promise<ShutdownProgress>) | undefined;
  readonly scrubber?: () => Scrubber | undefined;
  readonly checkPool?: (timeMsMax: number) => Promise<PoolCheck | undefined>;
  readonly departure?: LeaveClient;
  /** Renews all of this node's certificates. */
  readonly rotateCertificates?: () => Promise<void>;
  /** Records the certificates in `DataPaths.pendingCredentials`. */
  readonly recordCredentials?: () => Promise<void>;
  /** This field and the next are set only on workers. */
  readonly checkConnection?: () => Promise<WorkerConnection>;
  readonly offerServers?: (servers: readonly ServerAddress[]) => Promise<ServerListOfferResponse>;
  /** This field and the following ones are set only on servers. */
  readonly saveSnapshot?: (
    path: string | undefined,
    options: { readonly mayReplace: boolean },
  ) => Promise<SavedSnapshot>;
  readonly snapshotSchedule?: {
    readonly status: () => Promise<SnapshotScheduleStatus>;
    readonly target: SnapshotLocation;
  };
  readonly encryption?: Encryption;
  readonly rotation?: RotationAdminContext;
  readonly storage?: Storage;
  readonly scrubStore?: () => Promise<ScrubResult | undefined>;
  /** Absent with an external etcd. */
  readonly member?: Member;
}

export interface SavedSnapshot {
  readonly path: string;
  readonly sizeBytes: number;
  readonly info: ClusterSnapshotInfo;
}

/** A worker's Node and pods, or the reason that it cannot reach the API. */
export type WorkerConnection = { readonly node: Node; readonly pods: readonly Pod[] } | { readonly problem: string };

export const agentStartingMessage = 'the agent is still starting; run "agent status" to see what it is waiting for';

export const adminMethods = {
  async status(node: AdminSocketNode) {
    const [agent, replica] = await Promise.all([agentStatus(node), replicaStatus(node)]);
    return { agent, replica };
  },

  async workerConnection({ checkConnection }: AdminSocketNode) {
    if (checkConnection === undefined) throw new Error("this node is not a worker");
    return checkConnection();
  },

  /** Writes a cluster snapshot to the local file `path`, or by default to the data directory. */
  async saveSnapshot(
    { saveSnapshot }: AdminSocketNode,
    { path, mayReplace = false }: { readonly path: string | undefined; readonly mayReplace?: boolean },
  ) {
    if (saveSnapshot === undefined) throw new Error("a worker has no replica of the store; run this on a server");
    return saveSnapshot(path, { mayReplace });
  },

  /** Returns undefined on a worker. The agent lists the snapshot location because only it has the S3 credentials. */
  async snapshotSchedule({ snapshotSchedule }: AdminSocketNode) {
    if (snapshotSchedule === undefined) return undefined;
    const { status, target } = snapshotSchedule;
    const listed = await target.list().then(
      (files) => ({ files, problem: undefined }),
      (error: unknown) => ({ files: [], problem: errorMessage(error) }),
    );
    return { status: await status(), target: target.description, ...listed };
  },

  /** Returns undefined if the node has no replica. */
  scrubStore: async ({ scrubStore }: AdminSocketNode) => scrubStore?.(),

  async encryptionStatus(node: AdminSocketNode): Promise<EncryptionStatus> {
    return encryptionOf(node).status();
  },
  /** Returns the name of the new key. */
  rotateEncryptionKey: async (node: AdminSocketNode) =>
    startKeyRotation(encryptionOf(node), await readMemberInfos(node.storage!, node.member)),
  /** Unlike `rotateEncryptionKey`, never resumes an earlier rotation, whose key may be stolen too. */
  addEncryptionKey: async (node: AdminSocketNode) => encryptionOf(node).rotate(),
  /** Returns the key names. */
  async importEncryptionKeys(
    node: AdminSocketNode,
    { path, isCopy }: { readonly path: string; readonly isCopy?: boolean },
  ) {
    const keys = readEncryptionKeyFile(path);
    if (keys.length === 0) throw new Error(`${path} contains no key; nothing was imported`);
    const names = await encryptionOf(node).import(keys);
    if (isCopy) await recordKeysCopied(node.storage!, keys);
    return names;
  },
  /** Takes the keys in base64. Returns the names of the other keys that snapshots need. */
  async recordKeyExport(node: AdminSocketNode, { keys }: { readonly keys: readonly string[] }) {
    if (node.storage === undefined) throw new Error("this node has no store");
    return recordKeysExported(
      node.storage,
      keys.map((key) => Uint8Array.fromBase64(key)),
    );
  },

  /** Begins a graceful shutdown, unless one has begun. The caller polls, and so notices if the node hangs. */
  async stopPods({ stopPods }: AdminSocketNode) {
    if (stopPods === undefined) throw new Error(agentStartingMessage);
    return stopPods();
  },

  async scrubFiles(node: AdminSocketNode, { timeMsMax }: { readonly timeMsMax: number }) {
    const scrubber = node.scrubber?.();
    if (scrubber === undefined) throw new Error(agentStartingMessage);
    return scrubber.scrubNow(timeMsMax);
  },

  checkPool: async (node: AdminSocketNode, { timeMsMax }: { readonly timeMsMax: number }) =>
    node.checkPool?.(timeMsMax),

  planLeave: async (node: AdminSocketNode) => departureOf(node).plan(),
  startVolumeMoves: async (node: AdminSocketNode) => departureOf(node).startMoves(),
  readVolumeMoves: async (node: AdminSocketNode) => departureOf(node).readMoves(),
  evictPods: async (node: AdminSocketNode) => departureOf(node).evict(),
  /** The agent exits shortly after it has responded. */
  leave: async (node: AdminSocketNode, options: { readonly willWipe: boolean }) => departureOf(node).finish(options),

  /** Called by the kubelet to forward the server list that the leader of a restored cluster sent to it. */
  async offerServers({ offerServers }: AdminSocketNode, { servers }: { readonly servers: unknown }) {
    if (offerServers === undefined) throw new Error("only a worker accepts a list of servers");
    return offerServers(asServerList(servers));
  },

  async useServers({ useServers }: AdminSocketNode, { servers }: { readonly servers: unknown }) {
    if (useServers === undefined) throw new Error(agentStartingMessage);
    await useServers(asServerList(servers));
  },

  async rotateCertificates({ rotateCertificates }: AdminSocketNode) {
    if (rotateCertificates === undefined) throw new Error("the agent has not started yet; try again");
    await rotateCertificates();
  },

  async recordCredentials({ recordCredentials }: AdminSocketNode) {
    if (recordCredentials === undefined) throw new Error("the agent has not started yet");
    await recordCredentials();
  },

  /** Raises an uncaught error in a component of the agent process, which then restarts. Used by `agent chaos components`. */
  async injectError({ injectError }: AdminSocketNode, { part }: { readonly part: string }) {
    if (!injectError(part)) throw new Error(`the agent process has no restartable component ${JSON.stringify(part)}`);
  },

  listImages: async (node: AdminSocketNode) => imagesOf(node).list(),
  loadImages: async (node: AdminSocketNode, { path }: { readonly path: string }) => imagesOf(node).load(path),
  /** Writes the archive to a Unix socket on which the caller listens. */
  saveImages: async (node: AdminSocketNode, request: { readonly images: readonly string[]; readonly socket: string }) =>
    imagesOf(node).save(request.images, request.socket),
  importImage: async (node: AdminSocketNode, { path, ...options }: { readonly path: string } & ImportOptions) =>
    imagesOf(node).import(path, options),
  pullImage: async (node: AdminSocketNode, { reference }: { readonly reference: string }) =>
    imagesOf(node).pull(reference),
  verifyImages: async (node: AdminSocketNode, { timeMsMax }: { readonly timeMsMax?: number | undefined }) =>
    imagesOf(node).verify({ timeMsMax }),
  buildSelfImage: async (node: AdminSocketNode) => imagesOf(node).buildSelf(),
  removeImage: async (node: AdminSocketNode, { reference }: { readonly reference: string }) =>
    imagesOf(node).remove(reference),
};

export type AdminMethods = typeof adminMethods & typeof rotationMethods;

const serversMax = 100;

function asServerList(servers: unknown): readonly ServerAddress[] {
  if (v.is(v.pipe(v.array(serverAddressSchema), v.maxLength(serversMax)), servers)) return servers;
  throw new Error("each server in the list must have a name, an address and a port");
}

function departureOf({ departure }: AdminSocketNode): LeaveClient {
  if (departure) return departure;
  throw new Error("this node has no cluster to leave");
}

function encryptionOf({ encryption }: AdminSocketNode): Encryption {
  if (encryption) return encryption;
  throw new Error("a worker has no encryption keys; run this on a server");
}

function imagesOf({ images }: AdminSocketNode): ImageCommands {
  if (images) return images;
  throw new Error(
    "this command requires the embedded runtime; manage images with the tools of the node's container runtime",
  );
}

export interface AgentStatus {
  readonly pid: number;
  readonly version: string;
  readonly uptimeSeconds: number;
  readonly memoryBytes: number;
  readonly isStarting?: boolean | undefined;
  /** The subprocesses. */
  readonly parts: readonly SubprocessStatus[];
  readonly components: readonly ComponentStatus[];
  /** Present while the node is in offline mode. */
  readonly offline?: OfflineStatus | undefined;
}

export interface SubprocessStatus {
  readonly name: string;
  readonly pid: number;
  readonly restarts: number;
}

async function agentStatus({ isStarting, subprocesses, components, offline }: AdminSocketNode): Promise<AgentStatus> {
  return {
    pid: process.pid,
    version: kubunVersion,
    uptimeSeconds: Math.round(process.uptime()),
    memoryBytes: process.memoryUsage.rss(),
    ...(isStarting && { isStarting }),
    parts: subprocesses(),
    components: await components(),
    offline: offline?.(),
  };
}

export interface ReplicaStatus {
  readonly clusterId: string;
  readonly memberId: string;
  readonly term: number;
  /** Empty if no leader is known. */
  readonly leader: string;
  /** See MemberStatus. */
  readonly isRecovering: boolean;
  readonly revision: number;
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly voters: readonly string[];
  readonly members: readonly MemberInfo[];
}

/** Reads only the local replica, so it works without a leader. Returns undefined on workers. */
async function replicaStatus({ storage, member }: AdminSocketNode): Promise<ReplicaStatus | undefined> {
  if (storage === undefined || member === undefined) return undefined;
  const { clusterId, memberId, term, leader, isRecovering, revision, committedIndex, appliedIndex, configuration } =
    member.status();
  return {
    clusterId,
    term,
    isRecovering,
    revision,
    committedIndex,
    appliedIndex,
    memberId: memberId.toString(16),
    leader: leader === 0 ? "" : leader.toString(16),
    voters: configuration.voters.flat().map((id) => id.toString(16)),
    members: await readMembersWithDowntime(storage, member),
  };
}

/** Returns the minimal `AdminSocketNode` that is served before the subprocesses exist. */
export function startingAdminSocketNode(components: AdminSocketNode["components"]): AdminSocketNode {
  return { isStarting: true, images: undefined, subprocesses: () => [], components, injectError: () => false };
}
