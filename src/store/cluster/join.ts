/**
 * Answers join requests: checks the token, decides whether the node becomes a server or a worker, and hands out
 * certificates. The record of the node is written before the answer is sent. A node that did not receive its answer can
 * ask again.
 */
import { isLoopbackIp, randomId, type World } from "#lib/base/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import type { ClusterSettings, JoinAnswer, JoinRequest, ServerAddress } from "./protocol.ts";
import { serversWanted } from "./promotion-plan.ts";
import {
  decodeRecord,
  encodeRecord,
  nodeKey,
  nodePrefix,
  nodePrefixEnd,
  type NodeRecord,
  type WorkerKeys,
} from "./records.ts";
import { tokenKey, tokenRefusal, type TokenRecord, type TokenRole, type TokenUser, withUse } from "./token.ts";

export type NodeState = "absent" | "ready" | "not ready";

export interface JoinOptions {
  readonly world: Pick<World, "clock" | "random" | "log">;
  readonly storage: Storage;
  readonly clusterId: string;
  readonly settings: ClusterSettings;
  readonly version: string;
  /**
   * `hasMembers` is false with an external etcd: then servers are no Raft members, and there may be any number of them.
   */
  readonly hasMembers: boolean;
  readonly votersMax: number;
  readonly sha256Hex: (text: string) => string;
  readonly nodeState: (name: string) => Promise<NodeState>;
  /** Resolves with the files for a node that joins with this record. */
  readonly files: (record: JoinRecord) => Promise<JoinAnswer["files"]>;
}

type JoinRecord = NodeRecord & { readonly keys: WorkerKeys };

interface ValidToken extends TokenRecord {
  /** `user` is the machine that presents it. */
  readonly user: TokenUser;
  readonly modRevision: number;
}

export type JoinRefusalReason = "Unauthorized" | "Conflict" | "BadRequest" | "TooManyRequests";

/** The message says what the user can do. */
export class JoinRefusal extends Error {
  override readonly name = "JoinRefusal";
  readonly reason: JoinRefusalReason;
  constructor(reason: JoinRefusalReason, message: string) {
    super(message);
    this.reason = reason;
  }
}

/** Leases and certificates need clocks that agree. */
const clockSkewMaxMs = 60_000;
/**
 * After this many wrong tokens within the window, from any client, further wrong tokens are answered with
 * TooManyRequests.
 */
const guessesMax = 20;
const guessWindowMs = 10_000;
const writeTriesMax = 10;

export class JoinService {
  readonly #options: JoinOptions;
  #guesses: number[] = [];

  constructor(options: JoinOptions) {
    this.#options = options;
  }

  /** The caller has verified `request.proof`. */
  async join(request: JoinRequest): Promise<JoinAnswer> {
    await this.#checkToken(request);
    await this.#checkRequest(request);
    const record = await this.#admit(request);
    const { clusterId, settings } = this.#options;
    const servers = serverAddresses(await this.#records(), record);
    const files = await this.#options.files(record);
    return { role: record.role, clusterId, memberId: record.memberId, settings, servers, files };
  }

  /** Resolves with the record of a valid token, and its revision. */
  async #checkToken({ token, node, keys }: JoinRequest): Promise<ValidToken> {
    const { storage, world, sha256Hex } = this.#options;
    const nowMs = world.clock.now();
    const { kvs } = await storage.range({ key: tokenKey(token.id) });
    const record = kvs[0] && decodeRecord<TokenRecord>(kvs[0]);
    const user = { node: node.name, key: keys.kubelet };
    const refusal = tokenRefusal(record, { secretSha256: sha256Hex(token.secret), nowMs, user });
    // A valid token is accepted also while others guess.
    if (refusal === undefined) return { ...record!, user, modRevision: kvs[0]!.modRevision };
    const guessedMs = world.clock.monotonicMs();
    this.#guesses = this.#guesses.filter((at) => guessedMs - at < guessWindowMs);
    if (this.#guesses.length >= guessesMax) {
      throw new JoinRefusal("TooManyRequests", "too many wrong tokens were tried; wait ten seconds");
    }
    this.#guesses.push(guessedMs);
    throw new JoinRefusal("Unauthorized", refusal);
  }

