import { fnv1aOfCodeUnits } from "#lib/base/index.ts";

/**
 * The queues of one priority level: fair queuing over flows that share a fixed number of queues by shuffle sharding.
 * Pure: time and hash are passed in.
 *
 * Each flow's hash selects a few queues, called the flow's hand, and a request joins the shortest queue in its hand.
 * Even if one flow fills all queues in its hand, most other flows still have a queue outside that hand. Virtual time is
 * the service that each busy queue would have received so far with equal shares. `nextStart` is the virtual time at
 * which a queue's first request should start. The queue with the smallest `nextStart` is served next.
 */
export interface QueuingConfig {
  readonly queues: number;
  readonly handSize: number;
  readonly queueLengthMax: number;
}

/** Assumed service time of a request until it finishes. */
const estimatedServiceMs = 3;

interface Queue<T> {
  readonly waiting: T[];
  executing: number;
  nextStart: number;
}

export class QueueSet<T> {
  readonly shape: QueuingConfig;
  readonly #queues: readonly Queue<T>[];
  readonly #queueOf = new Map<T, Queue<T>>();
  #virtualMs = 0;
  #realMs = 0;
  #waiting = 0;
  #executing = 0;
  #lastServed = 0;

  constructor(shape: QueuingConfig, nowMs: number) {
    this.shape = shape;
    this.#realMs = nowMs;
    this.#queues = Array.from({ length: shape.queues }, () => ({ waiting: [], executing: 0, nextStart: 0 }));
  }

  get waiting(): number {
    return this.#waiting;
  }

  /** Returns false if the flow's queues are full. */
  enqueue(item: T, flowHash: number, nowMs: number): boolean {
    this.#advance(nowMs);
    const hand = dealShuffleShardHand(flowHash, this.shape);
    let best = this.#queues[hand[0]!]!;
    for (const index of hand) {
      const queue = this.#queues[index]!;
      if (load(queue) < load(best)) best = queue;
    }
    if (best.waiting.length >= this.shape.queueLengthMax) return false;
    // An idle queue must not accumulate credit.
    if (load(best) === 0) best.nextStart = this.#virtualMs;
    best.waiting.push(item);
    this.#queueOf.set(item, best);
    this.#waiting++;
    return true;
  }

  /**
   * Returns the next item and counts it as executing, or returns undefined if none is waiting. Skips queues whose first
   * item may not start.
   */
  dequeue(nowMs: number, mayStart: (item: T) => boolean = () => true): T | undefined {
    this.#advance(nowMs);
    const queue = this.#nextQueue(mayStart);
    const item = queue?.waiting.shift();
    if (queue === undefined || item === undefined) return undefined;
    this.#waiting--;
    this.#executing++;
    queue.executing++;
    queue.nextStart += estimatedServiceMs;
    return item;
  }

  /** Records that an item from `dequeue` has finished. */
  finish(item: T, serviceMs: number, nowMs: number): void {
    this.#advance(nowMs);
    const queue = this.#queueOf.get(item);
    if (queue === undefined) return;
    this.#queueOf.delete(item);
    this.#executing--;
    queue.executing--;
    queue.nextStart += serviceMs - estimatedServiceMs;
  }

  /** Removes a waiting item. Returns false when the item is not waiting. */
  remove(item: T, nowMs: number): boolean {
    this.#advance(nowMs);
    const queue = this.#queueOf.get(item);
    const index = queue?.waiting.indexOf(item) ?? -1;
    if (queue === undefined || index < 0) return false;
    queue.waiting.splice(index, 1);
    this.#queueOf.delete(item);
    this.#waiting--;
    return true;
  }

  /** Returns all waiting items, in no particular order. */
  items(): readonly T[] {
    return this.#queues.flatMap(({ waiting }) => waiting);
  }

  /** Breaks ties in `nextStart` round-robin. */
  #nextQueue(mayStart: (item: T) => boolean): Queue<T> | undefined {
    let best: Queue<T> | undefined;
    let bestIndex = 0;
    for (let step = 1; step <= this.#queues.length; step++) {
      const index = (this.#lastServed + step) % this.#queues.length;
      const queue = this.#queues[index]!;
      if (queue.waiting.length === 0 || (best !== undefined && queue.nextStart >= best.nextStart)) continue;
      if (!mayStart(queue.waiting[0]!)) continue;
      best = queue;
      bestIndex = index;
    }
    if (best !== undefined) this.#lastServed = bestIndex;
    return best;
  }

  #advance(nowMs: number): void {
    const elapsed = nowMs - this.#realMs;
    this.#realMs = nowMs;
    if (elapsed <= 0 || this.#executing === 0) return;
    const busy = this.#queues.reduce((count, queue) => count + (load(queue) > 0 ? 1 : 0), 0);
    this.#virtualMs += (elapsed * this.#executing) / Math.max(busy, 1);
  }
}

const load = <T>({ waiting, executing }: Queue<T>): number => waiting.length + executing;

/** Chooses `handSize` different queues by the hash. */
export function dealShuffleShardHand(hash: number, { queues, handSize }: QueuingConfig): number[] {
  const hand: number[] = [];
  let rest = hash;
  for (let dealt = 0; dealt < Math.min(handSize, queues); dealt++) {
    let card = rest % (queues - dealt);
    rest = Math.floor(rest / (queues - dealt));
    // `card` counts only the queues that are not in the hand yet.
    for (const taken of [...hand].sort((a, b) => a - b)) if (card >= taken) card++;
    hand.push(card);
  }
  return hand;
}

/**
 * Returns 52 bits of FNV-1a, computed with two seeds. That is enough to choose 8 of 64 queues, and fits exactly in a
 * JavaScript number.
 */
export function hashFlow(schema: string, distinguisher: string): number {
  const text = `${schema}\n${distinguisher}`;
  return (fnv(text, 0x811c9dc5) & 0xfffff) * 2 ** 32 + fnv(text, 0x01000193);
}

function fnv(text: string, seed: number): number {
  let hash = fnv1aOfCodeUnits(text, seed);
  hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d);
  return (hash ^ (hash >>> 13)) >>> 0;
}
