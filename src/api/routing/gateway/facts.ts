import {
  type Gateway,
  type GatewayClass,
  gatewayGroup,
  type GatewayListener,
  type GatewayRoute,
  type GrpcRouteRule,
  type HttpRouteRule,
  type ObjectReference,
  type ReferenceGrant,
} from "#api/bundled/index.ts";
import type { KubeObject } from "#api/index.ts";
import type { Service } from "#api/types/core.v1.ts";
import { automaticSuffix } from "../certificates.ts";
import type { HostOwner } from "../route.ts";

/** `Objects` holds the objects of a kind, by `namespace/name`. */
interface Objects<T> {
  list(): Iterable<T>;
  get(key: string): T | undefined;
}

/** `GatewayObjects` holds the objects that the routes of Gateways follow from. */
export interface GatewayObjects {
  readonly classes: Objects<GatewayClass>;
  readonly gateways: Objects<Gateway>;
  readonly httpRoutes: Objects<GatewayRoute<HttpRouteRule>>;
  readonly grpcRoutes: Objects<GatewayRoute<GrpcRouteRule>>;
  readonly grants: Objects<ReferenceGrant>;
  readonly namespaces: Objects<KubeObject>;
  readonly services: Pick<Objects<Service>, "get">;
}

export interface GatewayFacts extends GatewayObjects {
  /** Returns what already uses a port of the nodes: `HTTP` and `HTTPS` can be shared. */
  readonly userOfPort: (port: number) => string | undefined;
  /** Says why the Secret has no certificate. Returns undefined if it has one. */
  readonly problemOfSecret: (key: string) => string | undefined;
  /** Returns the owner of a host among Ingresses. */
  readonly ownerOfHost: (host: string) => HostOwner | undefined;
}

/** `gatewayController` is the `spec.controllerName` of the GatewayClasses that kubun serves. */
export const gatewayController = "kubun.dev/gateway";

export const isServedGateway = ({ spec }: Gateway, classes: Pick<Objects<GatewayClass>, "get">): boolean =>
  classes.get(spec.gatewayClassName)?.spec.controllerName === gatewayController;

/** Returns whether an object may refer to one in another namespace. */
export function isGranted(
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

/** A Finding is a condition without its time. */
export interface Finding {
  readonly type: string;
  readonly status: "True" | "False";
  readonly reason: string;
  readonly message: string;
}

export const finding = (type: string, isTrue: boolean, reason: string, message = ""): Finding => ({
  type,
  status: isTrue ? "True" : "False",
  reason,
  message,
});

/** Conditions of kubun's own are there only while something is wrong. */
export const isProblem = ({ type, status }: Pick<Finding, "type"> & { readonly status: string }): boolean =>
  (status === "True") === (type === "Conflicted" || type.startsWith("kubun.dev/"));

/** Returns whether the cluster gets the certificates for the hosts of the listener's routes. */
export const hasAutomaticCertificates = ({ protocol, tls }: GatewayListener): boolean =>
  protocol === "HTTPS" && tls?.mode !== "Passthrough" && (tls?.certificateRefs ?? []).length === 0;

/** Returns whether a listener may use the Secret. The nodes may then read it. */
export function isCertificateOf(
  { metadata: { namespace = "" }, spec: { listeners } }: Gateway,
  grants: Pick<Objects<ReferenceGrant>, "list">,
  secret: { readonly namespace: string; readonly name: string },
): boolean {
  const isAutomatic = secret.namespace === namespace && secret.name.endsWith(automaticSuffix);
  if (isAutomatic && listeners.some(hasAutomaticCertificates)) return true;
  const isNamed = listeners
    .flatMap(({ tls }) => tls?.certificateRefs ?? [])
    .some((each) => each.name === secret.name && (each.namespace ?? namespace) === secret.namespace);
  const from = { group: gatewayGroup, kind: "Gateway", namespace };
  return isNamed && isGranted(grants, from, { group: "", kind: "Secret", ...secret });
}
