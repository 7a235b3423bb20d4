/** Projects with Traefik and Caddy labels, and what the real proxies answer. `proxy-labels.test.ts` checks the answers. */
import type { StringMapping } from "#features/compose/api/model.ts";

export interface LabelCase {
  readonly name: string;
  /** The labels of each service in the project `shop`. Every service listens on `backendPort`. */
  readonly services: Readonly<Record<string, StringMapping>>;
  /**
   * By URL: the service that answers an anonymous client outside all allow lists, `denied` for 401 and 403, `redirect`,
   * or `none`.
   */
  readonly answers: Readonly<Record<string, string>>;
  /** The hosts that kubun refuses to serve. */
  readonly withheld?: readonly string[];
}

export const backendPort = 18_431;

const router = (name: string, rule: string, more: StringMapping = {}): StringMapping =>
  Object.fromEntries(
    Object.entries({ rule, entrypoints: "websecure", tls: "true", ...more }).map(([key, value]) => [
      `traefik.http.routers.${name}.${key}`,
      value,
    ]),
  );
const plain = { entrypoints: "web", tls: "false" };
const lan = { middlewares: "lan" };
const middlewares = {
  "traefik.http.middlewares.lan.ipallowlist.sourcerange": "192.168.7.0/24",
  "traefik.http.middlewares.users.basicauth.users": "ada:{SHA}nU4eI71bcnBGqeO0t9tXvY1u5oQ=",
  "traefik.http.middlewares.secure.redirectscheme.scheme": "https",
  "traefik.http.middlewares.depth.ipallowlist.sourcerange": "127.0.0.1",
  "traefik.http.middlewares.depth.ipallowlist.ipstrategy.depth": "1",
};
const site = (label: string, address: string, more: StringMapping = {}): StringMapping => ({
  [label]: address,
  [`${label}.reverse_proxy`]: `{{upstreams ${backendPort}}}`,
  ...more,
});

