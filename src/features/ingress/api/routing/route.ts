/** The common route model. Ingress annotations and Gateway API filters and policies are all translated into it. */
import type { Cidr, Rate } from "#lib/base/index.ts";
import type { SecretForHosts } from "./certificates.ts";
import type { RouteRegex } from "./pattern.ts";
import type { NginxTemplate } from "./template.ts";

/** What the HTTP proxy does with a matching request, regardless of which kind of object defined it. */
export interface Route {
  /** The defining object as named in messages, such as `Ingress shop/web`. */
  readonly owner: string;
  /** The namespace on whose behalf the route serves its host. */
  readonly namespace: string;
  /**
   * Lowercase. `*.example.com` matches exactly one more label, `**.example.com` any number, and an empty host matches
   * all.
   */
  readonly host: string;
  readonly path: PathMatch;
  /** Additional conditions that a request must meet. */
  readonly method?: string | undefined;
  readonly headers?: readonly ValueMatch[] | undefined;
  readonly query?: readonly ValueMatch[] | undefined;
  /** Requests are split among these by weight. */
  readonly backends: readonly WeightedBackend[];
  readonly canary?: Canary | undefined;
  readonly filters?: RouteFilters | undefined;
  /** Redirects plain HTTP requests to HTTPS. */
  readonly needsTls: boolean;
  /** Forwards the host's TLS connections to the backends without terminating them. */
  readonly isPassthrough?: boolean | undefined;
  /**
   * The route cannot be served as configured. It returns 503, so that its requests do not fall through to another
   * route.
   */
  readonly isRefused?: boolean | undefined;
}

export type PathMatch =
  /**
   * `prefix` compares whole segments: `/a` matches `/a/b` but not `/ab`. `start` matches both, as nginx does. `suffix`
   * matches a gRPC method in any service.
   */
  | {
      readonly type: "exact" | "prefix" | "start" | "suffix";
      readonly value: string;
      /** `value` is lowercase, and is compared with the request's path in lowercase. */
      readonly ignoresCase?: true;
    }
  /**
   * A `pattern` takes precedence over all prefixes. A `startPattern` is ranked among the prefixes by length, as in
   * ingress-nginx.
   */
  | { readonly type: "pattern" | "startPattern"; readonly value: string; readonly pattern: RouteRegex };

/** A header, with a lowercase name, or a query parameter. */
export interface ValueMatch {
  readonly name: string;
  readonly value: string;
  /** Set if `value` is a regular expression. */
  readonly pattern?: RouteRegex;
}

export interface RouteBackend {
  readonly namespace: string;
  readonly service: string;
  /** Number or name of the Service port. */
  readonly port: number | string;
  /** Forces HTTP/2, regardless of the Service's `appProtocol`. */
  readonly isHttp2?: boolean | undefined;
  readonly tls?: BackendTls | undefined;
  /** Requests assigned to an invalid backend fail. */
  readonly isInvalid?: boolean;
}

export interface BackendTls {
  readonly serverName?: string | undefined;
  /**
   * The backend's certificate must include one of these host names or URIs. By default, any certificate is accepted.
   */
  readonly names?: readonly string[] | undefined;
  /** Defaults to the public CAs. */
  readonly authorities?: readonly DataReference[] | undefined;
  /** Secret with a client certificate for the proxy to present to the backend. The certificate is optional. */
  readonly clientCertificate?: DataReference | undefined;
}

export interface WeightedBackend extends RouteBackend {
  readonly weight: number;
  /** Applied in addition to the route's header changes. */
  readonly requestHeaders?: HeaderChange | undefined;
  readonly responseHeaders?: HeaderChange | undefined;
}

/** The header takes precedence, then the cookie, then the random split. */
export interface Canary {
  readonly backend: WeightedBackend;
  /** Without `value` or `pattern`, the header values `always` and `never` decide, as they do for the cookie. */
  readonly header?:
    | { readonly name: string; readonly value?: string | undefined; readonly pattern?: RouteRegex | undefined }
    | undefined;
  readonly cookie?: string | undefined;
  /** Share of the requests, from 0 to 1. */
  readonly fraction: number;
}

