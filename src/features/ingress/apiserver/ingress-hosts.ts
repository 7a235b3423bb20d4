/**
 * The IngressHosts admission plugin. It warns about a host that belongs to another namespace, and rejects an update
 * that adds such a host to an existing object. Until a HostClaim is stored, the oldest object owns a host, so updating
 * an old object could steal the host.
 *
 * Routes without a host have no HostClaim, so only an administrator may add one beside those of another namespace.
 * In a namespace with kubun's profile, only an administrator may add a route that could get others' requests.
 */
import { forbidden, isConditionTrue, keyOf, type KubeObject } from "#api/index.ts";
import { gatewayGroup, storeQuotaAnnotation } from "#api/kubun/index.ts";
import type { Ingress } from "#api/types/networking.v1.ts";
import {
  type AdmissionPlugin,
  type AdmissionRequest,
  forResource,
  type PluginContext,
  resourceName,
} from "#apiserver/index.ts";
import { equalJson } from "#lib/base/index.ts";
import type { Gateway, GatewayRoute } from "../api/kinds/gateway-api.ts";
import { type HostClaim, hostClaims, hostsPerNamespaceMax } from "../api/kinds/host-claim.ts";
import {
  findGatewayService,
  hostConflictMessage,
  HostOwners,
  type HostnameUsage,
  type HostnameUsageInput,
  ingressHostnameUsages,
  allRouteHostnameUsages,
  isManagedIngress,
  managedIngresses,
  portProtocolOf,
  proxySettingsOf,
  type RoutingObjects,
} from "../api/routing/index.ts";
import { findSizeRefusal } from "./routing-size.ts";

const networking = "networking.k8s.io";
export const routingResources = {
  ingresses: { group: networking, resource: "ingresses" },
  gateways: { group: gatewayGroup, resource: "gateways" },
  httproutes: { group: gatewayGroup, resource: "httproutes" },
  grpcroutes: { group: gatewayGroup, resource: "grpcroutes" },
  tlsroutes: { group: gatewayGroup, resource: "tlsroutes" },
};
type Guarded = keyof typeof routingResources;
const serviceResource = { group: "", resource: "services" };
const createHostClaims = {
  type: "resource",
  verb: "create",
  group: hostClaims.group,
  resource: hostClaims.plural,
  namespace: "",
  name: "",
} as const;

