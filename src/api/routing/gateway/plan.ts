/** Routes of Gateways, and what the status of each object says. Pure. */
import {
  type Gateway,
  gatewayGroup,
  type GatewayRoute,
  type ParentReference,
  type RouteKind,
} from "#api/bundled/index.ts";
import { keyOf } from "#api/index.ts";
import { byAge } from "../age.ts";
import { secretForHost } from "../certificates.ts";
import type { HostOwner, Route, RouteCertificate } from "../route.ts";
import { type Finding, finding, type GatewayFacts, hasAutomaticCertificates, isServedGateway } from "./facts.ts";
import { HostClaims } from "./host-claims.ts";
import { admitsNamespace, type JudgedListener, judgeListeners } from "./listeners.ts";
import { ownPortsOf, ownServiceOf } from "./own-address.ts";
import { type JudgedRules, judgeRules, type RouteKindName, type RuleRoute } from "./rules.ts";

export interface GatewayPlan {
  /** `ports` holds what the nodes listen on, by port. */
  readonly ports: ReadonlyMap<number, PlannedPort>;
  /** `owners` holds the hosts that Gateways have on the addresses of the nodes. */
  readonly owners: ReadonlyMap<string, HostOwner>;
  readonly gateways: readonly PlannedGateway[];
  readonly routes: readonly PlannedRoute[];
}

export interface PlannedPort {
  /** This is the port of the listener. It differs from that of the nodes for a Gateway with an address of its own. */
  readonly port: number;
  readonly isSecure: boolean;
  readonly routes: readonly Route[];
  /** If two certificates are for the same host, the first counts. */
  readonly certificates: readonly RouteCertificate[];
}

export interface PlannedGateway {
  readonly gateway: Gateway;
  readonly findings: readonly Finding[];
  readonly listeners: readonly PlannedListener[];
}

export interface PlannedListener {
  readonly name: string;
  readonly supportedKinds: readonly RouteKind[];
  readonly attachedRoutes: number;
  readonly findings: readonly Finding[];
}

export interface PlannedRoute {
  readonly kind: RouteKindName;
  readonly route: GatewayRoute;
  readonly parents: readonly { readonly parentRef: ParentReference; readonly findings: readonly Finding[] }[];
}

export function planGateways(facts: GatewayFacts): GatewayPlan {
  const planner = new Planner(facts);
  const served = [...facts.gateways.list()].filter((each) => isServedGateway(each, facts.classes)).toSorted(byAge);
  for (const gateway of served) planner.addGateway(gateway);
  const routes = [
    ...[...facts.httpRoutes.list()].map((route) => ({ kind: "HTTPRoute" as const, route })),
    ...[...facts.grpcRoutes.list()].map((route) => ({ kind: "GRPCRoute" as const, route })),
  ]
    .toSorted((a, b) => byAge(a.route, b.route))
    .map(({ kind, route }) => planner.addRoute(kind, route));
  const { ports, claims } = planner;
  return { ports, routes, gateways: served.map((each) => planner.summarize(each)), owners: claims.owners };
}

interface OpenPort extends PlannedPort {
  readonly routes: Route[];
  readonly certificates: RouteCertificate[];
}

interface Listener extends JudgedListener {
  /** `open` is undefined if the listener gets no requests, or the Service of its Gateway is too new. */
  readonly open: OpenPort | undefined;
  readonly hasOwnAddress: boolean;
  attachedRoutes: number;
}

/** Takes all Gateways and then all routes, each in the order of their age. */
class Planner {
  readonly ports = new Map<number, OpenPort>();
  readonly claims: HostClaims;
  readonly #facts: GatewayFacts;
  /** The key is that of the Gateway. */
  readonly #listeners = new Map<string, readonly Listener[]>();
  /** `#protocols` holds the protocols of the ports that Gateways share. */
  readonly #protocols = new Map<number, string>();

  /** `#matches` holds the first route with each match, by port, host and match. */
  readonly #matches = new Map<string, string>();

  constructor(facts: GatewayFacts) {
    this.#facts = facts;
    this.claims = new HostClaims(facts.ownerOfHost);
  }

