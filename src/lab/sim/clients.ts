/** Simulated store clients. Each sends requests to members sequentially and records the responses. */
import type { Member } from "#store/member/index.ts";
import { StorageError } from "#store/mvcc/index.ts";
import type { Compare, Op, RangeRequest, TxnRequest, WatchRequest } from "#store/mvcc/index.ts";
import type { LeaseRecord } from "./checkers/leases.ts";
import type { OperationResponse, OperationRequest, Operation } from "./checkers/operations.ts";
import type { WatchRecord } from "./checkers/watches.ts";
import type { Cluster, CallOutcome } from "./cluster.ts";
import type { Machine } from "./machine.ts";
import type { SimProfile } from "./profile.ts";
import type { SeededRandom } from "./random.ts";
import type { Timeline } from "./timeline.ts";

export interface ClientOptions {
  readonly timeline: Timeline;
  readonly random: SeededRandom;
  readonly profile: SimProfile;
  readonly cluster: Cluster;
}

/** Exceeds the longest time that a member can wait for peers and be paused, so every live member responds in time. */
const callTimeoutMs = 30_000;
/** Name of the client that checks at the end of a run that members serve requests. */
const probe = "probe";
const encoder = new TextEncoder();
/** Errors that guarantee that nothing was written. */
const harmless: ReadonlySet<string> = new Set([
  "Compacted",
  "FutureRevision",
  "LeaseNotFound",
  "KeyNotFound",
  "TooLarge",
  "NoSpace",
  "NotLeader",
  "ProposalDropped",
  "Closed",
]);

export class SimClients {
  readonly operations: Operation[] = [];
  readonly watches: WatchRecord[] = [];
  readonly leases: LeaseRecord[] = [];
  readonly #options: ClientOptions;
  #values = 0;
  #isOver = false;

  constructor(options: ClientOptions) {
    this.#options = options;
  }

  start(): void {
    const { clients, watchers, leaseholders } = this.#options.profile;
    const { random } = this.#options;
    for (let i = 0; i < clients; i++) void this.#work(`client ${i}`, random.fork(`client ${i}`));
    for (let i = 0; i < watchers; i++) void this.#follow(`watch ${i}`, random.fork(`watch ${i}`));
    for (let i = 0; i < leaseholders; i++) void this.#hold(i, random.fork(`lease ${i}`));
  }

  /** Stops sending new requests. */
  stop(): void {
    this.#isOver = true;
  }

  get acknowledged(): number {
    return this.operations.filter(({ answer }) => answer.type === "txn").length;
  }

  /** One write, to check that the member accepts writes. */
  async write(machine: Machine): Promise<boolean> {
    const value = this.#value(probe);
    const request: TxnRequest = { compare: [], success: [{ type: "put", key: probe, value }], failure: [] };
    return (await this.#ask(probe, machine, { type: "txn", request })).type === "txn";
  }

  async read(machine: Machine): Promise<boolean> {
    const request = { key: "\0", rangeEnd: "\0" };
    return (await this.#ask(probe, machine, { type: "range", request })).type === "range";
  }

  // --- Reads and writes

  async #work(name: string, random: SeededRandom): Promise<void> {
    const { timeline, profile } = this.#options;
    // Some clients stick to one member while it is up, like a node's components. The rest switch on every request.
    const keepsMachine = random.chance(0.5);
    let machine: Machine | undefined;
    while (!this.#isOver) {
      await timeline.sleep(random.between(0, profile.thinkMs));
      if (!keepsMachine || machine?.state !== "up") machine = this.#anyMachine(random);
      if (machine === undefined) continue;
      await this.#ask(name, machine, this.#invent(name, machine, random));
    }
  }

  async #ask(client: string, machine: Machine, asked: OperationRequest): Promise<OperationResponse> {
    const { timeline, cluster } = this.#options;
    const operation: Operation = {
      client,
      member: machine.id,
      asked,
      invokedMs: timeline.nowMs,
      returnedMs: undefined,
      answer: { type: "unknown", why: "the run ended" },
    };
    this.operations.push(operation);
    const isDeferrable = this.operations.length % 10 === 0;
    const answer =
      asked.type === "txn"
        ? toAnswer(
            "txn",
            await cluster.call(machine, callTimeoutMs, ({ storage }) =>
              storage.txn({ ...asked.request, isDeferrable }),
            ),
          )
        : toAnswer("range", await cluster.call(machine, callTimeoutMs, ({ storage }) => storage.range(asked.request)));
    operation.answer = answer;
    if (answer.type !== "unknown") operation.returnedMs = timeline.nowMs;
    return answer;
  }

