/**
 * Tracks each node's silence: the time since its last heartbeat, Lease renewal or status update. Uses the local clock,
 * because node clocks are not trusted.
 */
import { resourceReferences, type Client, type Informer } from "#api/client/index.ts";
import { graceSecondsAnnotation, heartbeatTtlMs, nodeLeaseNamespace } from "#api/kubun/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { Clock } from "#lib/base/index.ts";
import type { PerKeyState, LiveNodes, Watch } from "../controller.ts";
import { undefinedIfNotFound } from "../shared/writes.ts";
import { statusHeartbeat } from "./health.ts";

/** Grace period for nodes without a Lease, as upstream. */
const defaultGraceMs = 50_000;

/** The longest time that a new leader waits for a node because other nodes are still reconnecting. */
const reconnectionMsMax = 300_000;

interface Heartbeat {
  readonly lease: string;
  readonly status: string;
  /** When `lease` or `status` was last seen to change. */
  readonly seenMs: number;
  readonly isFirst: boolean;
}

export interface HeartbeatAge {
  readonly silentForMs: number;
  /** Time without a heartbeat after which the node's conditions become Unknown. */
  readonly graceMs: number;
  /**
   * Whether this server has observed a heartbeat. Initially false, whether the node is healthy or has long been down.
   */
  readonly hasHeartbeat: boolean;
}

export class HeartbeatTracker implements PerKeyState {
  readonly #client: Client;
  readonly #clock: Clock;
  readonly #leases: Informer<Lease>;
  readonly #graceMs: number;
  readonly #live: LiveNodes | undefined;
  readonly #last = new Map<string, Heartbeat>();
  /** For each node that is not live, the latest time at which its last heartbeat can have arrived. */
  readonly #lastLiveMs = new Map<string, number>();
  /** The last time that a node without heartbeats renewed its Lease for the first time under this leader. */
  #lastReconnectedMs = Number.NEGATIVE_INFINITY;

  constructor(of: {
    readonly client: Client;
    readonly clock: Clock;
    readonly leases: Informer<Lease>;
    readonly live?: LiveNodes | undefined;
    readonly graceMs?: number | undefined;
  }) {
    this.#client = of.client;
    this.#clock = of.clock;
    this.#leases = of.leases;
    this.#live = of.live;
    this.#graceMs = of.graceMs ?? defaultGraceMs;
  }

  silenceOf(node: Node): HeartbeatAge {
    const name = node.metadata.name;
    const lease = this.#leases.get(`${nodeLeaseNamespace}/${name}`);
    const nowMs = this.#clock.monotonicMs();
    const next = { lease: lease?.spec?.renewTime ?? "", status: statusHeartbeat(node) };
    const announced = this.#live && Number(lease?.metadata.annotations?.[graceSecondsAnnotation]);
    const hasHeartbeats = announced !== undefined && announced > 0;
    let last = this.#last.get(name);
    if (last?.lease !== next.lease || last.status !== next.status) {
      if (last?.isFirst && last.lease !== "" && !hasHeartbeats) this.#lastReconnectedMs = nowMs;
      this.#last.set(name, (last = { ...next, seenMs: nowMs, isFirst: last === undefined }));
    }
    const seconds = hasHeartbeats ? announced : lease?.spec?.leaseDurationSeconds;
    const graceMs = seconds ? seconds * 1000 : this.#graceMs;
    if (this.isLive(name)) return { silentForMs: 0, graceMs, hasHeartbeat: true };
    // Thousands of nodes need longer than the grace period to reconnect. While they keep arriving, this one may be next.
    const waitedUntilMs = Math.min(this.#lastReconnectedMs, last.seenMs + reconnectionMsMax);
    const sinceMs = last.isFirst && !hasHeartbeats ? Math.max(last.seenMs, waitedUntilMs) : last.seenMs;
    const silentForMs = nowMs - Math.max(sinceMs, this.#lastLiveMs.get(name) ?? sinceMs);
    return { silentForMs, graceMs, hasHeartbeat: !last.isFirst };
  }

  /** A live node needs no timer, because the watch enqueues it when its heartbeats stop. */
  isLive(name: string): boolean {
    return this.#live?.has(name) ?? false;
  }

  watch(): Watch {
    const live = this.#live;
    return {
      synced: live?.synced ?? Promise.resolve(),
      start: (enqueue) =>
        live?.subscribe((name) => {
          if (live.has(name)) this.#lastLiveMs.delete(name);
          else this.#lastLiveMs.set(name, this.#clock.monotonicMs() - heartbeatTtlMs);
          enqueue(name);
        }) ?? (() => undefined),
    };
  }

  /** Confirms with the API server, because the Lease informer may be stale. */
  async isStillSilent({ metadata: { name = "" } }: Node): Promise<boolean> {
    const resource = resourceReferences.leases;
    const lease = await undefinedIfNotFound(this.#client.get(resource, { name, namespace: nodeLeaseNamespace }));
    return !this.isLive(name) && (lease?.spec?.renewTime ?? "") === this.#last.get(name)?.lease;
  }

  forget(name: string): void {
    this.#last.delete(name);
    this.#lastLiveMs.delete(name);
  }
}
