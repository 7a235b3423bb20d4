import { SharedSlots } from "#lib/base/index.ts";

export interface ClientLimitOptions {
  /** Slots for all clients. One namespace gets at most half of them. */
  readonly total: number;
  readonly perClient: number;
  /** Returns the namespace of the pod with this address. Any other client counts as a namespace of its own. */
  readonly ownerOf?: ((client: string) => string | undefined) | undefined;
}

/** Limits what clients hold at a time. A tenant has many pods, so a limit for each address is not enough. */
export class ClientLimits {
  readonly #options: ClientLimitOptions;
  readonly #slots: SharedSlots;
  readonly #clients = new Map<string, { readonly owner: string; count: number }>();
  #count = 0;

  constructor(options: ClientLimitOptions) {
    this.#options = options;
    this.#slots = new SharedSlots(options.total);
  }

  get count(): number {
    return this.#count;
  }

  /** Returns false if the client or its namespace has its share. */
  take(address: string): boolean {
    const { perClient, ownerOf } = this.#options;
    const client = this.#clients.get(address) ?? { owner: ownerOf?.(address) ?? address, count: 0 };
    if (client.count >= perClient || !this.#slots.take(client.owner)) return false;
    this.#clients.set(address, client);
    client.count++;
    this.#count++;
    return true;
  }

  giveBack(address: string): void {
    const client = this.#clients.get(address)!;
    this.#slots.giveBack(client.owner);
    this.#count--;
    if (--client.count === 0) this.#clients.delete(address);
  }
}