  #invent(name: string, machine: Machine, random: SeededRandom): OperationRequest {
    const dice = random.float();
    const key = this.#key(random);
    const txn = (request: Partial<TxnRequest>): OperationRequest => ({
      type: "txn",
      request: { compare: [], success: [], failure: [], ...request },
    });
    const put = (of = key): Op => ({ type: "put", key: of, value: this.#value(name), prevKv: random.chance(0.5) });
    const prevKv = random.chance(0.5);
    if (dice < 0.3) return txn({ success: [put()] });
    if (dice < 0.38) return txn({ success: [{ type: "delete", key, prevKv }] });
    if (dice < 0.4) return txn({ success: [{ type: "delete", key, rangeEnd: `${key}~`, prevKv }] });
    if (dice < 0.6) {
      const compare = this.#guess(key, machine, random);
      const failure: Op[] = random.chance(0.5) ? [{ type: "range", key }] : [put()];
      return txn({ compare: [compare], success: [put()], failure });
    }
    if (dice < 0.68) {
      const other = this.#key(random);
      return txn({ success: other === key ? [put()] : [put(), put(other)] });
    }
    if (dice < 0.71) {
      // Read a revision that may be compacted. If it is, the put must not be applied either.
      const revision = Math.max(1, machine.member!.storage.revision - random.integer(30));
      return txn({ success: [{ type: "range", key, revision }, put()] });
    }
    const range: RangeRequest = random.chance(0.5) ? { key } : { key: "k", rangeEnd: "l" };
    if (dice < 0.88) return { type: "range", request: { ...range, ...shape(random) } };
    if (dice < 0.96) return { type: "range", request: { ...range, serializable: true } };
    const { revision } = machine.member!.storage;
    return { type: "range", request: { ...range, revision: Math.max(1, revision - random.integer(20)) } };
  }

  /** Returns a comparison against a recent revision of the key, which usually still holds. */
  #guess(key: string, machine: Machine, random: SeededRandom): Compare {
    const known = [...this.operations].reverse().find(({ asked, answer }) => {
      return (
        answer.type === "txn" &&
        asked.type === "txn" &&
        asked.request.success.some((op) => op.type === "put" && op.key === key)
      );
    });
    const revision = known?.answer.type === "txn" ? known.answer.response.revision : 0;
    const { revision: newest } = machine.member!.storage;
    if (random.chance(0.3)) return { key, target: "version", result: random.chance(0.5) ? "=" : ">", value: 0 };
    const value = random.chance(0.8) ? revision : newest;
    return { key, target: "modRevision", result: random.chance(0.8) ? "=" : "<", value };
  }

  // --- Watches

