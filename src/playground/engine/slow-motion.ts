/**
 * Holds a cluster's messages and releases them one at a time. They are the real messages: while a binding is held, the
 * pod has no node. The cluster's clock is paused while a message is held, so no timeout fires.
 */
import type { ClusterClock, Message } from "#lab/library/public.ts";

export interface SlowMotionStep {
  readonly number: number;
  readonly message: Message;
  /** A minor message only updates a status or a cache. It is listed but not held. */
  readonly isMinor: boolean;
}

export interface SlowMotionSteps {
  /** The step that is waiting for `release`. */
  readonly current: SlowMotionStep | undefined;
  readonly passed: readonly SlowMotionStep[];
}

interface Held {
  readonly step: SlowMotionStep;
  readonly released: PromiseWithResolvers<void>;
}

/** Leases, Events and node statuses change constantly, and would drown out the interesting messages. */
const shownResources = /^(pods|replicasets|deployments|statefulsets|daemonsets|jobs|services|endpointslices)(\/|$)/;
const passedMax = 200;

export class SlowMotion {
  readonly #clock: () => ClusterClock;
  readonly #show: (steps: SlowMotionSteps) => void;
  /** Keyed by message, so that several informers in one component that receive the same event share one step. */
  readonly #held = new Map<string, Held>();
  /** Resources whose last request only wrote a status. */
  readonly #minorResources = new Set<string>();
  #passed: readonly SlowMotionStep[] = [];
  #count = 0;
  #isOn = false;

  constructor(clock: () => ClusterClock, show: (steps: SlowMotionSteps) => void) {
    this.#clock = clock;
    this.#show = show;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  get isHolding(): boolean {
    return this.#held.size > 0;
  }

  switch(isOn: boolean): void {
    this.#isOn = isOn;
    while (this.isHolding) this.release();
    this.#passed = [];
    this.#count = 0;
    this.#publish();
  }

  onMessage(message: Message): Promise<void> | undefined {
    if (!this.#isOn || !shownResources.test(message.resource) || message.namespace === "kube-system") return undefined;
    const step = { number: this.#count + 1, message, isMinor: this.#isMinor(message) };
    const key = keyOf(step);
    const twin = this.#held.get(key);
    if (twin || this.#passed.some((each) => keyOf(each) === key)) return twin?.released.promise;
    this.#count++;
    if (step.isMinor) {
      this.#pass(step);
      return undefined;
    }
    const released = Promise.withResolvers<void>();
    this.#held.set(key, { step, released });
    this.#clock().pause();
    this.#publish();
    return released.promise;
  }

  /** Releases the oldest message and returns it. */
  release(): Message | undefined {
    const [key, held] = this.#held.entries().next().value ?? [];
    if (held === undefined) return undefined;
    this.#held.delete(key!);
    if (!this.isHolding) this.#clock().run();
    this.#pass(held.step);
    held.released.resolve();
    return held.step.message;
  }

  #isMinor({ from, to, verb, resource }: Message): boolean {
    const [kind = "", subresource] = resource.split("/");
    if (from.component === "store" || to.component === "runtime") return from.component === "store";
    if (to.component === "apiserver") {
      const isMinor = subresource === "status" && kind !== "pods";
      this.#minorResources[isMinor ? "add" : "delete"](kind);
      return isMinor;
    }
    if (to.component === "store" || kind !== "pods") return verb !== "ADDED" && this.#minorResources.has(kind);
    return to.component === "controller" ? verb !== "DELETED" : verb !== "ADDED";
  }

  #pass(step: SlowMotionStep): void {
    this.#passed = [...this.#passed.slice(1 - passedMax), step];
    this.#publish();
  }

  #publish(): void {
    this.#show({ current: this.#held.values().next().value?.step, passed: this.#passed });
  }
}

function keyOf({ number, message: { to, verb, resource, namespace, name, resourceVersion } }: SlowMotionStep): string {
  if (resourceVersion === undefined) return String(number);
  return [to.component, to.node, verb, resource, namespace, name, resourceVersion].join(" ");
}