  addGateway(gateway: Gateway): void {
    const facts = this.#facts;
    const service = ownServiceOf(gateway, facts.services);
    const ownPorts = service && ownPortsOf(service);
    const userOfPort = (port: number) => (ownPorts ? undefined : (facts.userOfPort(port) ?? this.#protocols.get(port)));
    const listeners = judgeListeners(gateway, facts, userOfPort).map((judged): Listener => {
      const { port, protocol } = judged.listener;
      if (judged.isAccepted && !ownPorts) this.#protocols.set(port, protocol);
      const open = this.#open(judged, ownPorts ? ownPorts.get(port) : port);
      return { ...judged, open, hasOwnAddress: ownPorts !== undefined, attachedRoutes: 0 };
    });
    this.#listeners.set(keyOf(gateway), listeners);
  }

  /** `at` says where the nodes listen. */
  #open({ isProgrammed, listener: { port, protocol }, certificates }: JudgedListener, at: number | undefined) {
    if (!isProgrammed || at === undefined) return undefined;
    const open = this.ports.get(at) ?? { port, isSecure: protocol === "HTTPS", routes: [], certificates: [] };
    open.certificates.push(...certificates);
    this.ports.set(at, open);
    return open;
  }

  addRoute(kind: RouteKindName, route: GatewayRoute): PlannedRoute {
    const rules = judgeRules(kind, route, this.#facts);
    const parents = (route.spec.parentRefs ?? []).flatMap((parentRef) => {
      const findings = this.#attach(kind, route, parentRef, rules);
      return findings === undefined ? [] : [{ parentRef, findings: [...findings, rules.resolved] }];
    });
    return { kind, route, parents };
  }

  /** Returns `Accepted` and what else is wrong, or undefined if the parent is no Gateway of kubun. */
  #attach(
    kind: RouteKindName,
    route: GatewayRoute,
    parent: ParentReference,
    rules: JudgedRules,
  ): readonly Finding[] | undefined {
    const listeners = this.#listeners.get(`${parent.namespace ?? route.metadata.namespace}/${parent.name}`);
    const { group = gatewayGroup, kind: parentKind = "Gateway", sectionName, port } = parent;
    if (listeners === undefined || group !== gatewayGroup || parentKind !== "Gateway") return undefined;
    const refuse = (reason: string, message: string) => [finding("Accepted", false, reason, message)];
    const named = listeners.filter(
      ({ listener }) =>
        (sectionName === undefined || sectionName === listener.name) && (port === undefined || port === listener.port),
    );
    if (named.length === 0) return refuse("NoMatchingParent", "the Gateway has no such listener");
    const allowed = named.filter((each) => each.isAccepted && isAllowed(each, kind, route, this.#facts));
    if (allowed.length === 0) return refuse("NotAllowedByListeners", "the Gateway does not allow this route");
    const hostsAt = ({ listener }: Listener) => hostsOf(listener.hostname, route.spec.hostnames ?? []);
    const fitting = allowed.filter((each) => hostsAt(each).length > 0);
    if (fitting.length === 0) return refuse("NoMatchingListenerHostname", "no listener has one of the hostnames");
    if (rules.refusal) return [rules.refusal];
    for (const each of fitting) each.attachedRoutes++;
    const problems = fitting.flatMap((each) => hostsAt(each).flatMap((host) => this.#serve(each, host, route, rules)));
    const findings = [finding("Accepted", true, "Accepted"), ...problems];
    return [...new Map(findings.map((each) => [each.type, each])).values()];
  }

  /** Returns what is wrong. */
  #serve(at: Listener, host: string, route: GatewayRoute, rules: JudgedRules): readonly Finding[] {
    const rival = this.claims.claim(host, at.gateway, route, at.hasOwnAddress);
    if (rival !== undefined)
      return [finding("Accepted", false, "HostConflict", `the host ${host} belongs to ${rival}`)];
    return [...rules.routes.flatMap((each) => this.#addRule(at, host, each)), ...this.#certify(at, host, route)];
  }

  #addRule({ open, gateway, listener }: Listener, host: string, rule: RuleRoute): readonly Finding[] {
    open?.routes.push({ ...rule, host: deep(host), needsTls: false });
    const { path, method, headers, query, owner } = rule;
    const key = JSON.stringify([keyOf(gateway), listener.port, host, path, method, headers, query]);
    const first = this.#matches.get(key) ?? owner;
    this.#matches.set(key, first);
    if (first === owner) return [];
    const message = `the older ${first} has the same match for ${host}${path.value}, and gets its requests`;
    return [finding("kubun.dev/Shadowed", true, "MatchConflict", message)];
  }

  #certify({ open, gateway, listener }: Listener, host: string, route: GatewayRoute): readonly Finding[] {
    if (!hasAutomaticCertificates(listener)) return [];
    const none = (reason: string, why: string) => [
      finding(
        "kubun.dev/CertificateMissing",
        true,
        reason,
        `the listener ${listener.name} gets no certificate: ${why}`,
      ),
    ];
    if (host === "") return none("NoHostnames", "give the route hostnames");
    if (!this.claims.mayCertify(host, gateway, route)) return none("HostConflict", `another namespace has ${host}`);
    open?.certificates.push({
      owner: `Gateway ${keyOf(gateway)}`,
      namespace: gateway.metadata.namespace!,
      secret: secretForHost(host),
      hosts: [host],
      isImplicit: true,
      isOfGateway: true,
    });
    return [];
  }

  summarize(gateway: Gateway): PlannedGateway {
    const listeners = this.#listeners.get(keyOf(gateway))!;
    return {
      gateway,
      findings: [acceptedOf(listeners)],
      listeners: listeners.map(({ listener: { name }, kinds: supportedKinds, findings, attachedRoutes }) => ({
        name,
        supportedKinds,
        findings,
        attachedRoutes,
      })),
    };
  }
}

function acceptedOf(listeners: readonly JudgedListener[]): Finding {
  const refused = listeners.filter(({ isAccepted }) => !isAccepted).map(({ listener }) => listener.name);
  if (refused.length === 0) return finding("Accepted", true, "Accepted");
  return finding(
    "Accepted",
    refused.length < listeners.length,
    "ListenersNotValid",
    `not valid: ${refused.join(", ")}`,
  );
}

const isAllowed = (at: JudgedListener, kind: string, { metadata }: GatewayRoute, facts: GatewayFacts): boolean =>
  at.kinds.some((each) => each.kind === kind) && admitsNamespace(at, metadata.namespace ?? "", facts.namespaces);

/** Returns the hosts that both the listener and the route name. */
export function hostsOf(listener = "", hostnames: readonly string[]): readonly string[] {
  if (hostnames.length === 0) return [listener];
  return hostnames.flatMap((host) => {
    if (listener === "" || listener === host || isBelow(host, listener)) return [host];
    return isBelow(listener, host) ? [listener] : [];
  });
}

/** Returns whether the wildcard covers `host`, which may be a more specific wildcard. */
const isBelow = (host: string, wildcard: string): boolean =>
  wildcard.startsWith("*.") && host.replace(/^\*/, "x").endsWith(wildcard.slice(1)) && host !== wildcard;

const deep = (host: string): string => (host.startsWith("*") ? `*${host}` : host);
