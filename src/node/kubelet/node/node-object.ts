/** The Node object of this machine: created once, and written again when its status differs or is too old. */
import { isReason, semanticallyEqual } from "#api/index.ts";
import { type Client, resourceReferences } from "#api/client/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { equalJson, type World } from "#lib/base/index.ts";
import { newNode, type NodeFacts, nodeLabels, nodeStatus, significantNodeStatus } from "./node-status.ts";

export interface NodeObjectOptions {
  readonly world: World;
  readonly client: Client;
  readonly facts: () => Promise<NodeFacts>;
  /** An unchanged status is written again after this time. */
  readonly statusPeriodMs: number;
}

export class NodeObject {
  readonly #options: NodeObjectOptions;
  #node: Node | undefined;
  #writtenMs = Number.NEGATIVE_INFINITY;
  #isStale = false;

  constructor(options: NodeObjectOptions) {
    this.#options = options;
  }

  /** Returns the Node as it was last read or written, or undefined before registration. */
  get latest(): Node | undefined {
    return this.#node;
  }

  async register(): Promise<void> {
    const { world, client } = this.#options;
    const facts = await this.#options.facts();
    try {
      this.#node = await client.create(resourceReferences.nodes, newNode(facts, world.clock.now()));
      this.#writtenMs = world.clock.monotonicMs();
    } catch (error) {
      if (!isReason(error, "AlreadyExists")) throw error;
      this.#node = await client.get(resourceReferences.nodes, { name: facts.nodeName });
      await this.#writeLabels(this.#node, facts);
    }
    // After a conflict the object has been read again.
    if (!(await this.writeStatus(facts))) await this.writeStatus(facts);
  }

  async #writeLabels({ metadata }: Node, facts: NodeFacts): Promise<void> {
    const labels = { ...metadata.labels, ...nodeLabels(facts) };
    // A label with an empty value, as that of a server, is not an absent one.
    if (equalJson(labels, metadata.labels)) return;
    const patch = { metadata: { labels } };
    const name = { name: facts.nodeName };
    this.#node = await this.#options.client.patch(resourceReferences.nodes, name, patch, { type: "merge" });
  }

  /**
   * Resolves with false if another client has changed the object. The object is then read again, and the caller tries
   * again.
   */
  async writeStatus(given?: NodeFacts): Promise<boolean> {
    const { world, client, statusPeriodMs } = this.#options;
    const facts = given ?? (await this.#options.facts());
    if (this.#isStale) await this.#read(facts);
    const node = this.#node!;
    const status = nodeStatus(facts, node.status, world.clock.now());
    const isDue = world.clock.monotonicMs() - this.#writtenMs >= statusPeriodMs;
    const isSame = semanticallyEqual(significantNodeStatus(node.status), significantNodeStatus(status));
    if (isSame && !isDue) return true;
    try {
      this.#node = await client.update(resourceReferences.nodes, { ...node, status }, { subresource: "status" });
      this.#writtenMs = world.clock.monotonicMs();
      return true;
    } catch (error) {
      if (!isReason(error, "Conflict")) throw error;
      await this.#read(facts);
      return false;
    }
  }

  async #read({ nodeName }: NodeFacts): Promise<void> {
    // A change during the request asks for another one.
    this.#isStale = false;
    try {
      this.#node = await this.#options.client.get(resourceReferences.nodes, { name: nodeName });
    } catch (error) {
      this.#isStale = true;
      throw error;
    }
  }

  /** Another client has changed the object. The next `writeStatus` reads it first. */
  invalidate(): void {
    this.#isStale = true;
  }

  /** The next `writeStatus` writes, changed or not. */
  expire(): void {
    this.#writtenMs = Number.NEGATIVE_INFINITY;
  }
}
