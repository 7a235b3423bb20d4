/**
 * API Priority and Fairness. Each request belongs to a flow, and each flow to a priority level with its own seats.
 * Without a free seat, a request waits in a fair queue, and is rejected if the queue is full or the wait times out. A
 * client that floods the server thus fills only its own queues.
 *
 * Unlike upstream, a client that holds no seat gets an extra one even if none is free, up to the level's nominal number
 * of seats. This keeps long requests, such as slow uploads, from blocking other clients. Such a client's urgent request
 * needs no seat at all.
 */
import { type Manifest, tooManyRequests } from "#api/index.ts";
import type { FlowSchema, PriorityLevelConfiguration } from "#api/types/flowcontrol.v1.ts";
import type { Cancel, Clock } from "#lib/base/index.ts";
import type { UserInfo } from "../types.ts";
import { FlowClassifier, type Flow, type FlowRequest, flowUserOf } from "./classify.ts";
import { hasFreeSeat, concurrencySharesOf, allocateSeats, type PriorityLevelSeats } from "./levels.ts";
import { hashFlow, QueueSet } from "./queue-set.ts";

export interface FlowControlOptions {
  readonly clock: Clock;
  /** Maximum number of concurrent requests, excluding exempt ones. */
  readonly totalSeats: number;
  readonly waitMaxMs: number;
  /** Used for names that have no object in the API. */
  readonly defaults: {
    readonly schemas: readonly Manifest<FlowSchema>[];
    readonly levels: readonly Manifest<PriorityLevelConfiguration>[];
  };
}

/** Permission for one request to execute. */
export interface Seat {
  readonly schema: string;
  readonly level: string;
  /** Releases the seat. Further calls do nothing. */
  leave(): void;
}

export interface PriorityLevelStats {
  readonly executing: number;
  readonly waiting: number;
  readonly seats: number;
  readonly dispatched: number;
  readonly rejected: number;
}

interface SeatRequest {
  readonly flow: Flow;
  readonly client: string;
  readonly width: number;
}

interface Waiter extends SeatRequest {
  readonly enter: (seat: Seat) => void;
  readonly refuse: (error: Error) => void;
  cancelTimer: Cancel;
}

interface Level {
  config: Manifest<PriorityLevelConfiguration>;
  seats: PriorityLevelSeats;
  /** Undefined if requests without a free seat are rejected. */
  queues: QueueSet<Waiter> | undefined;
  executing: number;
  /** Number of executing requests per client. */
  readonly clients: Map<string, number>;
  /** Number of requests that got a seat although none was free. */
  extra: number;
  dispatched: number;
  rejected: number;
}

const busy = "too many requests, please try again later";
const retryAfterSeconds = 1;

export class FlowControl {
  readonly #options: FlowControlOptions;
  readonly #schemas = new Map<string, Manifest<FlowSchema>>();
  readonly #configs = new Map<string, Manifest<PriorityLevelConfiguration>>();
  readonly #levels = new Map<string, Level>();
  #classifier: FlowClassifier | undefined;

  constructor(options: FlowControlOptions) {
    this.#options = options;
    this.#shareOut();
  }

  setSchema(schema: Manifest<FlowSchema>): void {
    this.#schemas.set(schema.metadata.name, schema);
    this.#classifier = undefined;
  }

  deleteSchema(name: string): void {
    this.#schemas.delete(name);
    this.#classifier = undefined;
  }

  setLevel(level: Manifest<PriorityLevelConfiguration>): void {
    this.#configs.set(level.metadata.name, level);
    this.#shareOut();
  }

  deleteLevel(name: string): void {
    this.#configs.delete(name);
    this.#shareOut();
  }

  /**
   * Returns a seat, or a promise for one that may reject with TooManyRequests. A request takes `width` seats, but
   * starts as soon as one is free.
   */
  enter(request: FlowRequest, width = 1): Seat | Promise<Seat> {
    const flow = this.#classify(request);
    const level = this.#levelOf(flow);
    const wanted = { flow, width, client: clientOf(request.user) };
    if (level === undefined || level.config.spec?.type === "Exempt") return this.#seat(wanted, level);
    if (request.isUrgent && !level.clients.has(wanted.client)) return this.#seat({ ...wanted, width: 0 }, level);
    const hasSeat = hasFreeSeat(level, this.#levels.values());
    if ((level.queues?.waiting ?? 0) === 0 && hasSeat) return this.#seat(wanted, level);
    if (!hasSeat && getsExtraSeat(level, wanted)) return this.#seat(wanted, level, { isExtra: true });
    return this.#wait(wanted, level);
  }

  /** Rejects all waiting requests. */
  close(): void {
    for (const level of this.#levels.values()) {
      for (const waiter of level.queues?.items() ?? []) {
        level.queues?.remove(waiter, this.#nowMs);
        waiter.cancelTimer();
        waiter.refuse(tooManyRequests("the server is shutting down", retryAfterSeconds));
      }
    }
  }

  stats(): ReadonlyMap<string, PriorityLevelStats> {
    return new Map(
      [...this.#levels].map(([name, { executing, queues, seats, dispatched, rejected }]) => {
        return [name, { executing, waiting: queues?.waiting ?? 0, seats: seats.nominal, dispatched, rejected }];
      }),
    );
  }

  get #nowMs(): number {
    return this.#options.clock.monotonicMs();
  }

