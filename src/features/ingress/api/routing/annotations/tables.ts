/**
 * How kubun treats each HTTP proxy annotation. The annotation table in the documentation is generated from this file.
 * Pure.
 */

export interface AnnotationGroup {
  /** Names without the table's prefix. */
  readonly names: readonly string[];
  /** If any annotation is `refused`, the object's routes return 503. */
  readonly outcome: "honored" | "ignored" | "refused";
  /**
   * For honored annotations, how kubun's behavior differs from the original proxy's. For other annotations, why they
   * are not honored.
   */
  readonly note: string;
  /** Marks security annotations: if the value is invalid or cannot be applied, the routes return 503. */
  readonly protects?: true;
}

/** Keyed by annotation prefix. */
export type AnnotationTables = Readonly<Record<string, readonly AnnotationGroup[]>>;

export const kubunAnnotationPrefix = "kubun.dev/";
export const nginxPrefix = "nginx.ingress.kubernetes.io/";
export const traefikPrefix = "traefik.ingress.kubernetes.io/";

const group =
  (outcome: AnnotationGroup["outcome"], more: Pick<AnnotationGroup, "protects"> = {}) =>
  (names: string, note = ""): AnnotationGroup => ({ names: names.split(/\s+/), outcome, note, ...more });
const honored = group("honored");
const protecting = group("honored", { protects: true });
const ignored = group("ignored");
const refused = group("refused");

const nginx: readonly AnnotationGroup[] = [
  protecting("allowlist-source-range whitelist-source-range denylist-source-range satisfy"),
  protecting(
    "auth-type auth-secret auth-secret-type",
    "`digest` and DES password hashes are rejected. The Secret must be in the same namespace as the Ingress.",
  ),
  honored("auth-realm"),
  protecting(
    "auth-url auth-method auth-signin auth-response-headers auth-proxy-set-headers",
    "An unreachable auth service causes 503, not 500. Loopback, link-local and pod addresses are not allowed.",
  ),
  protecting("enable-global-auth", "It is off by default, and uses the IngressClass's `kubun.dev/global-auth-url`."),
  protecting("auth-snippet", "It may contain only `proxy_set_header` directives."),
  honored("auth-signin-redirect-param auth-request-redirect auth-always-set-cookie"),
  protecting(
    "auth-tls-secret auth-tls-verify-client auth-tls-match-cn",
    "Plain HTTP requests are always redirected. The Secret must be in the same namespace as the Ingress.",
  ),
  honored("auth-tls-error-page auth-tls-pass-certificate-to-upstream"),
  protecting(
    "limit-rps limit-rpm limit-connections limit-burst-multiplier",
    "Limits are per node. IPv6 clients are grouped by /64 prefix.",
  ),
  honored("limit-allowlist limit-whitelist"),
  protecting("proxy-body-size", "By default, body size is unlimited. ingress-nginx defaults to 1 MiB."),
  protecting("ssl-redirect force-ssl-redirect", "The redirect preserves a trailing slash."),
  protecting(
    "rewrite-target use-regex",
    "Expressions use RE2 syntax, without lookaround or backreferences. A rewritten path that contains `..` is rejected.",
  ),
  honored("x-forwarded-prefix upstream-vhost app-root from-to-www-redirect server-alias"),
  protecting("permanent-redirect temporal-redirect"),
  honored("permanent-redirect-code temporal-redirect-code"),
  protecting(
    "enable-cors cors-allow-origin cors-allow-credentials",
    "Responses that depend on the origin include `Vary: Origin`.",
  ),
  honored("cors-allow-methods cors-allow-headers cors-expose-headers cors-max-age"),
  honored(
    `affinity affinity-mode session-cookie-name session-cookie-path session-cookie-domain session-cookie-max-age
    session-cookie-expires session-cookie-samesite session-cookie-secure`,
    "A client stays on its pod while the pod is ready, as in `persistent` mode. Existing ingress-nginx cookies are replaced.",
  ),
  honored("upstream-hash-by", "A key maps to a different pod than it did with ingress-nginx."),
  honored(
    "proxy-connect-timeout proxy-read-timeout proxy-send-timeout",
    "By default, a pod has five minutes to start its response, and there is no idle timeout after that.",
  ),
  honored(
    "proxy-redirect-from proxy-redirect-to proxy-cookie-domain proxy-cookie-path",
    "Regular expressions are not supported.",
  ),
  protecting("custom-headers", "The ConfigMap must be in the same namespace as the Ingress."),
  protecting("backend-protocol", "`FCGI` and `AUTO_HTTP` are rejected."),
  protecting(
    "proxy-ssl-secret proxy-ssl-verify proxy-ssl-name",
    "The Secret must be in the same namespace as the Ingress. The default name is `SERVICE.NAMESPACE.svc`.",
  ),
  honored("proxy-ssl-server-name"),
  protecting(
    "ssl-passthrough",
    "Allow lists and limits apply per connection. It cannot be combined with authentication.",
  ),
  protecting(
    "canary canary-by-header canary-by-header-value canary-by-header-pattern canary-by-cookie canary-weight canary-weight-total",
    "A canary receives no requests if it has a security annotation that its main Ingress lacks.",
  ),
  refused(
    "configuration-snippet server-snippet stream-snippet modsecurity-snippet",
    "kubun never executes snippets, and cannot know whether one protects the route",
  ),
  refused("enable-modsecurity enable-owasp-core-rules", "kubun has no web application firewall"),
  refused("limit-rate", "kubun cannot limit response bandwidth"),
  refused(
    "global-rate-limit global-rate-limit-window global-rate-limit-key global-rate-limit-ignored-cidrs",
    "nodes do not share counters; use limit-rps, which counts per node",
  ),
  ignored(
    `client-body-buffer-size proxy-buffering proxy-buffer-size proxy-buffers-number proxy-busy-buffers-size
    proxy-max-temp-file-size proxy-request-buffering`,
    "kubun streams bodies without buffering, and accepts 32 KiB of headers",
  ),
  ignored(
    `auth-cache-key auth-cache-duration auth-keepalive auth-keepalive-requests auth-keepalive-share-vars
    auth-keepalive-timeout`,
    "kubun calls the authentication service for every request, over persistent connections",
  ),
  ignored("server-snippets location-snippets", "ingress-nginx has no such annotation either"),
  ignored("auth-tls-verify-depth proxy-ssl-verify-depth", "kubun accepts a certificate chain of any length"),
  ignored(
    "ssl-ciphers ssl-prefer-server-ciphers proxy-ssl-ciphers proxy-ssl-protocols",
    "kubun supports TLS 1.2 and 1.3, and offers clients only AEAD ciphers with forward secrecy",
  ),
  ignored(
    "proxy-next-upstream proxy-next-upstream-timeout proxy-next-upstream-tries session-cookie-change-on-failure",
    "kubun tries up to three pods when a request is safe to retry",
  ),
  ignored(
    "load-balance service-upstream upstream-hash-by-subset upstream-hash-by-subset-size",
    "kubun picks the less busy of two random ready pods",
  ),
  ignored("affinity-canary-behavior", "a client with a cookie stays on its pod, even a canary pod"),
  ignored("session-cookie-conditional-samesite-none", "all browsers get the same cookie"),
  ignored("proxy-http-version connection-proxy-header", "kubun uses HTTP/1.1 with persistent connections to pods"),
  ignored(
    "custom-http-errors default-backend disable-proxy-intercept-errors",
    "pod errors reach the client unchanged, and kubun uses its own pages for other errors",
  ),
  ignored("mirror-target mirror-host mirror-request-body", "only an HTTPRoute can mirror requests, to a Service"),
  ignored(
    "preserve-trailing-slash relative-redirects use-port-in-redirects",
    "a redirect to HTTPS keeps the path and uses port 443",
  ),
  ignored("fastcgi-index fastcgi-params-configmap", "kubun does not support FastCGI"),
  ignored("limit-rate-after modsecurity-transaction-id", "kubun does not support the feature that this configures"),
  ignored("http2-push-preload", "browsers have dropped server push; 103 Early Hints are forwarded"),
  ignored(
    `enable-access-log enable-rewrite-log enable-opentelemetry opentelemetry-operation-name
    opentelemetry-trust-incoming-span enable-opentracing opentracing-trust-incoming-span`,
    "--access-log-path logs all requests on a node, and kubun does not support tracing",
  ),
];

