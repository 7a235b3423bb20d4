/**
 * Sends node heartbeats (docs/internals/nodes.md#heartbeats). Unlike a lease renewal, a heartbeat causes no write to
 * the store. The node lease is renewed only rarely, and whenever the servers may have missed heartbeats. If the API
 * server does not support heartbeats, the lease is renewed in place of every heartbeat.
 */
import { type Client, resourceReferences } from "#api/client/index.ts";
import { ApiError, type Draft, formatMicroTime, isReason } from "#api/index.ts";
import {
  graceSecondsAnnotation,
  type NodeHeartbeatResponse,
  heartbeatPath,
  heartbeatTtlMs,
  nodeLeaseNamespace as namespace,
} from "#api/kubun/index.ts";
import type { ComponentProblem } from "#api/problems/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node } from "#api/types/core.v1.ts";
import { untilNextPeriodMs, type World } from "#lib/base/index.ts";

export interface NodeHeartbeatsOptions {
  readonly world: World;
  readonly client: Client;
  /** Distinguishes this machine from a clone of it. If omitted, clones are not detected. */
  readonly instance?: HeartbeatInstance | undefined;
  /** How long the node may go without a heartbeat before it is marked unready. */
  readonly graceSeconds: number;
  /**
   * Called when a heartbeat is sent. It returns a function, which is called once the API server has accepted the
   * heartbeat.
   */
  readonly onHeartbeat?: (() => () => void) | undefined;
  /**
   * While this returns true, the node sends no heartbeats, and instead renews its lease four times per `graceSeconds`.
   */
  readonly isLeaseOnly?: (() => boolean) | undefined;
  /** See `KubeletOptions.alignsWrites`. */
  readonly alignsWrites?: (() => boolean) | undefined;
}

/** See `api/meta/heartbeats.ts` for the fields. */
export interface HeartbeatInstance {
  readonly id: string;
  readonly address: string;
  readonly isOnlyServer: boolean;
}

/**
 * A node that sends no heartbeats records its instance ID in this annotation on its lease. A clone of the node reveals
 * itself by overwriting the annotation.
 */
const instanceAnnotation = "kubun.dev/instance";

/**
 * Lease renewal interval while heartbeats work, for tools that read the lease. As upstream, the lease lasts four
 * periods.
 */
const leasePeriodSeconds = 30;
const leasePeriodMs = leasePeriodSeconds * 1000;
const cloneReportMs = 5_000;
const { leases } = resourceReferences;

export class NodeHeartbeats {
  readonly #options: NodeHeartbeatsOptions;
  #lease: Lease | undefined;
  /** Send time of the last accepted heartbeat. */
  #takenMs = Number.NEGATIVE_INFINITY;
  #renewalDueMs = Number.NEGATIVE_INFINITY;
  /** This flag is never reset. Otherwise a clone would take over whenever the original machine restarts. */
  #isRefused = false;
  #clone: { readonly address: string; readonly untilMs: number } | undefined;
  #hasRenewed = false;

  constructor(options: NodeHeartbeatsOptions) {
    this.#options = options;
  }

  get isRefused(): boolean {
    return this.#isRefused;
  }

