/**
 * DefaultTolerationSeconds: adds default tolerations that let pods stay on a not-ready or unreachable node for a
 * limited time.
 *
 * @see k8s.io/kubernetes/plugin/pkg/admission/defaulttolerationseconds
 */
import {
  controllerOf,
  defaultTolerationsAnnotation,
  type Draft,
  fenceTimeoutMsOf,
  formatDefaultTolerations,
  impliedDefaultTolerations,
  notReadyTaint,
  unreachableTaint,
  upstreamTolerationSeconds,
} from "#api/index.ts";
import type { Pod, PodSpec, Toleration } from "#api/types/core.v1.ts";
import { isNumeric } from "#lib/base/index.ts";
import { type AdmissionPlugin, type DefaultTolerationSeconds, forResource } from "../plugin.ts";

/** A long-running pod with a controller is replaced on another node after this time. */
const replacedSeconds = 5;

export function defaultTolerationSeconds(configured: DefaultTolerationSeconds): AdmissionPlugin {
  const secondsByTaint = [
    [notReadyTaint, configured.notReady],
    [unreachableTaint, configured.unreachable],
  ] as const;
  return {
    name: "DefaultTolerationSeconds",
    isReusable: true,
    operations: ["CREATE", "UPDATE"],
    matches: forResource({ group: "", resource: "pods" }),
    admit({ object, operation }) {
      const pod = object as Draft<Pod>;
      const { metadata, spec } = pod;
      if (spec === undefined) return;
      const isNew = operation === "CREATE";
      const added = secondsByTaint
        .filter(([key]) => !spec.tolerations?.some((each) => tolerates(each, key)))
        .map(([key, seconds]): Toleration => {
          return { key, operator: "Exists", effect: "NoExecute", ...timeFor(pod, isNew, seconds) };
        });
      if (added.length > 0) spec.tolerations = [...(spec.tolerations ?? []), ...added];
      // A copied pod already has the original's tolerations and the annotation that lists them.
      const isDescribed =
        added.length === 0 && (!isNew || defaultTolerationsAnnotation in (metadata.annotations ?? {}));
      if (isDescribed || !mayNeedOneNode(spec) || !spec.tolerations?.some(isLimited)) return;
      const annotation = formatDefaultTolerations(added.filter(isLimited));
      if (annotation === (metadata.annotations?.[defaultTolerationsAnnotation] ?? impliedDefaultTolerations)) return;
      metadata.annotations = { ...metadata.annotations, [defaultTolerationsAnnotation]: annotation };
    },
  };
}

function timeFor(
  pod: Draft<Pod>,
  isNew: boolean,
  configured: number | undefined,
): Pick<Toleration, "tolerationSeconds"> {
  if (fenceTimeoutMsOf(pod) !== undefined) return { tolerationSeconds: configured ?? replacedSeconds };
  if (controllerOf(pod) === undefined) return { tolerationSeconds: configured ?? upstreamTolerationSeconds };
  // The controller pinned this pod to its node and would pin the replacement there too, so never evict it.
  if (isNew && pod.spec?.nodeName) return {};
  // Evicting a pod that runs to completion discards its work, and counts against its Job's `backoffLimit`.
  const runsToCompletion = (pod.spec?.restartPolicy ?? "Always") !== "Always";
  return { tolerationSeconds: configured ?? (runsToCompletion ? upstreamTolerationSeconds : replacedSeconds) };
}

const isLimited = ({ tolerationSeconds }: Toleration): boolean => isNumeric(tolerationSeconds);

/**
 * Reports whether the pod might be pinned to one node. The node controller decides for certain later, because a new PVC
 * is bound only after the pod is scheduled.
 */
function mayNeedOneNode({ volumes = [], nodeSelector = {}, affinity }: PodSpec): boolean {
  return (
    volumes.some(({ persistentVolumeClaim }) => persistentVolumeClaim) ||
    Object.keys(nodeSelector).length > 0 ||
    affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution !== undefined
  );
}

function tolerates(toleration: Toleration, key: string): boolean {
  const isKey = toleration.key === key || (!toleration.key && toleration.operator === "Exists");
  return isKey && (!toleration.effect || toleration.effect === "NoExecute");
}
