/** The node-to-server protocol, served under `/kubun/v1/` on the API server port. */
import * as v from "valibot";
import { ipFamilies } from "#lib/base/index.ts";
import { dictionary, type Infer } from "#lib/base/schema/index.ts";
import { rotationProofSchema } from "./ca-records.ts";
import { rotationNoticeSchema } from "./credential-rotation.ts";
import { workerCertificates } from "./records.ts";
import { tokenRoleSchema } from "./token.ts";

export const clusterApiPaths = {
  /** Unauthenticated GET. Returns the CA certificates in PEM, or `PublicCas` with `?format=json`. */
  ca: "/kubun/v1/ca",
  /** POST a JoinRequest with a join token. Returns a JoinResponse. */
  join: "/kubun/v1/join",
  /** Unauthenticated POST of a MembershipRequest. Returns a Membership. */
  membership: "/kubun/v1/membership",
  /** Unauthenticated POST of a RenewalRequest. Returns a Renewal. */
  certificates: "/kubun/v1/certificates",
  /** Nodes POST their own NodeCertificates. Administrators GET a CertificateList. */
  nodeCertificates: "/kubun/v1/certificates/nodes",
  /** Administrators rotate CAs with POST and PATCH. */
  authorities: "/kubun/v1/certificate-authorities",
  /** Workers POST their new keys and their progress during a credential rotation. */
  rotationReports: "/kubun/v1/rotation/reports",
  /** Nodes GET a ServerList. */
  servers: "/kubun/v1/servers",
  /** POSTed by a worker whose record has the role `server`. Returns a Promotion. */
  promotion: "/kubun/v1/promotion",
  /** Nodes POST here for themselves; see LeaveStep. */
  leave: "/kubun/v1/leave",
  /**
   * Nodes send upgrade requests to open a reverse tunnel's control connection, a stream (/<id>), or a relay to another
   * node (/<name>).
   */
  tunnel: "/kubun/v1/tunnel",
  tunnelStreams: "/kubun/v1/tunnel/streams",
  tunnelRelay: "/kubun/v1/tunnel/nodes",
  /** Administrators use GET, POST and DELETE /<id>. */
  tokens: "/kubun/v1/tokens",
  /** Administrators use GET, PATCH /<name> and DELETE /<name>. */
  members: "/kubun/v1/members",
  /** Administrators GET the state of the scheduled snapshots. */
  snapshotSchedule: "/kubun/v1/snapshots/schedule",
  /** Administrators show, start and abort an upgrade with GET, POST and DELETE. */
  upgrade: "/kubun/v1/upgrade",
  /** Administrators POST the cluster format to switch to. */
  upgradeFinalize: "/kubun/v1/upgrade/finalize",
  /** Administrators PUT /<sha256>, and nodes GET it. */
  upgradeBinaries: "/kubun/v1/upgrade/binaries",
  /** Nodes POST their own reports. */
  upgradeReports: "/kubun/v1/upgrade/reports",
} as const;

/** Settings that must be the same on all nodes. */
export const clusterSettingsSchema = v.object({
  /** `podCidr` and `serviceCidr` are each one range, or one per IP family separated by a comma. */
  podCidr: v.string(),
  serviceCidr: v.string(),
  dnsAddress: v.string(),
  clusterDomain: v.string(),
  nodePorts: v.object({ first: v.number(), last: v.number() }),
  /** Absent with the built-in pod network, whose mode each node chooses for itself. */
  podNetwork: v.optional(v.literal("cni")),
});
export type ClusterSettings = Infer<typeof clusterSettingsSchema>;

export const serverAddressSchema = v.object({
  name: v.string(),
  address: v.string(),
  port: v.pipe(v.number(), v.integer()),
  /** The server's `--node-external-ip` addresses. */
  externalAddresses: v.optional(v.array(v.string())),
  /**
   * The server's own address and port. Set when this node reaches it through NAT, in which case `address` and `port`
   * are the translated ones.
   */
  advertised: v.optional(v.object({ address: v.string(), port: v.number() })),
});
export type ServerAddress = Infer<typeof serverAddressSchema>;

