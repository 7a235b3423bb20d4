/** ResourceClaims from templates, and what happens to claims when their pods are finished. Pure. */
import { controllerOf, deviceFinalizer } from "#api/index.ts";
import type { Pod, PodResourceClaim } from "#api/types/core.v1.ts";
import type {
  ResourceClaim,
  ResourceClaimConsumerReference,
  ResourceClaimStatus,
  ResourceClaimTemplate,
} from "#api/types/resource.v1.ts";
import { isPodTerminal } from "../shared/pods.ts";

/** This annotation of a claim holds the name in `spec.resourceClaims` of the pod that it was created for. */
export const podClaimAnnotation = "resource.kubernetes.io/pod-claim-name";

/** Leaves room for five random characters in a name of 63. */
const prefixMax = 57;

export function claimFromTemplate(
  pod: Pod,
  { name }: PodResourceClaim,
  template: ResourceClaimTemplate,
): ResourceClaim {
  const { name: podName = "", namespace, uid = "" } = pod.metadata;
  const { labels, annotations } = template.spec?.metadata ?? {};
  const owner = { apiVersion: "v1", kind: "Pod", name: podName, uid, controller: true, blockOwnerDeletion: true };
  return {
    metadata: {
      generateName: prefixOf(podName, name),
      namespace,
      ...(labels ? { labels } : {}),
      annotations: { ...annotations, [podClaimAnnotation]: name },
      ownerReferences: [owner],
      // The scheduler would add this finalizer a moment later.
      finalizers: [deviceFinalizer],
    },
    spec: template.spec?.spec ?? {},
  };
}

/** Both names are shortened if they are too long, so that neither is lost. */
function prefixOf(pod: string, claim: string): string {
  const whole = `${pod}-${claim}-`;
  if (whole.length <= prefixMax) return whole;
  const share = (name: string) => name.slice(0, Math.floor((name.length * prefixMax) / whole.length));
  return `${share(pod)}-${share(claim)}`;
}

/** The pod is finished, or will never run. */
export function isPodDone(pod: Pod): boolean {
  return isPodTerminal(pod) || (pod.metadata.deletionTimestamp !== undefined && !pod.spec?.nodeName);
}

export interface ClaimPlan {
  /** `status` is undefined if it stays as it is. */
  readonly status?: ResourceClaimStatus;
  /** The claim has no devices any more, so its finalizer can be removed. */
  readonly isReleased: boolean;
  /** The pod that the claim was created for is finished. */
  readonly isUnneeded: boolean;
}

/** `isDone` says whether a user of the claim, or the pod that it was created for, is finished or gone. */
export function planClaim(
  claim: ResourceClaim,
  isDone: (user: Pick<ResourceClaimConsumerReference, "uid">) => boolean,
): ClaimPlan {
  const { allocation, reservedFor = [], devices } = claim.status ?? {};
  const users = reservedFor.filter((each) => !isDone(each));
  const isLeft = users.length === 0 && (reservedFor.length > 0 || claim.metadata.deletionTimestamp !== undefined);
  // Without users, the claim loses its devices: the next pod may need them on another node.
  const status = isLeft ? {} : { allocation, reservedFor: users, devices };
  const owner = controllerOf(claim);
  return {
    ...(users.length < reservedFor.length || (isLeft && allocation) ? { status } : {}),
    isReleased: isLeft && (claim.metadata.finalizers?.includes(deviceFinalizer) ?? false),
    isUnneeded: users.length === 0 && owner?.kind === "Pod" && isDone(owner),
  };
}
