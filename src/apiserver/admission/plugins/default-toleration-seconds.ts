/**
 * DefaultTolerationSeconds: without tolerations of their own, pods stay on a not ready or unreachable node for a while.
 */
import {
  controllerOf,
  defaultTolerationsAnnotation,
  fenceAfterMs,
  formatDefaultTolerations,
  notReadyTaint,
  unreachableTaint,
} from "#api/index.ts";
import type { Pod, PodSpec, Toleration } from "#api/types/core.v1.ts";
import { isNumeric } from "#lib/base/index.ts";
import { type AdmissionPlugin, type DefaultTolerationSeconds, forResource } from "../plugin.ts";

/** A pod with a controller is replaced on another node after this time. */
const replacedSeconds = 5;
/** Nothing replaces a pod without a controller, so it gets upstream's time. */
const unreplacedSeconds = 300;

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
      const pod = object as Pod;
      const { metadata, spec } = pod;
      if (spec === undefined) return;
      const isNew = operation === "CREATE";
      const added = secondsByTaint
        .filter(([key]) => !spec.tolerations?.some((each) => tolerates(each, key)))
        .map(([key, seconds]): Toleration => {
          return { key, operator: "Exists", effect: "NoExecute", ...timeFor(pod, isNew, seconds) };
        });
      if (added.length > 0) spec.tolerations = [...(spec.tolerations ?? []), ...added];
      // The copy of a pod brings the tolerations of its original, and the annotation that describes them.
      const isDescribed =
        added.length === 0 && (!isNew || defaultTolerationsAnnotation in (metadata.annotations ?? {}));
      if (isDescribed || !mayNeedOneNode(spec) || !spec.tolerations?.some(isLimited)) return;
      const annotation = formatDefaultTolerations(added.filter(isLimited));
      metadata.annotations = { ...metadata.annotations, [defaultTolerationsAnnotation]: annotation };
    },
  };
}

function timeFor(pod: Pod, isNew: boolean, configured: number | undefined): Pick<Toleration, "tolerationSeconds"> {
  if (fenceAfterMs(pod) !== undefined) return { tolerationSeconds: configured ?? replacedSeconds };
  if (controllerOf(pod) === undefined) return { tolerationSeconds: configured ?? unreplacedSeconds };
  // The controller has named the node, and would name it for the replacement, too.
  if (isNew && pod.spec?.nodeName) return {};
  return { tolerationSeconds: configured ?? replacedSeconds };
}

const isLimited = ({ tolerationSeconds }: Toleration): boolean => isNumeric(tolerationSeconds);

/** The node controller decides this later, because a new claim gets its volume only after the pod has a node. */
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
