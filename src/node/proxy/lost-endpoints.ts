/**
 * Resets the TCP connections to pods that the cluster has given up along with their node, or whose node has
 * rebooted. A machine without power closes no connection, so a client that only waits for data, as in Redis's `BLPOP`,
 * would never reconnect. kube-proxy leaves these connections open.
 */
import { isNodeReady, nodeDownTaints } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { Endpoint, EndpointSlice } from "#api/types/discovery.v1.ts";
import { type Cancel, canonicalIp, errorMessage, type World } from "#lib/base/index.ts";
import type { ConntrackEntry } from "#lib/netlink/index.ts";
import type { Dataplane } from "./dataplane.ts";
import type { Frontend } from "./plan.ts";
import type { RuleTable } from "./rule-table.ts";

export interface LostEndpointsOptions {
  readonly world: Pick<World, "clock" | "log">;
  readonly nodeOf: (name: string) => Node | undefined;
  readonly slicesOf: (serviceKey: string) => readonly EndpointSlice[];
  readonly tables: ReadonlyMap<Dataplane, RuleTable>;
}

/** An endpoint that may be lost. */
interface PendingReset {
  readonly serviceKey: string;
  readonly address: string;
  readonly nodeName: string;
  /** The connections are then gone even if the pod is back. */
  readonly isRebooted: boolean;
}

/** An endpoint that left its slice without terminating first. */
interface Removal extends Omit<PendingReset, "isRebooted"> {
  readonly expiresAtMs: number;
}

/** Long enough for an endpoint that moves between slices to reappear. Also the minimum interval between table scans. */
const delayMs = 500;
const retryMs = 15_000;
const followUpMs = 3_000;
const followUpsMax = 100;
/** Bounds the memory while the rules or the resets keep failing. It is the number of pods in the largest cluster. */
export const pendingResetsMax = 150_000;
/** How far the Node watch may lag behind the EndpointSlice watch. Each reconnects with its own backoff. */
export const removalTtlMs = 300_000;
export const removalsMax = 10_000;

export class LostEndpoints {
  /** Why the last reset has failed. It is retried. */
  problem: string | undefined;
  readonly #options: LostEndpointsOptions;
  /** Oldest first. An entry does not expire, because a dead connection stays open and a live one only reconnects. */
  readonly #pending = new Map<string, PendingReset>();
  /** Oldest first. A slice can drop a rebooted node's old addresses before the Node reports the reboot. */
  readonly #removals = new Map<string, Removal>();
  readonly #followUps = new Set<Cancel>();
  #cancel: Cancel | undefined;

  constructor(options: LostEndpointsOptions) {
    this.#options = options;
  }

