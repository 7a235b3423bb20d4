/** The table of features that objects can request but that this cluster may not provide. Pure. */
import { type ResourceReference, resourceReferences as kinds } from "#api/client/index.ts";
import type { KubeObject } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import type { Pod, SecurityContext } from "#api/types/core.v1.ts";
import type { Int64 } from "#lib/base/index.ts";

export interface UnsupportedFeature {
  readonly resource: ResourceReference<KubeObject>;
  /**
   * The component that provides the feature, as named in `--disable`. Undefined if kubun does not implement the
   * feature.
   */
  readonly part: string | undefined;
  /** Reports whether the object needs the feature and no external controller has handled it. */
  isWaiting(object: KubeObject): boolean;
  /** The symptom that the user sees. */
  readonly effect: string;
}

const disabled = <T extends KubeObject>(
  part: string | undefined,
  resource: ResourceReference<T>,
  effect: string,
  isWaiting: (object: T) => boolean,
) => ({ part, resource, effect, isWaiting }) as UnsupportedFeature;

const missing = <T extends KubeObject>(
  resource: ResourceReference<T>,
  effect: string,
  isWaiting: (object: T) => boolean,
) => disabled(undefined, resource, effect, isWaiting);

type Observed = KubeObject & { readonly status?: { readonly observedGeneration?: Int64 } };

const workloads: readonly ResourceReference<Observed>[] = [
  kinds.daemonSets,
  kinds.deployments,
  kinds.replicaSets,
  kinds.replicationControllers,
  kinds.statefulSets,
];

const isUnobserved = ({ metadata, status }: Observed): boolean =>
  (status?.observedGeneration ?? 0) < metadata.generation!;

export const unsupportedFeatures: readonly UnsupportedFeature[] = [
  ...workloads.map((kind) => disabled("controllers", kind, "No pods are created or deleted", isUnobserved)),
  disabled(
    "controllers",
    kinds.jobs,
    "No pods are created",
    ({ spec, status }) => !spec?.managedBy && !status?.startTime && !status?.conditions,
  ),
  disabled("controllers", kinds.cronJobs, "No Jobs are created", ({ status }) => !status?.lastScheduleTime),
  disabled("controllers", kinds.horizontalPodAutoscalers, "Nothing is scaled", ({ status }) => !status?.conditions),
  disabled(
    "controllers",
    kinds.persistentVolumeClaims,
    "The claim is not bound",
    ({ status }) => status?.phase === "Pending",
  ),
  disabled("controllers", kinds.podDisruptionBudgets, "All evictions of its pods are refused", isUnobserved),
  disabled(
    "scheduler",
    kinds.pods,
    "The pod gets no node",
    ({ spec, status }) => !spec?.nodeName && spec?.schedulerName === "default-scheduler" && !status?.conditions,
  ),
  disabled(
    "load-balancer",
    kinds.services,
    "The Service gets no external address",
    ({ spec, status }) => spec?.type === "LoadBalancer" && !spec.loadBalancerClass && !status?.loadBalancer?.ingress,
  ),
  disabled(
    "ingress",
    kinds.ingresses,
    "The Ingress gets no traffic",
    ({ spec, status }) =>
      (spec?.ingressClassName ?? builtInIngressClassName) === builtInIngressClassName && !status?.loadBalancer?.ingress,
  ),
  missing(kinds.pods, "seLinuxOptions has no effect", (pod) =>
    hasContext(pod, ({ seLinuxOptions }) => seLinuxOptions !== undefined),
  ),
];

function hasContext({ spec }: Pod, matches: (context: Pick<SecurityContext, "seLinuxOptions">) => boolean): boolean {
  const has = ({ securityContext }: { readonly securityContext?: Parameters<typeof matches>[0] }) =>
    securityContext !== undefined && matches(securityContext);
  return spec !== undefined && (has(spec) || spec.containers.some(has) || (spec.initContainers?.some(has) ?? false));
}

export function unsupportedFeatureEvent({ part, effect }: UnsupportedFeature): {
  readonly reason: string;
  readonly message: string;
} {
  if (part === undefined) return { reason: "FeatureMissing", message: `${effect}: kubun does not have this feature` };
  const message = `${effect}: the servers run with "--disable ${part}". Remove that flag, or install a program in its place`;
  return { reason: "FeatureDisabled", message };
}
