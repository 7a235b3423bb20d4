/**
 * Manages the ResourceClaims of pods: creates them from templates, releases them when their pods finish, and deletes
 * them with the pod they were created for. The scheduler allocates the devices.
 *
 * @see k8s.io/kubernetes/pkg/controller/resourceclaim
 */
import {
  controllerOf,
  deviceFinalizer,
  hasResourceClaims,
  isControlledBy,
  isReservedFor,
  keyOf,
  resourceClaimKeys,
  resourceClaimName,
} from "#api/index.ts";
import type { Pod, PodResourceClaim, PodResourceClaimStatus } from "#api/types/core.v1.ts";
import type { ResourceClaim } from "#api/types/resource.v1.ts";
import { createWriteTracker, resourceReferences } from "#api/client/index.ts";
import { errorMessage } from "#lib/base/index.ts";
import { defineController, eventPermission, watch, type PolicyRule } from "../controller.ts";
import { byControllerUid, childrenOf, controllerUidIndex } from "../shared/pods.ts";
import { deleteObject, undefinedIfNotFound, removeFinalizer, writeStatus } from "../shared/writes.ts";
import { claimFromTemplate, isPodDone, planResourceClaim, podClaimAnnotation } from "./plan.ts";

const {
  pods: podResource,
  resourceClaims: claimResource,
  resourceClaimTemplates: templateResource,
} = resourceReferences;

const byTemplate = "resourceClaimTemplate";
const byResourceClaim = "usedResourceClaim";

const permissions: readonly PolicyRule[] = [
  { apiGroups: [""], resources: ["pods"], verbs: ["get", "list", "watch"] },
  { apiGroups: [""], resources: ["pods/finalizers"], verbs: ["update"] },
  { apiGroups: [""], resources: ["pods/status"], verbs: ["patch", "update"] },
  {
    apiGroups: ["resource.k8s.io"],
    resources: ["resourceclaims"],
    verbs: ["create", "delete", "get", "list", "watch"],
  },
  {
    apiGroups: ["resource.k8s.io"],
    resources: ["resourceclaims", "resourceclaims/binding", "resourceclaims/status"],
    verbs: ["patch", "update"],
  },
  { apiGroups: ["resource.k8s.io"], resources: ["resourceclaimtemplates"], verbs: ["get", "list", "watch"] },
  eventPermission,
];

/** Creates claims from the templates that a pod references, and records their names in the pod status. */
export const resourceClaimController = defineController({
  name: "resource-claim-controller",
  for: podResource,
  filter: hasResourceClaims,
  concurrency: 10,
  permissions,
  setUp({ client, informers, recorder }, pods) {
    const claims = informers.informer(claimResource);
    const templates = informers.informer(templateResource);
    claims.addIndex(byControllerUid, controllerUidIndex);
    pods.addIndex(byTemplate, templateKeys);
    pods.addIndex(byResourceClaim, claimsOfPod);
    const created = createWriteTracker(claims);

    /** Reports whether the pod status already names a claim for this request and that claim exists. */
    async function isComplete(pod: Pod, request: PodResourceClaim): Promise<boolean> {
      const name = resourceClaimName(pod, request);
      // A status without a name means that the pod needs no claim for this request.
      if (name === undefined) {
        return pod.status?.resourceClaimStatuses?.some((status) => status.name === request.name) ?? false;
      }
      const { namespace } = pod.metadata;
      const claim =
        claims.get(`${namespace}/${name}`) ??
        (await undefinedIfNotFound(client.get(claimResource, { name, namespace })));
      return claim !== undefined && isControlledBy(claim, pod);
    }

    /** Finds a claim from an earlier attempt whose pod status write failed. */
    function existingClaim({ metadata }: Pod, { name }: PodResourceClaim): ResourceClaim | undefined {
      const own = childrenOf(claims, metadata);
      return own.find((claim) => claim.metadata.annotations?.[podClaimAnnotation] === name);
    }

    async function createClaim(key: string, pod: Pod, request: PodResourceClaim): Promise<ResourceClaim> {
      const templateName = request.resourceClaimTemplateName!;
      try {
        const template = templates.get(`${pod.metadata.namespace}/${templateName}`);
        if (!template) throw new Error(`resource claim template ${JSON.stringify(templateName)}: not found`);
        const claim = await client.create(claimResource, claimFromTemplate(pod, request, template));
        created.wrote(key, claim.metadata.resourceVersion);
        return claim;
      } catch (error) {
        const message = `PodResourceClaim ${request.name}: ${errorMessage(error)}`;
        recorder.event(pod, { type: "Warning", reason: "FailedResourceClaimCreation", message });
        throw error;
      }
    }

    async function writeNames({ metadata }: Pod, resourceClaimStatuses: readonly PodResourceClaimStatus[]) {
      const patch = { metadata: { uid: metadata.uid }, status: { resourceClaimStatuses } };
      const target = { name: metadata.name, namespace: metadata.namespace };
      await client.patch(podResource, target, patch, { type: "strategic", subresource: "status" });
    }

    /** The scheduler normally reserves claims, but a pod created with a node name bypasses it. */
    async function reserve(pod: Pod): Promise<void> {
      const { name = "", uid = "" } = pod.metadata;
      for (const claim of resourceClaimKeys(pod).flatMap((key) => claims.get(key) ?? [])) {
        if (!claim.status?.allocation || isReservedFor(claim, pod)) continue;
        const reservedFor = [...(claim.status.reservedFor ?? []), { resource: "pods", name, uid }];
        await writeStatus(client, claimResource, claim, { ...claim.status, reservedFor });
      }
    }

    return {
      watches: [
        watch(claims, (claim) => [...podsOfClaim(claim), ...pods.byIndex(byResourceClaim, keyOf(claim)).map(keyOf)]),
        watch(templates, (template) => pods.byIndex(byTemplate, keyOf(template)).map(keyOf)),
      ],
      memories: [created],
      async reconcile(pod, key) {
        if (pod.metadata.deletionTimestamp || isPodDone(pod)) return;
        const statuses: PodResourceClaimStatus[] = [];
        for (const request of pod.spec?.resourceClaims ?? []) {
          if (!request.resourceClaimTemplateName || (await isComplete(pod, request))) continue;
          const claim = existingClaim(pod, request) ?? (await createClaim(key, pod, request));
          statuses.push({ name: request.name, resourceClaimName: claim.metadata.name });
        }
        if (statuses.length > 0) await writeNames(pod, statuses);
        if (pod.spec?.nodeName) await reserve(pod);
      },
    };
  },
});

