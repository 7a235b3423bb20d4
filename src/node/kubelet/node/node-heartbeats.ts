/**
 * Tells the node controller that this node is alive (decision 0110). A heartbeat costs the servers no write. The Lease is
 * renewed rarely, and whenever the servers may have missed the node. Servers that take no heartbeats get the Lease each time.
 */
import {
  ApiError,
  formatMicroTime,
  graceSecondsAnnotation,
  heartbeatPath,
  heartbeatTtlMs,
  isReason,
  nodeLeaseNamespace as namespace,
} from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";

export interface NodeHeartbeatsOptions {
  readonly world: World;
  readonly client: Client;
  /** The node may be silent for this time before it is not ready. */
  readonly graceSeconds: number;
  /** `onHeartbeat` is called when a heartbeat is sent. The result is called when the API server has taken it. */
  readonly onHeartbeat?: (() => () => void) | undefined;
  /** While this returns true, the node sends no heartbeats, and renews its Lease four times in `graceSeconds`. */
  readonly isSparing?: (() => boolean) | undefined;
}

/** Beside heartbeats, the Lease serves programs that look at it. As upstream's, it lasts four periods. */
const leasePeriodSeconds = 30;
const { leases } = resourceReferences;

export class NodeHeartbeats {
  readonly #options: NodeHeartbeatsOptions;
  #lease: Lease | undefined;
  /** These say when the last heartbeat that was taken had been sent, and the last one with a renewal of the Lease. */
  #takenMs = Number.NEGATIVE_INFINITY;
  #renewedMs = Number.NEGATIVE_INFINITY;

  constructor(options: NodeHeartbeatsOptions) {
    this.#options = options;
  }

  /** Resolves with the longest silence, in milliseconds, that the servers can have measured before this heartbeat. */
  async send(node: Node): Promise<number> {
    const { world, onHeartbeat, graceSeconds } = this.#options;
    const { clock } = world;
    const sentMs = clock.monotonicMs();
    const isSparing = this.#options.isSparing?.() ?? false;
    if (isSparing && sentMs - this.#takenMs < (graceSeconds * 1000) / 4) return 0;
    const onTaken = onHeartbeat?.();
    const isTaken = !isSparing && (await this.#post());
    // The node controller looks at the Lease before it replaces pods, so the Lease must show each return.
    const wasMissed = clock.monotonicMs() - this.#takenMs >= heartbeatTtlMs;
    if (!isTaken || wasMissed || sentMs - this.#renewedMs >= leasePeriodSeconds * 1000) {
      await this.#renew(node, isTaken);
      this.#renewedMs = isTaken ? sentMs : Number.NEGATIVE_INFINITY;
    }
    const silentMs = clock.monotonicMs() - this.#takenMs;
    this.#takenMs = sentMs;
    onTaken?.();
    return silentMs;
  }

  /** Resolves with false if the server does not know heartbeats. An older one also lacks the rule that allows them. */
  async #post(): Promise<boolean> {
    try {
      await this.#options.client.raw(heartbeatPath, { method: "POST" });
      return true;
    } catch (error) {
      if (error instanceof ApiError && (error.code === 404 || error.code === 403)) return false;
      throw error;
    }
  }

  async #renew({ metadata: { name = "", uid = "" } }: Node, hasHeartbeats: boolean): Promise<void> {
    const { client } = this.#options;
    const known = this.#lease ?? (await this.#find(name));
    const ownerReferences = [{ apiVersion: "v1", kind: "Node", name, uid }];
    const next = this.#renewed(known ?? { metadata: { name, namespace, ownerReferences } }, hasHeartbeats);
    // After a failure, it is not known what the server has.
    this.#lease = undefined;
    this.#lease = await (known ? client.update(leases, next) : client.create(leases, next));
  }

  #renewed({ metadata, spec }: Lease, hasHeartbeats: boolean): Lease {
    const { world, graceSeconds } = this.#options;
    const { [graceSecondsAnnotation]: _, ...others } = metadata.annotations ?? {};
    const annotations = hasHeartbeats ? { ...others, [graceSecondsAnnotation]: String(graceSeconds) } : others;
    return {
      // The server keeps the managers of the fields, which would be half of the request.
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
