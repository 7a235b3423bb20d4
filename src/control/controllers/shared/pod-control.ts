/**
 * Creates and deletes pods for controllers, reports it in events, and remembers what the informer does not show yet.
 */
import { cloneJson, errorMessage } from "#lib/base/index.ts";
import { isNamespaceTerminating, isReason, newControllerRef, type KubeObject } from "#api/index.ts";
import type { Pod, PodTemplateSpec } from "#api/types/core.v1.ts";
import {
  apiVersionOf,
  createOwnWrites,
  resourceReferences,
  type Client,
  type EventRecorder,
  type Informer,
  type OwnWrites,
  type ResourceReference,
} from "#api/client/index.ts";
import { inSlowStartBatches } from "./slow-start.ts";

const podResource = resourceReferences.pods;

export interface PodFailure {
  readonly error: unknown;
  readonly reason: "FailedCreate" | "FailedDelete";
  readonly message: string;
}

export interface PodControl {
  /** `written` holds created and changed pods, by the key of their owner. */
  readonly written: OwnWrites;
  /**
   * Creates few pods at first and then more at a time, and stops at the first failure. It is no failure if the
   * namespace is being deleted: the owner is deleted with it.
   */
  create(key: string, owner: KubeObject, pods: readonly Pod[]): Promise<PodFailure | undefined>;
  /** Deletes all pods at once. A pod that does not exist any more is no failure. */
  delete(owner: KubeObject, pods: readonly Pod[]): Promise<PodFailure | undefined>;
  /** The pod was deleted here, and the informer does not show it yet. */
  isGoing(pod: Pod): boolean;
  /** Returns whether `isGoing` holds for any pod of the owner. */
  isAnyGoing(owner: KubeObject): boolean;
}

/** Returns the message of an event. `error` is empty after a success. */
export type PodEventText = (of: {
  readonly verb: "create" | "delete";
  readonly owner: KubeObject;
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
  const written = createOwnWrites(pods);
  const going = new GoingPods();
  pods.subscribe(({ type, object }) => {
    if (type === "deleted" || object.metadata.deletionTimestamp) going.delete(object.metadata.uid!);
  });

  function report(owner: KubeObject, what: Omit<Parameters<PodEventText>[0], "owner">): void {
    const verb = what.verb === "create" ? "Create" : "Delete";
    const message = eventText({ ...what, owner });
    if (what.error) recorder.event(owner, { type: "Warning", reason: `Failed${verb}`, message });
    else recorder.event(owner, { type: "Normal", reason: `Successful${verb}`, message });
  }

  async function deletePod(owner: KubeObject, pod: Pod): Promise<void> {
    const { name, namespace, uid } = pod.metadata;
    try {
      going.add(uid!, owner.metadata.uid!);
      await client.delete(podResource, { name: name!, namespace }, { preconditions: { uid } });
    } catch (error) {
      // NotFound or another uid means that this pod does not exist any more.
      if (isReason(error, "NotFound", "Conflict")) return;
      going.delete(uid!);
      report(owner, { verb: "delete", name: name!, error: errorMessage(error) });
      throw error;
    }
    report(owner, { verb: "delete", name: name!, error: "" });
  }

  return {
    written,
    async create(key, owner, wanted) {
      const result = await inSlowStartBatches(wanted, async (each) => {
        const pod = await client.create(podResource, each);
        written.wrote(key, pod.metadata.resourceVersion);
        report(owner, { verb: "create", name: pod.metadata.name!, error: "" });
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
    isGoing: ({ metadata }) => going.has(metadata.uid!) && !metadata.deletionTimestamp,
    isAnyGoing: ({ metadata }) => going.isAnyOf(metadata.uid!),
  };
}

/** `GoingPods` holds the uids of deleted pods, with their number for each owner. */
class GoingPods {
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

/** Returns a pod of the template, controlled by the owner, and without a name. */
export function podFromTemplate<T extends KubeObject>(
  owner: T,
  resource: ResourceReference<T>,
  template: PodTemplateSpec | undefined,
): Pod {
  const { metadata, spec } = cloneJson(template) ?? {};
  const { labels, annotations, finalizers } = metadata ?? {};
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      namespace: owner.metadata.namespace,
      ...(labels ? { labels } : {}),
      ...(annotations ? { annotations } : {}),
      ...(finalizers ? { finalizers } : {}),
      ownerReferences: [newControllerRef(owner, { apiVersion: apiVersionOf(resource), kind: resource.kind })],
    },
    spec,
  };
}
