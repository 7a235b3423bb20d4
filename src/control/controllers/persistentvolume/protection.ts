/**
 * Protects PVCs and volumes from deletion while they are in use. Admission adds a finalizer to each, and these
 * controllers restore it if an update drops it, and remove it once the object is no longer used.
 *
 * @see k8s.io/kubernetes/pkg/controller/volume/{pvcprotection,pvprotection,vacprotection,ephemeral}
 */
import {
  type Draft,
  encodeSavedClaim,
  isBoundTo,
  isLocalVolume,
  savedClaimAnnotation,
  isControlledBy,
  keyOf,
  type KubeObject,
  pvcKeysOf,
} from "#api/index.ts";
import type { PersistentVolume, PersistentVolumeClaim, Pod } from "#api/types/core.v1.ts";
import { ignoreAlreadyExists, resourceReferences } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { defineController, eventPermission, watch } from "../controller.ts";
import { byPvcKey, isPodTerminal } from "../shared/pods.ts";
import { addFinalizer, removeFinalizer } from "../shared/writes.ts";

const {
  namespaces: namespaceResource,
  persistentVolumeClaims: claimResource,
  persistentVolumes: volumeResource,
  pods: podResource,
  volumeAttributesClasses: classResource,
} = resourceReferences;

const claimFinalizer = "kubernetes.io/pvc-protection";
const volumeFinalizer = "kubernetes.io/pv-protection";
const classFinalizer = "kubernetes.io/vac-protection";
const byAttributesClass = "attributesClass";

export const claimProtection = defineController({
  name: "pvc-protection-controller",
  for: claimResource,
  concurrency: 2,
  permissions: [
    { apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: ["get", "list", "patch", "watch"] },
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list", "watch"] },
    { apiGroups: [""], resources: ["persistentvolumes"], verbs: ["patch"] },
  ],
  setUp({ client, informers, world }) {
    const pods = informers.informer(podResource);
    const volumes = informers.informer(volumeResource);
    const namespaces = informers.informer(namespaceResource);
    pods.addIndex(byPvcKey, pvcKeysOf);

    /** Never holds up the deletion, because `agent undelete` can derive a plain claim from the volume. */
    async function saveOnLocalVolume(claim: PersistentVolumeClaim): Promise<void> {
      const volume = volumes.get(claim.spec.volumeName ?? "");
      if (volume === undefined || !isLocalVolume(volume) || !isBoundTo(volume, claim)) return;
      const { name, uid } = volume.metadata;
      const saved = encodeSavedClaim(claim, namespaces.get(claim.metadata.namespace)?.metadata.uid);
      const patch = { metadata: { uid, annotations: { [savedClaimAnnotation]: saved } } };
      await client.patch(volumeResource, { name }, patch, { type: "merge" }).catch((error: unknown) => {
        world.log.warn("failed to save a deleted claim on its volume", { claim: keyOf(claim), error });
      });
    }

    return {
      watches: [watch(pods, pvcKeysOf), watch(volumes, () => []), watch(namespaces, () => [])],
      async reconcile(claim, key) {
        if (!claim.metadata.deletionTimestamp) {
          await addFinalizer(client, claimResource, claim, claimFinalizer);
          return;
        }
        const isUsing = (pod: Pod) => holdsClaim(pod, claim);
        if (!isDeletionBlocked(claim, claimFinalizer) || pods.byIndex(byPvcKey, key).some(isUsing)) return;
        // The informer may not have seen a newly created pod yet.
        const { items } = await client.list(podResource, { namespace: claim.metadata.namespace });
        if (items.some(isUsing)) return;
        await saveOnLocalVolume(claim);
        await removeFinalizer(client, claimResource, claim, claimFinalizer);
      },
    };
  },
});

export const volumeProtection = defineController({
  name: "pv-protection-controller",
  for: volumeResource,
  concurrency: 2,
  permissions: [{ apiGroups: [""], resources: ["persistentvolumes"], verbs: ["get", "list", "patch", "watch"] }],
  setUp: ({ client }) => ({
    async reconcile(volume) {
      if (!volume.metadata.deletionTimestamp) {
        await addFinalizer(client, volumeResource, volume, volumeFinalizer);
        return;
      }
      if (!isDeletionBlocked(volume, volumeFinalizer) || volume.status?.phase === "Bound") return;
      await removeFinalizer(client, volumeResource, volume, volumeFinalizer);
    },
  }),
});