  async #follow(name: string, random: SeededRandom): Promise<void> {
    const { timeline } = this.#options;
    let next = 2;
    let request = this.#watchRequest(random);
    while (!this.#isOver) {
      const machine = this.#anyMachine(random);
      if (machine === undefined) {
        await timeline.sleep(random.between(10, 300));
        continue;
      }
      // Sometimes start a different watch, possibly from a revision that the member has not reached yet.
      if (random.chance(0.2)) {
        request = this.#watchRequest(random);
        next = Math.max(2, machine.member!.storage.revision + random.integer(40) - 20);
      }
      next = await this.#watchOnce(`${name} at m${machine.id}`, machine, { ...request, startRevision: next }, random);
      await timeline.sleep(random.between(0, 200));
    }
  }

  /**
   * Watches until the member dies, the watch is closed, or the client cancels it. Returns the revision to resume from.
   */
  #watchOnce(
    name: string,
    machine: Machine,
    request: WatchRequest & { readonly startRevision: number },
    random: SeededRandom,
  ): Promise<number> {
    const { timeline } = this.#options;
    const { process, member } = machine as { process: NonNullable<Machine["process"]>; member: Member };
    const watch: WatchRecord = { name, request, told: [], compacted: undefined, isCurrent: false };
    this.watches.push(watch);
    let next = request.startRevision;
    return new Promise((resolve) => {
      let isDone = false;
      const finish = (): void => {
        if (isDone) return;
        isDone = true;
        this.#open.delete(watch);
        resolve(next);
      };
      this.#open.set(watch, machine);
      process.onDeath(finish);
      process.enter(() => {
        if (isDone) return;
        const handle = member.storage.watch(request, {
          onEvents: (events, revision) => {
            if (isDone) return;
            watch.told.push({ type: "events", events, revision, compactRevision: member.status().compactRevision });
            next = Math.max(next, revision + 1);
          },
          onProgress: (revision) => {
            if (isDone) return;
            watch.told.push({ type: "progress", revision });
            next = Math.max(next, revision + 1);
          },
          onClosed: (reason) => {
            if (isDone) return;
            if (reason?.type === "Compacted") {
              watch.compacted = reason.compactRevision;
              next = reason.compactRevision;
            }
            finish();
          },
        });
        if (random.chance(0.7)) {
          timeline.after(random.between(100, 8_000), () =>
            process.enter(() => {
              if (this.#isOver) return;
              handle.cancel();
              finish();
            }),
          );
        }
      });
    });
  }

  readonly #open = new Map<WatchRecord, Machine>();

  /** Marks open watches at up-to-date members: they must have received all events. */
  noteCurrent(isCaughtUp: (machine: Machine) => boolean): void {
    for (const [watch, machine] of this.#open) watch.isCurrent = isCaughtUp(machine);
  }

  #watchRequest(random: SeededRandom): WatchRequest {
    const everything = random.chance(0.5);
    return {
      ...(everything ? { key: "\0", rangeEnd: "\0" } : { key: this.#key(random) }),
      ...(random.chance(0.5) ? { prevKv: true } : {}),
      ...(random.chance(0.15) ? { noPut: true } : random.chance(0.15) ? { noDelete: true } : {}),
      ...(random.chance(0.5) ? { progressNotify: true } : {}),
    };
  }

  // --- Leases

  async #hold(holder: number, random: SeededRandom): Promise<void> {
    const { timeline, cluster } = this.#options;
    for (let round = 0; !this.#isOver; round++) {
      await timeline.sleep(random.between(0, 1_000));
      const machine = this.#anyMachine(random);
      if (machine === undefined) continue;
      const id = (holder + 1) * 1_000_000 + round;
      const key = `lease/${holder}/${round}`;
      const lease: LeaseRecord = { id, ttlSeconds: 1 + random.integer(5), key, renewals: [], revokedMs: undefined };
      this.leases.push(lease);
      const { ttlSeconds } = lease;
      const granted = await this.#renew(lease, machine, ({ storage }) => storage.leaseGrant({ id, ttlSeconds }));
      if (!granted) continue;
      const put: Op = { type: "put", key, value: this.#value(`holder ${holder}`), lease: id };
      await this.#ask(`holder ${holder}`, machine, {
        type: "txn",
        request: { compare: [], success: [put], failure: [] },
      });
      const untilMs = timeline.nowMs + random.between(0, 15_000);
      while (!this.#isOver && timeline.nowMs < untilMs) {
        // Sometimes at the last moment, when the lease may be expiring.
        await timeline.sleep(random.chance(0.3) ? ttlSeconds * 1000 + random.between(-30, 30) : ttlSeconds * 300);
        const at = this.#anyMachine(random);
        if (at !== undefined && !(await this.#renew(lease, at, ({ storage }) => storage.leaseKeepAlive(id)))) break;
      }
      const last = this.#anyMachine(random);
      if (last === undefined || random.chance(0.5)) continue;
      lease.revokedMs = timeline.nowMs;
      await cluster.call(last, callTimeoutMs, ({ storage }) => storage.leaseRevoke(id));
    }
  }

  async #renew(lease: LeaseRecord, machine: Machine, ask: (member: Member) => Promise<unknown>): Promise<boolean> {
    const { timeline, cluster } = this.#options;
    const invokedMs = timeline.nowMs;
    const outcome = await cluster.call(machine, callTimeoutMs, ask);
    if (outcome.type === "done") lease.renewals.push({ invokedMs, returnedMs: timeline.nowMs });
    return (
      outcome.type === "done" ||
      (outcome.type === "error" && outcome.error instanceof StorageError && outcome.error.type === "NotLeader")
    );
  }

  #anyMachine(random: SeededRandom): Machine | undefined {
    const { up } = this.#options.cluster;
    return up.length === 0 ? undefined : random.pick(up);
  }

  #key(random: SeededRandom): string {
    return `k${String(random.integer(this.#options.profile.keys)).padStart(2, "0")}`;
  }

  /** Returns a unique value. */
  #value(name: string): Uint8Array {
    return encoder.encode(`${name} #${++this.#values}`.padEnd(this.#options.profile.paddingBytes, "."));
  }
}

function shape(random: SeededRandom): Partial<RangeRequest> {
  const dice = random.float();
  if (dice < 0.1) return { limit: 2 };
  if (dice < 0.2) return { countOnly: true };
  return dice < 0.3 ? { keysOnly: true } : {};
}

type NoAnswer = Extract<OperationResponse, { readonly type: "refused" | "unknown" }>;

function toAnswer<T, Type extends "txn" | "range">(
  type: Type,
  outcome: CallOutcome<T>,
): { readonly type: Type; readonly response: T } | NoAnswer {
  if (outcome.type === "done") return { type, response: outcome.value };
  if (outcome.type === "lost") return { type: "unknown", why: outcome.why };
  const { error } = outcome;
  const isHarmless = error instanceof StorageError && harmless.has(error.type);
  return isHarmless ? { type: "refused", why: error.message } : { type: "unknown", why: error.message };
}
