/** Gateway API types, limited to the fields that kubun uses. */
import { type LiveObject, type Manifest, type NamespacedObject, placeholderAnnotation } from "#api/index.ts";
import { gatewayGroup } from "#api/kubun/index.ts";
import type { CustomResourceDefinition, JSONSchemaProps } from "#api/types/apiextensions.v1.ts";
import type { Condition, LabelSelector } from "#api/types/meta.v1.ts";
import text from "./gateway-api.jsonl" with { type: "text" };

export interface GatewayClass extends LiveObject {
  readonly spec: { readonly controllerName: string };
  readonly status?: {
    readonly conditions?: readonly Condition[];
    readonly supportedFeatures?: readonly { readonly name: string }[];
  };
}

export interface Gateway extends NamespacedObject {
  readonly spec: {
    readonly gatewayClassName: string;
    readonly listeners: readonly GatewayListener[];
    readonly addresses?: readonly { readonly type?: string; readonly value?: string }[];
    readonly infrastructure?: { readonly annotations?: Readonly<Record<string, string>> };
    readonly tls?: {
      readonly backend?: { readonly clientCertificateRef?: ObjectReference };
      readonly frontend?: {
        readonly default?: FrontendTls;
        readonly perPort?: readonly { readonly port: number; readonly tls: FrontendTls }[];
      };
    };
  };
  readonly status?: GatewayStatus;
}

interface FrontendTls {
  readonly validation?: { readonly caCertificateRefs: readonly ObjectReference[]; readonly mode?: string };
}

export interface BackendTlsPolicy extends NamespacedObject {
  readonly spec: {
    readonly targetRefs: readonly (ObjectReference & { readonly sectionName?: string })[];
    readonly validation: {
      readonly hostname: string;
      readonly subjectAltNames?: readonly { readonly hostname?: string; readonly uri?: string }[];
      readonly caCertificateRefs?: readonly ObjectReference[];
      readonly wellKnownCACertificates?: string;
    };
  };
  readonly status?: {
    readonly ancestors: readonly (Omit<RouteParentStatus, "parentRef"> & { readonly ancestorRef: ParentReference })[];
  };
}

export interface GatewayStatus {
  readonly addresses?: readonly { readonly type?: string; readonly value: string }[];
  readonly conditions?: readonly Condition[];
  readonly listeners?: readonly ListenerStatus[];
}

export interface ListenerStatus {
  readonly name: string;
  readonly supportedKinds: readonly RouteKind[];
  readonly attachedRoutes: number;
  readonly conditions: readonly Condition[];
}

export interface RouteKind {
  readonly group?: string;
  readonly kind: string;
}

export interface GatewayListener {
  readonly name: string;
  readonly hostname?: string;
  readonly port: number;
  readonly protocol: string;
  readonly tls?: { readonly mode?: string; readonly certificateRefs?: readonly ObjectReference[] };
  readonly allowedRoutes?: {
    readonly namespaces?: { readonly from?: string; readonly selector?: LabelSelector };
    readonly kinds?: readonly RouteKind[];
  };
}

export interface ObjectReference {
  readonly group?: string;
  readonly kind?: string;
  readonly namespace?: string;
  readonly name: string;
}

export interface ParentReference extends ObjectReference {
  readonly sectionName?: string;
  readonly port?: number;
}

export interface GatewayRoute<Rule = HttpRouteRule | GrpcRouteRule> extends NamespacedObject {
  readonly spec: {
    readonly parentRefs?: readonly ParentReference[];
    readonly hostnames?: readonly string[];
    readonly rules?: readonly Rule[];
  };
  readonly status?: { readonly parents: readonly RouteParentStatus[] };
}

export interface RouteParentStatus {
  readonly parentRef: ParentReference;
  readonly controllerName: string;
  readonly conditions: readonly Condition[];
}

export interface HttpRouteRule {
  readonly matches?: readonly HttpRouteMatch[];
  readonly filters?: readonly HttpRouteFilter[];
  readonly backendRefs?: readonly BackendReference[];
  readonly timeouts?: { readonly request?: string; readonly backendRequest?: string };
}

export interface HttpRouteMatch {
  readonly path?: { readonly type?: string; readonly value?: string };
  readonly headers?: readonly NamedValueMatch[];
  readonly queryParams?: readonly NamedValueMatch[];
  readonly method?: string;
}

export interface NamedValueMatch {
  readonly type?: string;
  readonly name: string;
  readonly value: string;
}

