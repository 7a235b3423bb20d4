/** Allows the HTTP proxies to read only the Secrets and ConfigMaps that routes reference, which RBAC cannot express. */
import type { KubeObject } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import type { NodeReferences } from "#apiserver/index.ts";
import type { BackendTlsPolicy, Gateway, ReferenceGrant } from "../api/kinds/gateway-api.ts";
import {
  annotationsOfRoute,
  isReferencedByGateway,
  formatDataReference,
  routeDataReferencesOf,
  ingressDataReferencesOf,
  policyDataReferencesOf,
  managedIngresses,
} from "../api/routing/index.ts";

export const routeReferences: NodeReferences = (list) => {
  const ofGateways = <T>(resource: string, namespace = "") =>
    list({ group: gatewayGroup, resource }, namespace) as readonly T[];
  const ofIngresses = <T>(resource: string, namespace = "") =>
    list({ group: "networking.k8s.io", resource }, namespace) as readonly T[];
  const classes = {
    get: (name: string) => ofIngresses<IngressClass>("ingressclasses").find(({ metadata }) => metadata.name === name),
  };
  return (object) => {
    const { namespace } = object;
    const routes = ["httproutes", "grpcroutes"].flatMap((resource) => ofGateways<KubeObject>(resource, namespace));
    const name = formatDataReference(object);
    const ingresses = managedIngresses({ list: () => ofIngresses<Ingress>("ingresses", namespace) }, classes);
    if (ingresses.some((each) => namesOf(each).has(name))) return true;
    const named = [
      ...routes.flatMap((route) => routeDataReferencesOf({ filters: annotationsOfRoute(route).filters, backends: [] })),
      ...ofGateways<BackendTlsPolicy>("backendtlspolicies", namespace).flatMap(policyDataReferencesOf),
    ];
    const grants = { list: () => ofGateways<ReferenceGrant>("referencegrants", namespace) };
    return (
      named.some((each) => formatDataReference(each) === name) ||
      ofGateways<Gateway>("gateways").some((gateway) => isReferencedByGateway(gateway, grants, object))
    );
  };
};

const namesByIngress = new WeakMap<Ingress, ReadonlySet<string>>();

/** Cached per Ingress, because every node requests every referenced Secret in a namespace. */
const namesOf = (ingress: Ingress): ReadonlySet<string> =>
  namesByIngress.getOrInsertComputed(ingress, () => new Set(ingressDataReferencesOf(ingress).map(formatDataReference)));
