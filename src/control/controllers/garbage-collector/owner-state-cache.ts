/** Determines whether an object's owners exist, from the graph if possible and from the API server otherwise. */
import { isReason, type KubeObject } from "#api/index.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import type { Client, DiscoveredResource, ResourceReference } from "#api/client/index.ts";
import { isWaitingForDependents, ownersOf, type GraphNode, type OwnerGraph } from "./graph.ts";
import type { OwnerState } from "./plan.ts";

export class OwnerStateCache {
  readonly #client: Client;
  readonly #graph: OwnerGraph;
  /** Served kinds, by `group/kind`. */
  readonly #resources = new Map<string, DiscoveredResource>();

  constructor(client: Client, graph: OwnerGraph) {
    this.#client = client;
    this.#graph = graph;
  }

  addKind(resource: DiscoveredResource): void {
    this.#resources.set(idOf(resource), resource);
  }

  removeKind(resource: DiscoveredResource): void {
    if (this.isServed(resource)) this.#resources.delete(idOf(resource));
  }

  isServed(resource: DiscoveredResource): boolean {
    return this.#resources.get(idOf(resource)) === resource;
  }

  /** Returns false if an owner's kind is not served, or if an owner may exist but no informer has reported it. */
  hasObservedOwnersOnly(node: GraphNode): boolean {
    return ownersOf(node).every((owner) => (this.#knownStateOf(node, owner) ?? "unknown") !== "unknown");
  }

  /**
   * Reports whether the object can be skipped because all its owners exist, which is the common case. Deleting an owner
   * enqueues its dependents.
   */
  isSettled(uid: string): boolean {
    const node = this.#graph.get(uid);
    if (!node || node.metadata.deletionTimestamp) return false;
    return ownersOf(node).every((owner) => this.#knownStateOf(node, owner) === "present");
  }

  async stateOf(node: GraphNode, owner: OwnerReference): Promise<OwnerState> {
    return this.#knownStateOf(node, owner) ?? this.#lookUp(node, owner);
  }

  #resourceOf({ apiVersion, kind }: OwnerReference): DiscoveredResource | undefined {
    const group = apiVersion.includes("/") ? apiVersion.split("/")[0] : "";
    return this.#resources.get(idOf({ group, kind }));
  }

  /** Returns undefined if an API server lookup is needed. */
  #knownStateOf(node: GraphNode, owner: OwnerReference): OwnerState | undefined {
    const resource = this.#resourceOf(owner);
    const known = this.#graph.get(owner.uid);
    if (known && isSameKind(known, resource) && canOwn(known, node)) {
      return isWaitingForDependents(known) ? "waiting" : "present";
    }
    if (!known && this.#graph.isAbsent(owner.uid)) return "absent";
    if (this.#graph.isAbsent(lookupKey(node, owner))) return "absent";
    return resource ? undefined : "unknown";
  }

  async #lookUp(node: GraphNode, owner: OwnerReference): Promise<OwnerState> {
    const resource = this.#resourceOf(owner)!;
    const { namespace } = node.metadata;
    // A cluster-scoped object cannot have a namespaced owner. Never delete an object because of such an invalid
    // reference.
    if (resource.namespaced && !namespace) return "unknown";
    const name = { name: owner.name, namespace: resource.namespaced ? namespace : undefined };
    try {
      const { metadata } = await this.#client.get<KubeObject>(resource, name);
      if (metadata.uid === owner.uid) return isWaitingForDependents({ resource, metadata }) ? "waiting" : "present";
    } catch (error) {
      if (!isReason(error, "NotFound")) throw error;
      // This 404 means that the owner's kind is no longer served, not that the owner was deleted. The owner may still
      // exist.
      if (error.status.details?.name !== owner.name) return "unknown";
    }
    this.#graph.noteAbsent(lookupKey(node, owner));
    return "absent";
  }
}

/** A reference with the wrong name or namespace finds nothing, which must not condemn the owner's real dependents. */
const lookupKey = ({ metadata }: GraphNode, { apiVersion, kind, name, uid }: OwnerReference): string =>
  JSON.stringify([apiVersion, kind, metadata.namespace, name, uid]);

const idOf = ({ group, kind }: { readonly group: string; readonly kind: string }): string => `${group}/${kind}`;

function isSameKind(node: GraphNode, resource: ResourceReference<KubeObject> | undefined): boolean {
  return resource !== undefined && idOf(node.resource) === idOf(resource);
}

/** An owner must be cluster-scoped or in its dependent's namespace. */
export function canOwn(owner: GraphNode, node: GraphNode): boolean {
  return !owner.resource.namespaced || owner.metadata.namespace === node.metadata.namespace;
}
