/**
 * Creates a VolumeAttachment for each node whose pods need a CSI volume, and deletes it once the node has unmounted the
 * volume. The driver's attacher does the actual work, and holds a finalizer on the object until the volume is detached.
 *
 * @see k8s.io/kubernetes/pkg/controller/volume/attachdetach
 */
import {
  volumeAttachmentName,
  detachingAnnotation,
  fenceTimeoutMsOf,
  isBoundTo,
  isDetaching,
  isFenceable,
  keyOf,
  needsAttachment,
  semanticallyEqual,
  uniqueVolumeName,
  pvcKeysOf,
} from "#api/index.ts";
import { createWriteTracker, type InformerSet, resourceReferences } from "#api/client/index.ts";
import type { Node, PersistentVolume, Pod } from "#api/types/core.v1.ts";
import type { VolumeAttachment } from "#api/types/storage.v1.ts";
import {
  staleCacheRequeueMs,
  type ControllerContext,
  type ControllerDescriptor,
  type ControllerImplementation,
  eventPermission,
  type Watch,
  watch,
  watchChanges,
} from "../controller.ts";
import { byPvcKey } from "../shared/pods.ts";
import { deleteObject, undefinedIfNotFound } from "../shared/writes.ts";
import { type DetachInput, isMultiAttachForbidden, canDetachVolume, needsVolumes, planAttachments } from "./plan.ts";

const { volumeAttachments, nodes: nodeResource } = resourceReferences;

const byUniqueName = "uniqueName";
const byVolume = "volume";
const byNode = "node";
/** Polling interval while waiting for a node to unmount. Node updates trigger an earlier check. */
const recheckMs = 10_000;
const fencedRecheckMs = 1_000;

/** Queue keys are unique volume names, because several PersistentVolumes can refer to the same volume. */
export const attachDetachController: ControllerDescriptor = {
  name: "attachdetach-controller",
  concurrency: 4,
  permissions: [
    { apiGroups: ["storage.k8s.io"], resources: ["volumeattachments"], verbs: ["create", "delete", "patch"] },
    { apiGroups: [""], resources: ["nodes"], verbs: ["get"] },
    { apiGroups: [""], resources: ["nodes/status"], verbs: ["patch"] },
    eventPermission,
  ],
  setUp: (context) => new AttachDetach(context),
};

/** Writes `status.volumesAttached` of Nodes. */
export const attachedVolumesController: ControllerDescriptor = {
  ...attachDetachController,
  name: "attached-volumes-controller",
  identity: attachDetachController.name,
  setUp({ client, informers }) {
    const { attachments, nodes, namesOf } = informersOf(informers);
    return {
      watches: [
        watch(attachments, ({ spec }) => [spec.nodeName]),
        watch(nodes, ({ metadata, status }) => (status?.volumesAttached?.length ? [metadata.name] : [])),
      ],
      async reconcile(name) {
        const node = nodes.get(name);
        if (!node) return;
        const attached = attachments
          .byIndex(byNode, name)
          .filter(({ metadata, status }) => status?.attached && !metadata.deletionTimestamp);
        const names = attached.flatMap(namesOf).toSorted();
        const volumesAttached = names.map((each) => ({ name: each, devicePath: "" }));
        if (semanticallyEqual(volumesAttached, node.status?.volumesAttached ?? [])) return;
        const how = { type: "merge", subresource: "status" } as const;
        await undefinedIfNotFound(client.patch(nodeResource, { name }, { status: { volumesAttached } }, how));
      },
    };
  },
};

const uniqueNamesOf = (volume: PersistentVolume | undefined): readonly string[] =>
  volume?.spec?.csi ? [uniqueVolumeName(volume.spec.csi)] : [];

function informersOf(informers: InformerSet) {
  const volumes = informers.informer(resourceReferences.persistentVolumes);
  const attachments = informers.informer(volumeAttachments);
  const pods = informers.informer(resourceReferences.pods);
  volumes.addIndex(byUniqueName, uniqueNamesOf);
  attachments.addIndex(byVolume, ({ spec }) => [spec.source.persistentVolumeName ?? ""]);
  attachments.addIndex(byNode, ({ spec }) => [spec.nodeName]);
  pods.addIndex(byPvcKey, pvcKeysOf);
  return {
    volumes,
    attachments,
    pods,
    claims: informers.informer(resourceReferences.persistentVolumeClaims),
    drivers: informers.informer(resourceReferences.csiDrivers),
    nodes: informers.informer(nodeResource),
    namesOf: ({ spec }: VolumeAttachment) => uniqueNamesOf(volumes.get(spec.source.persistentVolumeName ?? "")),
  };
}