  async #checkRequest({ version, nowMs, node }: JoinRequest): Promise<void> {
    const { world } = this.#options;
    if (minorOf(version) !== minorOf(this.#options.version)) {
      const advice = "use the same version";
      throw new JoinRefusal("BadRequest", `this node runs ${version}, the cluster ${this.#options.version}; ${advice}`);
    }
    const skewMs = Math.abs(world.clock.now() - nowMs);
    if (skewMs > clockSkewMaxMs) {
      const seconds = Math.round(skewMs / 1000);
      throw new JoinRefusal(
        "BadRequest",
        `the clocks differ by ${seconds} s; set this machine's clock, then try again`,
      );
    }
    if ((await this.#options.nodeState(node.name)) === "ready") {
      throw new JoinRefusal(
        "Conflict",
        `a node called ${node.name} is in the cluster and well; choose another name with --node-name ` +
          "(if this is that node, emptied a moment ago: try again in ten seconds)",
      );
    }
  }

  /**
   * A node that joins again under its name, without its old data, is a new member. The new record replaces the old one.
   * That takes a token for servers: the owner of a token for workers must not replace other nodes. With such a token, a
   * worker only gets its answer again.
   */
  async #admit(request: JoinRequest): Promise<JoinRecord> {
    const { storage, world } = this.#options;
    const { node, keys } = request;
    for (let tries = 1; ; tries++) {
      const { user, modRevision, ...token } = await this.#checkToken(request);
      const { kvs, revision } = await storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd });
      const records = kvs.map((kv) => decodeRecord<NodeRecord>(kv));
      const previous = records.find((each) => each.name === node.name);
      if (previous !== undefined && token.role !== "server") {
        const { role, keys: known } = previous;
        if (role === "worker" && known?.kubelet === keys.kubelet) return { ...previous, keys: known };
        throw new JoinRefusal(
          "Conflict",
          `a node called ${node.name} has joined before, with other keys; choose another name with --node-name, or ` +
            `first run "agent member remove ${node.name}" on a server`,
        );
      }
      // A kubelet that asked for its certificate has no record, nor has a node that was removed but not deleted.
      if (token.role !== "server" && (await this.#options.nodeState(node.name)) !== "absent") {
        throw new JoinRefusal(
          "Conflict",
          `there is a Node called ${node.name}; choose another name with --node-name, or first run ` +
            `"kubectl delete node ${node.name}"`,
        );
      }
      const others = records.filter((each) => each !== previous);
      const record = this.#newRecord(request, token.role, others);
      // The comparisons fail if another node has joined since the reads: two nodes must not both become the last server,
      // or use a token that is for one.
      const { succeeded } = await storage.txn({
        compare: [
          { key: nodePrefix, rangeEnd: nodePrefixEnd, target: "modRevision", result: "<", value: revision + 1 },
          { key: tokenKey(token.id), target: "modRevision", result: "=", value: modRevision },
        ],
        success: [
          { type: "put", key: nodeKey(node.name), value: encodeRecord(record) },
          { type: "put", key: tokenKey(token.id), value: encodeRecord(withUse(token, user, world.clock.now())) },
        ],
        failure: [],
      });
      if (succeeded) return record;
      if (tries === writeTriesMax) throw new JoinRefusal("Conflict", "many nodes join at once; try again");
    }
  }

  #newRecord({ node, keys }: JoinRequest, tokenRole: TokenRole, others: readonly NodeRecord[]): JoinRecord {
    const { world, hasMembers } = this.#options;
    const { name, wants, address, apiPort, zone } = node;
    const isEligible = tokenRole === "server" && wants !== "worker";
    const role = isEligible && this.#needsServer(others, wants) ? "server" : "worker";
    const memberId = role === "server" && hasMembers ? randomId(world.random) : 0;
    const peerAddress = isEligible && hasMembers ? node.peerAddress : "";
    // A server fills in `endpoint` and `etcdAddress` itself when its pod network runs.
    const reachableAt = { address, endpoint: "", apiPort, etcdAddress: "", zone };
    return { name, role, wants, memberId, peerAddress, ...reachableAt, isEligible, keys };
  }

  #needsServer(others: readonly NodeRecord[], wants: NodeRecord["wants"]): boolean {
    if (!this.#options.hasMembers || wants !== "auto") return true;
    return others.filter(({ role }) => role === "server").length < serversWanted(this.#options.votersMax);
  }

  async #records(): Promise<readonly NodeRecord[]> {
    const { kvs } = await this.#options.storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd });
    return kvs.map((kv) => decodeRecord<NodeRecord>(kv));
  }
}

export function serverAddresses(
  records: readonly NodeRecord[],
  asking: NodeRecord | undefined,
): readonly ServerAddress[] {
  // A server without a network has a loopback address. For a node in a namespace beside it, that would be the node itself.
  const isElsewhere = asking !== undefined && !isLoopbackIp(asking.address);
  return records
    .filter(({ role }) => role === "server")
    .map(({ name, address, endpoint, apiPort }) => ({
      name,
      port: apiPort,
      address: isElsewhere && isLoopbackIp(address) ? endpoint || address : address,
    }));
}

/** Returns `v1.36` for `v1.36.0+kubun…`. */
function minorOf(version: string): string {
  return version.split(".").slice(0, 2).join(".");
}