export interface GrpcRouteRule {
  readonly matches?: readonly {
    readonly method?: { readonly type?: string; readonly service?: string; readonly method?: string };
    readonly headers?: readonly NamedValueMatch[];
  }[];
  readonly filters?: readonly HttpRouteFilter[];
  readonly backendRefs?: readonly BackendReference[];
}

export interface BackendReference extends ObjectReference {
  readonly port?: number;
  readonly weight?: number;
  readonly filters?: readonly HttpRouteFilter[];
}

export interface HttpRouteFilter {
  readonly type: string;
  readonly requestHeaderModifier?: HeaderModifier;
  readonly responseHeaderModifier?: HeaderModifier;
  readonly requestRedirect?: {
    readonly scheme?: string;
    readonly hostname?: string;
    readonly port?: number;
    readonly path?: PathModifier;
    readonly statusCode?: number;
  };
  readonly cors?: {
    readonly allowOrigins?: readonly string[];
    readonly allowMethods?: readonly string[];
    readonly allowHeaders?: readonly string[];
    readonly exposeHeaders?: readonly string[];
    readonly allowCredentials?: boolean;
    readonly maxAge?: number;
  };
  readonly urlRewrite?: { readonly hostname?: string; readonly path?: PathModifier };
  readonly requestMirror?: {
    readonly backendRef: BackendReference;
    readonly percent?: number;
    readonly fraction?: { readonly numerator: number; readonly denominator?: number };
  };
}

export interface HeaderModifier {
  readonly set?: readonly { readonly name: string; readonly value: string }[];
  readonly add?: readonly { readonly name: string; readonly value: string }[];
  readonly remove?: readonly string[];
}

export interface PathModifier {
  readonly type: string;
  readonly replaceFullPath?: string;
  readonly replacePrefixMatch?: string;
}

export interface ReferenceGrant extends NamespacedObject {
  readonly spec: {
    readonly from: readonly { readonly group: string; readonly kind: string; readonly namespace: string }[];
    readonly to: readonly { readonly group: string; readonly kind: string; readonly name?: string }[];
  };
}

interface Reference<T> {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
  readonly plural: string;
  readonly namespaced: boolean;
  /** Phantom field that carries the object type. It is never set. */
  readonly object?: T;
}

const reference = <T>(kind: string, plural: string, version = "v1"): Reference<T> => ({
  group: gatewayGroup,
  version,
  kind,
  plural,
  namespaced: kind !== "GatewayClass",
});

export const gatewayResources = {
  classes: reference<GatewayClass>("GatewayClass", "gatewayclasses"),
  gateways: reference<Gateway>("Gateway", "gateways"),
  httpRoutes: reference<GatewayRoute<HttpRouteRule>>("HTTPRoute", "httproutes"),
  grpcRoutes: reference<GatewayRoute<GrpcRouteRule>>("GRPCRoute", "grpcroutes"),
  // TLSRoute rules contain only backends.
  tlsRoutes: reference<GatewayRoute<GrpcRouteRule>>("TLSRoute", "tlsroutes"),
  tlsPolicies: reference<BackendTlsPolicy>("BackendTLSPolicy", "backendtlspolicies"),
  grants: reference<ReferenceGrant>("ReferenceGrant", "referencegrants", "v1beta1"),
};

interface DefinitionLine {
  readonly name: string;
  readonly annotations: Record<string, string>;
  readonly names: Manifest<CustomResourceDefinition>["spec"]["names"];
  readonly scope: string;
  readonly versions: Manifest<CustomResourceDefinition>["spec"]["versions"];
  readonly schema: JSONSchemaProps;
}

/** Returns the bundled Gateway API CRDs. They are needed only at startup, so the parsed result is not cached. */
export function gatewayDefinitions(): readonly Manifest<CustomResourceDefinition>[] {
  const lines = text.trimEnd().split("\n");
  return lines.map((line) => {
    const { name, annotations, names, scope, versions, schema } = JSON.parse(line) as DefinitionLine;
    annotations[placeholderAnnotation] = annotations[`${gatewayGroup}/bundle-version`]!;
    return {
      metadata: { name: `${name}.${gatewayGroup}`, annotations },
      spec: {
        group: gatewayGroup,
        names,
        scope,
        versions: versions.map((each) => ({ ...each, schema: { openAPIV3Schema: schema } })),
      },
    };
  });
}
