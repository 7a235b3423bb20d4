/** Requests wait here until their Service has an endpoint, while an autoscaler is starting its first pod. */
import type { Clock } from "#lib/base/index.ts";
import type { BodyEvents } from "#lib/http/index.ts";

export interface HeldRequest {
  /** The key of the Service is `namespace/name`. */
  readonly service: string;
  /** Returns false as long as the request has to wait. */
  readonly isServable: () => boolean;
  /** Forwards or refuses the request. The result gets what the client has sent so far. */
  readonly resume: () => BodyEvents;
}

/** A request waits long enough for a new node to start. */
const waitMsMax = 120_000;
const requestsOfServiceMax = 2_000;
const requestsMax = 10_000;

export class HeldRequests {
  readonly #clock: Clock;
  /** The map has the requests of each Service, each with the function that ends its waiting. */
  readonly #waiting = new Map<string, Map<HeldRequest, () => void>>();
  #count = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns undefined if too many requests wait already. No byte of the body is consumed meanwhile, so a client cannot
   * send more than its window.
   */
  hold(request: HeldRequest): BodyEvents | undefined {
    const waiting = this.#waiting.get(request.service) ?? new Map<HeldRequest, () => void>();
    if (this.#count >= requestsMax || waiting.size >= requestsOfServiceMax) return undefined;
    let next: BodyEvents | undefined;
    const received: ((to: BodyEvents) => void)[] = [];
    const end = (): void => {
      if (!waiting.delete(request)) return;
      if (waiting.size === 0) this.#waiting.delete(request.service);
      this.#count--;
      cancel();
    };
    const release = (): void => {
      end();
      next = request.resume();
      for (const replay of received.splice(0)) replay(next);
    };
    const cancel = this.#clock.after(waitMsMax, release);
    this.#waiting.set(request.service, waiting.set(request, release));
    this.#count++;
    const pass = (event: (to: BodyEvents) => void): void => void (next ? event(next) : received.push(event));
    return {
      onData(bytes) {
        const kept = next ? bytes : bytes.slice();
        pass((to) => to.onData(kept));
      },
      onEnd: (trailers) => pass((to) => to.onEnd(trailers)),
      onDrained: () => next?.onDrained(),
      onAborted: (reason) => (next ? next.onAborted(reason) : end()),
    };
  }

  /** The proxy calls `check` after a change of the Service or of its endpoints. */
  check(service: string): void {
    for (const [request, release] of this.#waiting.get(service) ?? []) if (request.isServable()) release();
  }
}
