/** Tracks requests forwarded to the leader for information that only the leader has. */
import type { Cancel, Clock } from "#lib/base/index.ts";
import { StorageError } from "#store/mvcc/index.ts";

interface PendingRequest<Answer> {
  readonly resolve: (answer: Answer) => void;
  readonly reject: (error: StorageError) => void;
  readonly cancelTimeout: Cancel;
}

const answerTimeoutMs = 2_000;

export class ForwardedRequests<Answer> {
  readonly #clock: Clock;
  readonly #pending = new Map<number, PendingRequest<Answer>>();
  #nextRequest = 1;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * `send` returns false if no leader is known. Rejects with `NotLeader` if there is no response, although the leader
   * may still have executed the request.
   */
  ask(send: (request: number) => boolean): Promise<Answer> {
    const request = this.#nextRequest++;
    return new Promise((resolve, reject) => {
      const cancelTimeout = this.#clock.after(answerTimeoutMs, () => this.#giveUp(request));
      this.#pending.set(request, { resolve, reject, cancelTimeout });
      if (!send(request)) this.#giveUp(request);
    });
  }

  answered(request: number, answer: Answer): void {
    this.#take(request)?.resolve(answer);
  }

  refused(request: number, error: StorageError): void {
    this.#take(request)?.reject(error);
  }

  close(): void {
    for (const request of this.#pending.keys()) this.#giveUp(request);
  }

  #giveUp(request: number): void {
    this.refused(request, new StorageError("NotLeader", "no leader answered in time"));
  }

  #take(request: number): PendingRequest<Answer> | undefined {
    const pending = this.#pending.get(request);
    this.#pending.delete(request);
    pending?.cancelTimeout();
    return pending;
  }
}