  #classify(request: FlowRequest): Flow {
    this.#classifier ??= new FlowClassifier(byName(this.#options.defaults.schemas, this.#schemas).values());
    const flow = this.#classifier.classify(request);
    return (
      flow ?? { schema: { metadata: { name: catchAll } }, level: catchAll, distinguisher: flowUserOf(request.user) }
    );
  }

  /** Schemas with an unknown priority level use `catch-all`. */
  #levelOf({ level }: Flow): Level | undefined {
    return this.#levels.get(level) ?? this.#levels.get(catchAll);
  }

  #shareOut(): void {
    const configs = byName(this.#options.defaults.levels, this.#configs);
    const totalShares = [...configs.values()].reduce((sum, config) => sum + concurrencySharesOf(config), 0);
    for (const [name, config] of configs) {
      const seats = allocateSeats(config, { totalSeats: this.#options.totalSeats, totalShares });
      const level = this.#levels.get(name);
      if (level === undefined) {
        const queues = this.#queuesFor(config, undefined);
        this.#levels.set(name, {
          config,
          seats,
          queues,
          executing: 0,
          clients: new Map(),
          extra: 0,
          dispatched: 0,
          rejected: 0,
        });
      } else {
        const queues = this.#queuesFor(config, level.queues);
        if (queues !== level.queues) this.#moveWaiters(level, queues);
        Object.assign(level, { config, seats, queues });
      }
    }
    for (const [name, level] of this.#levels) {
      // A removed level stays until its requests are done.
      if (!configs.has(name) && level.executing === 0 && (level.queues?.waiting ?? 0) === 0) this.#levels.delete(name);
    }
    this.#dispatch();
  }

  #queuesFor({ spec }: Manifest<PriorityLevelConfiguration>, present: QueueSet<Waiter> | undefined) {
    const response = spec?.limited?.limitResponse;
    if (response?.type !== "Queue") return undefined;
    const { queues = 64, handSize = 8, queueLengthLimit: queueLengthMax = 50 } = response.queuing ?? {};
    const shape = { queues, handSize, queueLengthMax };
    const isSame =
      present && Object.entries(shape).every(([key, value]) => present.shape[key as keyof typeof shape] === value);
    return isSame ? present : new QueueSet<Waiter>(shape, this.#nowMs);
  }

  #moveWaiters(level: Level, next: QueueSet<Waiter> | undefined): void {
    for (const waiter of level.queues?.items() ?? []) {
      if (next?.enqueue(waiter, hashOf(waiter.flow), this.#nowMs)) continue;
      waiter.cancelTimer();
      level.rejected++;
      waiter.refuse(tooManyRequests(busy, retryAfterSeconds));
    }
  }

  #seat(
    { flow, width, client }: SeatRequest,
    level: Level | undefined,
    { waiter, isExtra = false }: { readonly waiter?: Waiter; readonly isExtra?: boolean } = {},
  ): Seat {
    const startMs = this.#nowMs;
    // Keep a reference to the current queues. A configuration change may replace them while the request executes, and
    // the new queues would not know about this request.
    const queues = level?.queues;
    if (level !== undefined) {
      level.executing += width;
      level.clients.set(client, (level.clients.get(client) ?? 0) + 1);
      if (isExtra) level.extra++;
      level.dispatched++;
    }
    let isOver = false;
    return {
      schema: flow.schema.metadata.uid ?? "",
      level: level?.config.metadata.uid ?? "",
      leave: () => {
        if (isOver || level === undefined) return;
        isOver = true;
        level.executing -= width;
        const left = level.clients.get(client)! - 1;
        if (left === 0) level.clients.delete(client);
        else level.clients.set(client, left);
        if (isExtra) level.extra--;
        if (waiter !== undefined) queues?.finish(waiter, this.#nowMs - startMs, this.#nowMs);
        this.#dispatch();
      },
    };
  }

  #wait(wanted: SeatRequest, level: Level): Promise<Seat> {
    const { promise, resolve, reject } = Promise.withResolvers<Seat>();
    const waiter: Waiter = { ...wanted, enter: resolve, refuse: reject, cancelTimer: () => {} };
    if (level.queues === undefined || !level.queues.enqueue(waiter, hashOf(wanted.flow), this.#nowMs)) {
      level.rejected++;
      throw tooManyRequests(busy, retryAfterSeconds);
    }
    waiter.cancelTimer = this.#options.clock.after(this.#options.waitMaxMs, () => {
      if (!level.queues?.remove(waiter, this.#nowMs)) return;
      level.rejected++;
      reject(tooManyRequests(busy, retryAfterSeconds));
    });
    this.#dispatch();
    return promise;
  }

  /** Checks all levels, because a free seat can be lent to another level. */
  #dispatch(): void {
    for (const level of this.#levels.values()) while (this.#startNext(level));
  }

  #startNext(level: Level): boolean {
    if (level.queues === undefined || level.queues.waiting === 0) return false;
    const isExtra = !hasFreeSeat(level, this.#levels.values());
    if (isExtra && level.extra >= level.seats.nominal) return false;
    const waiter = level.queues.dequeue(this.#nowMs, (each) => !isExtra || getsExtraSeat(level, each));
    if (waiter === undefined) return false;
    waiter.cancelTimer();
    waiter.enter(this.#seat(waiter, level, { waiter, isExtra }));
    return true;
  }
}

const getsExtraSeat = ({ clients, extra, seats }: Level, { client }: SeatRequest): boolean =>
  extra < seats.nominal && !clients.has(client);

/** All ServiceAccounts in a namespace count as one client, because the same people create them. */
const clientOf = (user: UserInfo): string =>
  /^system:serviceaccount:[^:]*/.exec(user.username)?.[0] ?? flowUserOf(user);

const catchAll = "catch-all";

const hashOf = ({ schema, distinguisher }: Flow): number => hashFlow(schema.metadata.name ?? "", distinguisher);

function byName<T extends { readonly metadata: { name?: string } }>(
  defaults: readonly T[],
  present: ReadonlyMap<string, T>,
): ReadonlyMap<string, T> {
  return new Map([...defaults.map((each) => [each.metadata.name!, each] as const), ...present]);
}
