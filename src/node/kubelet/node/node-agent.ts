/** Registers the node, writes its status and sends its heartbeats. */
import { isOffline } from "#api/client/index.ts";
import { isReason, semanticallyEqual } from "#api/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { type Cancel, coalescedDelayMs, exactBackoffMs, untilNextPeriodMs } from "#lib/base/index.ts";
import { isStatusRejected } from "../pod/status-writer.ts";
import { NodeHeartbeats, type NodeHeartbeatsOptions } from "./node-heartbeats.ts";
import { NodeObjectManager, type NodeObjectManagerOptions } from "./node-object.ts";
import { allocatableOf } from "./node-status.ts";

export interface NodeAgentOptions
  extends
    NodeObjectManagerOptions,
    Pick<NodeHeartbeatsOptions, "instance" | "onHeartbeat" | "isLeaseOnly" | "alignsWrites"> {
  readonly leasePeriodMs: number;
  readonly leaseDurationSeconds: number;
}

const backoff = { initialMs: 1000, maxMs: 10_000, factor: 1.1 };
/**
 * Fraction of the lease duration. After a longer gap between heartbeats, the node controller may have marked the node
 * as Unknown, because the controller measures the gap with a different clock and from a different moment.
 */
const suspectSilence = 0.5;

export class NodeAgent {
  readonly #options: NodeAgentOptions;
  readonly #object: NodeObjectManager;
  readonly #heartbeats: NodeHeartbeats;
  readonly #timers = new Map<"register" | "heartbeat" | "status" | "retry", Cancel>();
  #isStopped = false;
  #isRefreshing = false;
  #isRefreshWanted = false;
  #refusals = 0;

  constructor(options: NodeAgentOptions) {
    this.#options = options;
    this.#object = new NodeObjectManager(options);
    this.#heartbeats = new NodeHeartbeats({ ...options, graceSeconds: options.leaseDurationSeconds });
  }

  /** Returns the Node as it was last read or written, or undefined before registration. */
  get node(): Node | undefined {
    return this.#object.latest;
  }

  get problem(): ComponentProblem | undefined {
    return this.#heartbeats.problem;
  }

  /** Retries until the Node exists with a current status and the lease is held. */
  async start(): Promise<void> {
    const { leasePeriodMs } = this.#options;
    while (!this.#isStopped) {
      try {
        await this.#heartbeats.claim();
        await this.#object.register();
        await this.#heartbeats.send(this.node!);
        break;
      } catch (error) {
        this.#warn("failed to register the node, will retry", error);
        await new Promise<void>((resolve) => this.#after("register", this.#retryMs(error), resolve));
      }
    }
    this.#after("heartbeat", leasePeriodMs, () => void this.#sendHeartbeat());
    this.#scheduleStatus();
  }

  /** Recomputes the node status, and writes it if it has changed. */
  async refresh(): Promise<void> {
    this.#isRefreshWanted = true;
    if (this.#isRefreshing || !this.node || this.#heartbeats.isRefused) return;
    this.#isRefreshing = true;
    while (this.#isRefreshWanted && !this.#isStopped) {
      this.#isRefreshWanted = false;
      try {
        if (!(await this.#object.writeStatus())) this.#isRefreshWanted = true;
        this.#refusals = 0;
      } catch (error) {
        if (isReason(error, "NotFound")) await this.#object.register().catch(() => undefined);
        this.#warn("failed to update the node status", error);
        this.#after("retry", this.#retryMs(error), () => void this.refresh());
      }
    }
    this.#isRefreshing = false;
    this.#scheduleStatus();
  }

  #scheduleStatus(): void {
    const { world, statusPeriodMs, alignsWrites } = this.#options;
    const delayMs = alignsWrites?.() ? untilNextPeriodMs(world.clock.now(), statusPeriodMs) : statusPeriodMs;
    this.#after("status", delayMs, () => {
      this.#object.expire();
      void this.refresh();
    });
  }

  /** Only refusals back off, so that the node returns quickly after an outage. */
  #retryMs(error: unknown): number {
    return exactBackoffMs(backoff, isStatusRejected(error) ? this.#refusals++ : 0);
  }

  /**
   * Handles a watched Node update. If another client changed the capacity, updates the allocatable resources to match.
   */
  observe({ status }: Node, old: Node | undefined): void {
    if (old && semanticallyEqual(status?.capacity, old.status?.capacity)) return;
    if (semanticallyEqual(allocatableOf(status), status?.allocatable ?? {})) return;
    this.#object.invalidate();
    void this.refresh();
  }

  stop(): void {
    this.#isStopped = true;
    for (const cancel of this.#timers.values()) cancel();
    this.#timers.clear();
  }

  async #sendHeartbeat(): Promise<void> {
    const { world, leasePeriodMs, leaseDurationSeconds } = this.#options;
    let delayMs = leasePeriodMs;
    try {
      const silentMs = await this.#heartbeats.send(this.node!);
      if (silentMs > leaseDurationSeconds * 1000 * suspectSilence) {
        // The cached Node may say Ready while the API server has Unknown.
        this.#object.expire();
        void this.refresh();
      }
    } catch (error) {
      this.#warn("failed to renew the node lease", error);
      delayMs = Math.min(delayMs, backoff.initialMs);
    }
    this.#after("heartbeat", coalescedDelayMs(world.clock, delayMs), () => void this.#sendHeartbeat());
  }

  /** Logs at debug level in offline mode, which has already been reported once and may last for weeks. */
  #warn(message: string, error: unknown): void {
    const { world, client } = this.#options;
    world.log[isOffline(client) ? "debug" : "warn"](message, { error });
  }

  #after(name: "register" | "heartbeat" | "status" | "retry", delayMs: number, callback: () => void): void {
    this.#timers.get(name)?.();
    if (!this.#isStopped) this.#timers.set(name, this.#options.world.clock.after(delayMs, callback));
  }
}