/** Bounded because the sender is not authenticated yet. */
const shortText = v.pipe(v.string(), v.maxLength(300));
/**
 * Limited to two, because each proof costs a signature verification and a node has at most two keys that identify it.
 */
const proofsSchema = v.pipe(v.array(shortText), v.maxLength(2));

/**
 * Every binary joins with the Kubernetes version of release 0.1.0, whose servers admit no other minor version. The
 * cluster format alone decides which binaries work together.
 */
export const joinVersion = "v1.37.2";

export const joinRequestSchema = v.object({
  token: v.object({ id: shortText, secret: shortText }),
  /** See `joinVersion`. */
  version: shortText,
  /** The highest cluster format that the joining binary supports. Absent means the lowest. */
  clusterFormatMax: v.optional(v.pipe(v.number(), v.integer())),
  nowMs: v.number(),
  node: v.object({
    name: v.pipe(shortText, v.regex(/^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/)),
    requestedRole: v.picklist(["auto", "voter", "worker"]),
    address: shortText,
    apiPort: v.pipe(v.number(), v.integer()),
    zone: shortText,
    /** Address of the node's Raft peer listener, used if it becomes a server. */
    peerAddress: shortText,
    /**
     * The IP address that the node sent this request to. Absent if only an HTTP proxy can resolve the server's name.
     */
    dialedAddress: v.optional(shortText),
    /** The pod network that the node's flags require. Absent if the node accepts the cluster's. */
    podNetwork: v.optional(v.picklist(["built-in", "cni"])),
  }),
  keys: v.object(v.entriesFromList(workerCertificates, v.pipe(v.string(), v.maxLength(500)))),
  /** Base64 signature of `joinProofPayload` by the kubelet key, which proves possession of that key. */
  proof: shortText,
  /** Base64 signatures of `rejoinProofPayload`, one per former key. Sent by a node that rejoins with an old data directory. */
  formerProofs: v.optional(proofsSchema),
});
export type JoinRequest = Infer<typeof joinRequestSchema>;

export const joinProofPayload = ({ token, node, nowMs }: Omit<JoinRequest, "proof">): string =>
  `join as ${node.name} with ${token.id} at ${nowMs}`;

/** Includes the new key, so that a proof cannot be replayed by another machine. */
export const rejoinProofPayload = (request: Omit<JoinRequest, "proof">): string =>
  `${joinProofPayload(request)} again, with the key ${request.keys.kubelet}`;

export const storeFailureLengthMax = 300;

/** A server's report that its replica does not work. */
const storeFailureSchema = v.object({
  clusterId: shortText,
  detail: v.pipe(v.string(), v.maxLength(storeFailureLengthMax)),
  /** False if a new replica would not help, as on a read-only disk. */
  wantsReplacement: v.boolean(),
});
export type StoreFailureReport = Infer<typeof storeFailureSchema>;

const replacementAnswerSchema = v.variant("type", [
  /** The server must discard its replica, and start with this member ID. */
  v.object({ type: v.literal("granted"), memberId: v.number() }),
  /** A `deferred` request succeeds later without an administrator. */
  v.object({ type: v.picklist(["deferred", "refused"]), reason: v.string() }),
  v.object({ type: v.literal("removed") }),
]);
export type ReplacementAnswer = Infer<typeof replacementAnswerSchema>;

/**
 * Asks whether the cluster's record of a node matches the node's own identity. Signed, because the node's certificates
 * may have expired.
 */
export const membershipRequestSchema = v.object({
  name: shortText,
  role: tokenRoleSchema,
  memberId: v.number(),
  /** Base64 signatures of `membershipProofPayload` or, with `failure`, of `failureProofPayload`, one per node key. */
  proofs: proofsSchema,
  /** Set by a starting node to also check whether another machine is running under its name. See `checkDuplicateInstance`. */
  instance: v.optional(v.string()),
  address: v.optional(v.string()),
  failure: v.optional(storeFailureSchema),
});
export type MembershipRequest = Infer<typeof membershipRequestSchema>;

export const membershipProofPayload = (name: string): string => `membership of ${name}`;

