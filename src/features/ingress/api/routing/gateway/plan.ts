/** Computes the routes of all Gateways, and the status of each Gateway API object. Pure. */
import { compareByCreationTime, keyOf } from "#api/index.ts";
import type { Gateway, GatewayRoute, ParentReference, RouteKind } from "../../kinds/gateway-api.ts";
import { secretForHost } from "../certificates.ts";
import { hostConflictMessage, type HostOwners, type HostnameUsage } from "../hosts.ts";
import { areIdentical } from "../reuse.ts";
import type { Route, RouteBackend, RouteCertificate } from "../route.ts";
import type { AttachedHost, AttachedRoute, RouteAttachment, AttachmentCache } from "./attachments.ts";
import { BackendTlsPolicies, type PlannedPolicy } from "./backend-tls.ts";
import {
  type PlannedCondition,
  plannedCondition,
  type GatewayInput,
  hasAutomaticCertificates,
  isManagedGateway,
  type RouteKindName,
  gatewayRoutesOf,
} from "./input.ts";
import { backendCertificateOf, type ValidatedListener, validateGatewayListeners, portProtocolOf } from "./listeners.ts";
import { hasAllocatedHostPort, gatewayNodePortsOf, gatewayServiceName, findGatewayService } from "./gateway-service.ts";

export interface GatewayPlan {
  /** Keyed by the port that the nodes listen on. */
  readonly ports: ReadonlyMap<number, PlannedPort>;
  readonly gateways: readonly PlannedGateway[];
  readonly routes: readonly PlannedRoute[];
  readonly policies: readonly PlannedPolicy[];
}

export interface PlannedPort {
  /** The listener's port. Behind a LoadBalancer Service, the proxies listen on a different port. */
  readonly port: number;
  readonly isSecure: boolean;
  /** True if at least one listener on the port is not TLS passthrough. */
  readonly speaksHttp: boolean;
  readonly routes: readonly Route[];
  /** If two certificates cover the same host, the first wins. */
  readonly certificates: readonly RouteCertificate[];
}

export interface PlannedGateway {
  readonly gateway: Gateway;
  readonly plannedConditions: readonly PlannedCondition[];
  readonly listeners: readonly PlannedListener[];
  /** Ports on the nodes for which the Gateway needs a LoadBalancer Service. */
  readonly balancedPorts: readonly number[];
}

export interface PlannedListener {
  readonly name: string;
  readonly supportedKinds: readonly RouteKind[];
  readonly attachedRoutes: number;
  readonly plannedConditions: readonly PlannedCondition[];
}

export interface PlannedRoute {
  readonly kind: RouteKindName;
  readonly route: GatewayRoute;
  readonly parents: readonly {
    readonly parentRef: ParentReference;
    readonly plannedConditions: readonly PlannedCondition[];
  }[];
}

interface OpenPort extends PlannedPort {
  speaksHttp: boolean;
  readonly routes: Route[];
  readonly certificates: RouteCertificate[];
}

interface Listener extends ValidatedListener {
  /** Undefined if the listener is not programmed, or its Gateway's Service has no node port yet. */
  readonly open: OpenPort | undefined;
  /** True if the listener needs a LoadBalancer Service on the node addresses. */
  readonly isBalanced: boolean;
  readonly backendCertificate: ReturnType<typeof backendCertificateOf>;
  attachedRoutes: number;
}

/** Plans in two steps, because the hosts that routes use determine the owners that `finish` needs. */
export class GatewayPlanner {
  readonly uses: readonly HostnameUsage[];
  readonly #ports = new Map<number, OpenPort>();
  readonly #policies: BackendTlsPolicies;
  readonly #input: GatewayInput;
  /** Oldest first, like `#routes`. */
  readonly #gateways: readonly Gateway[];
  readonly #routes: readonly AttachedRoute[];
  /** Keyed by the Gateway's `namespace/name`. */
  readonly #listeners = new Map<string, readonly Listener[]>();
  /** Protocol of each port that Gateways share. */
  readonly #protocols = new Map<number, string>();
  /** The first route for each combination of port, host and match. */
  readonly #matches = new Map<string, string>();