/** Filters are listed in the order in which they are applied. */
export interface RouteFilters {
  readonly clientCertificates?: ClientCertificates | undefined;
  /** Answers every request with this text and status 503. */
  readonly maintenance?: string | undefined;
  /** Requests with a larger body are rejected. */
  readonly bodyBytesMax?: number | undefined;
  readonly cors?: Cors | undefined;
  /** Requests for `/` are redirected to this path. */
  readonly appRoot?: string | undefined;
  /** Responds with a redirect instead of forwarding the request. */
  readonly redirect?: Redirect | undefined;
  readonly patternRedirect?: PatternRedirect | undefined;
  readonly limits?: RequestLimits | undefined;
  readonly access?: AccessPolicy | undefined;
  readonly rewrite?: { readonly host?: string | undefined; readonly path?: PathRewrite | undefined } | undefined;
  /** Adds ingress-nginx's extra request headers, and drops headers with an underscore in their name. */
  readonly hasNginxHeaders?: boolean | undefined;
  readonly requestHeaders?: HeaderChange | undefined;
  /** Backends that receive a copy of the request. Their responses are discarded. */
  readonly mirrors?: readonly Mirror[] | undefined;
  readonly affinity?: CookieAffinity | undefined;
  /** Requests with the same expanded key go to the same endpoint. */
  readonly hashKey?: NginxTemplate | undefined;
  readonly timeouts?: RouteTimeouts | undefined;
  readonly responseHeaders?: HeaderChange | undefined;
  /** Secret with more changes to the request's headers. */
  readonly requestHeadersFrom?: DataReference | undefined;
  /** ConfigMap whose entries are added as response headers. */
  readonly responseHeadersFrom?: DataReference | undefined;
  readonly replacements?: ResponseRewrites | undefined;
  /** Strict-Transport-Security value for HTTPS responses (RFC 6797). */
  readonly hsts?: string | undefined;
  readonly compresses?: boolean | undefined;
}

/** A reference to a Secret or a ConfigMap, and what its data is used for. */
export interface DataReference {
  readonly kind: "Secret" | "ConfigMap";
  readonly namespace: string;
  readonly name: string;
  readonly use: "certificate" | "authority" | "userFile" | "userMap" | "headers" | "requestHeaders";
}

export interface ClientCertificates {
  readonly authorities: readonly DataReference[];
  /**
   * - `required`: requests without a valid certificate are rejected.
   * - `handshake`: the TLS handshake fails without a valid certificate.
   * - `optional`: only invalid certificates are rejected.
   * - `unverified`: the backend decides.
   */
  readonly mode: "required" | "handshake" | "optional" | "unverified";
  /** Must match part of the subject, formatted as in RFC 4514. */
  readonly subject?: RouteRegex | undefined;
  /** Rejected clients are redirected to this URL. */
  readonly errorPage?: string | undefined;
  /** Sends the whole certificate to the backend, in addition to its subject and issuer. */
  readonly isPassedOn?: boolean | undefined;
}

/** CORS settings (Fetch standard §3.2). Lists are comma-separated. */
export interface Cors {
  /** Lowercase. `*` alone matches all origins, and inside an origin it matches the start of the host. */
  readonly origins: readonly string[];
  readonly methods: string;
  readonly headers: string;
  readonly exposedHeaders: string;
  readonly allowsCredentials: boolean;
  readonly maxAgeSeconds: number;
  /**
   * The Gateway API echoes the value that a wildcard matched, and lets it span several labels. ingress-nginx sends `*`
   * literally, matches one label, and treats every OPTIONS request as a preflight.
   */
  readonly dialect: "gateway" | "nginx";
}

/** Limits apply per client and node, across all routes of the same object. */
export interface RequestLimits {
  readonly rates: readonly Rate[];
  /** Maximum concurrent requests per client. */
  readonly runningMax?: number | undefined;
  readonly exempt?: readonly Cidr[] | undefined;
  /** ingress-nginx answers with 503. */
  readonly status: 429 | 503;
}

export interface AccessPolicy {
  readonly deny?: readonly Cidr[] | undefined;
  readonly allow?: readonly Cidr[] | undefined;
  readonly basicAuth?: { readonly users: DataReference; readonly realm: string } | undefined;
  readonly forwardAuth?: ForwardAuth | undefined;
  /** Uses the cluster's `globalAuth` as `forwardAuth`. */
  readonly needsGlobalAuth?: boolean | undefined;
  /** Allows a request if any check passes. By default, all must pass. */
  readonly satisfiesAny?: boolean | undefined;
}

/**
 * Delegates authentication to another service through a subrequest: 2xx allows the request, and 401 or 403 denies it.
 */