const forAllRoutes = [honored("hsts compression")];

/** Annotations on Ingresses and Gateway routes. */
export const routeAnnotations: AnnotationTables = {
  [nginxPrefix]: nginx,
  [kubunAnnotationPrefix]: [
    protecting("max-body-size ssl-redirect rewrite-prefix auth-style"),
    protecting("request-headers request-headers-secret response-headers"),
    protecting("rate-limit rate-limit-burst ignore-case redirect-regex redirect-replacement"),
    honored("timeout maintenance redirect-permanent"),
    ...forAllRoutes,
  ],
  [traefikPrefix]: [
    protecting("router.entrypoints router.tls"),
    ignored("service.serversscheme", "Traefik reads it only from a Service; use ingress-nginx's backend-protocol"),
    refused(
      "router.middlewares router.tls.options service.serverstransport",
      "kubun cannot read Traefik's custom resources",
    ),
  ],
  "kubernetes.io/ingress.allow-": [protecting("http")],
};

/** Annotations on the IngressClass `kubun`. */
export const classAnnotations: AnnotationTables = {
  [kubunAnnotationPrefix]: [
    protecting(
      "class-aliases trusted-proxies proxy-protocol-trusted-cidrs yield-ports-to gateway-ports ca-domains hsts compression",
    ),
    protecting("global-auth-url global-auth-signin global-auth-response-headers"),
    honored("acme-email acme-server acme-private-names acme-thumbprint acme-tls-challenge floating-address"),
  ],
};

/** Matches the annotation prefixes of known HTTP proxies. */
export const proxyPrefix =
  /^(kubun\.dev\/|([\w.-]+\.)?ingress\.kubernetes\.io\/|nginx\.(org|com)\/|traefik[./]|haproxy[./-]|konghq\.com\/|projectcontour\.io\/|ingress\.(cilium|pomerium)\.io\/|k8s\.apisix\.apache\.org\/)/;

/** An unknown annotation is treated as a security annotation if its name matches. */
export const securityKeywords =
  /auth|oauth|oidc|jwt|allow|deny|white-?list|black-?list|block|source-range|cidrs|acl|limit|snippet|config-(back|front)end|middleware|plugin|polic(y|ies)|waf|modsec|protect|verif|client-?c(a|ert)|server-ca|entry-?points|ssl-?redirect|redirect-to-https|passthrough|secure-backends|ssl-services|server-ssl|backend-protocol/i;
