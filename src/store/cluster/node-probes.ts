/**
 * Has every server probe nodes whose heartbeats have stopped. That way, a node is not considered dead just because the
 * leader cannot reach it. Requests and results are exchanged through the store. A server without quorum sees no
 * request, so its view is ignored.
 */
import * as v from "valibot";
import { type Cancel, sleep, type World } from "#lib/base/index.ts";
import { type Infer } from "#lib/base/schema/index.ts";
import { type LeaderKey, type Storage, txnAsLeader, type WatchHandle } from "#store/mvcc/index.ts";
import { decodeRecord, encodeRecord, readNodeRecords } from "./records.ts";

const probeTargetSchema = v.object({
  name: v.string(),
  address: v.string(),
  port: v.number(),
  /**
   * If set, the [server, address] pairs for servers that can reach the node directly. Other servers use its reverse
   * tunnels.
   */
  reachableAddress: v.optional(v.array(v.tuple([v.string(), v.string()]))),
});
export type ProbeTarget = Infer<typeof probeTargetSchema>;

/** `none` means a timeout or no route. */
const probeAnswerSchema = v.picklist(["accepted", "refused", "none"]);
export type TcpProbeResult = Infer<typeof probeAnswerSchema>;

/** Tries to open a TCP connection. Never rejects. */
export type TcpProbeFunction = (target: ProbeTarget) => Promise<TcpProbeResult>;

export interface ProbeOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly storage: Storage;
  readonly name: string;
  readonly connect: TcpProbeFunction;
}

const probeRequestSchema = v.object({
  id: v.string(),
  /** Name of the leader, which probes directly and ignores its own request. */
  from: v.string(),
  targets: v.array(probeTargetSchema),
});
type ProbeRequest = Infer<typeof probeRequestSchema>;

const probeResponseSchema = v.object({
  id: v.string(),
  answers: v.array(v.tuple([v.string(), probeAnswerSchema])),
});
type ProbeResponse = Infer<typeof probeResponseSchema>;

const requestKey = "/kubun/probe/request";
const responsePrefix = "/kubun/probe/responses/";
const responsePrefixEnd = "/kubun/probe/responses0";

/** If the leader gets an answer within this time, the other servers are not asked. */
const headStartMs = 200;
/** Longer than the timeout of `connect`. A server that takes longer is overloaded or partitioned. */
const responseTimeoutMs = 2_000;
const retryMs = 1_000;
const rank: Readonly<Record<TcpProbeResult, number>> = { none: 0, refused: 1, accepted: 2 };

type OnAnswer = (node: string, answer: TcpProbeResult) => void;

class BestAnswers {
  readonly #answers = new Map<string, TcpProbeResult>();
  readonly #onBetter: OnAnswer;

  constructor(onBetter: OnAnswer) {
    this.#onBetter = onBetter;
  }

  add(node: string, answer: TcpProbeResult): void {
    if (rank[answer] <= rank[this.of(node)]) return;
    this.#answers.set(node, answer);
    this.#onBetter(node, answer);
  }

  of(node: string): TcpProbeResult {
    return this.#answers.get(node) ?? "none";
  }
}

/** Runs on the leader and combines the probe results of all servers. */
export class NodeProber {
  readonly #options: ProbeOptions & { readonly leaderKey: LeaderKey };
  #count = 0;

  constructor(options: ProbeOptions & { readonly leaderKey: LeaderKey }) {
    this.#options = options;
  }

  /**
   * Calls `onAnswer` as soon as any server reaches a node, and again for each better result, so that a dead node does
   * not delay the others. Finally reports `none` for nodes that no server reached.
   */
  async probe(targets: readonly ProbeTarget[], onAnswer: OnAnswer): Promise<void> {
    const { world, connect } = this.#options;
    const best = new BestAnswers(onAnswer);
    const own = Promise.all(targets.map(async (target) => best.add(target.name, await connect(target))));
    await Promise.race([own, sleep(world.clock, headStartMs)]);
    const open = targets.filter(({ name }) => best.of(name) === "none");
    if (open.length > 0) await this.#askOthers(open, best);
    await own;
    for (const { name } of targets) if (best.of(name) === "none") onAnswer(name, "none");
  }

  async #askOthers(targets: readonly ProbeTarget[], best: BestAnswers): Promise<void> {
    const { storage, leaderKey, name: from } = this.#options;
    const silent = new Set(targets.map(({ name }) => name));
    const servers = (await readNodeRecords(storage, true)).filter(
      ({ role, name }) => role === "server" && name !== from && !silent.has(name),
    );
    if (servers.length === 0) return;
    const id = `${leaderKey.modRevision}-${(this.#count += 1)}`;
    const value = encodeRecord({ id, from, targets } satisfies ProbeRequest);
    const request = { compare: [], success: [{ type: "put", key: requestKey, value }] as const, failure: [] };
    const { revision } = await txnAsLeader(storage, request, leaderKey);
    await this.#collect({ id, startRevision: revision + 1, servers: new Set(servers.map(({ name }) => name)), best });
  }

  /** Resolves when all `servers` have answered, or after `responseTimeoutMs`. */
  #collect(of: {
    readonly id: string;
    readonly startRevision: number;
    readonly servers: Set<string>;
    readonly best: BestAnswers;
  }): Promise<void> {
    const { storage, world } = this.#options;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancelTimer = world.clock.after(responseTimeoutMs, resolve);
    const watch = storage.watch(
      { key: responsePrefix, rangeEnd: responsePrefixEnd, startRevision: of.startRevision },
      {
        onEvents(events) {
          for (const { type, kv } of events) {
            if (type === "delete") continue;
            const { id, answers } = decodeRecord(probeResponseSchema, kv);
            if (id !== of.id) continue;
            for (const [node, answer] of answers) of.best.add(node, answer);
            of.servers.delete(kv.key.slice(responsePrefix.length));
          }
          if (of.servers.size === 0) resolve();
        },
        onClosed: () => resolve(),
      },
    );
    return promise.finally(() => {
      cancelTimer();
      watch.cancel();
    });
  }
}

/** Runs on every server and handles the leader's probe requests. */
export class ProbeResponder {
  readonly #options: ProbeOptions;
  #watch: WatchHandle | undefined;
  #cancelRetry: Cancel | undefined;
  #isStopped = false;

  constructor(options: ProbeOptions) {
    this.#options = options;
  }

  start(): void {
    const { storage, world } = this.#options;
    this.#watch = storage.watch(
      { key: requestKey },
      {
        onEvents: (events) => {
          const last = events.at(-1)!;
          if (last.type === "put") void this.#respond(decodeRecord(probeRequestSchema, last.kv));
        },
        onClosed: () => {
          if (!this.#isStopped) this.#cancelRetry = world.clock.after(retryMs, () => this.start());
        },
      },
    );
  }

  stop(): void {
    this.#isStopped = true;
    this.#watch?.cancel();
    this.#cancelRetry?.();
  }

  async #respond({ id, from, targets }: ProbeRequest): Promise<void> {
    const { storage, world, name, connect } = this.#options;
    if (from === name) return;
    try {
      const answers = await Promise.all(targets.map(async (each) => [each.name, await connect(each)] as const));
      const value = encodeRecord({ id, answers } satisfies ProbeResponse);
      await storage.txn({ compare: [], success: [{ type: "put", key: responsePrefix + name, value }], failure: [] });
    } catch (error) {
      if (!this.#isStopped) world.log.debug("failed to send probe results to the leader", { error });
    }
  }
}
