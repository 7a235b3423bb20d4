/** Each case has ingress-nginx annotations, an equivalent nginx configuration, and requests to send to both. */
import { basicAuthHeader, type RawRequest } from "../integration/ingress/raw-http.ts";

export interface CaseRequest extends RawRequest {
  /** Selects a client certificate from the route's CA, or from another CA. */
  readonly as?: "ada" | "bob" | "outsider";
}

/**
 * In directives, `APP`, `CANARY`, `AUTH` and `SECURE` are placeholders for backend addresses. The backend never
 * responds to `/silent`, and responds to `/moved` with a redirect and a cookie. The authentication service accepts the
 * cookie `user=ada`.
 */
export interface AnnotationCase {
  readonly annotations: Readonly<Record<string, string>>;
  /** Annotations for a second Ingress, which routes to `CANARY`. */
  readonly canary?: Readonly<Record<string, string>>;
  readonly path?: string;
  readonly hasTls?: true;
  readonly backend?: "SECURE";
  /** Directives for the nginx block with this name. `location` gets the default `proxy_pass` unless it has its own. */
  readonly http?: string;
  readonly server?: string;
  readonly location?: string;
  readonly stream?: string;
  readonly requests: readonly CaseRequest[];
  /** Both proxies must return these statuses, so that a case cannot pass because both fail. */
  readonly statuses: readonly number[];
  /** A status difference that `docs/reference/compatibility.md` documents. */
  readonly statusesOfNginx?: readonly number[];
  /** Response headers with a difference that the same page documents. */
  readonly differs?: readonly string[];
}

const from = (last: number, more: CaseRequest = {}): CaseRequest => ({ from: `127.0.0.${last}`, ...more });
const to = (...targets: readonly string[]): readonly CaseRequest[] => targets.map((target) => ({ target }));
const withHeaders = (...all: readonly Readonly<Record<string, string>>[]) => all.map((headers) => ({ headers }));
const times = <T>(count: number, each: T): readonly T[] => Array.from({ length: count }, () => each);

const password = { "auth-type": "basic", "auth-secret": "users", "auth-realm": "Staff" };
const asksPassword = 'auth_basic "Staff"; auth_basic_user_file users; proxy_set_header Authorization "";';
const authUrl = "http://auth.default.svc.cluster.local/check";
const ada = { cookie: "user=ada" };
const question = (more = "", method = "GET", back = "$request_uri") => `
  location = /_auth {
    internal; proxy_pass http://AUTH/check; proxy_method ${method}; proxy_pass_request_body off;
    proxy_set_header Content-Length ""; proxy_set_header Host auth.default.svc.cluster.local; FORWARDED
    proxy_set_header X-Original-URL $scheme://$http_host$request_uri; proxy_set_header X-Original-URI $request_uri;
    proxy_set_header X-Original-Method $request_method; proxy_set_header X-Sent-From nginx-ingress-controller;
    proxy_set_header X-Auth-Request-Redirect ${back}; ${more}
  }`;
const asksService = "auth_request /_auth; auth_request_set $cookie $upstream_http_set_cookie;";
const tellsCertificate = `proxy_set_header ssl-client-verify $ssl_client_verify;
  proxy_set_header ssl-client-subject-dn $ssl_client_s_dn; proxy_set_header ssl-client-issuer-dn $ssl_client_i_dn;`;
const certificates: readonly CaseRequest[] = [{ as: "ada" }, { as: "bob" }, { as: "outsider" }, { tls: {} }];
const toHttps = "if ($scheme = http) { return 308 https://$host$request_uri; }";
const cors = (origin: string, values: Readonly<Record<string, string>>): string =>
  Object.entries({ "allow-origin": origin, ...values })
    .map(([name, value]) => `add_header access-control-${name} "${value}" always;`)
    .join(" ") + " if ($request_method = OPTIONS) { return 204; }";
const canary = (source: string, choices: string, usual = "APP") => ({
  http: `map ${source} $chosen { default ${usual}; ${choices} }`,
  location: "proxy_pass http://$chosen;",
});

