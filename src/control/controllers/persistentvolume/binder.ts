/**
 * Binds PersistentVolumeClaims (PVCs) to PersistentVolumes, and releases volumes whose PVC has been deleted. The volume
 * is written first and its `claimRef` is authoritative, so two PVCs never get the same volume.
 *
 * @see k8s.io/kubernetes/pkg/controller/volume/persistentvolume
 */
import { defaultStorageClassOf, keyOf, semanticallyEqual } from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, PersistentVolumeClaimStatus } from "#api/types/core.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { defineController, eventPermission, watch, type PolicyRule } from "../controller.ts";
import { undefinedIfNotFound, ignoreConflictOrNotFound, writeStatus } from "../shared/writes.ts";
import {
  bindCompletedAnnotation,
  boundByControllerAnnotation,
  volumeClassNameOf,
  copyFromAnnotation,
  findMatchingVolume,
  isVolumeBoundToClaim,
  volumeMismatchReason,
  provisionerAnnotations,
  claimRefTo,
  selectedNodeAnnotation,
  usableCapacityOf,
} from "./match.ts";
import { isExternalProvisioner, planVolume, type VolumePlan } from "./release.ts";

const {
  persistentVolumeClaims: claimResource,
  persistentVolumes: volumeResource,
  storageClasses: classResource,
} = resourceReferences;

const byClaim = "claim";
const byVolumeName = "requestedVolume";

const permissions: readonly PolicyRule[] = [
  {
    apiGroups: [""],
    resources: ["persistentvolumes", "persistentvolumeclaims"],
    verbs: ["get", "list", "patch", "update", "watch"],
  },
  { apiGroups: [""], resources: ["persistentvolumes/status", "persistentvolumeclaims/status"], verbs: ["update"] },
  eventPermission,
];