/** Includes the member ID, so that a replay cannot affect a later replica. */
export const failureProofPayload = (name: string, memberId: number, failure: StoreFailureReport): string =>
  `failure of ${JSON.stringify([name, memberId, failure.clusterId, failure.wantsReplacement, failure.detail])}`;

/**
 * `former` means that the caller has proved that it was a member, but must rejoin. `outsider` means that the caller
 * could not prove its identity.
 */
export const membershipResponseSchema = v.variant("type", [
  v.object({
    type: v.literal("member"),
    clusterId: v.string(),
    servers: v.array(serverAddressSchema),
    claim: v.optional(v.picklist(["free", "contested", "refused"])),
    replacement: v.optional(replacementAnswerSchema),
  }),
  v.object({ type: v.picklist(["former", "unknown"]), replacement: v.optional(replacementAnswerSchema) }),
]);
export type MembershipResponse = Infer<typeof membershipResponseSchema>;

const publicCaSchema = v.object({
  /** Trusted CA certificates, in PEM. */
  trusted: v.string(),
  /** Fingerprint of the CA that signs worker certificates. */
  signing: v.string(),
});
export type PublicCa = Infer<typeof publicCaSchema>;

/** The public CA information that workers need. */
export const publicCasSchema = v.object({
  authorities: v.object({ ca: publicCaSchema, "kubelet-client-ca": publicCaSchema }),
  rotationProofs: v.array(rotationProofSchema),
  /** The cluster's IP families, primary first. A joining node uses them to choose its address. */
  ipFamilies: v.array(v.picklist(ipFamilies)),
  /** Name of the responding server. */
  server: v.string(),
});
export type PublicCas = Infer<typeof publicCasSchema>;

/**
 * A worker's certificate renewal request. Its certificates may have expired, so it signs the request with its kubelet
 * key. Replay is harmless, because the response only certifies the keys in the worker's record.
 */
export const renewalRequestSchema = v.object({
  name: v.string(),
  /** Base64 signature of `renewalProofPayload(name)`. */
  proof: v.string(),
});
export type RenewalRequest = Infer<typeof renewalRequestSchema>;

export const renewalProofPayload = (name: string): string => `certificates of ${name}`;

export const renewalResponseSchema = v.object({
  /** The worker's certificates, by path relative to the data directory. */
  files: dictionary(v.string()),
});
export type RenewalResponse = Infer<typeof renewalResponseSchema>;

export const joinResponseSchema = v.object({
  role: tokenRoleSchema,
  clusterId: v.string(),
  /** The server's Raft member ID. 0 for workers and with an external etcd. */
  memberId: v.number(),
  settings: clusterSettingsSchema,
  servers: v.array(serverAddressSchema),
  /** Certificates and, for a server, the CA keys, by path relative to the data directory. */
  files: dictionary(v.string()),
  /** Comma-separated pod CIDRs of the existing Node with this name, if there is one. */
  nodePodCidr: v.optional(v.string()),
  /** The request's source address. */
  observedAddress: v.optional(v.string()),
  /** Set if the node will be promoted to server once connectivity with all servers is verified in both directions. */
  awaitsPeering: v.optional(v.literal(true)),
  /** Absent means the lowest. */
  clusterFormat: v.optional(v.number()),
});
export type JoinResponse = Infer<typeof joinResponseSchema>;

/**
 * What a worker needs to restart as a server. After a restore, `clusterId` differs from the ID that the worker joined
 * with.
 */
export const promotionSchema = v.pick(joinResponseSchema, ["clusterId", "memberId", "files"]);
export type Promotion = Infer<typeof promotionSchema>;

export const serverListSchema = v.object({
  servers: v.array(serverAddressSchema),
  /** The requesting node's role according to its record. */
  role: tokenRoleSchema,
  /** Whether an upgrade is in progress, in which case the node should fetch its upgrade instructions. */
  isUpgrading: v.optional(v.boolean()),
  /** Absent means the lowest. */
  clusterFormat: v.optional(v.number()),
  ...rotationNoticeSchema.entries,
  clusterId: v.string(),
});
export type ServerList = Infer<typeof serverListSchema>;
