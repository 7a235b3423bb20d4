/** Allows the HTTP proxies to read only the Secrets and ConfigMaps that routes reference, which RBAC cannot express. */
import type { KubeObject } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import type { Ingress, IngressClass } from "#api/types/networking.v1.ts";
import type { NodeReferences } from "#apiserver/index.ts";
import type { BackendTlsPolicy, Gateway, ReferenceGrant } from "../api/kinds/gateway-api.ts";
import {
  annotationsOfRoute,
  isReferencedByGateway,
  nameOfReference,
  routeDataReferencesOf,
  referencesOfIngress,
  referencesOfPolicy,
  servedIngresses,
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
    const name = nameOfReference(object);
    const ingresses = servedIngresses({ list: () => ofIngresses<Ingress>("ingresses", namespace) }, classes);
    if (ingresses.some((each) => namesOf(each).has(name))) return true;
    const named = [
      ...routes.flatMap((route) => routeDataReferencesOf({ filters: annotationsOfRoute(route).filters, backends: [] })),
      ...ofGateways<BackendTlsPolicy>("backendtlspolicies", namespace).flatMap(referencesOfPolicy),
    ];
    const grants = { list: () => ofGateways<ReferenceGrant>("referencegrants", namespace) };
    return (
      named.some((each) => nameOfReference(each) === name) ||
      ofGateways<Gateway>("gateways").some((gateway) => isReferencedByGateway(gateway, grants, object))
    );
  };
};

const namesByIngress = new WeakMap<Ingress, ReadonlySet<string>>();

/** Cached per Ingress, because every node requests every referenced Secret in a namespace. */
const namesOf = (ingress: Ingress): ReadonlySet<string> =>
  namesByIngress.getOrInsertComputed(ingress, () => new Set(referencesOfIngress(ingress).map(nameOfReference)));
