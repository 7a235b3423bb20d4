/**
 * IngressHosts: refuses a write by which an Ingress or a route would take a host from a younger one of another namespace. A new
 * Ingress or route is the youngest, and only gets an Event or a condition. A new Gateway can have old routes.
 */
import { forbidden, type Gateway, gatewayGroup, type KubeObject } from "#api/index.ts";
import {
  addedClaims,
  claimsOf,
  displacedClaim,
  type HostObjects,
  isServedGateway,
  servedIngresses,
} from "#api/routing/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import { resourceName } from "../../registry/keys.ts";
import { type AdmissionPlugin, forResource, type PluginContext } from "../plugin.ts";

const networking = "networking.k8s.io";
const guarded = {
  ingresses: { group: networking, resource: "ingresses" },
  gateways: { group: gatewayGroup, resource: "gateways" },
  httproutes: { group: gatewayGroup, resource: "httproutes" },
  grpcroutes: { group: gatewayGroup, resource: "grpcroutes" },
};
type Guarded = keyof typeof guarded;

export function ingressHosts({ get, list }: PluginContext): AdmissionPlugin {
  const all = (plural: Guarded) => list(guarded[plural], "") as readonly KubeObject[];
  const byName = (group: string, resource: string) => ({
    get: (name: string) => get({ group, resource }, { namespace: "", name }) as never,
  });
  const claimsAmong = (objectsOf: typeof all) =>
    claimsOf({
      ingresses: servedIngresses(
        { list: () => objectsOf("ingresses") as readonly Ingress[] },
        byName(networking, "ingressclasses"),
      ),
      gateways: (objectsOf("gateways") as readonly Gateway[]).filter((each) =>
        isServedGateway(each, byName(gatewayGroup, "gatewayclasses")),
      ),
      routes: [...objectsOf("httproutes"), ...objectsOf("grpcroutes")] as unknown as HostObjects["routes"],
      namespaces: byName("", "namespaces"),
    });
  /** Returns the claims that depend on one object: a route needs the Gateways, and a Gateway the routes. */
  const claimsThrough = (plural: Guarded, object: KubeObject | undefined) =>
    claimsAmong((other) => {
      if (other === plural) return object === undefined ? [] : [object];
      const isNeeded = plural === "gateways" ? other !== "ingresses" : plural !== "ingresses" && other === "gateways";
      return isNeeded ? all(other) : [];
    });
  const matchers = Object.values(guarded).map((each) => forResource(each));
  return {
    name: "IngressHosts",
    operations: ["CREATE", "UPDATE"],
    matches: (request) => matchers.some((matches) => matches(request)),
    validate({ operation, definition, name, object, old }) {
      const plural = definition.plural as Guarded;
      if (operation === "CREATE" && plural !== "gateways") return;
      const added = addedClaims(claimsThrough(plural, old as KubeObject | undefined), claimsThrough(plural, object));
      const loser = added.length === 0 ? undefined : displacedClaim(claimsAmong(all), added);
      if (loser === undefined) return;
      throw forbidden(
        resourceName(definition),
        name,
        `the host ${loser.host} belongs to the namespace ${loser.namespace}`,
      );
    },
  };
}
