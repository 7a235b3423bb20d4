import type { KubeObject } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import type {
  BackendTlsPolicy,
  Gateway,
  GatewayClass,
  GatewayListener,
  GatewayRoute,
  GrpcRouteRule,
  HttpRouteRule,
  ObjectReference,
  ReferenceGrant,
} from "../../kinds/gateway-api.ts";
import { autoTlsSecretSuffix } from "../certificates.ts";
import { formatDataReference } from "../references.ts";
import type { DataReference } from "../route.ts";
import type { ThirdPartyPolicy } from "./third-party-policies.ts";

/** The objects of one kind, by `namespace/name`. */
interface Objects<T> {
  list(): Iterable<T>;
  get(key: string): T | undefined;
}

/** The objects that Gateway routing depends on. */
export interface GatewayObjects {
  readonly classes: Objects<GatewayClass>;
  readonly gateways: Objects<Gateway>;
  readonly httpRoutes: Objects<GatewayRoute<HttpRouteRule>>;
  readonly grpcRoutes: Objects<GatewayRoute<GrpcRouteRule>>;
  readonly tlsRoutes: Objects<GatewayRoute<GrpcRouteRule>>;
  readonly tlsPolicies: Objects<BackendTlsPolicy>;
  readonly foreignPolicies: Pick<Objects<ThirdPartyPolicy>, "list">;
  readonly grants: Objects<ReferenceGrant>;
  readonly namespaces: Objects<KubeObject>;
  readonly services: Pick<Objects<Service>, "get">;
}

export interface GatewayInput extends GatewayObjects {
  /** Returns what already uses a port on the nodes. Ports used for `HTTP` or `HTTPS` can be shared. */
  readonly userOfPort: (port: number) => string | undefined;
  /**
   * Returns true if the proxies listen on this port directly. For any other port, a Gateway needs a LoadBalancer
   * Service.
   */
  readonly isSharedPort: (port: number) => boolean;
  /** Returns why a Secret or ConfigMap is unusable, or undefined if it is fine. */
  readonly problemOfData: (reference: DataReference) => string | undefined;
}

export type RouteKindName = "HTTPRoute" | "GRPCRoute" | "TLSRoute";

export function gatewayRoutesOf(objects: Pick<GatewayObjects, "httpRoutes" | "grpcRoutes" | "tlsRoutes">) {
  const of = (kind: RouteKindName, routes: Objects<GatewayRoute>) =>
    [...routes.list()].map((route) => ({ kind, route }));
  return [
    ...of("HTTPRoute", objects.httpRoutes),
    ...of("GRPCRoute", objects.grpcRoutes),
    ...of("TLSRoute", objects.tlsRoutes),
  ];
}

/** `spec.controllerName` of the GatewayClasses that kubun serves. */
export const gatewayControllerName = "kubun.dev/gateway";

export const isManagedGateway = ({ spec }: Gateway, classes: Pick<Objects<GatewayClass>, "get">): boolean =>
  classes.get(spec.gatewayClassName)?.spec.controllerName === gatewayControllerName;

/** Returns true if the reference stays within a namespace or a ReferenceGrant allows it. */
export function isReferenceGranted(
  grants: Pick<Objects<ReferenceGrant>, "list">,
  from: { readonly group: string; readonly kind: string; readonly namespace: string },
  to: ObjectReference & { readonly namespace: string },
): boolean {
  if (from.namespace === to.namespace) return true;
  return [...grants.list()].some(
    ({ metadata, spec }) =>
      metadata.namespace === to.namespace &&
      spec.from.some(
        ({ group, kind, namespace }) => group === from.group && kind === from.kind && namespace === from.namespace,
      ) &&
      spec.to.some(
        ({ group, kind, name }) =>
          group === (to.group ?? "") && kind === to.kind && (name === undefined || name === "" || name === to.name),
      ),
  );
}

/** A status condition without its timestamp. */
export interface PlannedCondition {
  readonly type: string;
  readonly status: "True" | "False";
  readonly reason: string;
  readonly message: string;
}

export const plannedCondition = (type: string, isTrue: boolean, reason: string, message = ""): PlannedCondition => ({
  type,
  status: isTrue ? "True" : "False",
  reason,
  message,
});

/** Returns true for condition types that are present only while something is wrong. */
export const isNegativePolarity = (type: string): boolean =>
  type === "InsecureFrontendValidationMode" || type.startsWith("kubun.dev/");

export const isProblemCondition = ({
  type,
  status,
}: Pick<PlannedCondition, "type"> & { readonly status: string }): boolean =>
  (status === "True") === (type === "Conflicted" || isNegativePolarity(type));

/** Returns true if the cluster issues certificates for the hosts of the listener's routes. */
export const hasAutomaticCertificates = ({ protocol, tls }: GatewayListener): boolean =>
  protocol === "HTTPS" && tls?.mode !== "Passthrough" && (tls?.certificateRefs ?? []).length === 0;

/** Converts a CA certificate reference. Returns undefined unless it refers to a ConfigMap or a Secret. */
export function caReferenceOf({
  group = "",
  kind,
  namespace,
  name,
}: ObjectReference & { readonly namespace: string }): DataReference | undefined {
  return group === "" && (kind === "ConfigMap" || kind === "Secret")
    ? { kind, namespace, name, use: "authority" }
    : undefined;
}

/** Returns the Secrets and ConfigMaps that a Gateway references, whether or not the references are permitted. */
export function gatewayDataReferencesOf({ metadata, spec }: Gateway): readonly DataReference[] {
  const placed = (reference: ObjectReference) => ({
    ...reference,
    namespace: reference.namespace ?? metadata.namespace ?? "",
  });
  const { default: forAll, perPort = [] } = spec.tls?.frontend ?? {};
  const certificates = [
    ...spec.listeners.flatMap(({ tls }) => tls?.certificateRefs ?? []),
    spec.tls?.backend?.clientCertificateRef ?? [],
  ];
  return [
    ...certificates
      .flat()
      .map(placed)
      .map(({ namespace, name }) => ({ kind: "Secret", namespace, name, use: "certificate" }) as const),
    ...[forAll, ...perPort.map(({ tls }) => tls)]
      .flatMap((each) => each?.validation?.caCertificateRefs ?? [])
      .flatMap((each) => caReferenceOf(placed(each)) ?? []),
  ];
}

export const policyDataReferencesOf = ({
  metadata: { namespace = "" },
  spec,
}: BackendTlsPolicy): readonly DataReference[] =>
  (spec.validation.caCertificateRefs ?? []).flatMap((each) => caReferenceOf({ ...each, namespace }) ?? []);

/**
 * Returns true if the Gateway references the Secret or ConfigMap and is permitted to. The proxies may then read that
 * object.
 */
export function isReferencedByGateway(
  gateway: Gateway,
  grants: Pick<Objects<ReferenceGrant>, "list">,
  to: Omit<DataReference, "use">,
): boolean {
  const { namespace = "" } = gateway.metadata;
  const isAutomatic = to.kind === "Secret" && to.namespace === namespace && to.name.endsWith(autoTlsSecretSuffix);
  if (isAutomatic && gateway.spec.listeners.some(hasAutomaticCertificates)) return true;
  const isNamed = gatewayDataReferencesOf(gateway).some(
    (each) => formatDataReference(each) === formatDataReference(to),
  );
  return isNamed && isReferenceGranted(grants, { group: gatewayGroup, kind: "Gateway", namespace }, to);
}