  /** Call this with both versions of a changed slice, and with the slices of a node that is declared lost. */
  observe(serviceKey: string, { endpoints }: EndpointSlice): void {
    for (const { nodeName, addresses } of endpoints ?? []) {
      if (nodeName === undefined || isNodeReady(this.#options.nodeOf(nodeName))) continue;
      this.#add({ serviceKey, address: addresses[0]!, nodeName, isRebooted: false });
    }
  }

  /** @param current undefined if the slice was deleted */
  observeRemovals(serviceKey: string, old: EndpointSlice, current: EndpointSlice | undefined): void {
    const kept = new Set(current?.endpoints?.map(({ addresses }) => addresses[0]));
    const expiresAtMs = this.#options.world.clock.monotonicMs() + removalTtlMs;
    for (const { nodeName, addresses, conditions } of old.endpoints ?? []) {
      const address = addresses[0]!;
      if (kept.has(address)) continue;
      // Only the last pod with an address counts, because an earlier pod may have been on another node.
      const key = `${serviceKey} ${address}`;
      this.#removals.delete(key);
      if (nodeName !== undefined && !conditions?.terminating)
        this.#removals.set(key, { serviceKey, address, nodeName, expiresAtMs });
    }
    this.#pruneRemovals();
  }

  /** Queues the endpoints that were recently removed from a rebooted node, and returns the keys of their Services. */
  queueRemovalsOn(nodeName: string): readonly string[] {
    this.#pruneRemovals();
    const removals = [...this.#removals.values()].filter((each) => each.nodeName === nodeName);
    for (const { serviceKey, address } of removals) this.#add({ serviceKey, address, nodeName, isRebooted: true });
    return removals.map(({ serviceKey }) => serviceKey);
  }

  observeReboot(nodeName: string, serviceKey: string, { endpoints }: EndpointSlice): void {
    for (const { addresses } of endpoints?.filter((each) => each.nodeName === nodeName) ?? [])
      this.#add({ serviceKey, address: addresses[0]!, nodeName, isRebooted: true });
  }

  /** Call this after the rules have been applied, because the clients' segments must not reach a lost endpoint again. */
  resetSoon(): void {
    if (this.#pending.size > 0) this.#cancel ??= this.#options.world.clock.after(delayMs, () => this.#reset());
  }

  stop(): void {
    this.#cancel?.();
    for (const cancel of this.#followUps) cancel();
  }

  #pruneRemovals(): void {
    const nowMs = this.#options.world.clock.monotonicMs();
    for (const [key, { expiresAtMs }] of this.#removals) {
      if (expiresAtMs > nowMs && this.#removals.size <= removalsMax) return;
      this.#removals.delete(key);
    }
  }

  #add(reset: PendingReset): void {
    const key = `${reset.serviceKey} ${reset.address} ${reset.nodeName}`;
    if (!this.#pending.get(key)?.isRebooted) this.#pending.set(key, reset);
    if (this.#pending.size > pendingResetsMax) this.#pending.delete(this.#pending.keys().next().value!);
  }

  #reset(): void {
    this.#cancel = undefined;
    try {
      this.#resetConnections();
      this.#pending.clear();
      this.problem = undefined;
    } catch (error) {
      this.problem = `failed to reset the connections to pods on a lost node: ${errorMessage(error)}`;
      this.#cancel = this.#options.world.clock.after(retryMs, () => this.#reset());
    }
  }

  #resetConnections(): void {
    const { world, nodeOf, slicesOf, tables } = this.#options;
    const byService = Map.groupBy(this.#pending.values(), ({ serviceKey }) => serviceKey);
    const lost = [...byService].flatMap(([serviceKey, pending]) => {
      const endpoints = slicesOf(serviceKey).flatMap((slice) => slice.endpoints ?? []);
      const listed = Map.groupBy(endpoints, ({ addresses }) => addresses[0]);
      return pending.filter(({ address, nodeName, isRebooted }) => {
        const current = listed.get(address) ?? [];
        // After a reboot, a pod on another node may have taken over the address.
        return isRebooted ? current.every((each) => each.nodeName === nodeName) : isGivenUp(current, nodeOf(nodeName));
      });
    });
    if (lost.length === 0) return;

    // Anyone can list another namespace's pod in a slice, so only connections through the slice's own Service count.
    const byAddress = Map.groupBy(lost, ({ address }) => canonicalIp(address));
    for (const [dataplane, table] of tables) {
      const isLost = (connection: ConntrackEntry) =>
        (byAddress.get(connection.reply.source) ?? []).some(({ serviceKey }) =>
          table.frontendsOf(serviceKey).some((frontend) => isConnectionTo(frontend, connection)),
        );
      const connections = dataplane.resetConnections?.(isLost);
      if (!connections) continue;
      world.log.info("reset connections to pods on a lost node", { connections });
      if (lost.some(({ isRebooted }) => isRebooted)) this.#followUp(dataplane, isLost, followUpsMax);
    }
  }

  /**
   * A Service lists a rebooted node's old addresses for a while. A client's one segment then goes to an address that
   * does not answer, and the client would wait forever.
   */
  #followUp(dataplane: Dataplane, isLost: (connection: ConntrackEntry) => boolean, attemptsLeft: number): void {
    const { clock, log } = this.#options.world;
    const cancel = clock.after(followUpMs, () => {
      this.#followUps.delete(cancel);
      try {
        if (!dataplane.resetConnections?.((each) => !each.isReplied && isLost(each))) return;
      } catch (error) {
        log.warn("failed to reset unanswered connections to a rebooted node", { error });
      }
      if (attemptsLeft > 1) this.#followUp(dataplane, isLost, attemptsLeft - 1);
    });
    this.#followUps.add(cancel);
  }
}

/** Reports whether the node's pods are being evicted because it is down. A node is not ready long before that. */
export const isNodeLost = (node: Node | undefined): boolean =>
  node === undefined ||
  (node.spec?.taints ?? []).some(({ key, effect }) => effect === "NoExecute" && nodeDownTaints.has(key));

export function hasRebooted(old: Node, { status }: Node): boolean {
  const before = old.status?.nodeInfo?.bootID;
  return Boolean(before && status?.nodeInfo?.bootID && before !== status.nodeInfo.bootID);
}

/**
 * A pod that merely is not ready keeps its connections, because it may be pinned to a node that returns. So does a pod
 * that drains its connections while its agent restarts.
 *
 * @param listed the Service's endpoints with the pod's address
 */
function isGivenUp(listed: readonly Endpoint[], node: Node | undefined): boolean {
  if (isNodeReady(node)) return false;
  return listed.length === 0 || (isNodeLost(node) && listed.every(({ conditions }) => conditions?.terminating));
}

const isConnectionTo = ({ address, protocol, port }: Frontend, { original }: ConntrackEntry): boolean =>
  (address === "" || address === original.destination) &&
  (protocol === "ALL" || (protocol === "TCP" && port === original.destinationPort));
