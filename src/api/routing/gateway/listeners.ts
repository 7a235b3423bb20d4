/** Which listeners of a Gateway work, and what is wrong with the others. Pure. */
import { type Gateway, type GatewayListener, gatewayGroup, type RouteKind } from "#api/bundled/index.ts";
import { selectorFromLabelSelector, selectorMatches } from "#api/index.ts";
import type { RouteCertificate } from "../route.ts";
import { type Finding, finding, type GatewayFacts, isGranted } from "./facts.ts";

export interface JudgedListener {
  readonly gateway: Gateway;
  readonly listener: GatewayListener;
  readonly kinds: readonly RouteKind[];
  readonly findings: readonly Finding[];
  /** Routes can attach to it, whether or not it has its certificates. */
  readonly isAccepted: boolean;
  /** It gets requests. */
  readonly isProgrammed: boolean;
  readonly certificates: readonly RouteCertificate[];
}

const protocols: ReadonlySet<string> = new Set(["HTTP", "HTTPS"]);
const routeKinds = ["HTTPRoute", "GRPCRoute"].map((kind): RouteKind => ({ group: gatewayGroup, kind }));

/** `userOfPort` says what others use the port of the nodes for. */
export function judgeListeners(
  gateway: Gateway,
  facts: GatewayFacts,
  userOfPort: (port: number) => string | undefined,
): readonly JudgedListener[] {
  const { listeners } = gateway.spec;
  return listeners.map((listener) => {
    const { port, protocol } = listener;
    const isSupported = protocols.has(protocol);
    const others = listeners.filter((each) => each !== listener && each.port === port && protocols.has(each.protocol));
    const used = others.find((each) => each.protocol !== protocol)?.protocol ?? userOfPort(port) ?? protocol;
    const conflict = isSupported ? conflictOf(listener, used, others) : undefined;
    const { kinds, problem } = kindsOf(listener, isSupported);
    const { certificates, problem: problemOfTls } = certificatesOf(gateway, listener, facts);
    const resolved = problem ?? problemOfTls ?? finding("ResolvedRefs", true, "ResolvedRefs");
    const isAccepted = isSupported && conflict === undefined;
    const isProgrammed = isAccepted && problemOfTls === undefined && kinds.length > 0;
    const accepted = isSupported
      ? finding("Accepted", isAccepted, conflict?.reason ?? "Accepted", conflict?.message)
      : finding("Accepted", false, "UnsupportedProtocol", `${protocol} is not supported; HTTP and HTTPS are`);
    return {
      gateway,
      listener,
      kinds,
      certificates,
      isAccepted,
      isProgrammed,
      findings: [
        accepted,
        finding("Programmed", isProgrammed, isProgrammed ? "Programmed" : "Invalid"),
        resolved,
        conflict?.type === "Conflicted" ? conflict : finding("Conflicted", false, "NoConflicts"),
      ],
    };
  });
}

function conflictOf(
  { hostname = "", port, protocol }: GatewayListener,
  user: string,
  others: readonly GatewayListener[],
): Finding | undefined {
  const message = `the nodes use port ${port} for ${user}`;
  if (!protocols.has(user)) return finding("Accepted", false, "PortUnavailable", message);
  if (user !== protocol) return finding("Conflicted", true, "ProtocolConflict", message);
  if (others.every((each) => (each.hostname ?? "") !== hostname)) return undefined;
  return finding("Conflicted", true, "HostnameConflict", "another listener has the same port and hostname");
}

function kindsOf({ allowedRoutes }: GatewayListener, isSupported: boolean) {
  if (!isSupported) return { kinds: [], problem: undefined };
  const wanted = allowedRoutes?.kinds ?? [];
  if (wanted.length === 0) return { kinds: routeKinds, problem: undefined };
  const isKnown = ({ group = gatewayGroup, kind }: RouteKind): boolean =>
    group === gatewayGroup && routeKinds.some((each) => each.kind === kind);
  const unknown = wanted.filter((each) => !isKnown(each)).map(({ kind }) => kind);
  const kinds = wanted.filter(isKnown).map(({ kind }): RouteKind => ({ group: gatewayGroup, kind }));
  if (unknown.length === 0) return { kinds, problem: undefined };
  const message = `not supported for this protocol: ${unknown.join(", ")}`;
  return { kinds, problem: finding("ResolvedRefs", false, "InvalidRouteKinds", message) };
}

function certificatesOf(gateway: Gateway, { hostname = "", protocol, tls }: GatewayListener, facts: GatewayFacts) {
  const none = (reason: string, message: string) => ({
    certificates: [],
    problem: finding("ResolvedRefs", false, reason, message),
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
    if (!isGranted(facts.grants, { group: gatewayGroup, kind: "Gateway", namespace }, to)) {
      return none("RefNotPermitted", `no ReferenceGrant permits the use of Secret ${key}`);
    }
    const problem = facts.problemOfSecret(key);
    if (problem !== undefined) return none("InvalidCertificateRef", `Secret ${key}: ${problem}`);
    certificates.push({
      owner: `Gateway ${namespace}/${gatewayName}`,
      hosts: [hostname],
      isImplicit: false,
      isOfGateway: true,
      namespace: to.namespace,
      secret: to.name,
    });
  }
  return { certificates, problem: undefined };
}

/** Returns whether `allowedRoutes` of the listener includes routes of the namespace. */
export function admitsNamespace(
  { gateway, listener }: Pick<JudgedListener, "gateway" | "listener">,
  namespace: string,
  namespaces: Pick<GatewayFacts["namespaces"], "get">,
): boolean {
  const { from = "Same", selector = {} } = listener.allowedRoutes?.namespaces ?? {};
  if (from === "All") return true;
  if (from === "Same") return namespace === gateway.metadata.namespace;
  return (
    from === "Selector" &&
    selectorMatches(selectorFromLabelSelector(selector), namespaces.get(namespace)?.metadata.labels ?? {})
  );
}
