/**
 * Promotes, demotes and removes servers for an administrator (docs/internals/nodes.md#membership-changes). Runs on any
 * server: it checks the change against the live members, edits the records, and waits until the leader has committed
 * the resulting configuration.
 */
import { equalJson, sleep, type World } from "#lib/base/index.ts";
import { type Storage, StorageError, type TxnRequest } from "#store/mvcc/index.ts";
import { replicationLagEntriesMax } from "./membership-plan.ts";
import type { LeaderMember } from "./membership.ts";
import { encodeRecord, nodeRecordKey, type NodeRecord, readServerRecords } from "./records.ts";
import { type LiveMembership, type NamedServer, planRoleChange, type RaftRole } from "./role-change-plan.ts";

type MemberStatus = ReturnType<LeaderMember["status"]>;

/** This server's Raft member, in any role. */
export interface ObservingMember {
  status(): MemberStatus & { readonly leader: number; readonly term: number };
  /** Asks the leader for its commit index and its view of the other members. */
  followers(): Promise<Pick<MemberStatus, "followers"> & { readonly committed: number }>;
}

export interface RoleChangerOptions {
  readonly world: Pick<World, "clock">;
  readonly storage: Storage;
  readonly member: ObservingMember;
  readonly maxVoters: number;
}

/** `Refused` means that nothing has changed. After `Unfinished`, repeating the request completes it. */
export class RoleChangeError extends Error {
  override readonly name = "RoleChangeError";
  readonly type: "Refused" | "Unfinished";
  constructor(type: RoleChangeError["type"], message: string) {
    super(message);
    this.type = type;
  }
}

/** A server that rejoins keeps its name, but gets a new member ID. */
type ServerIdentity = Pick<NodeRecord, "name" | "memberId">;

const pollMs = 50;
/** Timeout for each phase. Long enough for several elections. */
const phaseMs = 12_000;
/** Longer than the two election timeouts for which the leader still reports a dead follower as active. */
const probeMs = 2_500;
/** Never exists. Deleting it appends a log entry, but creates no revision. */
const barrierKey = "/kubun/barrier";

/** All methods reject with RoleChangeError. */
export class RoleChanger {
  readonly #options: RoleChangerOptions;

  constructor(options: RoleChangerOptions) {
    this.#options = options;
  }

  /** Rejects if `assign` would be refused. Changes nothing. */
  async check(server: ServerIdentity, role: RaftRole): Promise<void> {
    await this.#retry(() => this.#plan(server, role), noQuorum);
  }

