/**
 * Linearizable reads with ReadIndex (Raft thesis §6.4): each read waits until a quorum confirms the leader. Concurrent
 * reads share one confirmation.
 */
import { noMemberId } from "#store/raft/index.ts";
import type { Raft, ReadState } from "#store/raft/index.ts";
import type { ConsensusEvents } from "./events.ts";
import { requestTimeoutTicks, resendTicks } from "./timing.ts";

interface Read {
  readonly id: number;
  readonly atTick: number;
}

export class LinearizableReads {
  readonly #raft: Raft;
  readonly #onRead: ConsensusEvents["onRead"];
  /** ID shared by the reads started since the last `ask`. */
  #newest: number | undefined;
  #nextId = 1;
  /** Pending reads, by Raft read context. */
  readonly #asked = new Map<number, Read & { readonly askedTick: number }>();
  /** Reads waiting for a leader. */
  #waiting: Read[] = [];
  #ticks = 0;

  constructor(raft: Raft, onRead: ConsensusEvents["onRead"]) {
    this.#raft = raft;
    this.#onRead = onRead;
  }

  /** Starts a read and returns its ID, which concurrent reads may share. */
  begin(): number {
    return (this.#newest ??= this.#nextId++);
  }

  ask(): void {
    if (this.#newest !== undefined) {
      this.#ask({ id: this.#newest, atTick: this.#ticks });
      this.#newest = undefined;
    }
    if (this.#raft.leader === noMemberId) return;
    for (const read of this.#waiting.splice(0)) this.#ask(read);
  }

  answered({ context, index }: ReadState): void {
    const read = this.#asked.get(context);
    if (read === undefined) return;
    this.#asked.delete(context);
    if (index === undefined) this.#waiting.push(read);
    else this.#onRead(read.id, index);
  }

  /** Requeues the reads sent to the previous leader, because this member must now confirm them itself. */
  becameLeader(): void {
    this.#waiting.push(...this.#asked.values());
    this.#asked.clear();
  }

  tick(): void {
    this.#ticks++;
    // Retry under a new context, so that a late response to the old request cannot satisfy the new one.
    for (const [context, read] of this.#asked) {
      if (this.#raft.isLeader || this.#ticks - read.askedTick < resendTicks) continue;
      this.#asked.delete(context);
      this.#waiting.push(read);
    }
    const isOver = ({ atTick }: Read): boolean => this.#ticks - atTick >= requestTimeoutTicks;
    const over = [...this.#waiting, ...this.#asked.values()].filter(isOver);
    if (over.length === 0) return;
    this.#waiting = this.#waiting.filter((read) => !isOver(read));
    for (const [context, read] of this.#asked) if (isOver(read)) this.#asked.delete(context);
    for (const { id } of over) this.#onRead(id, undefined);
  }

  #ask({ id, atTick }: Read): void {
    this.#asked.set(this.#raft.readIndex(), { id, atTick, askedTick: this.#ticks });
  }
}
