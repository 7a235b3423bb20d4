/** Limits how much work one namespace's Ingresses, Gateways and routes cause on every node. Pure. */
import {
  countRoutes,
  formatDataReference,
  ingressDataReferencesOf,
  type RoutingObjects,
  routesPerNamespaceMax,
} from "../api/routing/index.ts";

/** Every node watches each referenced Secret and ConfigMap, and a wildcard is a candidate in other hosts' handshakes. */
const tenantLimits = { routes: 10_000, references: 1_500, wildcards: 500 };

export interface RoutingChange {
  readonly namespace: string;
  /** Each has the namespace's Ingresses and routes, and all Gateways. */
  readonly before: RoutingObjects;
  readonly after: RoutingObjects;
  /** Called only for a large namespace. */
  readonly isByTenant: () => Promise<boolean>;
}

/** Returns why the change is refused. A namespace that is over a limit may still shrink. */
export async function findSizeRefusal({
  namespace,
  before,
  after,
  isByTenant,
}: RoutingChange): Promise<string | undefined> {
  const growsBeyond = (countMax: number, count: (objects: RoutingObjects) => number) =>
    count(after) > countMax && count(after) > count(before);
  const routes = (objects: RoutingObjects) => countRoutes(objects).get(namespace) ?? 0;
  const references = (objects: RoutingObjects) => countReferences(objects, namespace);
  const tooMany = (count: number) =>
    `the namespace would have more than ${count} routes, counting each path for each host and listener`;
  const remedy = "ask an administrator to apply this object";

  if (growsBeyond(routesPerNamespaceMax, routes)) return `${tooMany(routesPerNamespaceMax)}; split the namespace`;
  if (growsBeyond(tenantLimits.routes, routes) && (await isByTenant()))
    return `${tooMany(tenantLimits.routes)}; ${remedy}`;
  if (growsBeyond(tenantLimits.references, references) && (await isByTenant()))
    return `the namespace's routes would refer to more than ${tenantLimits.references} Secrets and ConfigMaps; ${remedy}`;
  if (growsBeyond(tenantLimits.wildcards, (objects) => countTlsWildcards(objects, namespace)) && (await isByTenant()))
    return `the namespace would list more than ${tenantLimits.wildcards} wildcard certificates; ${remedy}`;
  return undefined;
}

function countTlsWildcards({ ingresses, gateways }: RoutingObjects, namespace: string): number {
  const ofIngresses = [...ingresses].flatMap(({ spec }) => spec?.tls ?? []).flatMap(({ hosts = [] }) => hosts);
  const ofGateways = listenersIn(gateways, namespace).flatMap(({ hostname = "*", tls }) =>
    (tls?.certificateRefs ?? []).map(() => hostname),
  );
  return [...ofIngresses, ...ofGateways].filter((host) => host.startsWith("*")).length;
}

const listenersIn = (gateways: RoutingObjects["gateways"], namespace: string) =>
  [...gateways].filter(({ metadata }) => metadata.namespace === namespace).flatMap(({ spec }) => spec.listeners);

function countReferences({ ingresses, gateways }: RoutingObjects, namespace: string): number {
  const ofIngresses = [...ingresses].flatMap(ingressDataReferencesOf).map(formatDataReference);
  const ofGateways = listenersIn(gateways, namespace)
    .flatMap(({ tls }) => tls?.certificateRefs ?? [])
    .map(({ name }) => formatDataReference({ kind: "Secret", namespace, name }));
  return new Set([...ofIngresses, ...ofGateways]).size;
}