export const traefikCases: readonly LabelCase[] = [
  {
    name: "a prefix matches text, after normalization",
    services: {
      app: {
        ...middlewares,
        ...router("all", "Host(`a.test`)"),
        ...router("admin", "Host(`a.test`) && PathPrefix(`/admin`)", lan),
        ...router("files", 'host("A.test") && (PathPrefix(`/files/`) || Path(`/status`))', { middlewares: "users" }),
      },
      api: router("api", "PathPrefix(`/api`) && Host(`a.test`)"),
    },
    answers: {
      "https://a.test/": "app",
      "https://a.test/admin": "denied",
      "https://a.test/admin/x": "denied",
      "https://a.test/admin.php": "denied",
      "https://a.test/administrator/": "denied",
      "https://a.test/admin;x": "denied",
      "https://a.test/%61dmin": "denied",
      "https://a.test//admin": "denied",
      "https://a.test/x/../admin": "denied",
      "https://a.test/x/%2e%2e/admin": "denied",
      "https://a.test./admin": "denied",
      "https://a.test/Admin": "app",
      "https://a.test/files": "app",
      "https://a.test/files/": "denied",
      "https://a.test/status?x": "denied",
      "https://a.test/status/": "app",
      "https://a.test/api2": "api",
      "https://b.test/": "none",
    },
  },
  {
    name: "the highest priority wins, and it defaults to the length of the rule",
    services: {
      app: {
        ...middlewares,
        ...router("a", "Host(`a.test`)", { ...lan, priority: "100" }),
        ...router("a-public", "Host(`a.test`) && PathPrefix(`/public`)"),
        ...router("a-ping", "Host(`a.test`) && Path(`/ping`)", { priority: "101" }),
        ...router("b", "Host(`b.test`) || Host(`another-name-of-the-same-site.test`)", lan),
        ...router("b-health", "Host(`b.test`) && Path(`/health`)"),
      },
      errors: router("rest", "HostRegexp(`.+`)", { priority: "1" }),
    },
    answers: {
      "https://a.test/public": "denied",
      "https://a.test/ping": "app",
      "https://b.test/health": "denied",
    },
  },
  {
    name: "a redirect serves nothing, and a router may use another container's service",
    services: {
      app: {
        ...middlewares,
        ...router("plain", "Host(`a.test`)", { ...plain, middlewares: "secure" }),
        ...router("hooks", "Host(`a.test`) && PathPrefix(`/hooks`)"),
        ...router("b", "Host(`b.test`)", { service: "api-shop@docker" }),
        ...router("c", "Host(`c.test`)"),
        ...router("everything", "HostRegexp(`.+`)", { ...plain, middlewares: "secure", priority: "1000" }),
      },
      api: router("c-admin", "Host(`c.test`) && PathPrefix(`/admin`)", { ...lan, service: "app-shop" }),
      off: { ...router("d", "Host(`d.test`)"), "traefik.enable": "False" },
    },
    answers: {
      "http://a.test/hooks": "redirect",
      "https://a.test/hooks": "app",
      "https://a.test/": "none",
      "https://b.test/": "api",
      "https://c.test/": "app",
      "https://c.test/admin": "denied",
      "https://d.test/": "none",
    },
  },
  {
    name: "an unsupported router withholds the hosts that it may match, in any service",
    services: {
      app: {
        ...middlewares,
        ...Object.assign(
          {},
          ...["a", "b", "c", "d", "e", "x.corp"].map((each) => router(each[0]!, `Host(\`${each}.test\`)`)),
        ),
      },
      guard: {
        ...router("regexp", "Host(`a.test`) && PathRegexp(`\\.php$`)", lan),
        ...router("negation", "Host(`b.test`) && !PathPrefix(`/public`)", lan),
        ...router("strategy", "Host(`c.test.`) && PathPrefix(`/admin`)", { middlewares: "depth" }),
        ...router("method", "Host(`d.test`) && Method(`GET`)", lan),
        ...router("hosts", "HostRegexp(`^[a-z]+\\.corp\\.test$`) && PathPrefix(`/admin`)", lan),
      },
    },
    answers: {
      "https://a.test/x.php": "denied",
      "https://b.test/": "denied",
      "https://c.test/admin": "denied",
      "https://d.test/": "denied",
      "https://x.corp.test/admin": "denied",
      "https://e.test/admin": "app",
    },
    withheld: ["a.test", "b.test", "c.test", "d.test", "x.corp.test"],
  },
  {
    name: "a host with a headers middleware is served, and keeps its other protection",
    services: {
      app: {
        ...middlewares,
        "traefik.http.middlewares.safe.headers.stsSeconds": "600",
        "traefik.http.middlewares.safe.headers.customResponseHeaders.Server": "",
        ...router("all", "Host(`a.test`)", { middlewares: "safe" }),
        ...router("admin", "Host(`a.test`) && PathPrefix(`/admin`)", { middlewares: "safe,lan" }),
      },
    },
    answers: { "https://a.test/": "app", "https://a.test/admin": "denied" },
  },
  {
    name: "a router without a host protects every host",
    services: {
      app: router("a", "Host(`a.test`)"),
      guard: { ...middlewares, ...router("metrics", "PathPrefix(`/metrics`)", lan) },
    },
    answers: { "https://a.test/metrics": "denied" },
    withheld: ["a.test"],
  },
];

export const caddyCases: readonly LabelCase[] = [
  {
    name: "a site with a matcher or a path withholds its host, and the wildcard that would take over",
    services: {
      app: {
        ...site("caddy_0", "http://a.test, http://B.test:80"),
        ...site("caddy_1", "http://c.test"),
        ...site("caddy_2", "http://*.corp.test"),
        ...site("caddy_3", "http://d.test", { "caddy_3.respond": "/admin* 403" }),
      },
      guard: {
        ...site("caddy_0", "http://c.test/admin*", { "caddy_0.respond": "403" }),
        ...site("caddy_1", "http://x.corp.test", { "caddy_1.respond": "403" }),
      },
    },
    answers: {
      "http://a.test/admin": "app",
      "http://b.test/": "app",
      "http://c.test/ADMIN.php": "denied",
      "http://d.test/admin": "denied",
      "http://x.corp.test/": "denied",
    },
    withheld: ["c.test", "d.test", "x.corp.test"],
  },
];

/** Unlike `URL`, keeps the path as it is written. */
export function splitRawUrl(url: string) {
  const [, scheme, host, target] = /^(\w+):\/\/([^/]+)(.*)$/.exec(url)!;
  return { isSecure: scheme === "https", host: host!, target: target! };
}
