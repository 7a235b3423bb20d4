/**
 * Creates and deletes pods for controllers, records Events, and tracks writes that the informer does not reflect yet.
 */
import { cloneJson, errorMessage } from "#lib/base/index.ts";
import { type Draft, isNamespaceTerminating, isReason, keyOf, type LiveObject, newControllerRef } from "#api/index.ts";
import type { Pod, PodTemplateSpec } from "#api/types/core.v1.ts";
import {
  apiVersionOf,
  createWriteTracker,
  resourceReferences,
  type Client,
  type EventRecorder,
  type Informer,
  type WriteTracker,
  type ResourceReference,
} from "#api/client/index.ts";
import { slowStartBatch } from "./slow-start.ts";

const podResource = resourceReferences.pods;

export interface PodFailure {
  readonly error: unknown;
  readonly reason: "FailedCreate" | "FailedDelete";
  readonly message: string;
}

export interface PodControl {
  /** Created and updated pods, by owner key. */
  readonly written: WriteTracker;
  /**
   * Creates pods in growing batches and stops at the first failure. A terminating namespace is not a failure, because
   * the owner is being deleted too.
   */
  create(key: string, owner: LiveObject, pods: readonly Draft<Pod>[]): Promise<PodFailure | undefined>;
  /** Deletes the pods concurrently. A pod that no longer exists is not a failure. */
  delete(owner: LiveObject, pods: readonly Pod[]): Promise<PodFailure | undefined>;
  /** Reports whether this controller has deleted the pod but the informer does not reflect that yet. */
  isPendingDeletion(pod: Pod): boolean;
  /** Reports whether this controller has deleted any of the owner's pods and the informer does not reflect that yet. */
  hasPendingDeletions(owner: LiveObject): boolean;
}

/** Formats an Event message. `error` is empty on success. */
export type PodEventText = (of: {
  readonly verb: "create" | "delete";
  readonly owner: LiveObject;
  readonly name: string;
  readonly error: string;
}) => string;

const usualText: PodEventText = ({ verb, name, error }) => {
  if (verb === "create") return error ? `Error creating: ${error}` : `Created pod: ${name}`;
  return error ? `Error deleting: ${error}` : `Deleted pod: ${name}`;
};

export function createPodControl(of: {
  readonly client: Client;
  readonly recorder: EventRecorder;
  readonly pods: Informer<Pod>;
  readonly eventText?: PodEventText;
}): PodControl {
  const { client, recorder, pods, eventText = usualText } = of;
  const written = createWriteTracker(pods);
  const pendingDeletions = new PendingDeletions();
  pods.subscribe(({ type, object }) => {
    if (type === "deleted" || object.metadata.deletionTimestamp) pendingDeletions.delete(object.metadata.uid);
  });

  function report(owner: LiveObject, what: Omit<Parameters<PodEventText>[0], "owner">): void {
    const verb = what.verb === "create" ? "Create" : "Delete";
    const message = eventText({ ...what, owner });
    if (what.error) recorder.event(owner, { type: "Warning", reason: `Failed${verb}`, message });
    else recorder.event(owner, { type: "Normal", reason: `Successful${verb}`, message });
  }

  /** Tells a failed UID precondition from other conflicts, such as a webhook's, which no watch event follows. */
  function isGone({ metadata: { name = "", namespace, uid } }: Pod): Promise<boolean> {
    return client.get(podResource, { name, namespace }).then(
      (live) => live.metadata.uid !== uid,
      (error: unknown) => isReason(error, "NotFound"),
    );
  }

  async function deletePod(owner: LiveObject, pod: Pod): Promise<void> {
    const { name, namespace, uid } = pod.metadata;
    try {
      // If the informer has already seen a deletion, no further event may come to clear the entry.
      const cached = pods.get(keyOf(pod))?.metadata;
      if (cached?.uid === uid && !cached?.deletionTimestamp) pendingDeletions.add(uid, owner.metadata.uid);
      await client.delete(podResource, { name, namespace }, { preconditions: { uid } });
    } catch (error) {
      if (isReason(error, "NotFound") || (isReason(error, "Conflict") && (await isGone(pod)))) return;
      pendingDeletions.delete(uid);
      report(owner, { verb: "delete", name, error: errorMessage(error) });
      throw error;
    }
    report(owner, { verb: "delete", name, error: "" });
  }

  return {
    written,
    async create(key, owner, wanted) {
      const result = await slowStartBatch(wanted, async (each) => {
        const pod = await client.create(podResource, each);
        written.wrote(key, pod.metadata.resourceVersion);
        report(owner, { verb: "create", name: pod.metadata.name, error: "" });
      });
      if (!result || isNamespaceTerminating(result.error)) return undefined;
      const message = errorMessage(result.error);
      report(owner, { verb: "create", name: result.item.metadata.name ?? "", error: message });
      return { error: result.error, reason: "FailedCreate", message };
    },
    async delete(owner, victims) {
      const results = await Promise.allSettled(victims.map((pod) => deletePod(owner, pod)));
      const failed = results.find((each) => each.status === "rejected");
      return failed && { error: failed.reason, reason: "FailedDelete", message: errorMessage(failed.reason) };
    },
    isPendingDeletion: ({ metadata }) => pendingDeletions.has(metadata.uid) && !metadata.deletionTimestamp,
    hasPendingDeletions: ({ metadata }) => pendingDeletions.isAnyOf(metadata.uid),
  };
}

/** The UIDs of pods with a pending deletion, and a count per owner. */
class PendingDeletions {
  readonly #owners = new Map<string, string>();
  readonly #counts = new Map<string, number>();

  has = (uid: string): boolean => this.#owners.has(uid);

  isAnyOf = (owner: string): boolean => this.#counts.has(owner);

  add(uid: string, owner: string): void {
    if (this.#owners.has(uid)) return;
    this.#owners.set(uid, owner);
    this.#counts.set(owner, (this.#counts.get(owner) ?? 0) + 1);
  }

  delete(uid: string): void {
    const owner = this.#owners.get(uid);
    if (owner === undefined) return;
    this.#owners.delete(uid);
    const count = this.#counts.get(owner)! - 1;
    if (count > 0) this.#counts.set(owner, count);
    else this.#counts.delete(owner);
  }
}

/** Builds an unnamed pod from the template, with the owner as its controller. */
export function podFromTemplate<T extends LiveObject>(
  owner: T,
  resource: ResourceReference<T>,
  template: PodTemplateSpec | undefined,
): Draft<Pod> {
  const { metadata, spec } = cloneJson(template) ?? {};
  const { labels, annotations, finalizers } = metadata ?? {};
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      generateName: `${owner.metadata.name}-`,
      namespace: owner.metadata.namespace,
      ...(labels ? { labels } : {}),
      ...(annotations ? { annotations } : {}),
      ...(finalizers ? { finalizers } : {}),
      ownerReferences: [newControllerRef(owner, { apiVersion: apiVersionOf(resource), kind: resource.kind })],
    },
    spec,
  };
}