export const claimBinder = defineController({
  name: "persistent-volume-binder",
  for: claimResource,
  // Two PVCs reconciled concurrently could both choose the same volume, because each picks the smallest that fits.
  concurrency: 1,
  permissions,
  setUp({ client, informers, recorder }, claims) {
    const volumes = informers.informer(volumeResource);
    const classes = informers.informer(classResource);
    claims.addIndex(byVolumeName, ({ spec }) => (spec?.volumeName ? [spec.volumeName] : []));

    async function bind(claim: PersistentVolumeClaim, volume: PersistentVolume): Promise<void> {
      if (volume.metadata.annotations?.[copyFromAnnotation]) return;
      const taken = volume.spec?.claimRef?.uid ? volume : await take(claim, volume);
      const isComplete = claim.spec?.volumeName && claim.metadata.annotations?.[bindCompletedAnnotation];
      const bound = isComplete ? claim : await complete(claim, taken);
      const { accessModes, volumeAttributesClassName } = taken.spec;
      // Set these only on first binding. The resizer and the kubelet report later changes once they take effect.
      const first = { capacity: usableCapacityOf(taken), currentVolumeAttributesClassName: volumeAttributesClassName };
      await setStatus(bound, { phase: "Bound", accessModes, ...(bound.status?.phase === "Bound" ? {} : first) });
    }

    function complete(claim: PersistentVolumeClaim, volume: PersistentVolume): Promise<PersistentVolumeClaim> {
      const annotations = {
        ...claim.metadata.annotations,
        [bindCompletedAnnotation]: "yes",
        ...(claim.spec?.volumeName ? {} : { [boundByControllerAnnotation]: "yes" }),
      };
      const spec = { ...claim.spec, volumeName: volume.metadata.name };
      return client.update(claimResource, { ...claim, metadata: { ...claim.metadata, annotations }, spec });
    }

    function take(claim: PersistentVolumeClaim, volume: PersistentVolume): Promise<PersistentVolume> {
      const isReserved = volume.spec?.claimRef !== undefined;
      const annotations = {
        ...volume.metadata.annotations,
        ...(isReserved ? {} : { [boundByControllerAnnotation]: "yes" }),
      };
      return client.update(volumeResource, {
        ...volume,
        metadata: { ...volume.metadata, annotations },
        spec: { ...volume.spec, claimRef: claimRefTo(claim) },
      });
    }

    /** Updates a PVC that has a `volumeName`. `volume` is undefined if that volume does not exist. */
    async function updateBound(claim: PersistentVolumeClaim, volume: PersistentVolume | undefined): Promise<void> {
      const name = claim.spec.volumeName!;
      if (!volume) {
        // A volume that the user named may still be created. A previously bound volume has been lost, along with its
        // data.
        if (!wasBound(claim)) return;
        return markLost(claim, "ClaimLost", "Bound claim has lost its PersistentVolume. Data on the volume is lost!");
      }
      if (!volume.spec?.claimRef) {
        // Upstream trusts the annotation here, with which a tenant could take a volume of any class.
        const mismatch = claim.status?.phase === "Bound" ? undefined : volumeMismatchReason(volume, claim);
        if (mismatch === undefined) return bind(claim, volume);
        const message = `Cannot bind to requested volume "${name}": ${mismatch}`;
        return warn(claim, "VolumeMismatch", message);
      }
      if (isVolumeBoundToClaim(volume, claim)) return bind(claim, volume);
      if (wasBound(claim))
        return markLost(claim, "ClaimMisbound", `volume "${name}" is now bound to a different claim`);
      // Do not reveal the other PVC's name, because it may belong to another tenant.
      warn(claim, "FailedBinding", `volume "${name}" already bound to a different claim.`);
    }

    async function markLost(claim: PersistentVolumeClaim, reason: string, message: string): Promise<void> {
      if (claim.status?.phase === "Lost") return;
      warn(claim, reason, message);
      const cleared = { accessModes: undefined, capacity: undefined, currentVolumeAttributesClassName: undefined };
      await setStatus(claim, { phase: "Lost", ...cleared });
    }

    async function requestVolume(claim: PersistentVolumeClaim, provisioner: string | undefined): Promise<void> {
      const className = volumeClassNameOf(claim);
      if (className === "") {
        const message = "no persistent volumes available for this claim and no storage class is set";
        return report(claim, "FailedBinding", message);
      }
      if (!provisioner)
        return warn(claim, "ProvisioningFailed", `storageclass.storage.k8s.io "${className}" not found`);
      if (!isExternalProvisioner(provisioner))
        return warn(claim, "ProvisioningFailed", `no volume plugin matched name: ${provisioner}`);
      const requested = Object.fromEntries(provisionerAnnotations.map((name) => [name, provisioner]));
      const annotations = { ...claim.metadata.annotations, ...requested };
      if (!semanticallyEqual(annotations, claim.metadata.annotations, "annotations")) {
        await client.update(claimResource, { ...claim, metadata: { ...claim.metadata, annotations } });
      }
      const message = `Waiting for a volume to be created either by the external provisioner '${provisioner}' or manually by the system administrator. If volume creation is delayed, please verify that the provisioner is running and correctly registered.`;
      report(claim, "ExternalProvisioning", message);
    }

    function report(claim: PersistentVolumeClaim, reason: string, message: string): void {
      recorder.event(claim, { type: "Normal", reason, message });
    }

    function warn(claim: PersistentVolumeClaim, reason: string, message: string): void {
      recorder.event(claim, { type: "Warning", reason, message });
    }

    async function setStatus(claim: PersistentVolumeClaim, status: PersistentVolumeClaimStatus): Promise<void> {
      await writeStatus(client, claimResource, claim, { ...claim.status, ...status });
    }

    /** An unclaimed volume may match any unbound PVC. */
    const keysForVolume = (volume: PersistentVolume): string[] => {
      const reference = volume.spec?.claimRef;
      const requesters = claims.byIndex(byVolumeName, volume.metadata.name).map(keyOf);
      return [...requesters, ...(reference ? [`${reference.namespace}/${reference.name}`] : unboundKeys())];
    };
    const unboundKeys = () => [...claims.list()].filter(({ status }) => status?.phase !== "Bound").map(keyOf);

    return {
      watches: [watch(volumes, keysForVolume), watch(classes, unboundKeys)],
      async reconcile(claim) {
        if (claim.metadata.deletionTimestamp && !wasBound(claim)) return;
        const name = claim.spec?.volumeName;
        if (name) return updateBound(claim, volumes.get(name));
        // An empty volume would hide that the data is missing.
        if (wasBound(claim)) return markLost(claim, "ClaimLost", "the claim was bound, but no longer names its volume");
        const storageClass = classes.get(volumeClassNameOf(claim));
        const isDelayed = storageClass?.volumeBindingMode === "WaitForFirstConsumer";
        const isWaiting = isDelayed && !claim.metadata.annotations?.[selectedNodeAnnotation];
        // Only the scheduler knows which volumes the pod's node can reach. It reserves one, or asks for a new one.
        const candidates = [...volumes.list()].filter((volume) => !isDelayed || isVolumeBoundToClaim(volume, claim));
        const volume = findMatchingVolume(claim, candidates);
        if (volume) return bind(claim, volume);
        const hasClass = claim.spec?.storageClassName !== undefined || volumeClassNameOf(claim) !== "";
        const fallback = hasClass ? undefined : defaultStorageClassOf([...classes.list()]);
        if (fallback) {
          // Assign the default class retroactively (KEP-3333).
          const spec = { ...claim.spec, storageClassName: fallback.metadata.name };
          await client.update(claimResource, { ...claim, spec });
          return undefined;
        }
        if (!isWaiting) return requestVolume(claim, storageClass?.provisioner);
        report(claim, "WaitForFirstConsumer", "waiting for first consumer to be created before binding");
      },
    };
  },
});

