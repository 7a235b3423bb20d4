/**
 * Picks endpoints for the userspace dataplane. The choice is random, except that a client with session affinity gets
 * its previous endpoint.
 */
import type { Backend, FrontendTarget } from "../plan.ts";

/** Maximum session affinity entries per frontend. The least recently used is evicted. */
const affineClientsMax = 65_536;

export class EndpointPicker {
  readonly #seen = new Map<string, { readonly backend: Backend; readonly expiresMs: number }>();

  /** Returns undefined if there are no endpoints. `chance` is a random number in [0, 1). */
  choose(request: {
    readonly target: FrontendTarget;
    readonly affinitySeconds: number;
    readonly client: string;
    readonly nowMs: number;
    readonly chance: number;
  }): Backend | undefined {
    const { target, affinitySeconds, client, nowMs } = request;
    if (target.type !== "endpoints") return undefined;
    const remembered = affinitySeconds > 0 ? this.#seen.get(client) : undefined;
    const usable =
      remembered !== undefined &&
      remembered.expiresMs > nowMs &&
      target.endpoints.some(
        ({ address, port }) => address === remembered.backend.address && port === remembered.backend.port,
      );
    const backend = usable
      ? remembered.backend
      : target.endpoints[Math.floor(request.chance * target.endpoints.length)];
    if (backend !== undefined && affinitySeconds > 0) {
      this.#seen.delete(client);
      this.#seen.set(client, { backend, expiresMs: nowMs + affinitySeconds * 1000 });
      if (this.#seen.size > affineClientsMax) this.#seen.delete(this.#seen.keys().next().value ?? "");
    }
    return backend;
  }
}
