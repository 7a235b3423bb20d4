/** Handles pod fields that this node cannot honor: the pod is either rejected or runs with a warning. */
import type { Pod } from "#api/types/core.v1.ts";
import type { RuntimeVersion } from "#node/runtime/index.ts";
import { hasPodLevelLimits } from "../resize/sizes.ts";
import { appArmorProfileOf } from "./apparmor.ts";
import { graceMsMax } from "./container-stopper.ts";
import { containersOf, isStaticPod, specOf } from "./pod-spec.ts";

export interface PodRejection {
  readonly reason: string;
  readonly message: string;
}

export const noAppArmorMessage = "Cannot enforce AppArmor: this node has no AppArmor, or no apparmor_parser";

/**
 * Rejects a pod if ignoring a field would give the pod more access than its author allowed. The reasons match
 * upstream's.
 */
export function unsupportedField(pod: Pod, features: RuntimeVersion): PodRejection | undefined {
  const { os, securityContext } = specOf(pod);
  if (os && os.name !== "linux") {
    return { reason: "PodOSNotSupported", message: "Failed to admit pod as the OS field doesn't match node OS" };
  }
  if ((pod.metadata.labels?.["kubernetes.io/os"] ?? "linux") !== "linux") {
    const message = "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label";
    return { reason: "PodOSSelectorNodeLabelDoesNotMatch", message };
  }
  if (securityContext?.supplementalGroupsPolicy === "Strict" && !features.supplementalGroupsPolicy) {
    const message = "SupplementalGroupsPolicy=Strict is not supported in this node";
    return { reason: "SupplementalGroupsPolicyNotSupported", message };
  }
  if (hasPodLevelLimits(pod) && !features.podCgroups) {
    const message = `pod-level limits need a cgroup for each pod, which ${features.runtimeName} does not provide on this node`;
    return { reason: "PodLevelResourcesNotSupported", message };
  }
  if (features.appArmor || !appArmorTypesOf(pod).includes("Localhost")) return undefined;
  return { reason: "AppArmor", message: noAppArmorMessage };
}

/** Returns a warning for each field that has no effect on this node. */
export function ignoredFields(pod: Pod, features: RuntimeVersion): readonly string[] {
  const { nodeSelector, affinity, hostNetwork, terminationGracePeriodSeconds = 0 } = specOf(pod);
  const hasSctpHostPort = containersOf(pod).some(({ container: { ports } }) =>
    ports?.some(({ hostPort, protocol }) => hostPort && protocol === "SCTP"),
  );
  const hasSeLinux = securityContextsOf(pod).some((each) => Object.keys(each?.seLinuxOptions ?? {}).length > 0);
  return [
    ...(!features.appArmor && appArmorTypesOf(pod).includes("RuntimeDefault")
      ? ["appArmorProfile: this node has no AppArmor, or no apparmor_parser"]
      : []),
    ...(isStaticPod(pod) && (nodeSelector ?? affinity)
      ? ["nodeSelector, affinity: a static pod always runs on the node that has its manifest"]
      : []),
    ...(terminationGracePeriodSeconds > graceMsMax / 1000
      ? ["terminationGracePeriodSeconds: this node waits less than 25 days"]
      : []),
    ...(hasSeLinux ? ["seLinuxOptions: this node sets no SELinux labels"] : []),
    ...(hasSctpHostPort && !hostNetwork ? ["hostPort: this node forwards no SCTP ports"] : []),
  ];
}

const securityContextsOf = (pod: Pod) => [
  specOf(pod).securityContext,
  ...containersOf(pod).map(({ container }) => container.securityContext),
];

const appArmorTypesOf = (pod: Pod) => containersOf(pod).map(({ container }) => appArmorProfileOf(pod, container)?.type);