export interface ForwardAuth {
  /** As Traefik does, sends X-Forwarded-Method and X-Forwarded-Uri, and passes a refusal on to the client. */
  readonly isTraefikStyle: boolean;
  /** An administrator named the service, so it needs no consent of its namespace. */
  readonly isGlobal?: true;
  readonly url: NginxTemplate;
  readonly method: string;
  /** The client is redirected to this URL after a 401. */
  readonly signIn?: NginxTemplate | undefined;
  /** Headers to set on the auth subrequest, by lowercase name. */
  readonly requestHeaders: ReadonlyMap<string, NginxTemplate>;
  /** ConfigMap whose entries are added as headers to the auth subrequest. */
  readonly requestHeadersFrom?: DataReference | undefined;
  /**
   * Lowercase names of the headers to copy from the auth response to the backend. Client-supplied values are dropped.
   */
  readonly responseHeaders: readonly string[];
  /** Passes the auth response's cookies to the client even with an error response. */
  readonly alwaysSetsCookies: boolean;
}

export interface CookieAffinity {
  readonly name: string;
  /** Defaults to the route's path. */
  readonly path?: string | undefined;
  /** Appended to the value in Set-Cookie, such as `; SameSite=Lax`. */
  readonly attributes: string;
  readonly expiresSeconds?: number | undefined;
  /** By default, the cookie is Secure if the request used TLS. */
  readonly isSecure?: boolean | undefined;
}

export interface RouteTimeouts {
  readonly connectMs?: number | undefined;
  /** Measured from the last byte of the request to the response headers. */
  readonly responseMs?: number | undefined;
  /** Longest allowed pause in the backend's response. */
  readonly readIdleMs?: number | undefined;
  /** Longest time that the backend may go without reading from the request. */
  readonly sendIdleMs?: number | undefined;
}

/** Each pair holds a string that the backend sends, and its replacement for the client. */
export interface ResponseRewrites {
  /** Applies to the start of Location and of the URL in Refresh. */
  readonly location?: readonly [string, NginxTemplate] | undefined;
  readonly cookieDomain?: readonly [string, NginxTemplate] | undefined;
  readonly cookiePath?: readonly [string, NginxTemplate] | undefined;
}

/** Header names are lowercase. */
export interface HeaderChange {
  readonly set?: readonly ValueMatch[] | undefined;
  readonly add?: readonly ValueMatch[] | undefined;
  readonly remove?: readonly string[] | undefined;
}

export type PathRewrite =
  /** `prefix` replaces the part of the path that the route matched. */
  | { readonly type: "full" | "prefix"; readonly value: string }
  /** The template can use the route's capture groups, and can include a query. */
  | { readonly type: "template"; readonly template: NginxTemplate };

/** Omitted fields keep the request's values. */
export interface Redirect {
  readonly status: number;
  /** Overrides all of the following fields. */
  readonly location?: NginxTemplate | undefined;
  readonly scheme?: string | undefined;
  readonly host?: string | undefined;
  readonly port?: number | undefined;
  readonly path?: PathRewrite | undefined;
}

/** Redirects a request if replacing the first match changes its URL, as Traefik's `redirectRegex` does. */
export interface PatternRedirect {
  readonly pattern: RouteRegex;
  /** Refers to groups as `$1` or `${1}`. */
  readonly replacement: string;
  readonly isPermanent: boolean;
}

export interface Mirror extends RouteBackend {
  /** Share of the requests, from 0 to 1. */
  readonly fraction: number;
}

/** The Secret that holds the certificate for a set of hosts. */
export interface RouteCertificate extends SecretForHosts {
  /** True for a Gateway's certificate. Ingress certificates take precedence. */
  readonly isOfGateway?: boolean;
  readonly owner: string;
  /** The Secret's namespace. `ownerNamespace` is the namespace of the Ingress or Gateway. */
  readonly namespace: string;
  readonly ownerNamespace: string;
}

export interface RouteProblem {
  /** The Ingress's `namespace/name`. */
  readonly key: string;
  readonly reason:
    | "CanaryNotServed"
    | "HostConflict"
    | "HostTakenFromWildcard"
    | "InvalidPath"
    | "PathConflict"
    | "TooManyCertificates"
    | "TooManyRoutes"
    | "UnsupportedBackend";
  readonly message: string;
  readonly subject: string;
}

export interface Routes {
  readonly routes: readonly Route[];
  readonly certificates: readonly RouteCertificate[];
  readonly problems: readonly RouteProblem[];
}
