/** Reports the objects and annotations that nothing acts on, because their add-on does not run. */
import { backendsOf, keyOf } from "#api/index.ts";
import { builtInIngressClassName } from "#api/kubun/index.ts";
import { agentCommandFor, problemObjectOf, type RuleContext, withDescribeCommand } from "#api/problems/index.ts";
import type { IngressState } from "#features/ingress/problems/index.ts";
import { helmControllerImage, metalLbImage, traefikImage } from "../api/images.ts";
import type { MigrationFinding } from "./definitions.ts";
import { addOnKinds, addOnObjectsOf } from "./state.ts";

export function* addOnProblems(state: IngressState, context: RuleContext): Iterable<MigrationFinding> {
  // Only kubun has RouteReports. On k3s itself, the Helm controller runs without a pod.
  if (state.routeReports === undefined) return;
  const isMissing = absenceCheck(state, context);
  const images: Readonly<Record<string, (image: string) => boolean>> = {
    TraefikMissing: isTraefik,
    // An image without a version in its tag may be Traefik 2.
    TraefikGroupIgnored: (image) => isTraefik(image) && !/traefik:v?[3-9]/.test(image),
    HelmControllerMissing: (image) => helmControllerImage.test(image),
    MetalLbMissing: isMetalLb,
  };
  for (const { code, kind, key } of addOnKinds) {
    const objects = addOnObjectsOf(state, key).filter(({ metadata }) => context.isOverdue(metadata.creationTimestamp));
    if (objects.length === 0 || !isMissing(images[code]!)) continue;
    // One problem per namespace and kind, however many objects a tenant creates.
    for (const own of Map.groupBy(objects, ({ metadata }) => metadata.namespace).values()) {
      const object = problemObjectOf(kind, own[0]!.metadata);
      yield { code, object, parameters: { count: own.length }, command: agentCommandFor(object, `get ${key}`) };
    }
  }

  let builtInBackends: ReadonlySet<string> | undefined;
  for (const service of state.services ?? []) {
    const { metadata } = service;
    const annotation = Object.keys(metadata.annotations ?? {}).find((name) => {
      if (!name.startsWith("traefik.ingress.kubernetes.io/service.")) return false;
      return (builtInBackends ??= backendsWithoutTraefik(state, isMissing(isTraefik))).has(keyOf(service));
    });
    if (annotation === undefined || !context.isOverdue(metadata.creationTimestamp)) continue;
    yield { code: "ServiceAnnotationIgnored", ...withDescribeCommand("Service", metadata), parameters: { annotation } };
  }
}

const isTraefik = (image: string) => traefikImage.test(image);
const isMetalLb = (image: string) => metalLbImage.test(image);

/** The returned function is false unless the pods of all namespaces are known. It scans them once for each add-on. */
function absenceCheck({ pods }: IngressState, context: RuleContext) {
  const results = new Map<unknown, boolean>();
  return (isAddOn: (image: string) => boolean): boolean => {
    if (pods === undefined || !context.hasNamespace("")) return false;
    if (!results.has(isAddOn)) {
      const live = pods.filter(({ status }) => status?.phase !== "Succeeded" && status?.phase !== "Failed");
      results.set(isAddOn, !live.some(({ spec }) => spec.containers.some(({ image = "" }) => isAddOn(image))));
    }
    return results.get(isAddOn)!;
  };
}

function backendsWithoutTraefik({ ingresses = [] }: IngressState, isTraefikMissing: boolean): ReadonlySet<string> {
  const served = ingresses.filter(({ spec }) => isTraefikMissing || spec?.ingressClassName === builtInIngressClassName);
  return new Set(served.flatMap((each) => backendsOf(each).map(({ name }) => `${each.metadata.namespace}/${name}`)));
}