/** The annotation also survives an export and import of the PVC. */
const wasBound = ({ metadata, status }: PersistentVolumeClaim): boolean =>
  status?.phase === "Bound" || metadata.annotations?.[bindCompletedAnnotation] !== undefined;

export const volumeReleaser = defineController({
  name: "persistent-volume-releaser",
  identity: claimBinder.name,
  for: volumeResource,
  concurrency: 2,
  permissions,
  setUp({ client, informers, recorder }, volumes) {
    const claims = informers.informer(claimResource);
    volumes.addIndex(byClaim, ({ spec }) =>
      spec?.claimRef ? [`${spec.claimRef.namespace}/${spec.claimRef.name}`] : [],
    );

    async function confirmedPlan(volume: PersistentVolume): Promise<VolumePlan> {
      const { namespace, name = "" } = volume.spec?.claimRef ?? {};
      const plan = planVolume(volume, claims.get(`${namespace}/${name}`));
      if (plan.type === "Available" || plan.type === "Bound") return plan;
      // Confirm with the API server, because a released volume is never rebound and its data may be deleted.
      return planVolume(volume, await undefinedIfNotFound(client.get(claimResource, { name, namespace })));
    }

    return {
      watches: [watch(claims, (claim) => volumes.byIndex(byClaim, keyOf(claim)).map(keyOf))],
      async reconcile(volume) {
        // Update the phase of terminating volumes too, because their finalizers depend on it.
        const plan = await confirmedPlan(volume);
        if (plan.type === "unbind") {
          await ignoreConflictOrNotFound(client.update(volumeResource, plan.volume));
          return;
        }
        const phase = volume.status?.phase;
        if (plan.type === phase || (plan.type === "Released" && phase === "Failed")) return;
        const failure = plan.type === "Failed" ? plan : undefined;
        if (failure) recorder.event(volume, { ...failure, type: "Warning" });
        await writeStatus(client, volumeResource, volume, {
          ...volume.status,
          phase: plan.type,
          message: failure?.message,
        });
      },
    };
  },
});