/** Releases claims when the pods that use them are finished. */
export const resourceClaimReleaser = defineController({
  name: "resource-claim-releaser",
  identity: resourceClaimController.name,
  for: claimResource,
  concurrency: 10,
  permissions,
  setUp({ client, informers }) {
    const pods = informers.informer(podResource);

    /** Confirms missing pods with the API server, because the informer may not have seen a new pod yet. */
    async function finishedUsers({ metadata, status }: ResourceClaim): Promise<ReadonlySet<string>> {
      const owner = controllerOf({ metadata });
      const users = (status?.reservedFor ?? []).filter((each) => !each.apiGroup && each.resource === "pods");
      const finished = new Set<string>();
      for (const { name, uid } of owner?.kind === "Pod" ? [...users, owner] : users) {
        const target = { name, namespace: metadata.namespace };
        let pod = pods.get(`${metadata.namespace}/${name}`);
        if (pod?.metadata.uid !== uid) pod = await undefinedIfNotFound(client.get(podResource, target));
        if (pod?.metadata.uid !== uid || isPodDone(pod)) finished.add(uid);
      }
      return finished;
    }

    return {
      watches: [watch(pods, claimsOfPod)],
      async reconcile(claim) {
        const finished = await finishedUsers(claim);
        const { status, isReleased, isUnneeded } = planResourceClaim(claim, ({ uid }) => finished.has(uid));
        const latest = status ? await writeStatus(client, claimResource, claim, status) : claim;
        if (!latest) return;
        if (isReleased) await removeFinalizer(client, claimResource, latest, deviceFinalizer);
        if (isUnneeded && !latest.metadata.deletionTimestamp) await deleteObject(client, claimResource, latest);
      },
    };
  },
});

const none: readonly string[] = [];

const claimsOfPod = (pod: Pod): readonly string[] => (hasResourceClaims(pod) ? resourceClaimKeys(pod) : none);

function podsOfClaim(claim: ResourceClaim): readonly string[] {
  const owner = controllerOf(claim);
  return owner?.kind === "Pod" ? [`${claim.metadata.namespace}/${owner.name}`] : none;
}

const templateKeys = ({ metadata: { namespace }, spec }: Pod): readonly string[] =>
  spec?.resourceClaims?.flatMap(({ resourceClaimTemplateName: name }) => (name ? [`${namespace}/${name}`] : [])) ??
  none;
