/**
 * Leader task that reconciles the Raft membership with the server records. membership-plan.ts decides each step, and
 * promotion-plan.ts picks workers to promote.
 */
import { type Cancel, randomId, type World } from "#lib/base/index.ts";
import { type LeaderKey, txnAsLeader, type Storage, type WatchHandle } from "#store/mvcc/index.ts";
import { replicationLagEntriesMax, planMembership, type MembershipStep, type ServerState } from "./membership-plan.ts";
import { isPromotableWorker, type WorkerState, workersToPromote } from "./promotion-plan.ts";
import {
  decodeRecord,
  encodeRecord,
  nodeRecordKey,
  nodePrefix,
  nodePrefixEnd,
  type NodeRecord,
  nodeRecordSchema,
} from "./records.ts";

/** This server's Raft member, which is the leader. */
export interface LeaderMember {
  status(): {
    readonly memberId: number;
    readonly committedIndex: number;
    readonly configuration: {
      readonly voters: readonly (readonly number[])[];
      readonly learners: readonly number[];
      readonly addresses?: Readonly<Record<number, string>>;
    };
    readonly followers: readonly { readonly member: number; readonly match: number; readonly isActive: boolean }[];
  };
  changeMembership(target: Omit<MembershipStep, "why">): Promise<void>;
}

export interface MembershipReconcilerOptions {
  readonly world: Pick<World, "clock" | "log" | "random">;
  readonly storage: Storage;
  readonly leaderKey: LeaderKey;
  /** Returns the state reported by the Node with this name. */
  readonly stateOfWorker: (name: string) => Promise<WorkerState>;
  /** Undefined with an external etcd, which manages its own membership. */
  readonly member: LeaderMember | undefined;
  readonly maxVoters: number;
  readonly replaceAfterMs: number;
  /**
   * Called whenever the set of responsive servers changes, with the servers sorted by name, including this one. Calls
   * never overlap, and a failed call is retried.
   */
  readonly publish: (servers: readonly NodeRecord[]) => Promise<void>;
}

const reconcileMs = 500;
const pauseForWorkerMs = 200;
/** A server that is unresponsive for longer is not published as an API endpoint. */
const silentMs = 3_000;
const publishAgainMs = 5_000;
/**
 * Delay between deleting a record and removing the member. A removed member receives no more entries, and `agent leave`
 * still needs the response to its request.
 */
const removalDelayMs = 1_000;

export class MembershipReconciler {
  readonly #options: MembershipReconcilerOptions;
  #records = new Map<string, NodeRecord>();
  /** Monotonic time of each member's last response, by member ID. */
  readonly #lastActiveMs = new Map<number, number>();
  #publishedServers: string | undefined;
  #isPublishing = false;
  #watch: WatchHandle | undefined;
  #cancelTimer: Cancel | undefined;
  #change: Promise<void> | undefined;
  #promotion: Promise<void> | undefined;
  #hasCandidates = false;
  #promotionDueMs = 0;
  #removalDueMs = 0;
  #isStopped = false;

  constructor(options: MembershipReconcilerOptions) {
    this.#options = options;
  }

  async start(): Promise<void> {
    const { storage } = this.#options;
    const { kvs, revision } = await storage.range({ key: nodePrefix, rangeEnd: nodePrefixEnd });
    this.#records = new Map(kvs.map((kv) => [kv.key.slice(nodePrefix.length), decodeRecord(nodeRecordSchema, kv)]));
    if (this.#isStopped) return;
    // A leader that has just handed over may have deleted its record a moment ago.
    this.#delayRemovals();
    this.#follow(revision + 1);
    this.#reconcile();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#watch?.cancel();
    this.#cancelTimer?.();
    await this.#change;
    await this.#promotion;
  }

  #follow(startRevision: number): void {
    const { storage, world } = this.#options;
    this.#watch = storage.watch(
      { key: nodePrefix, rangeEnd: nodePrefixEnd, startRevision },
      {
        onEvents: (events) => {
          for (const { type, kv } of events) {
            const name = kv.key.slice(nodePrefix.length);
            if (type === "delete") this.#forget(name);
            else this.#records.set(name, decodeRecord(nodeRecordSchema, kv));
          }
          this.#reconcileSoon();
        },
        onClosed: (reason) => {
          if (this.#isStopped) return;
          world.log.debug("node record watch closed; relisting", { reason });
          this.#relistSoon();
        },
      },
    );
  }

