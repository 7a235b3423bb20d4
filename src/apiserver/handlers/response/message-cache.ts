/**
 * Caches the protobuf messages of objects listed in the last minute. Objects are stored as JSON, so a protobuf list
 * must parse and encode each one. Such lists come in bursts: after a restart, every Go client lists the same objects.
 */
import type { ResourceDefinition } from "#api/index.ts";
import type { Cancel, Clock } from "#lib/base/index.ts";
import type { CacheEntry } from "../../cache/entry.ts";

const keptMs = 60_000;
/** Maximum cache size, enough for 25,000 small pods. */
const bytesMax = 32 * 1024 * 1024;

export class ProtobufMessageCache {
  readonly #clock: Pick<Clock, "after">;
  /** A changed object gets a new cache entry, so a message is never stale. */
  readonly #messages = new Map<ResourceDefinition, WeakMap<CacheEntry, Uint8Array>>();
  #bytes = 0;
  #cancelExpiry: Cancel | undefined;

  constructor(clock: Pick<Clock, "after">) {
    this.#clock = clock;
  }

  get(definition: ResourceDefinition, entry: CacheEntry, encode: () => Uint8Array): Uint8Array {
    const known = this.#messages.get(definition)?.get(entry);
    if (known !== undefined) return known;
    const message = encode();
    if (this.#bytes + message.length > bytesMax) return message;
    this.#bytes += message.length;
    this.#messages.getOrInsertComputed(definition, () => new WeakMap()).set(entry, message);
    this.#cancelExpiry ??= this.#clock.after(keptMs, () => this.clear());
    return message;
  }

  clear(): void {
    this.#cancelExpiry?.();
    this.#cancelExpiry = undefined;
    this.#messages.clear();
    this.#bytes = 0;
  }
}
