import type { SecretForHosts } from "./certificates.ts";
import type { Pattern } from "./pattern.ts";

/** A Route says what an HTTP proxy does with a request, whichever object says so. */
export interface Route {
  /** Messages name the owner by a text such as `Ingress shop/web`. */
  readonly owner: string;
  /**
   * The host is in lower case. `*.example.com` matches all names with one more label, and `**.example.com` those with
   * any number of them. An empty host matches any host.
   */
  readonly host: string;
  readonly path: PathMatch;
  /** A request must fit these as well. */
  readonly method?: string | undefined;
  readonly headers?: readonly ValueMatch[] | undefined;
  readonly query?: readonly ValueMatch[] | undefined;
  /** Each gets its share of the requests. */
  readonly backends: readonly WeightedBackend[];
  readonly filters?: RouteFilters | undefined;
  /** The time runs from the last byte of a request to the head of the response. */
  readonly timeoutMs?: number | undefined;
  /** A request with a larger body is refused. */
  readonly bodyBytesMax?: number | undefined;
  /** Requests without TLS are sent to the same address with TLS. */
  readonly needsTls: boolean;
}

export type PathMatch =
  /** `prefix` compares whole elements: `/a` matches `/a/b` and not `/ab`. `suffix` is for a gRPC method of any service. */
  | { readonly type: "exact" | "prefix" | "suffix"; readonly value: string }
  | { readonly type: "pattern"; readonly value: string; readonly pattern: Pattern };

/** A ValueMatch is a header, with its name in lower case, or a parameter of the query. */
export interface ValueMatch {
  readonly name: string;
  readonly value: string;
  /** `pattern` is set if `value` is a regular expression. */
  readonly pattern?: Pattern;
}

export interface RouteBackend {
  readonly namespace: string;
  readonly service: string;
  /** `port` is the number or the name of a port of the Service. */
  readonly port: number | string;
  /** Whatever the Service says about its protocol. */
  readonly isHttp2?: boolean;
}

export interface WeightedBackend extends RouteBackend {
  readonly weight: number;
  /** Besides those of the route. */
  readonly requestHeaders?: HeaderChange | undefined;
  readonly responseHeaders?: HeaderChange | undefined;
  /** Its share of the requests fails. */
  readonly isInvalid?: boolean;
}

export interface RouteFilters {
  readonly requestHeaders?: HeaderChange | undefined;
  readonly responseHeaders?: HeaderChange | undefined;
  /** No backend gets the request. */
  readonly redirect?: Redirect | undefined;
  readonly rewrite?: { readonly host?: string | undefined; readonly path?: PathChange | undefined } | undefined;
  /** These also get the request. Their responses are dropped. */
  readonly mirrors?: readonly Mirror[] | undefined;
}

/** Names are in lower case. */
export interface HeaderChange {
  readonly set?: readonly ValueMatch[] | undefined;
  readonly add?: readonly ValueMatch[] | undefined;
  readonly remove?: readonly string[] | undefined;
}

/** `prefix` replaces the part of the path that the route has matched. */
export interface PathChange {
  readonly type: "full" | "prefix";
  readonly value: string;
}

/** What is not given stays as in the request. */
export interface Redirect {
  readonly status: number;
  readonly scheme?: string | undefined;
  readonly host?: string | undefined;
  readonly port?: number | undefined;
  readonly path?: PathChange | undefined;
}

export interface Mirror extends RouteBackend {
  /** `fraction` is the share of the requests, from 0 to 1. */
  readonly fraction: number;
}

/** The certificate for some hosts is in a Secret. */
export interface RouteCertificate extends SecretForHosts {
  /** If it is true, the certificates of Ingresses come first: a Gateway of another namespace cannot replace them. */
  readonly isOfGateway?: boolean;
  readonly owner: string;
  readonly namespace: string;
}

export interface RouteProblem {
  /** `key` is the `namespace/name` of the Ingress. */
  readonly key: string;
  readonly reason: "HostConflict" | "InvalidAnnotation" | "PathConflict" | "UnsupportedBackend";
  readonly message: string;
}

export interface Routes {
  readonly routes: readonly Route[];
  readonly certificates: readonly RouteCertificate[];
  readonly problems: readonly RouteProblem[];
  /** The key is the host. */
  readonly owners: ReadonlyMap<string, HostOwner>;
}

export interface HostOwner {
  readonly namespace: string;
  /** `since` says, in RFC 3339, when the oldest object with the host was created. */
  readonly since: string;
}
