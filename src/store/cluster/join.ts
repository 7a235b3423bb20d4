/**
 * Handles join requests: validates the token, assigns the server or worker role, and issues certificates. The node
 * record is written before the response is sent, and a node that missed the response can retry.
 */
import { clusterFormats, ipFamilyOf, isLoopbackIp, randomId, type World } from "#lib/base/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { readApiAddress } from "./api-address.ts";
import { readClusterFormat } from "./cluster-format.ts";
import { readCredentialRotation } from "./credential-rotation.ts";
import { deleteRemovedServerOp, putRemovedServerOp } from "./exposures.ts";
import {
  type ClusterSettings,
  failureProofPayload,
  type JoinResponse,
  type JoinRequest,
  type MembershipResponse,
  type MembershipRequest,
  membershipProofPayload,
  rejoinProofPayload,
  type ServerAddress,
} from "./protocol.ts";
import { desiredServerCount } from "./promotion-plan.ts";
import {
  decodeRecord,
  encodeRecord,
  removedMemberKey,
  removedMemberSchema,
  identityPublicKeys,
  nodeRecordKey,
  nodePrefix,
  nodePrefixEnd,
  type NodeRecord,
  nodeRecordSchema,
  type WorkerKeys,
} from "./records.ts";
import {
  tokenKey,
  type TokenRecord,
  tokenRecordSchema,
  tokenRejectionReason,
  type TokenRole,
  type TokenUser,
  tokenExhaustedReason,
  withTokenUse,
} from "./token.ts";

export type NodeState = "absent" | "ready" | "not ready";

export interface JoinOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly storage: Storage;
  readonly clusterId: string;
  readonly settings: ClusterSettings;
  readonly version: string;
  /** False with an external etcd, where servers are not Raft members and their number is unlimited. */
  readonly hasMembers: boolean;
  readonly maxVoters: number;
  readonly sha256Hex: (text: string) => string;
  /** Reports whether the token with this hash was deleted, although a restore may have brought its record back. */
  readonly isRevoked?: (secretSha256: string) => boolean;
  readonly isSignature: (publicKey: string, text: string, signature: string) => boolean;
  readonly nodeState: (name: string) => Promise<NodeState>;
  /** Reports whether a host at this `host:port` responds, by accepting or refusing a connection. Never rejects. */
  readonly answersAt: (address: string) => Promise<boolean>;
  /** Returns the files to send to a node that joins with this record. */
  readonly files: (record: JoinRecord) => Promise<JoinResponse["files"]>;
}

type JoinRecord = NodeRecord & { readonly keys: WorkerKeys };

interface ValidToken extends TokenRecord {
  /** The machine that presented the token. */
  readonly user: TokenUser;
  readonly modRevision: number;
}

export type JoinRejectionReason = "Unauthorized" | "Conflict" | "BadRequest" | "TooManyRequests";

/** A rejected join request. The message tells the user what to do. */
export class JoinRejection extends Error {
  override readonly name = "JoinRejection";
  readonly reason: JoinRejectionReason;
  constructor(reason: JoinRejectionReason, message: string) {
    super(message);
    this.reason = reason;
  }
}

/** Leases and certificates require synchronized clocks. */
const clockSkewMaxMs = 60_000;
/** Invalid tokens allowed per window, across all clients. Further invalid tokens get TooManyRequests. */
const guessesMax = 20;
const guessWindowMs = 10_000;
const writeTriesMax = 10;

export class JoinService {
  readonly #options: JoinOptions;
  #guesses: number[] = [];

  constructor(options: JoinOptions) {
    this.#options = options;
  }

