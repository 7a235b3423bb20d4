/** Validates a Gateway's listeners and computes their conditions. Pure. */
import { selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import { lookupTable } from "#lib/base/index.ts";
import type { Gateway, GatewayListener, RouteKind } from "../../kinds/gateway-api.ts";
import { formatDataReference } from "../references.ts";
import type { ClientCertificates, DataReference, RouteCertificate } from "../route.ts";
import {
  caReferenceOf,
  type PlannedCondition,
  plannedCondition,
  type GatewayInput,
  isReferenceGranted,
} from "./input.ts";

export interface ValidatedListener {
  readonly gateway: Gateway;
  readonly listener: GatewayListener;
  readonly kinds: readonly RouteKind[];
  readonly plannedConditions: readonly PlannedCondition[];
  /** True if routes can attach, even if certificates are missing. */
  readonly isAccepted: boolean;
  /** True if the listener serves requests. */
  readonly isProgrammed: boolean;
  readonly certificates: readonly RouteCertificate[];
  readonly clientCertificates: ClientCertificates | undefined;
}

/** Route kinds by protocol. HTTPS and TLS can share a port, because SNI identifies the host. */
const routeKindsOf = lookupTable<readonly string[]>({
  HTTP: ["HTTPRoute", "GRPCRoute"],
  HTTPS: ["HTTPRoute", "GRPCRoute"],
  TLS: ["TLSRoute"],
});
const protocols: ReadonlySet<string> = new Set(Object.keys(routeKindsOf));

/** Returns what a listener's port is used for: `HTTP`, or `HTTPS` for anything that starts with a TLS handshake. */
export const portProtocolOf = ({ protocol }: GatewayListener): string => (protocol === "TLS" ? "HTTPS" : protocol);

/** `userOfPort` returns what else uses a port on the nodes. */
export function validateGatewayListeners(
  gateway: Gateway,
  input: GatewayInput,
  userOfPort: (port: number) => string | undefined,
): readonly ValidatedListener[] {
  const { listeners } = gateway.spec;
  return listeners.map((listener) => {
    const { port } = listener;
    const unsupported = unsupportedOf(listener);
    const others = listeners.filter((each) => each !== listener && each.port === port && !unsupportedOf(each));
    const use = portProtocolOf(listener);
    const used = others.map(portProtocolOf).find((each) => each !== use) ?? userOfPort(port) ?? use;
    const conflict = unsupported ? undefined : conflictOf(listener, used, others);
    const { kinds, problem } = kindsOf(listener, unsupported === undefined);
    const { certificates, problem: problemOfTls } = certificatesOf(gateway, listener, input);
    const { clientCertificates, problem: problemOfClients } = clientCertificatesOf(gateway, listener, input);
    const resolved =
      problem ?? problemOfTls ?? problemOfClients ?? plannedCondition("ResolvedRefs", true, "ResolvedRefs");
    const refusal =
      unsupported ??
      (conflict && plannedCondition("Accepted", false, conflict.reason, conflict.message)) ??
      (problemOfClients && plannedCondition("Accepted", false, "NoValidCACertificate"));
    const accepted = refusal ?? plannedCondition("Accepted", true, "Accepted");
    const isAccepted = refusal === undefined;
    const isProgrammed = isAccepted && problemOfTls === undefined && kinds.length > 0;
    return {
      gateway,
      listener,
      kinds,
      certificates,
      clientCertificates,
      isAccepted,
      isProgrammed,
      plannedConditions: [
        accepted,
        plannedCondition("Programmed", isProgrammed, isProgrammed ? "Programmed" : "Invalid"),
        resolved,
        conflict?.type === "Conflicted" ? conflict : plannedCondition("Conflicted", false, "NoConflicts"),
      ],
    };
  });
}

function unsupportedOf({ protocol, tls }: GatewayListener): PlannedCondition | undefined {
  if (!protocols.has(protocol)) {
    return plannedCondition(
      "Accepted",
      false,
      "UnsupportedProtocol",
      `${protocol} is not supported; HTTP, HTTPS and TLS are`,
    );
  }
  if (protocol !== "TLS" || tls?.mode === "Passthrough") return undefined;
  return plannedCondition("Accepted", false, "UnsupportedValue", "a TLS listener must use the mode Passthrough");
}

function conflictOf(
  listener: GatewayListener,
  user: string,
  others: readonly GatewayListener[],
): PlannedCondition | undefined {
  const { hostname = "", port } = listener;
  const message = `the nodes use port ${port} for ${user}`;
  if (!protocols.has(user)) return plannedCondition("Accepted", false, "PortUnavailable", message);
  if (user !== portProtocolOf(listener)) return plannedCondition("Conflicted", true, "ProtocolConflict", message);
  if (others.every((each) => (each.hostname ?? "") !== hostname)) return undefined;
  return plannedCondition("Conflicted", true, "HostnameConflict", "another listener has the same port and hostname");
}

function kindsOf({ protocol, allowedRoutes }: GatewayListener, isSupported: boolean) {
  if (!isSupported) return { kinds: [], problem: undefined };
  const routeKinds = routeKindsOf[protocol]!.map((kind): RouteKind => ({ group: gatewayGroup, kind }));
  const wanted = allowedRoutes?.kinds ?? [];
  if (wanted.length === 0) return { kinds: routeKinds, problem: undefined };
  const isKnown = ({ group = gatewayGroup, kind }: RouteKind): boolean =>
    group === gatewayGroup && routeKinds.some((each) => each.kind === kind);
  const unknown = wanted.filter((each) => !isKnown(each)).map(({ kind }) => kind);
  const kinds = wanted.filter(isKnown).map(({ kind }): RouteKind => ({ group: gatewayGroup, kind }));
  if (unknown.length === 0) return { kinds, problem: undefined };
  const message = `not supported for this protocol: ${unknown.join(", ")}`;
  return { kinds, problem: plannedCondition("ResolvedRefs", false, "InvalidRouteKinds", message) };
}

function certificatesOf(gateway: Gateway, { hostname = "", protocol, tls }: GatewayListener, input: GatewayInput) {
  const none = (reason: string, message: string) => ({
    certificates: [],
    problem: plannedCondition("ResolvedRefs", false, reason, message),
  });
  if (protocol !== "HTTPS") return { certificates: [], problem: undefined };
  const { namespace = "", name: gatewayName = "" } = gateway.metadata;
  const references = tls?.certificateRefs ?? [];
  if (tls?.mode === "Passthrough") return none("InvalidCertificateRef", "HTTPS listeners terminate TLS");
  const certificates: RouteCertificate[] = [];
  for (const reference of references) {
    const { group = "", kind = "Secret" } = reference;
    const to = { group, kind, name: reference.name, namespace: reference.namespace ?? namespace };
    const key = `${to.namespace}/${to.name}`;
    if (group !== "" || kind !== "Secret") {
      return none("InvalidCertificateRef", `${kind} ${to.name} is not a Secret`);
    }
    if (!isReferenceGranted(input.grants, { group: gatewayGroup, kind: "Gateway", namespace }, to)) {
      return none("RefNotPermitted", `no ReferenceGrant permits the use of Secret ${key}`);
    }
    const problem = input.problemOfData({ ...to, kind: "Secret", use: "certificate" });
    if (problem !== undefined) return none("InvalidCertificateRef", `Secret ${key}: ${problem}`);
    certificates.push({
      owner: `Gateway ${namespace}/${gatewayName}`,
      hosts: [hostname],
      isImplicit: false,
      isOfGateway: true,
      namespace: to.namespace,
      ownerNamespace: namespace,
      secret: to.name,
    });
  }
  return { certificates, problem: undefined };
}

/** Reads `spec.tls.frontend` (GEP-91). An entry for the listener's port overrides the default. */
function clientCertificatesOf(
  gateway: Gateway,
  { port, protocol }: GatewayListener,
  input: GatewayInput,
): { readonly clientCertificates?: ClientCertificates; readonly problem?: PlannedCondition } {
  const { default: forAll, perPort = [] } = gateway.spec.tls?.frontend ?? {};
  const validation = (perPort.find((each) => each.port === port)?.tls ?? forAll)?.validation;
  if (protocol !== "HTTPS" || validation === undefined) return {};
  const { namespace = "" } = gateway.metadata;
  const failed = (reason: string, message: string) => ({
    problem: plannedCondition("ResolvedRefs", false, reason, message),
  });
  const authorities: DataReference[] = [];
  for (const reference of validation.caCertificateRefs) {
    const authority = caReferenceOf({ ...reference, namespace: reference.namespace ?? namespace });
    if (authority === undefined) {
      return failed("InvalidCACertificateKind", `${reference.kind} ${reference.name} is not a ConfigMap or Secret`);
    }
    if (!isReferenceGranted(input.grants, { group: gatewayGroup, kind: "Gateway", namespace }, authority)) {
      return failed("RefNotPermitted", `no ReferenceGrant permits the use of ${formatDataReference(authority)}`);
    }
    const problem = input.problemOfData(authority);
    if (problem !== undefined)
      return failed("InvalidCACertificateRef", `${formatDataReference(authority)}: ${problem}`);
    authorities.push(authority);
  }
  const mode = validation.mode === "AllowInsecureFallback" ? "unverified" : "handshake";
  return { clientCertificates: { authorities, mode } };
}

/** Reads `spec.tls.backend` (GEP-3155). If there is a `problem`, TLS backends receive no requests. */
export function backendCertificateOf(
  { metadata: { namespace = "" }, spec }: Gateway,
  input: GatewayInput,
): { readonly certificate?: DataReference; readonly problem?: PlannedCondition } {
  const reference = spec.tls?.backend?.clientCertificateRef;
  if (reference === undefined) return {};
  const failed = (reason: string, message: string) => ({
    problem: plannedCondition("ResolvedRefs", false, reason, message),
  });
  const { group = "", kind = "Secret", name } = reference;
  if (group !== "" || kind !== "Secret")
    return failed("InvalidClientCertificateRef", `${kind} ${name} is not a Secret`);
  const certificate: DataReference = { kind, namespace: reference.namespace ?? namespace, name, use: "certificate" };
  if (!isReferenceGranted(input.grants, { group: gatewayGroup, kind: "Gateway", namespace }, certificate)) {
    return failed("RefNotPermitted", `no ReferenceGrant permits the use of ${formatDataReference(certificate)}`);
  }
  const problem = input.problemOfData(certificate);
  return problem
    ? failed("InvalidClientCertificateRef", `${formatDataReference(certificate)}: ${problem}`)
    : { certificate };
}

/** Returns true if the listener's `allowedRoutes` includes the namespace. */
export function admitsNamespace(
  { gateway, listener }: Pick<ValidatedListener, "gateway" | "listener">,
  namespace: string,
  namespaces: Pick<GatewayInput["namespaces"], "get">,
): boolean {
  const { from = "Same", selector = {} } = listener.allowedRoutes?.namespaces ?? {};
  if (from === "All") return true;
  if (from === "Same") return namespace === gateway.metadata.namespace;
  return (
    from === "Selector" &&
    selectorMatches(selectorFromLabelSelector(selector), namespaces.get(namespace)?.metadata.labels ?? {})
  );
}