/** A pod that uses the CSI volume, and the PersistentVolume through which the pod refers to that volume. */
interface VolumeUser {
  readonly pod: Pod;
  readonly volume: PersistentVolume;
}

interface VolumeMemory {
  /**
   * Nodes on which the last pods to use the volume were all fenced (`kubun.dev/fence-after`), so the volume can be
   * detached sooner. This set is kept only in memory, so a new leader waits for the full unmount timeout.
   */
  readonly fenced: ReadonlySet<string>;
  /** When each node's attachment stopped being needed. */
  readonly unwantedSince: ReadonlyMap<string, number>;
  /** The last Event message, by pod UID. */
  readonly reported: ReadonlyMap<string, string>;
}

class AttachDetach implements ControllerImplementation {
  readonly watches: readonly Watch[];
  readonly #context: ControllerContext;
  readonly #objects: ReturnType<typeof informersOf>;
  readonly #writes;
  readonly #memories = new Map<string, VolumeMemory>();
  /** Deleted Nodes that still have attachments. */
  readonly #deletedNodes = new Map<string, Node>();

  constructor(context: ControllerContext) {
    this.#context = context;
    const { volumes, attachments, pods, claims, drivers, nodes, namesOf } = (this.#objects = informersOf(
      context.informers,
    ));
    this.#writes = createWriteTracker(attachments);
    const ofClaim = (key: string) => uniqueNamesOf(volumes.get(claims.get(key)?.spec?.volumeName ?? ""));
    this.watches = [
      watch(pods, (pod) => pvcKeysOf(pod).flatMap(ofClaim)),
      watch(claims, (claim) => uniqueNamesOf(volumes.get(claim.spec?.volumeName ?? ""))),
      watch(volumes, uniqueNamesOf),
      watch(attachments, namesOf),
      watch(drivers, ({ metadata }) =>
        [...volumes.list()].filter(({ spec }) => spec?.csi?.driver === metadata.name).flatMap(uniqueNamesOf),
      ),
      watchChanges(nodes, ({ type, object }, enqueue) => {
        if (type === "deleted") this.#deletedNodes.set(object.metadata.name, object);
        for (const name of this.#deletedNodes.keys())
          if (attachments.byIndex(byNode, name).length === 0) this.#deletedNodes.delete(name);
        for (const key of attachments.byIndex(byNode, object.metadata.name).flatMap(namesOf)) enqueue(key);
      }),
    ];
  }

