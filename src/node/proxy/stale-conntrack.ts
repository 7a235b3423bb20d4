/**
 * Clears the conntrack entries of TCP connections that a removed endpoint never answered. Otherwise the kernel would
 * send every SYN retransmission, and the next connection from the same port, to the dead endpoint for two minutes.
 */
import type { Cancel, World } from "#lib/base/index.ts";
import type { Dataplane } from "./dataplane.ts";
import type { FrontendChange } from "./rule-table.ts";
import { endpointKeys } from "./rules/udp-flows.ts";

/** A live endpoint answers within this time. It is also the minimum interval between conntrack table scans. */
const delayMs = 500;

export class StaleConntrackCleaner {
  readonly #world: Pick<World, "clock" | "log">;
  /** The `address:port` of removed endpoints, by dataplane. */
  #removed = new Map<Dataplane, Set<string>>();
  #cancel: Cancel | undefined;

  constructor(world: Pick<World, "clock" | "log">) {
    this.#world = world;
  }

  /** Call this after the changes have been applied. */
  add(dataplane: Dataplane, changes: readonly FrontendChange[]): void {
    for (const { before, after } of changes) {
      if (before?.protocol !== "TCP" && before?.protocol !== "ALL") continue;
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
      this.#world.log.warn("failed to clear connections to removed endpoints", { error });
    }
  }
}