  /** Resolves when the server has this role in a committed configuration. */
  async assign(server: ServerIdentity, role: RaftRole): Promise<void> {
    const { storage } = this.#options;
    const timedOut = () => unfinished(`${server.name} is not a ${role} yet, but may still become one`);
    let mayHaveWritten = false;
    const writeRecords = async (): Promise<boolean> => {
      const request = await this.#plan(server, role);
      if (request === undefined) return false;
      mayHaveWritten = true;
      return (await storage.txn(request)).succeeded;
    };
    await this.#retry(writeRecords, noQuorum).catch((error: unknown) => {
      throw mayHaveWritten && error instanceof RoleChangeError ? unfinished(error.message) : error;
    });
    await this.#retry(
      () => this.#isCommitted((voters) => voters.includes(server.memberId) === (role === "voter")),
      timedOut,
    );
  }

  /**
   * Demotes the server, and then deletes its record. The quorum no longer depends on the server when this resolves.
   *
   * @param alongWith operations that are committed atomically with the deletion
   */
  async remove(server: ServerIdentity, alongWith: TxnRequest["success"] = []): Promise<void> {
    const { storage, member } = this.#options;
    const { name, memberId } = server;
    await this.assign(server, "learner");
    const deleteRecord = async (): Promise<boolean> => {
      const { records, unchanged } = await readServerRecords(storage);
      const record = records.find((each) => each.memberId === memberId);
      if (record === undefined) return true;
      if (record.requestedRole !== "learner") throw unfinished(`${name} was promoted again before it could be removed`);
      if (!(await this.#isCommitted((voters) => !voters.includes(memberId)))) return false;
      const success = [{ type: "delete", key: nodeRecordKey(name) } as const, ...alongWith];
      return (await storage.txn({ compare: unchanged, success, failure: [] })).succeeded;
    };
    const timedOut = () => unfinished(`${name} no longer votes, but may still be a member`);
    await this.#retry(deleteRecord, timedOut);
    // A member never receives the entry that removes it.
    if (memberId === member.status().memberId) return;
    await this.#retry(
      () => this.#isCommitted((voters, learners) => ![...voters, ...learners].includes(memberId)),
      timedOut,
    );
  }

  /** Returns the transaction that requests the role, or undefined while another change is in progress. */
  async #plan({ name, memberId }: ServerIdentity, role: RaftRole): Promise<TxnRequest | undefined> {
    const { records, unchanged } = await readServerRecords(this.#options.storage);
    // The request of an interrupted command keeps running, and may have removed the server by now.
    if (role === "learner" && records.every((record) => record.name !== name))
      return { compare: [], success: [], failure: [] };
    const live = await this.#probe(records);
    if (live === undefined) return undefined;
    const server = live.servers.find((each) => each.memberId === memberId);
    if (server === undefined) throw new RoleChangeError("Refused", `${name} is no longer a member`);
    const plan = planRoleChange(live, server, role);
    if ("refusal" in plan) throw new RoleChangeError("Refused", plan.refusal);
    const success = records.flatMap((record) => {
      const requestedRole = plan.preferences.get(record.memberId) ?? record.requestedRole;
      const value = encodeRecord({ ...record, requestedRole });
      return requestedRole === record.requestedRole
        ? []
        : [{ type: "put", key: nodeRecordKey(record.name), value } as const];
    });
    return { compare: unchanged, success, failure: [] };
  }

  /** A server is alive if it acknowledges a new log entry, or if its disk is slow but it keeps answering heartbeats. */
  async #probe(records: readonly NodeRecord[]): Promise<LiveMembership | undefined> {
    const { world, member, maxVoters } = this.#options;
    const { committed: indexBefore } = await member.followers();
    const { term } = member.status();
    await this.#barrier();
    for (const endMs = world.clock.monotonicMs() + probeMs; ; await sleep(world.clock, pollMs)) {
      const { followers } = await member.followers();
      const { leader: self, configuration, term: termNow } = member.status();
      if (termNow !== term || configuration.voters.length > 1) return undefined;
      const progressOf = ({ memberId }: NodeRecord) =>
        memberId === self ? { match: Infinity, isActive: true } : followers.find((each) => each.member === memberId);
      const haveAcknowledged = records.every((record) => (progressOf(record)?.match ?? 0) > indexBefore);
      if (!haveAcknowledged && world.clock.monotonicMs() < endMs) continue;
      const servers = records.map((record): NamedServer => {
        const { match = 0, isActive = false } = progressOf(record) ?? {};
        const { name, memberId, zone, peerAddress: address, requestedRole } = record;
        const state = {
          silentMs: isActive ? 0 : Number.MAX_VALUE,
          isCaughtUp: match > indexBefore - replicationLagEntriesMax,
        };
        return {
          name,
          memberId,
          zone,
          address,
          requestedRole: requestedRole === "worker" ? "auto" : requestedRole,
          ...state,
        };
      });
      const { voters, learners, addresses = {} } = configuration;
      // Do not count on the replacement of a dead voter, which may be minutes away.
      return { servers, voters: voters[0] ?? [], learners, addresses, self, maxVoters, replaceAfterMs: Infinity };
    }
  }

  /** A member uses a configuration before it is committed, so this commits a later entry and looks again. */
  async #isCommitted(isWanted: (voters: readonly number[], learners: readonly number[]) => boolean): Promise<boolean> {
    const { member } = this.#options;
    const { configuration } = member.status();
    if (configuration.voters.length !== 1 || !isWanted(configuration.voters[0]!, configuration.learners)) return false;
    await this.#barrier();
    return equalJson(member.status().configuration, configuration);
  }

  async #barrier(): Promise<void> {
    await this.#options.storage.txn({ compare: [], success: [{ type: "delete", key: barrierKey }], failure: [] });
  }

  /** Repeats `attempt` until its result is truthy. A change of roles often changes the leader, which fails requests. */
  async #retry(attempt: () => Promise<unknown>, timedOut: () => RoleChangeError): Promise<void> {
    const { clock } = this.#options.world;
    for (const endMs = clock.monotonicMs() + phaseMs; clock.monotonicMs() < endMs; await sleep(clock, pollMs)) {
      try {
        if (await attempt()) return;
      } catch (error) {
        if (!isTransient(error)) throw error;
      }
    }
    throw timedOut();
  }
}

const isTransient = (error: unknown): boolean =>
  error instanceof StorageError && ["NotLeader", "OutcomeUnknown", "ProposalDropped"].includes(error.type);

const noQuorum = (): RoleChangeError =>
  new RoleChangeError("Refused", 'this server reaches no quorum; "agent status" shows how to restore it');

const unfinished = (state: string): RoleChangeError =>
  new RoleChangeError("Unfinished", `${state}. Check "agent member list", and run the command again`);