  async reconcile(key: string) {
    // A stale informer could cause an exclusive volume to be attached twice.
    if (!this.#writes.isCaughtUp(key)) return { requeueAfterMs: staleCacheRequeueMs };
    const volumes = this.#objects.volumes.byIndex(byUniqueName, key);
    const users = volumes.flatMap((volume) => this.#usersOf(volume));
    const present = await this.#attachmentsOf(volumes);
    const wanted = [...new Set(users.map(({ pod }) => pod.spec.nodeName!))];
    const plan = planAttachments({
      wanted,
      present: [...present.keys()],
      isExclusive: volumes.some(isMultiAttachForbidden),
    });
    for (const attachment of wanted.flatMap((node) => present.get(node) ?? [])) {
      if (isDetaching(attachment) && !attachment.metadata.deletionTimestamp)
        await this.#setDetaching(key, attachment, false);
    }
    for (const nodeName of plan.attach) {
      await this.#attach(
        key,
        users.find(({ pod }) => pod.spec.nodeName === nodeName)!,
      );
    }
    const before = this.#memories.get(key);
    const nowMs = this.#context.world.clock.monotonicMs();
    const unwantedSince = new Map(plan.detach.map((node) => [node, before?.unwantedSince.get(node) ?? nowMs]));
    const reported = this.#report(users, { present, blocked: plan.blocked, before: before?.reported });
    const isFenced = ({ pod, volume }: VolumeUser) => fenceTimeoutMsOf(pod) !== undefined && isFenceable(volume);
    const fenced = new Set([
      ...wanted.filter((node) => users.filter(({ pod }) => pod.spec.nodeName === node).every(isFenced)),
      ...plan.detach.filter((node) => before?.fenced.has(node)),
    ]);
    if (unwantedSince.size + reported.size + fenced.size === 0) this.#memories.delete(key);
    else this.#memories.set(key, { unwantedSince, reported, fenced });
    for (const [node, sinceMs] of unwantedSince) {
      await this.#detach(present.get(node)!, {
        volume: key,
        deletedNode: this.#deletedNodes.get(node),
        unwantedForMs: nowMs - sinceMs,
        isFenced: fenced.has(node),
      });
    }
    if (plan.detach.length === 0) return undefined;
    return { requeueAfterMs: plan.detach.some((node) => fenced.has(node)) ? fencedRecheckMs : recheckMs };
  }

  #usersOf(volume: PersistentVolume): readonly VolumeUser[] {
    const { claims, drivers, pods } = this.#objects;
    const { csi, claimRef } = volume.spec;
    const claim = claims.get(`${claimRef?.namespace}/${claimRef?.name}`);
    if (!claim || !isBoundTo(volume, claim) || !needsAttachment(csi!.driver, drivers.get(csi!.driver))) return [];
    return pods.byIndex(byPvcKey, keyOf(claim)).flatMap((pod) => (needsVolumes(pod) ? [{ pod, volume }] : []));
  }

  /** Returns the attachments by node, ignoring those whose names show that another controller created them. */
  async #attachmentsOf(volumes: readonly PersistentVolume[]): Promise<ReadonlyMap<string, VolumeAttachment>> {
    const found = new Map<string, VolumeAttachment>();
    for (const { metadata, spec } of volumes) {
      for (const each of this.#objects.attachments.byIndex(byVolume, metadata.name)) {
        const { nodeName } = each.spec;
        if (each.metadata.name === (await volumeAttachmentName(spec.csi!, nodeName))) found.set(nodeName, each);
      }
    }
    return found;
  }

  async #attach(key: string, { pod, volume }: VolumeUser): Promise<void> {
    const csi = volume.spec.csi!;
    const nodeName = pod.spec.nodeName!;
    const created = await this.#context.client.create(volumeAttachments, {
      metadata: { name: await volumeAttachmentName(csi, nodeName) },
      spec: { attacher: csi.driver, nodeName, source: { persistentVolumeName: volume.metadata.name } },
    });
    this.#writes.wrote(key, created.metadata.resourceVersion);
  }

  async #detach(attachment: VolumeAttachment, input: Omit<DetachInput, "node">): Promise<void> {
    const { client } = this.#context;
    const name = attachment.spec.nodeName;
    if (attachment.metadata.deletionTimestamp) return;
    if (!canDetachVolume({ node: this.#objects.nodes.get(name), ...input })) return;
    // A kubelet reports the volume as in use and then reads the attachment. Marking the attachment and then reading
    // the Node from the API server ensures that at least one side sees the other's write.
    const { metadata } = await this.#setDetaching(input.volume, attachment, true);
    const node = await undefinedIfNotFound(client.get(nodeResource, { name }));
    // A delayed request must not delete an attachment whose mark has been removed.
    const preconditions = { uid: metadata.uid, resourceVersion: metadata.resourceVersion };
    if (canDetachVolume({ node, ...input }))
      await deleteObject(client, volumeAttachments, attachment, { preconditions });
  }

  async #setDetaching(key: string, { metadata }: VolumeAttachment, isSet: boolean): Promise<VolumeAttachment> {
    const patch = { metadata: { uid: metadata.uid, annotations: { [detachingAnnotation]: isSet ? "true" : null } } };
    const changed = await this.#context.client.patch(volumeAttachments, { name: metadata.name }, patch, {
      type: "merge",
    });
    this.#writes.wrote(key, changed.metadata.resourceVersion);
    return changed;
  }

  /** Records an Event on each pending pod whose attachment state has changed. */
  #report(users: readonly VolumeUser[], { present, blocked, before }: ReportInput): ReadonlyMap<string, string> {
    const reported = new Map<string, string>();
    for (const { pod, volume } of users) {
      const nodeName = pod.spec.nodeName!;
      const event = eventOf(volume, present.get(nodeName), blocked.includes(nodeName));
      if (!event || pod.status?.phase !== "Pending") continue;
      reported.set(pod.metadata.uid, event.message);
      if (before?.get(pod.metadata.uid) !== event.message) this.#context.recorder.event(pod, event);
    }
    return reported;
  }
}

interface ReportInput {
  readonly present: ReadonlyMap<string, VolumeAttachment>;
  readonly blocked: readonly string[];
  readonly before: ReadonlyMap<string, string> | undefined;
}

function eventOf({ metadata }: PersistentVolume, attachment: VolumeAttachment | undefined, isBlocked: boolean) {
  const name = JSON.stringify(metadata.name);
  const failure = (message: string) => ({ type: "Warning", reason: "FailedAttachVolume", message }) as const;
  if (isBlocked) {
    const why = "Volume is already exclusively attached to one node and can't be attached to another";
    return failure(`Multi-Attach error for volume ${name} ${why}`);
  }
  const { attached, attachError } = attachment?.status ?? {};
  if (attached && !attachment?.metadata.deletionTimestamp) {
    const message = `AttachVolume.Attach succeeded for volume ${name} `;
    return { type: "Normal", reason: "SuccessfulAttachVolume", message } as const;
  }
  return attachError && failure(`AttachVolume.Attach failed for volume ${name} : ${attachError.message}`);
}