  /** @param oversized the namespaces that have too many routes */
  constructor(input: GatewayInput, cache: AttachmentCache, oversized: readonly string[]) {
    this.#input = input;
    this.#policies = new BackendTlsPolicies(input);
    this.#gateways = [...input.gateways.list()]
      .filter((each) => isManagedGateway(each, input.classes))
      .toSorted(compareByCreationTime);
    for (const gateway of this.#gateways) this.#addGateway(gateway);
    const routes = gatewayRoutesOf(input).toSorted((a, b) => compareByCreationTime(a.route, b.route));
    this.#routes = cache.attachAll(routes, { input, listeners: this.#listeners, oversized });
    this.uses = this.#routes.flatMap(({ uses }) => uses);
  }

  /** Also records in `owners` which Gateways each host's owner has attached routes to. Call it only once. */
  finish(owners: HostOwners): GatewayPlan {
    const routes = this.#routes.map((each) => this.#addRoute(each, owners));
    const gateways = this.#gateways.map((each) => this.#summarize(each));
    return { ports: this.#ports, routes, gateways, policies: this.#policies.list() };
  }

  #addGateway(gateway: Gateway): void {
    const input = this.#input;
    const service = findGatewayService(gateway, input.services);
    const ownPorts = service && gatewayNodePortsOf(service);
    const userOfPort = (port: number) => (ownPorts ? undefined : (input.userOfPort(port) ?? this.#protocols.get(port)));
    const listeners = validateGatewayListeners(gateway, input, userOfPort).map((judged): Listener => {
      const { port } = judged.listener;
      const common = { ...judged, backendCertificate: backendCertificateOf(gateway, input), attachedRoutes: 0 };
      if (ownPorts) return { ...common, isBalanced: false, open: this.#open(judged, ownPorts.get(port)) };
      if (!input.isSharedPort(port)) return { ...common, ...this.#openBehindBalancer(judged) };
      if (judged.isAccepted) this.#protocols.set(port, portProtocolOf(judged.listener));
      return { ...common, isBalanced: false, open: this.#open(judged, port) };
    });
    this.#listeners.set(keyOf(gateway), listeners);
  }

  /** The listener is pending until its Service has been granted the port. */
  #openBehindBalancer(judged: ValidatedListener): Pick<Listener, "isBalanced" | "open" | "plannedConditions"> {
    const { gateway, listener, isAccepted, isProgrammed, plannedConditions } = judged;
    const service = findGatewayService(gateway, this.#input.services, "ports");
    const open = this.#open(judged, service && gatewayNodePortsOf(service).get(listener.port));
    if (!isProgrammed || (service && hasAllocatedHostPort(service, listener.port))) {
      return { isBalanced: isAccepted, open, plannedConditions };
    }
    const message =
      `the Service ${gatewayServiceName(gateway, "ports")} has not been granted port ${listener.port} on the nodes; check the events ` +
      "in the namespace, or ask an administrator to add the port to the annotation kubun.dev/gateway-ports of the IngressClass kubun";
    const pending = plannedCondition("Programmed", false, "Pending", message);
    return {
      isBalanced: true,
      open,
      plannedConditions: plannedConditions.map((each) => (each.type === pending.type ? pending : each)),
    };
  }

  /** `at` is the port that the nodes listen on. */
  #open({ isProgrammed, listener: { port, protocol }, certificates }: ValidatedListener, at: number | undefined) {
    if (!isProgrammed || at === undefined) return undefined;
    const open = this.#ports.get(at) ?? {
      port,
      isSecure: protocol !== "HTTP",
      speaksHttp: false,
      routes: [],
      certificates: [],
    };
    open.speaksHttp ||= protocol !== "TLS";
    open.certificates.push(...certificates);
    this.#ports.set(at, open);
    return open;
  }

  /** Returns the same object as long as the route has no conflicts, so that callers can skip unchanged routes. */
  #addRoute(attached: AttachedRoute, owners: HostOwners): PlannedRoute {
    const parents = attached.parents.map((each) => this.#addAttachment(each, owners));
    return areIdentical(parents, attached.parents) ? attached : { ...attached, parents };
  }

  /** Returns the attachment, with further conditions if it conflicts with other routes. */
  #addAttachment(attachment: RouteAttachment, owners: HostOwners): RouteAttachment {
    const { gatewayKey, isAccepted, listeners, plannedConditions } = attachment;
    const problems: PlannedCondition[] = [];
    for (const { index, hosts } of listeners) {
      const at = this.#listeners.get(gatewayKey)![index]!;
      if (isAccepted) at.attachedRoutes++;
      for (const host of hosts) this.#serve(at, host, owners, problems);
    }
    if (!isAccepted || problems.length === 0) return attachment;
    const all = [plannedConditions[0]!, ...problems, ...plannedConditions.slice(1)];
    return { ...attachment, plannedConditions: [...new Map(all.map((each) => [each.type, each])).values()] };
  }

  /** Adds a route's rules for one host, and appends any problems. */
  #serve(
    at: Listener,
    { host, claimants, rules }: AttachedHost,
    owners: HostOwners,
    problems: PlannedCondition[],
  ): void {
    const namespace = claimants.find((each) => owners.rivalOf(host, each) === undefined);
    if (namespace === undefined) {
      const message = hostConflictMessage(host, owners.rivalOf(host, claimants[0])!);
      problems.push(plannedCondition("Accepted", false, "HostConflict", message));
      return;
    }
    owners.trust(host, at.gateway.metadata.namespace);
    for (const { route, matchKey } of rules) {
      const secured = this.#withBackendTls(route.namespace === namespace ? route : { ...route, namespace }, at);
      at.open?.routes.push(secured);
      const first = this.#matches.getOrInsert(matchKey, route.owner);
      if (first === route.owner) continue;
      const message = `the older ${first} has the same match for ${host}${route.path.value} and takes precedence`;
      problems.push(plannedCondition("kubun.dev/Shadowed", true, "MatchConflict", message));
    }
    if (hasAutomaticCertificates(at.listener)) problems.push(...this.#certify(at, host));
  }

  #withBackendTls(route: Route, at: Listener): Route {
    if (this.#policies.isEmpty || route.isPassthrough) return route;
    const secure = <T extends RouteBackend>(backend: T): T => this.#withTls(backend, at);
    const filters = { ...route.filters, mirrors: route.filters?.mirrors?.map(secure) };
    return { ...route, backends: route.backends.map(secure), filters };
  }

  #withTls<T extends RouteBackend>(plain: T, { gateway, backendCertificate: { certificate, problem } }: Listener): T {
    const backend = this.#policies.apply(plain, gateway);
    if (backend.tls === undefined) return backend;
    return problem
      ? { ...backend, isInvalid: true }
      : { ...backend, tls: { ...backend.tls, clientCertificate: certificate } };
  }

  #certify({ open, gateway, listener }: Listener, host: string): readonly PlannedCondition[] {
    const none = (reason: string, why: string) => [
      plannedCondition(
        "kubun.dev/CertificateMissing",
        true,
        reason,
        `the listener ${listener.name} gets no certificate: ${why}`,
      ),
    ];
    if (host === "") return none("NoHostnames", "set hostnames on the route");
    open?.certificates.push({
      owner: `Gateway ${keyOf(gateway)}`,
      namespace: gateway.metadata.namespace,
      ownerNamespace: gateway.metadata.namespace,
      secret: secretForHost(host),
      hosts: [host],
      isImplicit: true,
      isOfGateway: true,
    });
    return [];
  }

  #summarize(gateway: Gateway): PlannedGateway {
    const listeners = this.#listeners.get(keyOf(gateway))!;
    return {
      gateway,
      plannedConditions: [acceptedOf(listeners), ...conditionsOfTls(listeners)],
      balancedPorts: listeners.filter(({ isBalanced }) => isBalanced).map(({ listener }) => listener.port),
      listeners: listeners.map(({ listener: { name }, kinds: supportedKinds, plannedConditions, attachedRoutes }) => ({
        name,
        supportedKinds,
        plannedConditions,
        attachedRoutes,
      })),
    };
  }
}

function acceptedOf(listeners: readonly ValidatedListener[]): PlannedCondition {
  const refused = listeners.filter(({ isAccepted }) => !isAccepted).map(({ listener }) => listener.name);
  if (refused.length === 0) return plannedCondition("Accepted", true, "Accepted");
  return plannedCondition(
    "Accepted",
    refused.length < listeners.length,
    "ListenersNotValid",
    `not valid: ${refused.join(", ")}`,
  );
}

function conditionsOfTls(listeners: readonly Listener[]): readonly PlannedCondition[] {
  const isLenient = listeners.some(({ clientCertificates }) => clientCertificates?.mode === "unverified");
  return [
    listeners[0]?.backendCertificate.problem ?? plannedCondition("ResolvedRefs", true, "ResolvedRefs"),
    ...(isLenient ? [plannedCondition("InsecureFrontendValidationMode", true, "ConfigurationChanged")] : []),
  ];
}