export const attributesClassProtection = defineController({
  name: "volumeattributesclass-protection-controller",
  for: classResource,
  concurrency: 1,
  permissions: [{ apiGroups: ["storage.k8s.io"], resources: ["volumeattributesclasses"], verbs: ["patch"] }],
  setUp({ client, informers }) {
    const claims = informers.informer(claimResource);
    const volumes = informers.informer(volumeResource);
    claims.addIndex(byAttributesClass, classesOfClaim);
    volumes.addIndex(byAttributesClass, classesOfVolume);
    return {
      watches: [watch(claims, classesOfClaim), watch(volumes, classesOfVolume)],
      async reconcile(object, name) {
        if (!object.metadata.deletionTimestamp) {
          await addFinalizer(client, classResource, object, classFinalizer);
          return;
        }
        const isUsed = [claims, volumes].some((each) => each.byIndex(byAttributesClass, name).length > 0);
        if (!isDeletionBlocked(object, classFinalizer) || isUsed) return;
        await removeFinalizer(client, classResource, object, classFinalizer);
      },
    };
  },
});

const classesOfVolume = ({ spec }: PersistentVolume): readonly string[] =>
  spec?.volumeAttributesClassName ? [spec.volumeAttributesClassName] : [];

const classesOfClaim = ({ spec, status }: PersistentVolumeClaim): readonly string[] =>
  [
    spec?.volumeAttributesClassName,
    status?.currentVolumeAttributesClassName,
    status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
  ].flatMap((name) => name || []);

const isDeletionBlocked = ({ metadata }: KubeObject, finalizer: string): boolean =>
  metadata.deletionTimestamp !== undefined && (metadata.finalizers?.includes(finalizer) ?? false);

/** An unscheduled pod is waiting for its PVC, not using it. A finished pod holds its PVCs until it is deleted. */
function holdsClaim(pod: Pod, claim: PersistentVolumeClaim): boolean {
  const { nodeName, volumes = [] } = pod.spec ?? {};
  if (!nodeName || !pvcKeysOf(pod).includes(keyOf(claim))) return false;
  if (volumes.some((each) => each.persistentVolumeClaim?.claimName === claim.metadata.name)) return true;
  // In a foreground deletion, the stopped pod waits for its ephemeral PVC.
  return isControlledBy(claim, pod) && pod.metadata.deletionGracePeriodSeconds !== 0;
}

/** Creates the claims for `volumes[].ephemeral`, which are deleted with their pod. */
export const ephemeralClaims = defineController({
  name: "ephemeral-volume-controller",
  for: podResource,
  filter: ({ spec }) => spec?.volumes?.some((each) => each.ephemeral) ?? false,
  concurrency: 2,
  permissions: [
    { apiGroups: [""], resources: ["pods"], verbs: ["get", "list", "watch"] },
    { apiGroups: [""], resources: ["pods/finalizers"], verbs: ["update"] },
    { apiGroups: [""], resources: ["persistentvolumeclaims"], verbs: ["create", "get", "list", "watch"] },
    eventPermission,
  ],
  setUp({ client, informers, recorder }, pods) {
    const claims = informers.informer(claimResource);
    pods.addIndex(byPvcKey, pvcKeysOf);
    const warn = (pod: Pod, message: string) =>
      recorder.event(pod, { type: "Warning", reason: "FailedBinding", message });

    /** Creates the PVC, or returns the existing PVC with that name. */
    async function create(pod: Pod, claim: Draft<PersistentVolumeClaim>): Promise<PersistentVolumeClaim> {
      const { name = "", namespace } = claim.metadata;
      const created = await ignoreAlreadyExists(client.create(claimResource, claim)).catch((error: unknown) => {
        warn(pod, `failed to create PVC "${name}": ${errorMessage(error)}`);
        throw error;
      });
      return created ?? client.get(claimResource, { name, namespace });
    }

    return {
      // A recreated pod waits for the deletion of its predecessor's PVC.
      watches: [watch(claims, (claim) => pods.byIndex(byPvcKey, keyOf(claim)).map(keyOf))],
      async reconcile(pod) {
        if (pod.metadata.deletionTimestamp || isPodTerminal(pod)) return;
        for (const wanted of ephemeralClaimsOf(pod)) {
          const claim = claims.get(keyOf(wanted)) ?? (await create(pod, wanted));
          if (isControlledBy(claim, pod)) continue;
          warn(pod, `PVC "${claim.metadata.name}" was not created for pod "${pod.metadata.name}" (pod is not owner)`);
        }
      },
    };
  },
});

function ephemeralClaimsOf(pod: Pod): readonly Draft<PersistentVolumeClaim>[] {
  const { name: podName, namespace, uid } = pod.metadata;
  return (pod.spec?.volumes ?? []).flatMap(({ name, ephemeral }) => {
    const template = ephemeral?.volumeClaimTemplate;
    if (!template) return [];
    const owner = {
      apiVersion: "v1",
      kind: "Pod",
      name: podName,
      uid,
      controller: true,
      blockOwnerDeletion: true,
    };
    const { labels, annotations } = template.metadata ?? {};
    const metadata = { name: `${podName}-${name}`, namespace, labels, annotations, ownerReferences: [owner] };
    return [{ apiVersion: "v1", kind: "PersistentVolumeClaim", metadata, spec: template.spec }];
  });
}
