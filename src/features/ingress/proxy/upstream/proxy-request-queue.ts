/** Holds requests while an autoscaler scales their Service up from zero. */
import { type Clock, SharedSlots } from "#lib/base/index.ts";
import type { BodyEvents } from "#lib/http/index.ts";
import { WaitingRequest } from "./waiting-request.ts";

export interface QueuedProxyRequest {
  /** `namespace/name`. */
  readonly service: string;
  /** Returns false while the request must wait. */
  readonly isServable: () => boolean;
  /** Forwards or rejects the request. The returned handler receives what the client has sent so far. */
  readonly resume: () => BodyEvents;
}

/** Long enough for a new node to start. */
const waitMsMax = 120_000;
const requestsOfServiceMax = 2_000;
const requestsMax = 10_000;

export class ProxyRequestQueue {
  readonly #clock: Clock;
  /** The waiting requests of each Service, each with the function that releases it. */
  readonly #waiting = new Map<string, Map<QueuedProxyRequest, () => void>>();
  readonly #slots = new SharedSlots(requestsMax);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns undefined if too many requests are already waiting. */
  hold(request: QueuedProxyRequest): BodyEvents | undefined {
    const waiting = this.#waiting.get(request.service) ?? new Map<QueuedProxyRequest, () => void>();
    const [namespace = ""] = request.service.split("/");
    if (waiting.size >= requestsOfServiceMax || !this.#slots.take(namespace)) return undefined;
    const events = new WaitingRequest();
    const end = (): void => {
      if (!waiting.delete(request)) return;
      if (waiting.size === 0) this.#waiting.delete(request.service);
      this.#slots.giveBack(namespace);
      cancel();
    };
    const release = (): void => {
      end();
      events.resume(request.resume);
    };
    const cancel = this.#clock.after(waitMsMax, release);
    this.#waiting.set(request.service, waiting.set(request, release));
    events.onGone = end;
    return events;
  }

  /** Releases requests that can now be served. Call it after the Service or its endpoints change. */
  check(service: string): void {
    for (const [request, release] of this.#waiting.get(service) ?? []) if (request.isServable()) release();
  }
}