export const annotationCases: Readonly<Record<string, AnnotationCase>> = {
  "an allow list": {
    annotations: { "allowlist-source-range": "127.0.0.2, 127.0.0.8/30" },
    location: "allow 127.0.0.2; allow 127.0.0.8/30; deny all;",
    requests: [from(2), from(11), from(12), from(3, { headers: { "x-forwarded-for": "127.0.0.2" } })],
    statuses: [200, 200, 403, 403],
  },
  "a deny list before an allow list with its former name": {
    annotations: { "whitelist-source-range": "127.0.0.0/29", "denylist-source-range": "127.0.0.3/32" },
    location: "deny 127.0.0.3; allow 127.0.0.0/29; deny all;",
    requests: [from(2), from(3), from(9)],
    statuses: [200, 403, 403],
  },
  "a password": {
    annotations: password,
    location: asksPassword,
    requests: withHeaders({}, basicAuthHeader("ada:pass"), basicAuthHeader("ada:wrong"), basicAuthHeader("eve:pass"), {
      authorization: "Basic !",
    }),
    statuses: [401, 200, 401, 401, 401],
  },
  "a password from a map, or an address": {
    annotations: {
      ...password,
      "auth-secret": "map",
      "auth-secret-type": "auth-map",
      satisfy: "any",
      "allowlist-source-range": "127.0.0.2",
    },
    location: `satisfy any; allow 127.0.0.2; deny all; ${asksPassword}`,
    requests: [from(2), from(3), from(3, { headers: basicAuthHeader("ada:pass") })],
    statuses: [200, 401, 200],
  },
  "an authentication service": {
    annotations: { "auth-url": authUrl, "auth-response-headers": "X-User", "auth-proxy-set-headers": "extra" },
    server: question("proxy_set_header X-Extra yes;"),
    location: `${asksService} add_header Set-Cookie $cookie;
      auth_request_set $user $upstream_http_x_user; proxy_set_header X-User $user;`,
    requests: [
      ...withHeaders({}, { ...ada, "x-user": "root" }, { cookie: "user=eve" }, { cookie: "user=bug" }),
      { method: "POST", target: "/a?b=c", body: "data", headers: ada },
    ],
    statuses: [401, 200, 403, 500, 200],
  },
  "its method, its way back and its cookies": {
    annotations: {
      "auth-url": authUrl,
      "auth-method": "HEAD",
      "auth-request-redirect": "/back",
      "auth-always-set-cookie": "true",
    },
    server: question("", "HEAD", "/back"),
    location: `${asksService} add_header Set-Cookie $cookie always;`,
    requests: withHeaders({}, ada),
    statuses: [401, 200],
  },
  "a page for the login": {
    annotations: { "auth-url": authUrl, "auth-signin": "https://login.test/start", "auth-signin-redirect-param": "to" },
    // Only Lua can escape a value.
    server: `${question()} location @login {
      add_header Set-Cookie $cookie; return 302 https://login.test/start?to=$scheme://$http_host%2Fa%3Fb%3Dc; }`,
    location: `${asksService} add_header Set-Cookie $cookie; error_page 401 = @login;`,
    requests: [{ target: "/a?b=c" }, { headers: ada }],
    statuses: [302, 200],
  },
  "an authentication service that is dead": {
    annotations: { "auth-url": "http://dead.default.svc.cluster.local/" },
    server: "location = /_auth { internal; proxy_pass http://127.0.0.1:1; }",
    location: "auth_request /_auth;",
    requests: [{ headers: ada }],
    statuses: [503],
    statusesOfNginx: [500],
  },
  "client certificates": {
    annotations: {
      "auth-tls-secret": "default/ca",
      "auth-tls-match-cn": "CN=(ada|eve)",
      "auth-tls-pass-certificate-to-upstream": "true",
    },
    server:
      'ssl_client_certificate ca.crt; ssl_verify_client on; if ($ssl_client_s_dn !~ "CN=(ada|eve)") { return 403; }',
    location: `${tellsCertificate} proxy_set_header ssl-client-cert $ssl_client_escaped_cert;`,
    requests: certificates,
    statuses: [200, 403, 400, 400],
  },
  "optional client certificates, with a page for errors": {
    annotations: {
      "auth-tls-secret": "default/ca",
      "auth-tls-verify-client": "optional",
      "auth-tls-error-page": "https://help.test/",
    },
    server: "ssl_client_certificate ca.crt; ssl_verify_client optional; error_page 495 496 = https://help.test/;",
    location: tellsCertificate,
    requests: certificates,
    statuses: [200, 200, 302, 200],
  },
  "requests in a minute": {
    annotations: { "limit-rpm": "1", "limit-burst-multiplier": "2", "limit-allowlist": "127.0.0.4" },
    http: 'map $remote_addr $key { default $remote_addr; 127.0.0.4 ""; } limit_req_zone $key zone=z:1m rate=1r/m;',
    location: "limit_req zone=z burst=2 nodelay;",
    requests: [...times(4, from(2)), from(3), ...times(4, from(4))],
    statuses: [200, 200, 200, 503, ...times(5, 200)],
  },
  "requests in a second, which limit a burst": {
    annotations: { "limit-rps": "1", "limit-whitelist": "127.0.0.4" },
    http: "limit_req_zone $remote_addr zone=z:1m rate=1r/s;",
    location: "limit_req zone=z burst=5 nodelay;",
    requests: times(6, from(2)),
    statuses: times(6, 200),
  },
  connections: {
    annotations: { "limit-connections": "1" },
    http: "limit_conn_zone $remote_addr zone=z:1m;",
    location: "limit_conn z 1;",
    requests: [from(2), from(2, { target: "/silent" }), from(2), from(3)],
    statuses: [200, 0, 503, 200],
  },
  "the size of a body": {
    annotations: { "proxy-body-size": "1k" },
    location: "client_max_body_size 1k;",
    requests: [1_024, 1_025].map((size) => ({ method: "POST", body: "x".repeat(size) })),
    statuses: [200, 413],
  },
  "the redirect of a host with TLS": {
    annotations: { "ssl-redirect": "true" },
    hasTls: true,
    location: toHttps,
    requests: [{ target: "/a/?b=%20" }, { tls: {} }],
    statuses: [308, 200],
  },
  "no such redirect": { annotations: { "ssl-redirect": "false" }, hasTls: true, requests: [{}], statuses: [200] },
  "a forced redirect": {
    annotations: { "force-ssl-redirect": "true" },
    location: toHttps,
    requests: [{ method: "POST", body: "x" }],
    statuses: [308],
  },
  "a rewrite with groups": {
    annotations: { "use-regex": "true", "rewrite-target": "/$2", "x-forwarded-prefix": "/app" },
    path: "/app(/|$)(.*)",
    location: 'rewrite "(?i)/app(/|$)(.*)" /$2 break; proxy_set_header X-Forwarded-Prefix /app;',
    requests: to("/app", "/app/", "/APP/a/b?c=d", "/app/a%20b%3Fc", "/app/caf%C3%A9", "/app/a/../b", "/apple"),
    statuses: [...times(6, 200), 404],
  },
  "a rewrite with a query": {
    annotations: { "rewrite-target": "/index.php?page=$1" },
    path: "/wiki/(.+)",
    location: 'rewrite "(?i)/wiki/(.+)" /index.php?page=$1 break;',
    requests: to("/wiki/a", "/wiki/a?b=c", "/wiki/a%26b"),
    statuses: [200, 200, 200],
  },
  "the host for the backend": {
    annotations: { "upstream-vhost": "inner.test:8080" },
    location: "set $upstream_host inner.test:8080;",
    requests: [{}],
    statuses: [200],
  },
  "the root of an application": {
    annotations: { "app-root": "/app" },
    server: "if ($uri = /) { return 302 $scheme://$http_host/app; }",
    requests: to("/", "/?a", "/b"),
    statuses: [302, 302, 200],
  },
  "further names of the host": {
    annotations: { "from-to-www-redirect": "true", "server-alias": "b.test" },
    http: "server { LISTEN server_name www.a.test; return 308 $scheme://a.test$request_uri; }",
    server: "server_name b.test;",
    requests: [{ host: "www.a.test", target: "/x?y" }, { host: "b.test" }, { host: "c.test" }],
    statuses: [308, 200, 404],
  },
  "a permanent redirect": {
    annotations: { "permanent-redirect": "https://new.test$request_uri", "permanent-redirect-code": "308" },
    location: "return 308 https://new.test$request_uri;",
    requests: to("/a%20b?c"),
    statuses: [308],
  },
  "a temporary redirect": {
    annotations: { "temporal-redirect": "https://new.test/", "temporal-redirect-code": "307" },
    location: "return 307 https://new.test/;",
    requests: to("/a"),
    statuses: [307],
  },
  "CORS for all origins": {
    annotations: { "enable-cors": "true" },
    location: cors("*", {
      "allow-credentials": "true",
      "allow-methods": "GET, PUT, POST, DELETE, PATCH, OPTIONS",
      "allow-headers":
        "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization",
      "max-age": "1728000",
    }),
    requests: [{}, { method: "OPTIONS", headers: { origin: "https://b.test" } }],
    statuses: [200, 204],
  },
  "CORS for some origins": {
    annotations: {
      "enable-cors": "true",
      "cors-allow-origin": "https://b.test, https://*.c.test",
      "cors-allow-credentials": "false",
      "cors-allow-methods": "GET",
      "cors-allow-headers": "X-A",
      "cors-expose-headers": "X-B",
      "cors-max-age": "5",
    },
    location: String.raw`if ($http_origin ~ ^https://(b|[a-z]+\.c)\.test$) { set $listed 1; set $origin $http_origin; }
      if ($listed) { add_header access-control-allow-origin $origin; add_header access-control-allow-methods GET;
        add_header access-control-allow-headers X-A; add_header access-control-expose-headers X-B;
        add_header access-control-max-age 5; }`,
    requests: withHeaders(
      ...["b.test", "x.c.test", "b.test.evil", "x.y.c.test"].map((host) => ({ origin: `https://${host}` })),
    ),
    statuses: times(4, 200),
    differs: ["vary"],
  },
  "time limits": {
    annotations: { "proxy-connect-timeout": "1", "proxy-read-timeout": "1", "proxy-send-timeout": "1" },
    location: "proxy_connect_timeout 1s; proxy_read_timeout 1s; proxy_send_timeout 1s;",
    requests: to("/silent?wait"),
    statuses: [504],
  },
  "redirects and cookies of the backend": {
    annotations: {
      "proxy-redirect-from": "http://inner.test/",
      "proxy-redirect-to": "https://$host/app/",
      "proxy-cookie-domain": "inner.test a.test",
      "proxy-cookie-path": "/ /app/",
    },
    location:
      "proxy_redirect http://inner.test/ https://$host/app/; proxy_cookie_domain inner.test a.test; proxy_cookie_path / /app/;",
    requests: to("/moved"),
    statuses: [302],
  },
  "further headers": {
    annotations: { "custom-headers": "default/extra" },
    location: "add_header X-Extra yes always;",
    requests: to("/", "/moved"),
    statuses: [200, 302],
  },
  "TLS to the backend": {
    annotations: { "backend-protocol": "HTTPS" },
    backend: "SECURE",
    location: "proxy_pass https://SECURE;",
    requests: [{}],
    statuses: [200],
  },
  ...Object.fromEntries(
    Object.entries({ "inner.test": 200, "other.test": 502 }).map(([name, status]): [string, AnnotationCase] => [
      `TLS to a backend that must be ${name}`,
      {
        annotations: {
          "backend-protocol": "HTTPS",
          "proxy-ssl-secret": "default/client",
          "proxy-ssl-verify": "on",
          "proxy-ssl-name": name,
          "proxy-ssl-server-name": "on",
        },
        backend: "SECURE",
        location: `proxy_pass https://SECURE; proxy_ssl_verify on; proxy_ssl_trusted_certificate ca.crt; proxy_ssl_server_name on;
          proxy_ssl_name ${name}; proxy_ssl_certificate ada.crt; proxy_ssl_certificate_key ada.key;`,
        requests: [{}],
        statuses: [status],
      },
    ]),
  ),
  "TLS passthrough": {
    annotations: { "ssl-passthrough": "true" },
    backend: "SECURE",
    stream: "proxy_pass SECURE;",
    requests: [{ as: "ada" }],
    statuses: [200],
  },
  "a canary by a header": {
    annotations: {},
    canary: { "canary-by-header": "X-Next", "canary-weight": "100" },
    ...canary("$http_x_next", "never APP;", "CANARY"),
    requests: withHeaders({}, { "x-next": "never" }, { "x-next": "always" }),
    statuses: [200, 200, 200],
  },
  "a canary by the value of a header": {
    annotations: {},
    canary: { "canary-by-header": "X-Next", "canary-by-header-value": "yes" },
    ...canary("$http_x_next", "yes CANARY;"),
    requests: withHeaders({}, { "x-next": "yes" }, { "x-next": "always" }),
    statuses: [200, 200, 200],
  },
  "a canary by a pattern": {
    annotations: {},
    canary: { "canary-by-header": "X-Next", "canary-by-header-pattern": "v[2-9]" },
    ...canary("$http_x_next", "~v[2-9] CANARY;"),
    requests: withHeaders({ "x-next": "v1" }, { "x-next": "app/v2.1" }),
    statuses: [200, 200],
  },
  "a canary by a cookie": {
    annotations: {},
    canary: { "canary-by-cookie": "next", "canary-weight": "0", "canary-weight-total": "1000" },
    ...canary("$cookie_next", "always CANARY;"),
    requests: withHeaders({}, { cookie: "a=b; next=always" }, { cookie: "next=never" }),
    statuses: [200, 200, 200],
  },
};

/** Debian's nginx has no directive for these. `affinity` and `protections` in test/integration/ingress test them. */
export const annotationsNotInNginx = /^(affinity|session-cookie-|upstream-hash-by|enable-global-auth|auth-snippet)/;
