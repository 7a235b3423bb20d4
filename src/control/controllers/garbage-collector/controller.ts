/**
 * Deletes objects of any served kind whose owners no longer exist. Queue keys are UIDs.
 *
 * @see k8s.io/kubernetes/pkg/controller/garbagecollector
 */
import { groupVersion, type KubeObject } from "#api/index.ts";
import type { OwnerReference } from "#api/types/meta.v1.ts";
import type { Client, ReconcileResult } from "#api/client/index.ts";
import {
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerImplementation,
  eventPermission,
} from "../controller.ts";
import { undefinedIfNotFound, writeAll } from "../shared/writes.ts";
import { OwnerGraph, ownersOf, type GraphNode } from "./graph.ts";
import { GraphBuilder } from "./graph-builder.ts";
import { canOwn, OwnerStateCache } from "./owner-state-cache.ts";
import { planGarbageCollection, type GarbageCollectionPlan, type OwnerState } from "./plan.ts";

/** Interval for rechecking an owner that exists on the API server but is not in any informer. */
const lookUpAgainMs = 30_000;

const listPollMs = 250;

export const garbageCollector: ControllerDescriptor = {
  name: "generic-garbage-collector",
  concurrency: 20,
  permissions: [
    { apiGroups: ["*"], resources: ["*"], verbs: ["delete", "get", "list", "patch", "watch"] },
    eventPermission,
  ],
  setUp,
};

function setUp({ client, world, informers, kinds, recorder }: ControllerContext): ControllerImplementation {
  let enqueue: (uid: string) => void = () => undefined;
  const wake = (uid: string) => enqueue(uid);
  const graph = new OwnerGraph();
  const owners = new OwnerStateCache(client, graph);
  const observer = new GraphBuilder({ clock: world.clock, informers, kinds, graph, owners, wake });

  async function reconcile(uid: string): Promise<ReconcileResult> {
    const node = graph.get(uid);
    if (!node) return;
    if (owners.hasObservedOwnersOnly(node)) observer.undecided.delete(uid);
    else observer.undecided.add(uid);
    const states = new Map<string, OwnerState>();
    if (!node.metadata.deletionTimestamp) {
      reportInvalidOwners(node);
      for (const owner of ownersOf(node)) states.set(owner.uid, await owners.stateOf(node, owner));
    }
    // The object may have changed during the requests above.
    const latest = graph.get(uid);
    if (!latest) return;
    // Ignore dependents in other namespaces. Cross-namespace owner references are invalid, and honoring them would let
    // a user in another namespace block this deletion indefinitely.
    const dependents = graph.dependentsOf(uid).filter((each) => canOwn(latest, each));
    const plan = planGarbageCollection({
      node: latest,
      dependents,
      stateOf: (owner) => states.get(owner.uid) ?? "unknown",
    });
    if (plan.type === "removeFinalizer" || plan.type === "orphanDependents") {
      // An unseen dependent would be deleted later, instead of being orphaned or awaited.
      if (observer.isListing) return { requeueAfterMs: listPollMs };
      if (plan.type === "removeFinalizer") await collectOnce(dependents);
    }
    if (plan.type === "wakeDependents") for (const { metadata } of plan.dependents) wake(metadata.uid!);
    else await carryOut(client, latest, plan);
    // An owner that is created and deleted between two informer lists produces no event, so poll for it.
    const hasUnseenOwner = states.entries().some(([owner, state]) => state === "present" && !graph.get(owner));
    return hasUnseenOwner ? { requeueAfterMs: lookUpAgainMs } : undefined;
  }

  /** Dependents that do not block their owner get one attempt while the owner still counts as waiting. */
  async function collectOnce(dependents: readonly GraphNode[]): Promise<void> {
    const uids = dependents.flatMap(({ metadata }) => (metadata.deletionTimestamp ? [] : metadata.uid!));
    await writeAll(uids, (uid) => reconcile(uid).catch(() => wake(uid)));
  }

  function reportInvalidOwners(node: GraphNode): void {
    const { resource, metadata } = node;
    for (const { kind, name, uid } of ownersOf(node)) {
      const owner = graph.get(uid);
      if (!owner || canOwn(owner, node)) continue;
      const message = `ownerRef ${kind} ${name} does not exist in namespace "${metadata.namespace ?? ""}"`;
      recorder.event(
        { apiVersion: groupVersion(resource), kind: resource.kind, metadata },
        { type: "Warning", reason: "OwnerRefInvalidNamespace", message },
      );
    }
  }

  return {
    watches: [
      {
        synced: observer.synced,
        start(add) {
          enqueue = add;
          for (const uid of graph.uids()) if (!owners.isSettled(uid)) add(uid);
          return () => {
            enqueue = () => undefined;
          };
        },
      },
    ],
    reconcile,
    stop: () => observer.stop(),
  };
}

async function carryOut(
  client: Client,
  node: GraphNode,
  plan: Exclude<GarbageCollectionPlan, { readonly type: "wakeDependents" }>,
): Promise<void> {
  const { finalizers = [], uid, resourceVersion } = node.metadata;
  const removeFinalizer = (finalizer: string) =>
    patch(client, node, { finalizers: finalizers.filter((each) => each !== finalizer) });
  switch (plan.type) {
    case "keep":
      return;
    case "orphanDependents":
      await Promise.all(plan.dependents.map((each) => setOwners(client, each, ownersWithout(each, node))));
      return removeFinalizer("orphan");
    case "removeFinalizer":
      return removeFinalizer(plan.finalizer);
    case "setOwners":
      return setOwners(client, node, plan.ownerReferences);
    case "delete": {
      if (plan.unblockOwners) await setOwners(client, node, unblocked(node));
      // The resourceVersion precondition fails the delete if the object has gained an owner. The precondition is
      // omitted after `setOwners`, because that write has just changed the resourceVersion.
      const preconditions = plan.unblockOwners ? { uid } : { uid, resourceVersion };
      return remove(client, node, { propagationPolicy: plan.propagation, preconditions });
    }
  }
}

async function remove(client: Client, { resource, metadata }: GraphNode, options: Parameters<Client["delete"]>[2]) {
  const { name = "", namespace } = metadata;
  await undefinedIfNotFound(client.delete(resource, { name, namespace }, options));
}

function setOwners(client: Client, node: GraphNode, ownerReferences: readonly OwnerReference[]): Promise<void> {
  return patch(client, node, { ownerReferences });
}

async function patch(client: Client, { resource, metadata }: GraphNode, changes: object): Promise<void> {
  const { name = "", namespace, uid, resourceVersion } = metadata;
  const body = { metadata: { uid, resourceVersion, ...changes } };
  await undefinedIfNotFound(client.patch<KubeObject>(resource, { name, namespace }, body, { type: "merge" }));
}

function ownersWithout(node: GraphNode, owner: GraphNode): OwnerReference[] {
  return ownersOf(node).filter((each) => each.uid !== owner.metadata.uid);
}

function unblocked(node: GraphNode): OwnerReference[] {
  return ownersOf(node).map((each) => ({ ...each, blockOwnerDeletion: false }));
}
