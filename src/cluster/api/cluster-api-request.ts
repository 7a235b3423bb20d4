/** Context and helpers shared by the cluster API's handlers. */
import { type Client, createClient } from "#api/client/index.ts";
import { ApiError, badRequest, requestEntityTooLarge } from "#api/index.ts";
import type { ApiEndpoints } from "#api/kubun/index.ts";
import type { ExtensionRequest } from "#apiserver/index.ts";
import type { LeaveBlocker, LeaveInput } from "#cluster/membership/index.ts";
import type { DirectReachability, NodeDialer, TunnelServer } from "#cluster/reverse-tunnel/index.ts";
import type { BinaryStore } from "#cluster/upgrade/io.ts";
import type { CredentialRegistry } from "#cluster/users/index.ts";
import type { PerClientCounter, IpFamily, World } from "#lib/base/index.ts";
import type { ClusterPki } from "#lib/pki/index.ts";
import {
  type JoinService,
  type NodeRecord,
  type Promotion,
  readNodeRecord,
  type RenewalResponse,
  type RoleChanger,
  type WorkerKeys,
} from "#store/cluster/index.ts";
import type { Member } from "#store/member/index.ts";
import type { Storage } from "#store/mvcc/index.ts";

export interface ClusterContext {
  readonly world: World;
  readonly storage: Storage;
  readonly member: Member | undefined;
  /** Undefined with an external etcd, like `member`. */
  readonly roles: RoleChanger | undefined;
  /** Returns what features would lose if the node left. */
  readonly findLeaveBlockers: (client: Client, input: LeaveInput) => Promise<readonly LeaveBlocker[]>;
  readonly clusterId: string;
  /** This server's name. */
  readonly nodeName: string;
  readonly nodes: { readonly tunnels: TunnelServer; readonly direct: DirectReachability; readonly dialer: NodeDialer };
  /** Number of connections that each worker is relaying through this server. */
  readonly relays: PerClientCounter;
  readonly join: JoinService;
  readonly users: CredentialRegistry;
  readonly readEndpoints: () => ApiEndpoints;
  readonly families: readonly IpFamily[];
  /** The fields of `pki` change when certificates are renewed. */
  readonly pki: ClusterPki;
  readonly serverFiles: () => Promotion["files"];
  readonly workerFiles: (record: NodeRecord & { readonly keys: WorkerKeys }) => Promise<RenewalResponse["files"]>;
  readonly readSnapshotSchedule: () => Promise<object>;
  /** Undefined if upgrades are disabled on this server. */
  readonly binaries: BinaryStore | undefined;
  /** Acts as an administrator. Every write through it needs an entry in `cmd/agent/deputies.ts`; prefer `callerClient`. */
  readonly client: Client;
}

export interface ClusterApiRequest extends ClusterContext {
  readonly request: ExtensionRequest;
}

/** Workers send these bodies, and parsed JSON can take 60 times the memory of its text. */
const jsonBytesMax = 128 * 1024;

export async function readJson({ request }: ClusterApiRequest): Promise<Record<string, unknown>> {
  const bytes = await request.body();
  if (bytes.length > jsonBytesMax) throw requestEntityTooLarge(jsonBytesMax);
  const text = new TextDecoder().decode(bytes);
  try {
    const value: unknown = JSON.parse(text === "" ? "{}" : text);
    if (typeof value === "object" && value !== null && !Array.isArray(value)) return value as Record<string, unknown>;
  } catch {
    // The body is rejected below.
  }
  throw badRequest("the request body must be a JSON object");
}

/** Returns a client whose requests are authorized, admitted and audited under the caller's identity. */
export const callerClient = ({ request }: ClusterApiRequest): Client =>
  createClient({ transport: request.sendAsCaller, userAgent: "agent" });

/** Returns the calling node's name, or undefined if the caller is not a node. */
export function callingNode({ request }: Pick<ClusterApiRequest, "request">): string | undefined {
  return /^system:node:(.+)$/.exec(request.user.username)?.[1];
}

export async function findNodeRecord({ storage }: ClusterApiRequest, name: string): Promise<NodeRecord> {
  const record = await readNodeRecord(storage, name);
  if (record === undefined) throw notFound(`there is no node ${JSON.stringify(name)} in the cluster`);
  return record;
}

export async function deleteKey({ storage }: ClusterApiRequest, key: string): Promise<void> {
  await storage.txn({ compare: [], success: [{ type: "delete", key }], failure: [] });
}

export const conflict = (message: string): ApiError => failure(409, "Conflict", message);
export const timeout = (message: string): ApiError => failure(504, "Timeout", message);
export const notFound = (message: string): ApiError => failure(404, "NotFound", message);

function failure(code: number, reason: string, message: string): ApiError {
  return new ApiError({ kind: "Status", apiVersion: "v1", metadata: {}, status: "Failure", message, reason, code });
}
