/**
 * The IngressHosts admission plugin. It warns about a host that belongs to another namespace, and rejects an update
 * that adds such a host to an existing object. Until a HostClaim is stored, the oldest object owns a host, so updating
 * an old object could steal the host.
 */
import { forbidden, keyOf, type KubeObject } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { type AdmissionPlugin, forResource, type PluginContext, resourceName } from "#apiserver/index.ts";
import { type HostClaim, hostClaims } from "../api/kinds/host-claim.ts";
import {
  hostConflictMessage,
  HostOwners,
  type HostnameUsage,
  type HostnameUsageInput,
  ingressHostnameUsages,
  allRouteHostnameUsages,
  managedIngresses,
} from "../api/routing/index.ts";

const networking = "networking.k8s.io";
export const routingResources = {
  ingresses: { group: networking, resource: "ingresses" },
  gateways: { group: gatewayGroup, resource: "gateways" },
  httproutes: { group: gatewayGroup, resource: "httproutes" },
  grpcroutes: { group: gatewayGroup, resource: "grpcroutes" },
  tlsroutes: { group: gatewayGroup, resource: "tlsroutes" },
};
type Guarded = keyof typeof routingResources;

export function ingressHosts({ get, list }: PluginContext): AdmissionPlugin {
  const all = (plural: Guarded) => list(routingResources[plural], "") as readonly KubeObject[];
  const byName = (group: string, resource: string) => ({
    get: (name: string) => get({ group, resource }, { namespace: "", name }) as never,
    list: () => [],
  });
  const usesAmong = (objectsOf: typeof all): readonly HostnameUsage[] => {
    const collection = (plural: Guarded) => {
      const objects = new Map(objectsOf(plural).map((each) => [keyOf(each), each]));
      return { list: () => objects.values(), get: (key: string) => objects.get(key) };
    };
    const ingresses = { list: () => objectsOf("ingresses") as readonly Ingress[] };
    const input = {
      gateways: collection("gateways"),
      httpRoutes: collection("httproutes"),
      grpcRoutes: collection("grpcroutes"),
      tlsRoutes: collection("tlsroutes"),
      classes: byName(gatewayGroup, "gatewayclasses"),
      namespaces: byName("", "namespaces"),
    };
    return [
      ...managedIngresses(ingresses, byName(networking, "ingressclasses")).flatMap(ingressHostnameUsages),
      ...allRouteHostnameUsages(input as unknown as HostnameUsageInput),
    ];
  };
  /**
   * Returns the host uses that depend on one object. Routes are evaluated with all Gateways, and a Gateway with all
   * routes.
   */
  const usesThrough = (plural: Guarded, object: KubeObject | undefined) =>
    usesAmong((other) => {
      if (other === plural) return object === undefined ? [] : [object];
      const isNeeded = plural === "gateways" ? other !== "ingresses" : plural !== "ingresses" && other === "gateways";
      return isNeeded ? all(other) : [];
    });
  const matchers = Object.values(routingResources).map((each) => forResource(each));
  return {
    name: "IngressHosts",
    operations: ["CREATE", "UPDATE"],
    matches: (request) => matchers.some((matches) => matches(request)),
    validate({ operation, definition, name, object, old, warn }) {
      const plural = definition.plural as Guarded;
      const before = new Set(usesThrough(plural, old).map((each) => JSON.stringify(each)));
      const added = usesThrough(plural, object).filter((each) => each.host !== "" && !before.has(JSON.stringify(each)));
      if (added.length === 0) return;
      // A new Ingress or route is always the newest object, but a new Gateway can pick up old routes.
      const isYoungest = operation === "CREATE" && plural !== "gateways";
      const claims = list({ group: hostClaims.group, resource: hostClaims.plural }, "") as readonly HostClaim[];
      const owners = new HostOwners(claims, isYoungest ? [] : usesAmong(all));
      for (const { host, namespace } of added) {
        const rival = owners.rivalOf(host, namespace);
        if (rival === undefined) continue;
        // Do not reject a Gateway because of a tenant's route, unless that route could steal the host.
        const isRefused = !isYoungest && (plural !== "gateways" || rival.claim === undefined);
        if (isRefused) throw forbidden(resourceName(definition), name, hostConflictMessage(host, rival));
        warn(`${hostConflictMessage(host, rival)}, so this object gets no requests for it`);
      }
    },
  };
}
