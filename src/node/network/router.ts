/** Enables forwarding for one IP family, and keeps the forward guard installed. */
import { NftBatch, type NftSocket } from "#lib/netlink/index.ts";
import { type ForwardGuard, forwardGuardBatch, nodeAddressesBatch } from "./forward-guard.ts";
import { enableForwarding, managesIpForwarding, restoreForwarding } from "./router-settings.ts";

export interface RouterOptions extends Omit<ForwardGuard, "table" | "lanBridges" | "guardsForwarding"> {
  /** Where the original sysctl values are saved. */
  readonly directory: string;
  readonly socket: () => NftSocket;
}

export class Router {
  readonly #options: RouterOptions;
  readonly #table: string;
  /** The guard that this process has installed. */
  #guard: ForwardGuard | undefined;
  /** Until the nodes are known, the previous run's list stays in effect. */
  #nodes: readonly string[] | undefined;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#table = `kubun-forward-${options.devicePrefix}`;
  }

  /**
   * Installs the guard first, so that forwarding is never on without the guard. Idempotent, and repairs both the guard
   * and the forwarding setting.
   */
  ensure(lanBridges: readonly number[]): void {
    const { directory, clusterCidr } = this.#options;
    const guardsForwarding = managesIpForwarding(clusterCidr.family, directory);
    this.#setGuard({ ...this.#options, table: this.#table, lanBridges, guardsForwarding });
    if (guardsForwarding) enableForwarding(clusterCidr.family, directory);
  }

  /** Lets the other nodes reach pods and Services from these addresses. */
  setNodes(addresses: readonly string[]): void {
    if (addresses.join() === this.#nodes?.join()) return;
    if (this.#guard && this.#hasTable()) this.#options.socket().commit(nodeAddressesBatch(this.#guard, addresses));
    this.#nodes = addresses;
  }

  /** Disables forwarding before removing the guard. Works without `ensure`. */
  destroy(): void {
    restoreForwarding(this.#options.clusterCidr.family, this.#options.directory);
    this.#removeGuard();
  }

  #setGuard(guard: ForwardGuard): void {
    const variablePart = (each: ForwardGuard) => `${each.guardsForwarding} ${each.lanBridges.join()}`;
    if (this.#guard && variablePart(this.#guard) === variablePart(guard) && this.#hasTable()) return;
    const socket = this.#options.socket();
    socket.commit(forwardGuardBatch(guard));
    if (this.#nodes) socket.commit(nodeAddressesBatch(guard, this.#nodes));
    this.#guard = guard;
  }

  #removeGuard(): void {
    const { socket, clusterCidr } = this.#options;
    if (this.#hasTable()) socket().commit(new NftBatch(clusterCidr.family).deleteTable(this.#table));
    this.#guard = undefined;
  }

  #hasTable(): boolean {
    return this.#options.socket().table(this.#table) !== undefined;
  }
}
