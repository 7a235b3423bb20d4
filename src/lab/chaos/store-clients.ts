/** Store clients that use the etcd API. Each rotates through the servers and records its requests and responses. */
import { errorMessage, sleep, type World } from "#lib/base/index.ts";
import type { EtcdStorage } from "#store/etcd/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type { Compare, StorageEvent } from "#store/mvcc/index.ts";
import type {
  OperationResponse,
  OperationRequest,
  StoreModel,
  Operation,
  WatchRecord,
  SeededRandom,
} from "#lab/sim/index.ts";
import type { Agent } from "./agent.ts";

export const chaosKeyPrefix = "/chaos/";
const ownEnd = "/chaos0";
const keys = 8;
/** Timeout per request. */
const timeoutMs = 8_000;
const pauseMs = 200;
const burstLength = 3;
/** Errors that guarantee that the write was not applied. */
const refusals: ReadonlySet<string> = new Set(["NotLeader", "ProposalDropped", "NoSpace", "TooLarge"]);

export class StoreClients {
  readonly operations: Operation[] = [];
  readonly watches: WatchRecord[] = [];
  readonly #world: Pick<World, "clock">;
  readonly #agents: readonly Agent[];
  readonly #betweenMs: number;
  readonly #workers: Promise<void>[] = [];
  readonly #followers: Promise<void>[] = [];
  /** The highest revision in any response. Set by `stop`. */
  #newest = 0;
  #isClosing = false;
  #values = 0;
  #isOver = false;
  #lastAcknowledgedMs = 0;
  /** Longest time between two acknowledged writes, across all clients. */
  longestGapMs = 0;

  /** @param betweenMs average interval between a client's requests */
  constructor(world: Pick<World, "clock">, agents: readonly Agent[], betweenMs: number) {
    this.#betweenMs = betweenMs;
    this.#world = world;
    this.#agents = agents;
  }

  start(count: number, random: SeededRandom): void {
    this.#lastAcknowledgedMs = this.#world.clock.monotonicMs();
    for (let i = 0; i < count; i++) this.#workers.push(this.#work(`client ${i}`, random.fork(`client ${i}`)));
  }

  /** Watches all keys from the first revision until the run ends, switching between servers. */
  follow(name: string, model: StoreModel, random: SeededRandom): void {
    this.#followers.push(this.#follow(name, model, random));
  }

  /** Waits until no request is in flight and the watches have received all acknowledged writes. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#workers);
    for (const { answer } of this.operations) {
      if (answer.type === "txn" || answer.type === "range") {
        this.#newest = Math.max(this.#newest, answer.response.revision);
      }
    }
    this.#isClosing = true;
    await Promise.all(this.#followers);
  }

  /** Stops the clients and watches without waiting for them. */
  abandon(): void {
    this.#isOver = true;
    this.#isClosing = true;
    this.#newest = 0;
  }

  get acknowledgedWrites(): number {
    return this.operations.filter(({ answer }) => answer.type === "txn").length;
  }

