/**
 * Creates this node's Node object, and rewrites its status when the status changes or gets too old.
 *
 * @see k8s.io/kubernetes/pkg/kubelet
 */
import { isReason, semanticallyEqual } from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { equalJson, type World } from "#lib/base/index.ts";
import {
  newNode,
  type NodeStatusInput,
  nodeLabels,
  nodeStatus,
  significantNodeStatus,
  withZeroExtendedResources,
} from "./node-status.ts";

export interface NodeObjectManagerOptions {
  readonly world: World;
  readonly client: Client;
  readonly input: () => Promise<NodeStatusInput>;
  /** Interval at which an unchanged status is rewritten. */
  readonly statusPeriodMs: number;
  /** Resets the extended resources of an existing Node, because a reinstalled host may lack their devices or plugins. */
  readonly isFirstStart?: boolean;
}

const registerAttemptsMax = 5;

export class NodeObjectManager {
  readonly #options: NodeObjectManagerOptions;
  #node: Node | undefined;
  #writtenMs = Number.NEGATIVE_INFINITY;
  #isStale = false;
  #hasRegistered = false;

  constructor(options: NodeObjectManagerOptions) {
    this.#options = options;
  }

  /** Returns the Node as it was last read or written, or undefined before registration. */
  get latest(): Node | undefined {
    return this.#node;
  }

  /** Resolves only after the Node has the current status, including the addresses at which the kubelet is reached. */
  async register(): Promise<void> {
    const { world, client } = this.#options;
    const input = await this.#options.input();
    try {
      this.#node = await client.create(resourceReferences.nodes, newNode(input, world.clock.now()));
      this.#writtenMs = world.clock.monotonicMs();
    } catch (error) {
      if (!isReason(error, "AlreadyExists")) throw error;
      this.#node = await client.get(resourceReferences.nodes, { name: input.nodeName });
      await this.#writeLabels(this.#node, input);
    }
    // Controllers also write to the Node when the node starts, so several conflicts in a row are possible.
    for (let attempt = 1; !(await this.writeStatus(input)); attempt++) {
      if (attempt === registerAttemptsMax) throw new Error("other clients keep changing the Node");
    }
    this.#hasRegistered = true;
  }

  async #writeLabels({ metadata }: Node, input: NodeStatusInput): Promise<void> {
    const labels = { ...metadata.labels, ...nodeLabels(input) };
    // A label with an empty value, such as the control plane role, differs from a missing label.
    if (equalJson(labels, metadata.labels)) return;
    const patch = { metadata: { labels } };
    const name = { name: input.nodeName };
    this.#node = await this.#options.client.patch(resourceReferences.nodes, name, patch, { type: "merge" });
  }

  /** Returns false on a conflict. The object has then been re-read, and the caller should retry. */
  async writeStatus(given?: NodeStatusInput): Promise<boolean> {
    const { world, client, statusPeriodMs, isFirstStart } = this.#options;
    const input = given ?? (await this.#options.input());
    if (this.#isStale) await this.#read(input);
    const node = this.#node!;
    const previous = isFirstStart && !this.#hasRegistered ? withZeroExtendedResources(node.status) : node.status;
    const status = nodeStatus(input, previous, world.clock.now());
    const isDue = world.clock.monotonicMs() - this.#writtenMs >= statusPeriodMs;
    const isSame = semanticallyEqual(significantNodeStatus(node.status), significantNodeStatus(status));
    if (isSame && !isDue) return true;
    try {
      this.#node = await client.update(resourceReferences.nodes, { ...node, status }, { subresource: "status" });
      this.#writtenMs = world.clock.monotonicMs();
      return true;
    } catch (error) {
      if (!isReason(error, "Conflict")) throw error;
      await this.#read(input);
      return false;
    }
  }

  async #read({ nodeName }: NodeStatusInput): Promise<void> {
    // Clear the flag first, so that an invalidation during the request causes another read.
    this.#isStale = false;
    try {
      this.#node = await this.#options.client.get(resourceReferences.nodes, { name: nodeName });
    } catch (error) {
      this.#isStale = true;
      throw error;
    }
  }

  /** Makes the next `writeStatus` re-read the object, because another client has changed it. */
  invalidate(): void {
    this.#isStale = true;
  }

  /** Makes the next `writeStatus` write even if nothing has changed. */
  expire(): void {
    this.#writtenMs = Number.NEGATIVE_INFINITY;
  }
}
