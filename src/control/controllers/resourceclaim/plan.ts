/** Builds ResourceClaims from templates, and plans their release when their pods finish. Pure. */
import { controllerOf, deviceFinalizer, type Draft } from "#api/index.ts";
import type { Pod, PodResourceClaim } from "#api/types/core.v1.ts";
import type {
  ResourceClaim,
  ResourceClaimConsumerReference,
  ResourceClaimStatus,
  ResourceClaimTemplate,
} from "#api/types/resource.v1.ts";
import { isPodTerminal } from "../shared/pods.ts";

/** Claim annotation with the name of the pod's `spec.resourceClaims` entry that the claim was created for. */
export const podClaimAnnotation = "resource.kubernetes.io/pod-claim-name";

/** Leaves space for five random characters within the 63-character name limit. */
const prefixMax = 57;

export function claimFromTemplate(
  pod: Pod,
  { name }: PodResourceClaim,
  template: ResourceClaimTemplate,
): Draft<ResourceClaim> {
  const { name: podName = "", namespace, uid = "" } = pod.metadata;
  const { labels, annotations } = template.spec?.metadata ?? {};
  const owner = { apiVersion: "v1", kind: "Pod", name: podName, uid, controller: true };
  return {
    metadata: {
      generateName: prefixOf(podName, name),
      namespace,
      ...(labels ? { labels } : {}),
      annotations: { ...annotations, [podClaimAnnotation]: name },
      ownerReferences: [owner],
      // The scheduler would otherwise add this finalizer a moment later.
      finalizers: [deviceFinalizer],
    },
    spec: template.spec?.spec ?? {},
  };
}

/** If the prefix is too long, truncates both names proportionally so that neither is lost. */
function prefixOf(pod: string, claim: string): string {
  const whole = `${pod}-${claim}-`;
  if (whole.length <= prefixMax) return whole;
  const share = (name: string) => name.slice(0, Math.floor((name.length * prefixMax) / whole.length));
  return `${share(pod)}-${share(claim)}`;
}

/** Reports whether the pod has finished or will never run. */
export function isPodDone(pod: Pod): boolean {
  return isPodTerminal(pod) || (pod.metadata.deletionTimestamp !== undefined && !pod.spec?.nodeName);
}

export interface ResourceClaimPlan {
  /** Undefined if the status is unchanged. */
  readonly status?: ResourceClaimStatus;
  /** The claim no longer has devices, so its finalizer can be removed. */
  readonly isReleased: boolean;
  /** The pod that the claim was created for is finished. */
  readonly isUnneeded: boolean;
}

/** `isDone` reports whether a consumer or the owning pod has finished or been deleted. */
export function planResourceClaim(
  claim: ResourceClaim,
  isDone: (user: Pick<ResourceClaimConsumerReference, "uid">) => boolean,
): ResourceClaimPlan {
  const { allocation, reservedFor = [], devices } = claim.status ?? {};
  const users = reservedFor.filter((each) => !isDone(each));
  const isLeft = users.length === 0 && (reservedFor.length > 0 || claim.metadata.deletionTimestamp !== undefined);
  // Deallocate a claim that has no consumers, because the next pod that uses the claim may need devices on another
  // node. Without the finalizer, the allocation is not the scheduler's.
  const isReleased = isLeft && (claim.metadata.finalizers?.includes(deviceFinalizer) ?? false);
  const status = isReleased ? {} : { allocation, reservedFor: users, devices };
  const owner = controllerOf(claim);
  return {
    ...(users.length < reservedFor.length || (isReleased && allocation) ? { status } : {}),
    isReleased,
    isUnneeded: users.length === 0 && owner?.kind === "Pod" && isDone(owner),
  };
}