  #forget(name: string): void {
    if (this.#records.get(name)?.role === "server") this.#delayRemovals();
    this.#records.delete(name);
  }

  #delayRemovals(): void {
    this.#removalDueMs = this.#options.world.clock.monotonicMs() + removalDelayMs;
  }

  /** Keeps the cached records until the read succeeds, because a member without a record is removed from Raft. */
  #relistSoon(): void {
    const { clock, log } = this.#options.world;
    clock.after(reconcileMs, () => {
      this.start().catch((error: unknown) => {
        if (this.#isStopped) return;
        log.warn("failed to read node records", { error });
        this.#relistSoon();
      });
    });
  }

  #reconcileSoon(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.#options.world.clock.after(0, () => this.#reconcile());
  }

  #reconcile(): void {
    if (this.#isStopped) return;
    const { clock } = this.#options.world;
    const servers = this.#observe();
    const step = this.#change === undefined ? this.#plan(servers) : undefined;
    if (step !== undefined) this.#changeMembership(step);
    this.#promoteWorker(servers);
    // A single server has no followers to observe. The watch reports a server that joins.
    const isOnlyServer = servers.length <= 1 && (this.#options.member?.status().followers.length ?? 0) === 0;
    this.#cancelTimer?.();
    // Keep polling, because no watch reports when a promotion candidate becomes ready.
    const isBusy = this.#change !== undefined || this.#hasCandidates;
    if (!isOnlyServer || isBusy) this.#cancelTimer = clock.after(reconcileMs, () => this.#reconcile());
  }

  #observe(): readonly ServerState[] {
    const { member: leader, world } = this.#options;
    if (leader === undefined) {
      this.#publish([...this.#records.values()].filter(({ role }) => role === "server"));
      return [];
    }
    const { memberId, followers, committedIndex } = leader.status();
    const nowMs = world.clock.monotonicMs();
    const matches = new Map<number, number>();
    for (const { member, match, isActive } of followers) {
      matches.set(member, match);
      if (isActive || !this.#lastActiveMs.has(member)) this.#lastActiveMs.set(member, nowMs);
    }
    const records = [...this.#records.values()].filter(({ role, memberId: id }) => role === "server" && id !== 0);
    const servers = records.map((record): ServerState => {
      const isSelf = record.memberId === memberId;
      const lastActiveMs = this.#lastActiveMs.get(record.memberId);
      return {
        memberId: record.memberId,
        address: record.peerAddress,
        zone: record.zone,
        requestedRole: record.requestedRole === "worker" ? "auto" : record.requestedRole,
        silentMs: isSelf || lastActiveMs === undefined ? 0 : nowMs - lastActiveMs,
        isCaughtUp:
          isSelf ||
          (matches.get(record.memberId) ?? -replicationLagEntriesMax) > committedIndex - replicationLagEntriesMax,
      };
    });
    const alive = new Set(servers.filter((each) => each.silentMs < silentMs).map((each) => each.memberId));
    this.#publish(records.filter(({ memberId: id }) => alive.has(id)));
    return servers;
  }

  #publish(alive: readonly NodeRecord[]): void {
    const sorted = [...alive].sort((left, right) => (left.name < right.name ? -1 : 1));
    const shown = JSON.stringify(sorted);
    if (shown === this.#publishedServers || this.#isPublishing) return;
    const { publish, world } = this.#options;
    this.#isPublishing = true;
    const end = (published: string | undefined): void => {
      this.#publishedServers = published;
      this.#isPublishing = false;
      this.#reconcileSoon();
    };
    publish(sorted).then(
      () => end(shown),
      (error: unknown) => {
        if (this.#isStopped) return;
        world.log.warn("failed to publish the API endpoints", { error });
        world.clock.after(publishAgainMs, () => end(undefined));
      },
    );
  }

  #plan(servers: readonly ServerState[]): MembershipStep | undefined {
    const { member: leader, maxVoters, replaceAfterMs, world } = this.#options;
    if (leader === undefined) return undefined;
    const { configuration, memberId } = leader.status();
    if (configuration.voters.length > 1) return undefined;
    const step = planMembership({
      servers,
      voters: configuration.voters[0] ?? [],
      learners: configuration.learners,
      addresses: configuration.addresses ?? {},
      self: memberId,
      maxVoters,
      replaceAfterMs,
    });
    const memberCount = configuration.voters.flat().length + configuration.learners.length;
    const isRemoval = step !== undefined && step.voters.length + step.learners.length < memberCount;
    return isRemoval && world.clock.monotonicMs() < this.#removalDueMs ? undefined : step;
  }

  /**
   * Promotes a worker when too few servers are alive. The leader updates the record; the worker sees it and restarts as
   * a server.
   */
  #promoteWorker(servers: readonly ServerState[]): void {
    const { member: leader, maxVoters, replaceAfterMs, world } = this.#options;
    if (leader === undefined || this.#promotion !== undefined) return;
    const dead = new Set(servers.filter((each) => each.silentMs >= replaceAfterMs).map((each) => each.memberId));
    const nodes = [...this.#records.values()];
    const workers = workersToPromote({ nodes, isDead: (memberId) => dead.has(memberId), maxVoters });
    this.#hasCandidates = workers.length > 0;
    if (workers.length === 0 || world.clock.monotonicMs() < this.#promotionDueMs) return;
    const living = nodes
      .filter(({ role, memberId }) => role === "server" && !dead.has(memberId))
      .map(({ name }) => name);
    this.#promotion = this.#promoteFirstFit(workers, living)
      .catch((error: unknown) => {
        if (!this.#isStopped) world.log.warn("failed to promote a worker to server", { error });
      })
      .finally(() => (this.#promotion = undefined));
  }

  async #promoteFirstFit(workers: readonly NodeRecord[], servers: readonly string[]): Promise<void> {
    const { storage, leaderKey, world, stateOfWorker } = this.#options;
    for (const worker of workers) {
      if (!isPromotableWorker(await stateOfWorker(worker.name), servers)) continue;
      const key = nodeRecordKey(worker.name);
      const server: NodeRecord = {
        ...worker,
        role: "server",
        memberId: randomId(world.random),
        admittedMs: world.clock.now(),
      };
      const request = {
        // The worker may have left in the meantime.
        compare: [{ key, target: "value", result: "=", value: encodeRecord(worker) }] as const,
        success: [{ type: "put", key, value: encodeRecord(server) }] as const,
        failure: [],
      };
      if (!(await txnAsLeader(storage, request, leaderKey)).succeeded) return;
      world.log.info("promoting a worker because too few servers are alive", { node: worker.name });
      // Update the cache now, so that no second worker is promoted before the watch reports this change.
      this.#records.set(worker.name, server);
      return;
    }
    // Back off: workers behind NAT remain candidates forever, and there can be many of them.
    this.#promotionDueMs = world.clock.monotonicMs() + workers.length * pauseForWorkerMs;
  }

  #changeMembership({ why, ...target }: MembershipStep): void {
    const { member: leader, world } = this.#options;
    world.log.info("changing Raft membership", { why });
    this.#change = leader!
      .changeMembership(target)
      .catch((error: unknown) => {
        // For example, a member has not caught up. The next `#reconcile` plans again.
        if (!this.#isStopped) world.log.debug("failed to change Raft membership", { why, error });
      })
      .finally(() => {
        this.#change = undefined;
      });
  }
}
