/**
 * TCP connections that a removed endpoint has never answered. The kernel would send each repetition of their first packet to the
 * same dead machine for two minutes, and also the next connection from the same port. Once it has forgotten them, they reach
 * another endpoint.
 */
import type { Cancel, World } from "#lib/base/index.ts";
import type { Dataplane } from "./dataplane.ts";
import type { FrontendChange } from "./rule-table.ts";
import { endpointKeys } from "./rules/udp-flows.ts";

/**
 * An endpoint that lives has answered by then. The delay is also the shortest time between two searches of the kernel's
 * table.
 */
const delayMs = 500;

export class StaleAttempts {
  readonly #world: Pick<World, "clock" | "log">;
  /** `#removed` has the `address:port` of removed endpoints. */
  #removed = new Map<Dataplane, Set<string>>();
  #cancel: Cancel | undefined;

  constructor(world: Pick<World, "clock" | "log">) {
    this.#world = world;
  }

  /** The changes are in force. */
  add(dataplane: Dataplane, changes: readonly FrontendChange[]): void {
    for (const { before, after } of changes) {
      if (before?.protocol !== "TCP") continue;
      const lost = new Set(endpointKeys(before)).difference(new Set(endpointKeys(after)));
      const removed = this.#removed.get(dataplane) ?? new Set();
      for (const key of lost) this.#removed.set(dataplane, removed.add(key));
    }
    if (this.#removed.size > 0) this.#cancel ??= this.#world.clock.after(delayMs, () => this.#forget());
  }

  stop(): void {
    this.#cancel?.();
  }

  #forget(): void {
    const removed = this.#removed;
    this.#removed = new Map();
    this.#cancel = undefined;
    try {
      for (const [dataplane, endpoints] of removed) dataplane.forgetAttempts?.(endpoints);
    } catch (error) {
      this.#world.log.warn("connections to removed endpoints cannot be forgotten", { error });
    }
  }
}
