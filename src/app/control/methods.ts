/**
 * What the control socket offers: requests that only the administrator of this machine may make, and that have no place
 * in the Kubernetes API, such as loading an image from a file. The types of the client follow from this list.
 */
import type { Encryption, EncryptionStatus } from "#apiserver/encryption/index.ts";
import type { ImportOptions } from "#node/runtime/images/index.ts";
import type { ImageCommands } from "../parts/images.ts";
import { readKeys } from "../parts/encryption.ts";
import type { Member } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { LeaveAnswer, LeaveRequest } from "../membership/leave.ts";
import { type MemberInfo, readMemberInfos } from "../membership/member-info.ts";
import type { Backups } from "../parts/backups.ts";
import type { Supervisor } from "../supervision/supervisor.ts";
import { kubunVersion } from "../version.ts";

export interface ControlledNode {
  /** Absent when the runtime is not the embedded one. */
  readonly images: ImageCommands | undefined;
  /** Processes of the parts of this node. */
  readonly processes: () => readonly PartStatus[];
  /** Of a server. */
  readonly backups?: Pick<Backups, "save">;
  readonly encryption?: Encryption;
  readonly storage?: Storage;
  /** Of a server, unless the store is an external etcd. */
  readonly member?: Member;
  readonly leave?: (request: LeaveRequest) => Promise<LeaveAnswer>;
  /** Renews all certificates of this node. */
  readonly rotateCertificates?: () => Promise<void>;
  readonly supervisor: Pick<Supervisor, "injectError">;
}

export const controlMethods = {
  status: async (node: ControlledNode) => ({ agent: agentStatus(node), replica: await replicaStatus(node) }),

  /** Into `path`, a file of this machine; by default into the data directory. */
  async backup({ backups }: ControlledNode, { path }: { readonly path: string | undefined }) {
    if (backups === undefined) throw new Error("a worker holds no replica to back up; ask on a server");
    return backups.save(path);
  },

  async encryptionStatus(node: ControlledNode): Promise<EncryptionStatus> {
    return encryptionOf(node).status();
  },
  /** Resolves with the name of the new key. */
  rotateEncryptionKey: async (node: ControlledNode) => encryptionOf(node).rotate(),
  /** Resolves with the names of the keys. */
  importEncryptionKeys: async (node: ControlledNode, { path }: { readonly path: string }) =>
    encryptionOf(node).import(readKeys(path)),

  async leave({ leave }: ControlledNode, request: LeaveRequest) {
    if (leave === undefined) throw new Error("this node has nothing to leave");
    return leave(request);
  },

  async rotateCertificates({ rotateCertificates }: ControlledNode) {
    if (rotateCertificates === undefined) throw new Error("the agent has not started yet; try again");
    await rotateCertificates();
  },

  /** For `agent chaos parts`: an error escapes from a part of the agent's process, which then starts again. */
  async injectError({ supervisor }: ControlledNode, { part }: { readonly part: string }) {
    if (!supervisor.injectError(part)) throw new Error(`no part ${JSON.stringify(part)} runs in the agent's process`);
  },

  listImages: async (node: ControlledNode) => imagesOf(node).list(),
  loadImages: async (node: ControlledNode, { path }: { readonly path: string }) => imagesOf(node).load(path),
  importImage: async (node: ControlledNode, { path, ...options }: { readonly path: string } & ImportOptions) =>
    imagesOf(node).import(path, options),
  pullImage: async (node: ControlledNode, { reference }: { readonly reference: string }) =>
    imagesOf(node).pull(reference),
  buildSelfImage: async (node: ControlledNode) => imagesOf(node).buildSelf(),
  removeImage: async (node: ControlledNode, { reference }: { readonly reference: string }) =>
    imagesOf(node).remove(reference),
};

export type ControlMethods = typeof controlMethods;

function encryptionOf({ encryption }: ControlledNode): Encryption {
  if (encryption) return encryption;
  throw new Error("a worker has no keys of the store; ask on a server");
}

function imagesOf({ images }: ControlledNode): ImageCommands {
  if (images) return images;
  throw new Error("only the embedded runtime keeps images here; use the tools of the node's own runtime");
}

export interface AgentStatus {
  readonly pid: number;
  readonly version: string;
  readonly uptimeSeconds: number;
  readonly memoryBytes: number;
  readonly parts: readonly PartStatus[];
}

/** A part with a process of its own. `restarts`: how often the process had to be replaced. */
export interface PartStatus {
  readonly name: string;
  readonly pid: number;
  readonly restarts: number;
}

function agentStatus({ processes }: ControlledNode): AgentStatus {
  return {
    pid: process.pid,
    version: kubunVersion,
    uptimeSeconds: Math.round(process.uptime()),
    memoryBytes: process.memoryUsage.rss(),
    parts: processes(),
  };
}

export interface ReplicaStatus {
  readonly clusterId: string;
  readonly memberId: string;
  readonly term: number;
  /** Empty when no leader is known. */
  readonly leader: string;
  /** See MemberStatus. */
  readonly isRecovering: boolean;
  readonly revision: number;
  readonly committedIndex: number;
  readonly appliedIndex: number;
  readonly voters: readonly string[];
  readonly members: readonly MemberInfo[];
}

/** From this replica alone, so it also works without a leader. Undefined on workers. */
async function replicaStatus({ storage, member }: ControlledNode): Promise<ReplicaStatus | undefined> {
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
    members: await readMemberInfos(storage, member),
  };
}