  get problem(): ComponentProblem | undefined {
    const code = "NodeCloned";
    if (this.#isRefused) return { code, detail: "another machine runs this node, so the servers refuse this machine" };
    if (this.#clone === undefined || this.#clone.untilMs < this.#options.world.clock.monotonicMs()) return undefined;
    return { code, detail: `a copy of this node runs at ${this.#clone.address}` };
  }

  /** Rejects while another machine is running as this node. Call this before the first write to the Node. */
  async claim(): Promise<void> {
    if (this.#options.instance && !this.#options.isLeaseOnly?.()) await this.#post();
  }

  /**
   * Sends a heartbeat. Returns an upper bound, in milliseconds, for how long the servers had gone without a heartbeat.
   */
  async send(node: Node): Promise<number> {
    const { world, onHeartbeat, graceSeconds } = this.#options;
    const { clock } = world;
    const sentMs = clock.monotonicMs();
    const isLeaseOnly = this.#options.isLeaseOnly?.() ?? false;
    if (isLeaseOnly && sentMs - this.#takenMs < (graceSeconds * 1000) / 4) return 0;
    const onTaken = onHeartbeat?.();
    const isTaken = !isLeaseOnly && (await this.#post());
    // The node controller checks the lease before it replaces pods, so renew the lease after every gap.
    const wasMissed = clock.monotonicMs() - this.#takenMs >= heartbeatTtlMs;
    if (!isTaken || wasMissed || sentMs >= this.#renewalDueMs) {
      const waitMs = this.#options.alignsWrites?.() ? untilNextPeriodMs(clock.now(), leasePeriodMs) : leasePeriodMs;
      const dueMs = clock.monotonicMs() + waitMs;
      await this.#renew(node, isTaken);
      this.#renewalDueMs = isTaken ? dueMs : Number.NEGATIVE_INFINITY;
    }
    const silentMs = clock.monotonicMs() - this.#takenMs;
    this.#takenMs = sentMs;
    onTaken?.();
    return silentMs;
  }

  /** Returns false if the API server lacks kubun's heartbeat endpoint, or the RBAC rule that allows it. */
  async #post(): Promise<boolean> {
    let response: Response;
    try {
      response = await this.#options.client.raw(heartbeatPath + this.#query(), { method: "POST" });
    } catch (error) {
      if (error instanceof ApiError && (error.code === 404 || error.code === 403) && !this.#isRefused) return false;
      throw error;
    }
    if (response.status === 204) return true;
    const answer = (await response.json()) as NodeHeartbeatResponse;
    this.#isRefused ||= answer.type === "refused";
    if (answer.type !== "taken") throw new Error("another machine, or this one before its reboot, runs this node");
    if (answer.cloneAddress !== undefined) this.#noteClone(answer.cloneAddress, cloneReportMs);
    return true;
  }

  #query(): string {
    const { instance } = this.#options;
    if (instance === undefined) return "";
    const query = new URLSearchParams({ instance: instance.id, address: instance.address });
    if (instance.isOnlyServer) query.set("onlyServer", "true");
    if (this.#isRefused) query.set("refused", "true");
    return `?${query}`;
  }

  #noteClone(address: string, forMs: number): void {
    this.#clone = { address, untilMs: this.#options.world.clock.monotonicMs() + forMs };
  }

  async #renew({ metadata: { name = "", uid = "" } }: Node, hasHeartbeats: boolean): Promise<void> {
    const { client } = this.#options;
    const known = this.#lease ?? (await this.#find(name));
    const { instance, graceSeconds } = this.#options;
    const lastWriter = known?.metadata.annotations?.[instanceAnnotation];
    if (this.#hasRenewed && lastWriter !== undefined && lastWriter !== instance?.id)
      this.#noteClone("another address", graceSeconds * 1000);
    const ownerReferences = [{ apiVersion: "v1", kind: "Node", name, uid }];
    const next = this.#renewed(known ?? { metadata: { name, namespace, ownerReferences } }, hasHeartbeats);
    // Drop the cached lease, because the server's copy is unknown after a failure.
    this.#lease = undefined;
    this.#lease = await (known ? client.update(leases, next) : client.create(leases, next));
    this.#hasRenewed = true;
  }

  #renewed({ metadata, spec }: Draft<Lease>, hasHeartbeats: boolean): Draft<Lease> {
    const { world, graceSeconds, instance } = this.#options;
    const {
      [graceSecondsAnnotation]: _grace,
      [instanceAnnotation]: _instance,
      ...annotations
    } = metadata.annotations ?? {};
    if (hasHeartbeats) annotations[graceSecondsAnnotation] = String(graceSeconds);
    else if (instance) annotations[instanceAnnotation] = instance.id;
    return {
      // The server preserves managedFields, which would make up half of the request.
      metadata: { ...metadata, annotations, managedFields: undefined },
      spec: {
        ...spec,
        holderIdentity: metadata.name!,
        leaseDurationSeconds: hasHeartbeats ? Math.max(graceSeconds, 4 * leasePeriodSeconds) : graceSeconds,
        renewTime: formatMicroTime(world.clock.now()),
      },
    };
  }

  async #find(name: string): Promise<Lease | undefined> {
    try {
      return await this.#options.client.get(leases, { name, namespace });
    } catch (error) {
      if (isReason(error, "NotFound")) return undefined;
      throw error;
    }
  }
}