  /** The caller must have verified `request.proof`. `observedAddress` is the request's source address. */
  async join(request: JoinRequest, observedAddress = request.node.address): Promise<JoinResponse> {
    const { role } = await this.#checkToken(request);
    this.#checkRequest(request);
    await this.#refuseDuringRotation();
    const isNear =
      role !== "server" ||
      request.node.requestedRole === "worker" ||
      (await this.#isNear(request.node, observedAddress));
    const record = await this.#admit(request, { isNear });
    const { clusterId, settings } = this.#options;
    const records = await this.#records();
    const servers = serverAddresses(records, record);
    const files = await this.#options.files(record);
    // Checked again, so that the files cannot hold the keys of a rotation that began in the meantime.
    await this.#refuseDuringRotation();
    const awaitsPeering = (record.awaitsPeering && this.#needsServer(records, record.requestedRole)) || undefined;
    return {
      role: record.role,
      clusterId,
      memberId: record.memberId,
      settings,
      servers,
      files,
      observedAddress,
      awaitsPeering,
      clusterFormat: (await readClusterFormat(this.#options.storage)).format,
    };
  }

  /**
   * Reports whether the joining node clearly shares a network with the servers. If not, it starts as a worker, and the
   * leader promotes it once connectivity is verified. Otherwise a new server could wait indefinitely for Raft members
   * that cannot reach it.
   */
  async #isNear(
    { address, dialedAddress, peerAddress }: JoinRequest["node"],
    observedAddress: string,
  ): Promise<boolean> {
    if (!this.#options.hasMembers || isLoopbackIp(observedAddress)) return true;
    if (dialedAddress === undefined) return false;
    const servers = (await this.#records()).filter(({ role }) => role === "server");
    // NAT is only expected with IPv4. An IPv6 or dual-stack machine has several addresses anyway.
    const mayBeSame = (a: string, b: string): boolean => a === b || [a, b].some((each) => ipFamilyOf(each) === "IPv6");
    const { endpoint: floating } = (await readApiAddress(this.#options.storage, true)).record;
    const isOfServer =
      dialedAddress === floating?.address ||
      servers.some((each) => mayBeSame(each.address, dialedAddress) || each.endpoint === dialedAddress);
    const mayHaveSites = servers.length > 1 && servers.some(({ externalAddresses }) => externalAddresses !== undefined);
    return mayBeSame(observedAddress, address) && isOfServer && !mayHaveSites && this.#options.answersAt(peerAddress);
  }

  /** Tells a node whether it can start with its existing data directory. */
  async membership({ name, role, memberId, proofs, failure }: MembershipRequest): Promise<MembershipResponse> {
    const records = await this.#records();
    const record = records.find((each) => each.name === name);
    const text = failure ? failureProofPayload(name, memberId, failure) : membershipProofPayload(name);
    if (!(await this.#isOwnerOf(name, record, { text, proofs }))) return { type: "unknown" };
    // A worker may not know yet that it has been promoted to server.
    const isSame =
      role === "worker" ? record?.keys !== undefined : record?.role === role && record.memberId === memberId;
    if (!isSame) return { type: "former" };
    return { type: "member", clusterId: this.#options.clusterId, servers: serverAddresses(records, record) };
  }

  /** Reports whether any proof is signed by a key of the current or most recent node with this name. */
  async #isOwnerOf(
    name: string,
    record: NodeRecord | undefined,
    { text, proofs }: { readonly text: string; readonly proofs: readonly string[] },
  ): Promise<boolean> {
    const { storage, isSignature } = this.#options;
    if (proofs.length === 0) return false;
    const [former] = record === undefined ? (await storage.range({ key: removedMemberKey(name) })).kvs : [];
    const keys =
      record === undefined ? former && decodeRecord(removedMemberSchema, former).keys : identityPublicKeys(record);
    return keys?.some((key) => proofs.some((proof) => isSignature(key, text, proof))) ?? false;
  }

  /** Returns the token's record and revision. Throws `JoinRejection` if the token is invalid. */
  async #checkToken({ token, node, keys }: JoinRequest): Promise<ValidToken> {
    const { storage, world, sha256Hex, isRevoked } = this.#options;
    const nowMs = world.clock.now();
    const { kvs } = await storage.range({ key: tokenKey(token.id) });
    const record = kvs[0] && decodeRecord(tokenRecordSchema, kvs[0]);
    const user = { node: node.name, key: keys.kubelet };
    const secretSha256 = sha256Hex(token.secret);
    const refusal = tokenRejectionReason(isRevoked?.(secretSha256) ? undefined : record, { secretSha256, nowMs, user });
    // Valid tokens are exempt from the rate limit.
    if (refusal === undefined) return { ...record!, user, modRevision: kvs[0]!.modRevision };
    const guessedMs = world.clock.monotonicMs();
    this.#guesses = this.#guesses.filter((at) => guessedMs - at < guessWindowMs);
    if (this.#guesses.length >= guessesMax) {
      throw new JoinRejection("TooManyRequests", "too many wrong tokens were tried; wait ten seconds");
    }
    this.#guesses.push(guessedMs);
    throw new JoinRejection("Unauthorized", refusal);
  }

  /** A thief may have created the token. */
  async #refuseDuringRotation(): Promise<void> {
    if ((await readCredentialRotation(this.#options.storage)) === undefined) return;
    throw new JoinRejection(
      "Conflict",
      'its credentials are being replaced; let "agent rotate-credentials" finish, and then join with a new token',
    );
  }

  #checkRequest({ version, nowMs, node }: JoinRequest): void {
    const { world } = this.#options;
    if (minorOf(version) !== minorOf(this.#options.version)) {
      const advice = "use the same version";
      throw new JoinRejection(
        "BadRequest",
        `this node runs ${version}, the cluster ${this.#options.version}; ${advice}`,
      );
    }
    const podNetwork = this.#options.settings.podNetwork ?? "built-in";
    if ((node.podNetwork ?? podNetwork) !== podNetwork) {
      throw new JoinRejection(
        "BadRequest",
        podNetwork === "cni"
          ? "a CNI plugin provides this cluster's pod network; omit --pod-network, --remote and --allow-routing-from"
          : "this cluster uses the built-in pod network; omit --pod-network cni",
      );
    }
    const skewMs = Math.abs(world.clock.now() - nowMs);
    if (skewMs > clockSkewMaxMs) {
      const seconds = Math.round(skewMs / 1000);
      throw new JoinRejection(
        "BadRequest",
        `the clocks differ by ${seconds} s; set this machine's clock, then try again`,
      );
    }
  }

  /**
   * Writes the node's record. A node that rejoins under the same name is a new member and replaces the old record. That
   * requires either a server token or a signature by one of the node's former keys, so that the holder of a worker
   * token cannot replace other nodes. A worker that has neither can only retry its earlier join, and gets the same
   * response again.
   */
  async #admit(request: JoinRequest, { isNear }: { readonly isNear: boolean }): Promise<JoinRecord> {
    const { storage, world } = this.#options;
    const { node, keys, formerProofs: proofs = [] } = request;
    for (let tries = 1; ; tries++) {
      const { user, modRevision, ...token } = await this.#checkToken(request);
      const { format, unchanged: formatUnchanged } = await readClusterFormat(storage);
      refuseOlderBinary(request, format);
      const { kvs, revision } = await storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd });
      const records = kvs.map((kv) => decodeRecord(nodeRecordSchema, kv));
      const previous = records.find((each) => each.name === node.name);
      const isRepeated = previous?.keys?.kubelet === keys.kubelet;
      // A token with no uses left still lets the machine that used it retry a join whose response was lost. But if that
      // machine has since been removed, the token must not let it back in.
      const usedUp = previous === undefined ? tokenExhaustedReason(token) : undefined;
      if (usedUp !== undefined) throw new JoinRejection("Unauthorized", usedUp);
      if (isRepeated && token.role !== "server" && previous.role === "worker")
        return { ...previous, keys: previous.keys };
      const isOwner = await this.#isOwnerOf(node.name, previous, { text: rejoinProofPayload(request), proofs });
      if (!isOwner) {
        const state = await this.#options.nodeState(node.name);
        // The Node object of a node that has just rejoined may still show its previous status.
        if (state === "ready" && !(isRepeated && proofs.length > 0)) throw nameInUse(node.name);
        if (token.role !== "server") refuseTakeover(node.name, previous, state);
      }
      const others = records.filter((each) => each !== previous);
      const record = this.#newRecord(request, { tokenRole: token.role, others, isNear });
      // The comparisons fail if another node has joined since the reads. Two nodes must not both fill the last server
      // slot or share a single-use token.
      const { succeeded } = await storage.txn({
        compare: [
          { key: nodePrefix, rangeEnd: nodePrefixEnd, target: "modRevision", result: "<", value: revision + 1 },
          { key: tokenKey(token.id), target: "modRevision", result: "=", value: modRevision },
          formatUnchanged,
        ],
        success: [
          { type: "put", key: nodeRecordKey(node.name), value: encodeRecord(record) },
          { type: "delete", key: removedMemberKey(node.name) },
          ...(previous?.nodeKey !== undefined && !isOwner ? [putRemovedServerOp(node.name)] : []),
          ...(isOwner && previous === undefined && token.role === "server" ? [deleteRemovedServerOp(node.name)] : []),
          { type: "put", key: tokenKey(token.id), value: encodeRecord(withTokenUse(token, user, world.clock.now())) },
        ],
        failure: [],
      });
      if (succeeded) return record;
      if (tries === writeTriesMax)
        throw new JoinRejection("Conflict", "too many nodes are joining at the same time; try again");
    }
  }

  #newRecord(
    { node, keys }: JoinRequest,
    input: { readonly tokenRole: TokenRole; readonly others: readonly NodeRecord[]; readonly isNear: boolean },
  ): JoinRecord {
    const { tokenRole, others, isNear } = input;
    const { world, hasMembers } = this.#options;
    const { name, requestedRole, address, apiPort, zone } = node;
    const isEligible = tokenRole === "server" && requestedRole !== "worker";
    const role = isEligible && isNear && this.#needsServer(others, requestedRole) ? "server" : "worker";
    const memberId = role === "server" && hasMembers ? randomId(world.random) : 0;
    const peerAddress = isEligible && hasMembers ? node.peerAddress : "";
    // A server fills in `endpoint` and `etcdAddress` itself when its pod network runs.
    const reachableAt = { address, endpoint: "", apiPort, etcdAddress: "", zone };
    return {
      name,
      role,
      requestedRole,
      memberId,
      peerAddress,
      ...reachableAt,
      isEligible,
      ...(!isNear && { awaitsPeering: true }),
      keys,
      ...(memberId !== 0 && { admittedMs: world.clock.now() }),
    };
  }

  #needsServer(others: readonly NodeRecord[], requestedRole: NodeRecord["requestedRole"]): boolean {
    if (!this.#options.hasMembers || requestedRole !== "auto") return true;
    return others.filter(({ role }) => role === "server").length < desiredServerCount(this.#options.maxVoters);
  }

  async #records(): Promise<readonly NodeRecord[]> {
    const { kvs } = await this.#options.storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd });
    return kvs.map((kv) => decodeRecord(nodeRecordSchema, kv));
  }
}

function refuseOlderBinary({ clusterFormatMax = clusterFormats.min }: JoinRequest, format: number): void {
  if (format <= clusterFormatMax) return;
  throw new JoinRejection(
    "BadRequest",
    `the cluster has format ${format}, and this node's binary supports none above ${clusterFormatMax}; join with the binary that the servers run`,
  );
}

function nameInUse(name: string): JoinRejection {
  return new JoinRejection(
    "Conflict",
    `a healthy node called ${name} is already in the cluster; choose another name with --node-name ` +
      "(if this is that node and it just stopped, try again in ten seconds)",
  );
}

/**
 * Throws if the name has a record or a Node. A Node has no record if its kubelet bootstrapped with a CSR, or if the
 * member was removed but the Node was not deleted.
 */
function refuseTakeover(name: string, previous: NodeRecord | undefined, state: NodeState): void {
  const steps = [
    ...(previous === undefined ? [] : [`"agent member remove ${name}"`]),
    ...(state === "absent" ? [] : [`"kubectl delete node ${name}"`]),
  ];
  if (steps.length === 0) return;
  const blocker =
    previous === undefined
      ? `there is a Node called ${name}`
      : `a node called ${name} has joined before, with other keys`;
  throw new JoinRejection(
    "Conflict",
    `${blocker}; choose another name with --node-name, or, if this is that node, first run ${steps.join(" and ")} ` +
      "on a server, which deletes no volume",
  );
}

export function serverAddresses(
  records: readonly NodeRecord[],
  asking: NodeRecord | undefined,
): readonly ServerAddress[] {
  // A server without a network has a loopback address. For a node in another network namespace, that address would
  // point to the node itself.
  const isElsewhere = asking !== undefined && !isLoopbackIp(asking.address);
  return records
    .filter(({ role }) => role === "server")
    .map(({ name, address, endpoint, apiPort, externalAddresses }) => ({
      name,
      port: apiPort,
      address: isElsewhere && isLoopbackIp(address) ? endpoint || address : address,
      ...(externalAddresses && { externalAddresses }),
    }));
}

/** Returns `v1.36` for `v1.36.0+kubun…`. */
function minorOf(version: string): string {
  return version.split(".").slice(0, 2).join(".");
}
