/** Creates the PersistentVolumeClaims for a StatefulSet's pods and maintains their owner references. */
import { controllerOf, type Draft, isControlledBy, isReason, keyOf } from "#api/index.ts";
import type { StatefulSet } from "#api/types/apps.v1.ts";
import type { PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import {
  resourceReferences,
  type Client,
  type EventRecorder,
  type Informer,
  type InformerSet,
} from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { statefulSetPvcsOf, isCondemnedPod, ordinalOf, pvcOwnerReferences } from "./members.ts";

const { persistentVolumeClaims: claimResource } = resourceReferences;

export class StatefulSetPvcWriter {
  readonly #client: Client;
  readonly #recorder: EventRecorder;
  readonly #claims: Informer<PersistentVolumeClaim>;

  constructor(of: { readonly client: Client; readonly recorder: EventRecorder; readonly informers: InformerSet }) {
    this.#client = of.client;
    this.#recorder = of.recorder;
    this.#claims = of.informers.informer(claimResource);
  }

  /**
   * Creates the pod's missing PVCs. Returns false while a PVC from an earlier pod with the same name is being deleted.
   */
  async create(statefulSet: StatefulSet, pod: Draft<Pod>): Promise<boolean> {
    for (const claim of statefulSetPvcsOf(statefulSet, ordinalOf(statefulSet, pod)!).values()) {
      const present = this.#claims.get(keyOf(claim));
      if (!present) await this.#createOne(statefulSet, pod, claim);
      else if (!this.#checkUsable(statefulSet, pod, present)) return false;
    }
    return true;
  }

  #checkUsable(statefulSet: StatefulSet, pod: Draft<Pod>, claim: PersistentVolumeClaim): boolean {
    const { name, deletionTimestamp } = claim.metadata;
    const warn = (reason: string, message: string) =>
      this.#recorder.event(statefulSet, { type: "Warning", reason, message });
    if (belongsToEarlierPod(claim, pod)) return false;
    if (deletionTimestamp) {
      warn("FailedCreate", `Pod ${pod.metadata.name} cannot start: pvc ${name} is being deleted`);
      return false;
    }
    const isForeign = controllerOf(claim) && !isControlledBy(claim, statefulSet) && !isControlledBy(claim, pod);
    if (isForeign && Object.values(statefulSet.spec?.persistentVolumeClaimRetentionPolicy ?? {}).includes("Delete")) {
      warn("ConflictingController", `The retention policy does not apply to pvc ${name}, which has another controller`);
    }
    return true;
  }

  async #createOne(statefulSet: StatefulSet, pod: Draft<Pod>, claim: Draft<PersistentVolumeClaim>): Promise<void> {
    const { name } = statefulSet.metadata;
    const what = `Create Claim ${claim.metadata.name} Pod ${pod.metadata.name} in StatefulSet ${name}`;
    try {
      await this.#client.create(claimResource, claim);
      this.#recorder.event(statefulSet, { type: "Normal", reason: "SuccessfulCreate", message: `${what} success` });
    } catch (error) {
      if (isReason(error, "AlreadyExists")) return;
      const message = `${what} failed error: ${errorMessage(error)}`;
      this.#recorder.event(statefulSet, { type: "Warning", reason: "FailedCreate", message });
      throw error;
    }
  }

  /**
   * Sets the owner references that implement `persistentVolumeClaimRetentionPolicy`. While the scale-down is blocked, no
   * further PVC is handed to a surplus pod, so that evicting that pod does not delete its data.
   */
  async updateOwners(statefulSet: StatefulSet, pod: Pod, isScaleDownBlocked = false): Promise<void> {
    for (const wanted of statefulSetPvcsOf(statefulSet, ordinalOf(statefulSet, pod)!).values()) {
      const claim = this.#claims.get(keyOf(wanted));
      if (!claim) continue;
      const isSurplus = isCondemnedPod(statefulSet, pod) && (!isScaleDownBlocked || isControlledBy(claim, pod));
      const ownerReferences = pvcOwnerReferences(statefulSet, claim, pod, isSurplus);
      if (!ownerReferences) continue;
      const { name = "", namespace, uid, resourceVersion } = claim.metadata;
      const patch = { metadata: { uid, resourceVersion, ownerReferences } };
      await this.#client.patch(claimResource, { name, namespace }, patch, { type: "merge" });
    }
  }
}

function belongsToEarlierPod({ metadata }: PersistentVolumeClaim, pod: Draft<Pod>): boolean {
  const { name: podName, uid: podUid } = pod.metadata;
  return (metadata.ownerReferences ?? []).some(
    ({ kind, name, uid }) => kind === "Pod" && name === podName && uid !== podUid,
  );
}