  async #work(name: string, random: SeededRandom): Promise<void> {
    let connection: { readonly agent: Agent; readonly storage: EtcdStorage } | undefined;
    for (let count = 0; !this.#isOver; count++) {
      // All clients start their bursts together, because only overlapping requests can reveal an ordering violation.
      const periodMs = burstLength * this.#betweenMs;
      if (count % burstLength === 0) await this.#pause(periodMs - (this.#world.clock.monotonicMs() % periodMs));
      if (connection === undefined || random.chance(0.02)) {
        await connection?.storage.close();
        connection = await this.#connect(random.pick(this.#agents));
        if (connection === undefined) continue;
      }
      const answer = await this.#ask(name, connection, this.#invent(name, random));
      if (answer.type === "txn" || answer.type === "range") continue;
      await connection.storage.close();
      connection = undefined;
    }
    await connection?.storage.close();
  }

  async #connect(agent: Agent): Promise<{ readonly agent: Agent; readonly storage: EtcdStorage } | undefined> {
    const opening = agent.openStorage();
    const storage = await this.#within(2_000, opening).catch(() => undefined);
    if (storage !== undefined) return { agent, storage };
    // Close the connection if it opens after the timeout.
    void opening.then((late) => late.close()).catch(() => undefined);
    await this.#pause(pauseMs);
    return undefined;
  }

  async #ask(
    client: string,
    { agent, storage }: { readonly agent: Agent; readonly storage: EtcdStorage },
    asked: OperationRequest,
  ): Promise<OperationResponse> {
    const { clock } = this.#world;
    const operation: Operation = {
      client,
      member: agent.machine.number,
      asked,
      invokedMs: clock.monotonicMs(),
      returnedMs: undefined,
      answer: { type: "unknown", why: "no answer in time" },
    };
    this.operations.push(operation);
    try {
      operation.answer =
        asked.type === "txn"
          ? { type: "txn", response: await this.#within(timeoutMs, storage.txn(asked.request)) }
          : { type: "range", response: await this.#within(timeoutMs, storage.range(asked.request)) };
      operation.returnedMs = clock.monotonicMs();
      if (asked.type === "txn") this.#acknowledged();
    } catch (error) {
      const type = error instanceof StorageError && refusals.has(error.type) ? "refused" : "unknown";
      operation.answer = { type, why: errorMessage(error) };
      if (type === "refused") operation.returnedMs = clock.monotonicMs();
    }
    return operation.answer;
  }

  #acknowledged(): void {
    const nowMs = this.#world.clock.monotonicMs();
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - this.#lastAcknowledgedMs);
    this.#lastAcknowledgedMs = nowMs;
  }

  #invent(client: string, random: SeededRandom): OperationRequest {
    const key = `${chaosKeyPrefix}k${random.integer(keys)}`;
    const value = new TextEncoder().encode(`${client} ${++this.#values}`);
    const put = { type: "put", key, value, prevKv: true } as const;
    const what = random.float();
    if (what < 0.35) return { type: "txn", request: { compare: [], success: [put], failure: [] } };
    if (what < 0.4) {
      return { type: "txn", request: { compare: [], success: [{ type: "delete", key, prevKv: true }], failure: [] } };
    }
    if (what < 0.6) {
      const failure = [{ type: "range", key } as const];
      return { type: "txn", request: { compare: [this.#guess(key, random)], success: [put], failure } };
    }
    if (what < 0.85) return { type: "range", request: { key } };
    return { type: "range", request: { key: chaosKeyPrefix, rangeEnd: ownEnd, serializable: what > 0.95 } };
  }

  /** Returns a comparison, usually against the revision of the key's last acknowledged write. */
  #guess(key: string, random: SeededRandom): Compare {
    const last = this.operations.findLast(
      ({ asked, answer }) =>
        answer.type === "txn" &&
        answer.response.succeeded &&
        asked.type === "txn" &&
        asked.request.success.some((op) => op.type === "put" && op.key === key),
    );
    const revision = last?.answer.type === "txn" ? last.answer.response.revision : 0;
    return random.chance(0.8)
      ? { key, target: "modRevision", result: "=", value: revision }
      : { key, target: "version", result: "=", value: 0 };
  }

  async #follow(name: string, model: StoreModel, random: SeededRandom): Promise<void> {
    let next = 2;
    while (!this.#isClosing || next <= this.#newest) {
      const connection = await this.#connect(random.pick(this.#agents));
      if (connection === undefined) continue;
      next = await this.#watch(`${name} at ${connection.agent.name}`, connection.storage, model, next);
      await connection.storage.close();
    }
  }

  #watch(name: string, storage: EtcdStorage, model: StoreModel, startRevision: number): Promise<number> {
    const { clock } = this.#world;
    const request = { key: "\0", rangeEnd: "\0", startRevision };
    const watch: WatchRecord = { name, request, told: [], compacted: undefined, isCurrent: false };
    this.watches.push(watch);
    let next = startRevision;
    return new Promise((resolve) => {
      const end = (): void => {
        cancelCheck();
        handle.cancel();
        resolve(next);
      };
      let quietChecks = 0;
      let lastNext = next;
      // A partitioned server sends nothing, so switch to another server after several checks without progress.
      const check = (): void => {
        quietChecks = next === lastNext ? quietChecks + 1 : 0;
        lastNext = next;
        if (quietChecks >= 6 || (this.#isClosing && next > this.#newest)) return end();
        cancelCheck = clock.after(500, check);
      };
      let cancelCheck = clock.after(500, check);
      const handle = storage.watch(request, {
        onEvents: (whole, revision) => {
          const events = whole.map(condense);
          for (const [at, group] of byRevision(events)) {
            model.applied(name, at, group, clock.monotonicMs());
          }
          watch.told.push({ type: "events", events, revision, compactRevision: 0 });
          next = revision + 1;
        },
        onClosed: (reason) => {
          if (reason?.type === "Compacted") watch.compacted = reason.compactRevision;
          end();
        },
      });
    });
  }

  #within<T>(timeoutMs: number, work: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const cancel = this.#world.clock.after(timeoutMs, () => reject(new Error("no answer in time")));
      work.then(resolve, reject).finally(cancel);
    });
  }

  #pause(ms: number): Promise<void> {
    return sleep(this.#world.clock, ms);
  }
}

/** Replaces the values of the cluster's own keys with hashes, which are enough to compare servers. */
function condense(event: StorageEvent): StorageEvent {
  if (event.kv.key.startsWith(chaosKeyPrefix)) return event;
  const value = new Uint8Array(BigUint64Array.of(Bun.hash.wyhash(event.kv.value)).buffer);
  return { ...event, kv: { ...event.kv, value } };
}

function byRevision(events: readonly StorageEvent[]): ReadonlyMap<number, readonly StorageEvent[]> {
  return Map.groupBy(events, ({ kv }) => kv.modRevision);
}
