/** The annotations that the `baseline` and `restricted` levels override, because they reach outside the namespace. */
import { type Draft, hasLoopbackHost, onLoopbackAnnotation, imagesAndNfsServersOf } from "#api/index.ts";
import type { Pod, Service } from "#api/types/core.v1.ts";
import type { AdmissionRequest } from "../../plugin.ts";

interface TenantRestriction {
  readonly applies: (request: AdmissionRequest) => boolean;
  /** Changes the annotations in place. Returns a warning if they asked for more than a tenant may have. */
  readonly restrict: (annotations: Record<string, string>) => string | undefined;
}

/** Processes on a node trust its loopback address, so a tenant may neither listen on it nor connect to it. */
const loopback: TenantRestriction = {
  applies({ definition, object }) {
    if (definition.plural === "pods") return imagesAndNfsServersOf(object as Draft<Pod>).some(hasLoopbackHost);
    if (definition.plural !== "services") return false;
    const { metadata, spec } = object as Draft<Service>;
    const hasNodePorts = spec?.type === "NodePort" || spec?.type === "LoadBalancer";
    return hasNodePorts || metadata.annotations?.[onLoopbackAnnotation] !== undefined;
  },
  restrict(annotations) {
    const isRequested = annotations[onLoopbackAnnotation] === "true";
    annotations[onLoopbackAnnotation] = "false";
    if (!isRequested) return undefined;
    return `allows no port at 127.0.0.1 of a node, so ${onLoopbackAnnotation} is set to false`;
  },
};

export const tenantRestrictions: readonly TenantRestriction[] = [loopback];
