/**
 * The Lease of this node. Its renewals are the heartbeats by which the node controller knows that the node is alive.
 */
import { formatMicroTime, isReason } from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Lease } from "#api/types/coordination.v1.ts";
import type { Node } from "#api/types/core.v1.ts";
import type { World } from "#lib/base/index.ts";

export interface NodeLeaseOptions {
  readonly world: World;
  readonly client: Client;
  readonly durationSeconds: number;
  /** `onHeartbeat` is called when a heartbeat is sent. The result is called when the API server has taken it. */
  readonly onHeartbeat?: (() => () => void) | undefined;
}

const namespace = "kube-node-lease";

export class NodeLease {
  readonly #options: NodeLeaseOptions;
  #lease: Lease | undefined;

  constructor(options: NodeLeaseOptions) {
    this.#options = options;
  }

  async renew(node: Node): Promise<void> {
    const { world, client, durationSeconds, onHeartbeat } = this.#options;
    const name = node.metadata.name!;
    const onTaken = onHeartbeat?.();
    const spec = {
      holderIdentity: name,
      leaseDurationSeconds: durationSeconds,
      renewTime: formatMicroTime(world.clock.now()),
    };
    const lease = this.#lease;
    try {
      this.#lease = lease
        ? await client.update(resourceReferences.leases, { ...lease, spec: { ...lease.spec, ...spec } })
        : await this.#create(node, spec);
    } catch (error) {
      if (isReason(error, "Conflict", "NotFound")) this.#lease = await this.#find(name);
      throw error;
    }
    onTaken?.();
  }

  async #create({ metadata }: Node, spec: NonNullable<Lease["spec"]>): Promise<Lease> {
    const { client } = this.#options;
    const name = metadata.name!;
    const owner = { apiVersion: "v1", kind: "Node", name, uid: metadata.uid! };
    try {
      const lease: Lease = { metadata: { name, namespace, ownerReferences: [owner] }, spec };
      return await client.create(resourceReferences.leases, lease);
    } catch (error) {
      const found = isReason(error, "AlreadyExists") ? await this.#find(name) : undefined;
      if (!found) throw error;
      return client.update(resourceReferences.leases, { ...found, spec: { ...found.spec, ...spec } });
    }
  }

  async #find(name: string): Promise<Lease | undefined> {
    try {
      return await this.#options.client.get(resourceReferences.leases, { name, namespace });
    } catch (error) {
      if (isReason(error, "NotFound")) return undefined;
      throw error;
    }
  }
}