export function ingressHosts({ get, list, allows, webPorts = [80, 443] }: PluginContext): AdmissionPlugin {
  const all = (plural: Guarded) => list(routingResources[plural], "") as readonly KubeObject[];
  const allClaims = () => list({ group: hostClaims.group, resource: hostClaims.plural }, "") as readonly HostClaim[];
  const byName = (group: string, resource: string) => ({
    get: (name: string) => get({ group, resource }, { namespace: "", name }) as never,
    list: () => [],
  });
  const hasProfile = (name: string): boolean =>
    storeQuotaAnnotation in
    (get({ group: "", resource: "namespaces" }, { namespace: "", name })?.metadata.annotations ?? {});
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
  const usesThrough = (plural: Guarded, object: KubeObject | undefined, usesOf = usesAmong) =>
    usesOf((other) => {
      if (other === plural) return object === undefined ? [] : [object];
      const isNeeded = plural === "gateways" ? other !== "ingresses" : plural !== "ingresses" && other === "gateways";
      return isNeeded ? all(other) : [];
    });
  /** Keeps only the listeners that use one of these ports on the nodes. */
  const onPorts =
    (ports: readonly number[]) =>
    (gateway: Gateway): Gateway => {
      const { namespace } = gateway.metadata;
      const services = { get: (key: string) => get(serviceResource, { namespace, name: key.split("/")[1]! }) as never };
      const listeners = findGatewayService(gateway, services) ? [] : gateway.spec.listeners;
      return {
        ...gateway,
        spec: { ...gateway.spec, listeners: listeners.filter(({ port }) => ports.includes(port)) },
      };
    };
  const catchAllsAmong: typeof usesAmong = (objectsOf) =>
    usesAmong((plural) =>
      plural === "gateways" ? (objectsOf(plural) as readonly Gateway[]).map(onPorts(webPorts)) : objectsOf(plural),
    ).filter(({ host }) => host === "");

  /** Runs first, because the other checks expand the object. */
  async function checkSize({ definition, name, namespace, object, old, user }: AdmissionRequest): Promise<void> {
    const objectsWith = (own: KubeObject | undefined): RoutingObjects => {
      const of = (plural: Guarded): readonly KubeObject[] => {
        const stored = list(routingResources[plural], plural === "gateways" ? "" : namespace) as readonly KubeObject[];
        if (plural !== definition.plural) return stored;
        const others = stored.filter(({ metadata }) => metadata.name !== name || metadata.namespace !== namespace);
        return own ? [...others, own] : others;
      };
      const ingresses = of("ingresses") as readonly Ingress[];
      return {
        ingresses: hasProfile(namespace)
          ? ingresses
          : managedIngresses({ list: () => ingresses }, byName(networking, "ingressclasses")),
        gateways: of("gateways") as readonly Gateway[],
        routes: (["httproutes", "grpcroutes", "tlsroutes"] as const).flatMap(of) as GatewayRoute[],
      };
    };
    const isByTenant = async () => hasProfile(namespace) && !(await allows(user, createHostClaims));
    const refusal = await findSizeRefusal({
      namespace,
      before: objectsWith(old),
      after: objectsWith(object),
      isByTenant,
    });
    if (refusal) throw forbidden(resourceName(definition), name, refusal);
  }

  async function checkCatchAll({ definition, name, namespace, object, old, user }: AdmissionRequest): Promise<void> {
    const plural = definition.plural as Guarded;
    const own = new Set(usesThrough(plural, object, catchAllsAmong).map(servingNamespaceOf));
    if (own.size === 0) return;
    const isUnchanged = usesThrough(plural, old, catchAllsAmong).length > 0 && equalJson(specOf(old), specOf(object));
    if (isUnchanged || (await allows(user, createHostClaims))) return;
    const rival = catchAllsAmong(all).find((each) => !own.has(servingNamespaceOf(each)));
    if (rival === undefined && !hasProfile(namespace)) return;
    const remedy = "give each rule a host and use no default backend, or ask an administrator to apply this object";
    const cause = rival
      ? `the namespace ${rival.namespace} already has a route without a host`
      : "a route without a host would get the requests for all unclaimed hosts";
    throw forbidden(resourceName(definition), name, `${cause}; ${remedy}`);
  }

  /** Returns why a tenant may not add these hosts, which would take requests from present or future applications. */
  function tenantRefusalOf(namespace: string, added: readonly HostnameUsage[], owners: HostOwners): string | undefined {
    const ownUses = usesAmong(
      (plural) => list(routingResources[plural], plural === "gateways" ? "" : namespace) as KubeObject[],
    );
    const used = new Set(ownUses.map(({ host }) => host));
    const hosts = new Set(added.flatMap(({ host }) => (used.has(host) ? [] : host)));
    if (hosts.size > 0 && used.size + hosts.size > hostsPerNamespaceMax)
      return `the namespace would have more than ${hostsPerNamespaceMax} hosts; ask an administrator to apply this object`;

    const remedy = "ask an administrator to create a HostClaim for it, or to apply this object";
    const unclaimed = [...hosts].filter((host) => {
      const owner = owners.ownerOf(host);
      return owner?.host !== host && !owner?.isReserved;
    });
    const wildcard = unclaimed.find((host) => host.startsWith("*"));
    if (wildcard) return `${wildcard} would get the requests for other applications' future hosts; ${remedy}`;
    const host = unclaimed.find((each) => !each.endsWith(".localhost"));
    const own = new Set(added.map(servingNamespaceOf));
    const rival = host && catchAllsAmong(all).find((each) => !own.has(servingNamespaceOf(each)));
    return rival && `the namespace ${rival.namespace} serves ${host} with a route without a host; ${remedy}`;
  }

  /**
   * Checks a tenant's object as if it were served, where that can begin without a write of the tenant. The tenant
   * controls its own Gateway, and an administrator's deployment or class alias can put an Ingress into service.
   */
  async function checkAsIfServed({ definition, name, namespace, object, old, user }: AdmissionRequest) {
    if (definition.plural === "gateways" || !hasProfile(namespace)) return;
    const isIngress = definition.plural === "ingresses";
    if (isIngress && isManagedIngress(object as Ingress, byName(networking, "ingressclasses"))) return;
    const hostsOf = (each: KubeObject | undefined): readonly string[] => {
      if (!isIngress) return hostsOnOwnGateway(each as GatewayRoute | undefined, namespace);
      return each ? ingressHostnameUsages(each as Ingress).map(({ host }) => host) : [];
    };
    const before = new Set(hostsOf(old));
    // Another path without a host takes other requests.
    if (isIngress && !equalJson(specOf(old), specOf(object))) before.delete("");
    const hosts = hostsOf(object).filter((host) => !before.has(host));
    if (hosts.length === 0 || (await allows(user, createHostClaims))) return;
    const added = hosts.map((host) => ({ host, namespace, since: "" }));
    const refusal = hosts.includes("")
      ? "a route without hostnames could get other applications' requests; give it hosts, or ask an administrator to apply this object"
      : tenantRefusalOf(namespace, added, new HostOwners(allClaims(), []));
    if (refusal) throw forbidden(resourceName(definition), name, refusal);
  }

  /** The oldest Gateway decides a shared port's protocol, so an update could close another namespace's listener. */
  function checkSharedPorts({ definition, name, namespace, object, old }: AdmissionRequest): void {
    if (definition.plural !== "gateways" || old === undefined) return;
    const onSharedPorts = onPorts(proxySettingsOf(byName(networking, "ingressclasses")).gatewayPorts);
    const others = (all("gateways") as readonly Gateway[]).filter(({ metadata }) => metadata.namespace !== namespace);
    // A tenant can delete its Gateway's own Service at any time.
    const { listeners } = (hasProfile(namespace) ? (object as Gateway) : onSharedPorts(object as Gateway)).spec;
    const rival = others
      .map(onSharedPorts)
      .flatMap(acceptedListenersOf)
      .find((each) => listeners.some((own) => own.port === each.port && portProtocolOf(own) !== portProtocolOf(each)));
    if (rival === undefined || equalJson(specOf(old), specOf(object))) return;
    const message = `another namespace uses port ${rival.port} for ${portProtocolOf(rival)}; use that protocol, or another port`;
    throw forbidden(resourceName(definition), name, message);
  }

  const matchers = Object.values(routingResources).map((each) => forResource(each));
  return {
    name: "IngressHosts",
    operations: ["CREATE", "UPDATE"],
    matches: (request) => matchers.some((matches) => matches(request)),
    async validate(request) {
      await checkSize(request);
      await checkCatchAll(request);
      await checkAsIfServed(request);
      checkSharedPorts(request);
      const { operation, definition, name, namespace, object, old, user, warn } = request;
      const plural = definition.plural as Guarded;
      const before = new Set(usesThrough(plural, old).map((each) => JSON.stringify(each)));
      const added = usesThrough(plural, object).filter((each) => each.host !== "" && !before.has(JSON.stringify(each)));
      if (added.length === 0) return;
      // A new Ingress or route is always the newest object, but a new Gateway can pick up old routes.
      const isYoungest = operation === "CREATE" && plural !== "gateways";
      const owners = new HostOwners(allClaims(), isYoungest ? [] : usesAmong(all));
      const isTenant = hasProfile(namespace) && !(await allows(user, createHostClaims));
      const refusal = isTenant && tenantRefusalOf(namespace, added, owners);
      if (refusal) throw forbidden(resourceName(definition), name, refusal);
      for (const use of added) {
        const { host } = use;
        const rival = owners.rivalOfUse(use);
        if (rival === undefined) continue;
        // Do not reject a Gateway because of a tenant's route, unless that route could steal the host.
        const isRefused = !isYoungest && (plural !== "gateways" || rival.claim === undefined);
        if (isRefused) throw forbidden(resourceName(definition), name, hostConflictMessage(host, rival));
        warn(`${hostConflictMessage(host, rival)}, so this object gets no requests for it`);
      }
    },
  };
}

/** The routes that a Gateway admits share its requests, as the Gateway API intends. */
const servingNamespaceOf = ({ namespace, gatewayNamespace }: HostnameUsage): string => gatewayNamespace ?? namespace;

/** The empty string stands for all hosts. */
function hostsOnOwnGateway(route: GatewayRoute | undefined, namespace: string): readonly string[] {
  const { parentRefs = [], hostnames = [] } = route?.spec ?? {};
  if (!parentRefs.some((each) => each.kind !== "Service" && (each.namespace ?? namespace) === namespace)) return [];
  return hostnames.length === 0 ? [""] : hostnames;
}

const specOf = (object: KubeObject | undefined): unknown => (object as { readonly spec?: unknown } | undefined)?.spec;

const acceptedListenersOf = ({ spec, status }: Gateway) =>
  spec.listeners.filter(({ name }) =>
    isConditionTrue(status?.listeners?.find((each) => each.name === name)?.conditions, "Accepted"),
  );
