import { describe, expect, test } from "bun:test";
import { serviceAliasesOf, containerOptionsOf, networkNamesOf } from "#api/index.ts";
import type { Deployment } from "#api/types/apps.v1.ts";
import type { Service } from "#api/types/core.v1.ts";
import type { Ingress, NetworkPolicy } from "#api/types/networking.v1.ts";
import { serviceKeys } from "../load/validate.ts";
import { convertTestProject, loadTestProject } from "../test-project.ts";
import { serviceKeySupport } from "./keys.ts";

const fileOf = (keys: string, rest = "") => `services:\n  web: {image: a, ${keys}}\n${rest}`;
const nodes = ["m1", "m2"].map((name) => ({ name, address: undefined, bootId: undefined, sharedDirectories: [] }));

function web(...parameters: Parameters<typeof convertTestProject>) {
  const conversion = convertTestProject(...parameters);
  const { spec } = conversion.get<Deployment>("Deployment/web");
  const { metadata = {}, spec: pod } = spec.template;
  return {
    ...conversion,
    spec,
    pod,
    container: pod.containers[0]!,
    options: containerOptionsOf({ metadata }, "web"),
  };
}

describe("Compose keys", () => {
  test("each key in the specification has a support level", () => {
    expect(serviceKeys.filter((key) => !Object.hasOwn(serviceKeySupport, key))).toEqual([]);
  });

  test("an ignored key produces a warning with its line number", () => {
    expect(convertTestProject(fileOf("logging: {driver: syslog}")).warnings).toEqual([
      expect.stringMatching(/^compose.yaml:2: services.web.logging: has no effect/),
    ]);
  });

  test.each([
    ["volumes: ['/var/run/docker.sock:/s']", "Docker socket"],
    ["security_opt: ['seccomp:strict.json']", "will not run the container without it"],
    ["sysctls: {vm.swappiness: 1}", "whole host"],
    ["network_mode: 'container:x'", "write service:NAME"],
    ["pid: 'container:x'", "a separate pod"],
    ["x-kubun: {hosts: a}", "kubun has no such key"],
  ])("%s is rejected", (keys, reason) => expect(() => convertTestProject(fileOf(keys))).toThrow(reason));
});

describe("a service's container", () => {
  test("escapes Kubernetes $(VAR) references", () => {
    expect(web(fileOf("command: ['$$(A)']")).container.args).toEqual(["$$(A)"]);
  });

  test("reads its environment from a Secret whose name depends on the contents", () => {
    const secretOf = (value: string) =>
      web(fileOf(`environment: {A: ${value}}`)).container.envFrom![0]!.secretRef!.name;
    expect(secretOf("one")).not.toBe(secretOf("two"));
    expect(JSON.stringify(web(fileOf("environment: {A: hunter2}")).spec)).not.toContain("hunter2");
  });

  test("uses its healthcheck as a readiness probe, not a liveness probe", () => {
    const { container } = web(fileOf("healthcheck: {test: [CMD, ok], interval: 2s}"));
    expect(container.readinessProbe).toMatchObject({ exec: { command: ["ok"] }, periodSeconds: 2 });
    expect(container.livenessProbe).toBeUndefined();
  });

  test("does not derive resource requests from limits", () => {
    expect(web(fileOf("mem_limit: 1m")).container.resources).toEqual({
      limits: { memory: "1048576" },
      requests: { memory: "0" },
    });
  });

  test("restarts only if the Compose file sets a restart policy", () => {
    expect(web(fileOf("")).options?.restart).toBe("no");
    expect(web(fileOf("restart: always")).options?.restart).toBeUndefined();
    expect(web(fileOf("restart: 'on-failure:2'")).options).toMatchObject({ restart: "on-failure", maxRestarts: 2 });
  });

  test("is a Job if another service waits for it to complete", () => {
    const file = fileOf("depends_on: {once: {condition: service_completed_successfully}}", "  once: {image: a}");
    expect(convertTestProject(file).keys).toContain("Job/once");
  });
});

describe("storage", () => {
  test("only a service with a volume uses the Recreate strategy", () => {
    expect(web(fileOf("volumes: ['data:/d']", "volumes: {data: }")).spec.strategy?.type).toBe("Recreate");
    expect(web(fileOf("ports: ['8080:80']")).spec.strategy?.rollingUpdate?.maxUnavailable).toBe(0);
  });

  test("start-first overlaps the users of a volume, and warns where a port makes that impossible", () => {
    const startFirst = "deploy: {update_config: {order: start-first}}";
    const withVolume = web(fileOf(`volumes: ['data:/d'], ${startFirst}`, "volumes: {data: }"));
    expect([withVolume.spec.strategy?.type, withVolume.warnings]).toEqual(["RollingUpdate", []]);
    const withPort = web(fileOf(`network_mode: host, ${startFirst}`));
    expect(withPort.spec.strategy?.type).toBe("Recreate");
    expect(withPort.warnings.join()).toContain("order: has no effect");
  });

  test("a volume with empty options is a PVC, and one of an unknown type is rejected", () => {
    const file = (type: string) =>
      `services: {web: {image: a, volumes: ["data:/data"]}}\nvolumes: {data: {driver_opts: {type: "${type}", o: "", device: ""}}}`;
    expect(convertTestProject(file("")).keys).toContain("PersistentVolumeClaim/data");
    expect(() => convertTestProject(file("ceph"))).toThrow("kubun mounts directories, NFS and CIFS, but not ceph;");
  });

  test("distinct volumes never map to the same PVC name", () => {
    expect(() => convertTestProject(fileOf("volumes: ['a_b:/a', 'a-b:/b']", "volumes: {a_b: , a-b: }"))).toThrow(
      "would both be the claim a-b",
    );
  });

  test("a bind mount pins the service to the node that has the directory", () => {
    const { pod } = web(fileOf("volumes: ['./site:/s']"), { nodes, nodeWithPath: () => "m2" });
    expect(JSON.stringify(pod.affinity?.nodeAffinity)).toContain('["m2"]');
  });

  test("a service that shares a volume with a node-pinned service is annotated with the bind mount's line", () => {
    const file = fileOf(
      "volumes: ['data:/d']",
      "  proxy: {image: a, volumes: ['data:/d', './certs:/c']}\nvolumes: {data: }",
    );
    const { get, warnings } = convertTestProject(file, { nodes, nodeWithPath: () => "m2" });
    expect(get("Deployment/web").metadata.annotations!["kubun.dev/pinned-by"]).toStartWith(
      'service "web" shares a volume with "proxy", which mounts ./certs from m2 (compose.yaml:3). Move',
    );
    expect(warnings).toContainEqual(expect.stringMatching(/^compose.yaml:3: .*"proxy" mounts .*cannot move/));
  });

  test("a small read-only file mount does not pin the service to a node, unless a service writes to the file", () => {
    const podOf = (rest: string) =>
      web(fileOf("volumes: ['./tls/a.pem:/a:ro']", rest), { nodes, nodeWithPath: () => "m2" }, { "tls/a.pem": "x" })
        .pod;
    expect(podOf("")).toMatchObject({ volumes: [{ secret: {} }] });
    expect(podOf("").affinity).toBeUndefined();
    expect(podOf("  certbot: {image: a, volumes: ['./tls:/tls']}")).toMatchObject({ volumes: [{ hostPath: {} }] });
  });

  test("an image's VOLUME gets a PVC, unless that would hide part of another mount", () => {
    const imageInfo = new Map([["web", { image: "a", volumes: ["/cache", "/db/data"], hasHealthcheck: false }]]);
    const { container } = web(fileOf("volumes: ['data:/db']", "volumes: {data: }"), { imageInfo });
    expect(container.volumeMounts!.map(({ mountPath }) => mountPath)).toEqual(["/db", "/cache"]);
  });

  test.each([
    ["x-kubun: {host: a.test}", 8000],
    ["labels: {traefik.http.routers.a.rule: 'Host(`a.test`)'}", 8000],
    ["x-kubun: {host: a.test}, expose: [3000]", 3000],
    ["x-kubun: {host: a.test, port: 80}", 80],
  ])("with an image that exposes only 8000, the route of {%s} leads to %d", (keys, port) => {
    const imageInfo = new Map([["web", { image: "a", volumes: [], hasHealthcheck: false, port: 8000 }]]);
    expect(convertTestProject(fileOf(keys), { imageInfo }).get("Service/web-http")).toMatchObject({
      spec: { ports: [{ port }] },
    });
  });

  test("with a remote client, a small bind-mounted file is copied and a missing path is rejected", () => {
    expect(
      web(fileOf("volumes: ['./a.conf:/a:ro']"), { nodes }, { "a.conf": "x" }).pod.volumes![0]!.secret,
    ).toBeDefined();
    expect(() => convertTestProject(fileOf("volumes: ['./site:/s:ro']"), { nodes })).toThrow(
      "no cluster node can access /home/jane/shop/site",
    );
  });
});

describe("the network", () => {
  test("the service name, container_name and network aliases become DNS aliases", () => {
    const file = "services: {my_db: {image: a, container_name: pg, networks: {default: {aliases: [db.internal]}}}}";
    expect(serviceAliasesOf(convertTestProject(file).get<Service>("Service/my-db"))).toEqual([
      "my_db",
      "pg",
      "db.internal",
    ]);
  });

  test("a service has a virtual IP, unless it sets endpoint_mode dnsrr", () => {
    expect(convertTestProject(fileOf("")).keys).toContain("Service/web--vip");
    const { keys, spec } = web(fileOf("deploy: {endpoint_mode: dnsrr}"));
    expect(keys).not.toContain("Service/web--vip");
    expect(serviceAliasesOf({ metadata: spec.template.metadata! })).toEqual([]);
  });

  test("other projects can resolve only the names on the shared network", () => {
    const file = fileOf(
      "networks: {default: {aliases: [private]}, edge: {aliases: [public]}}",
      "networks: {edge: {external: true}}",
    );
    const names = networkNamesOf(convertTestProject(file).get<Service>("Service/web"));
    expect(names.map(({ network, name }) => `${network} ${name}`)).toEqual([
      "edge web",
      "edge shop-web-1",
      "edge public",
    ]);
  });

  test("a port published on loopback is not exposed on other addresses", () => {
    const { container, keys } = web(fileOf("ports: ['127.0.0.1:8080:80']"));
    expect(container.ports).toEqual([{ containerPort: 80, hostPort: 8080, hostIP: "127.0.0.1", protocol: "TCP" }]);
    expect(keys.filter((key) => key.endsWith("-ports"))).toEqual([]);
  });

  test("on a local cluster, an unpublished port suggests --port, and an unshared directory suggests --share", () => {
    const local = { nodes: [{ ...nodes[0]!, localPorts: [8080] }] };
    expect(convertTestProject(fileOf("ports: ['8080:80', '9000:80']"), local).warnings).toEqual([
      expect.stringContaining("agent local create --port 9000"),
    ]);
    expect(() => convertTestProject(fileOf("volumes: ['./site:/s:ro']"), local)).toThrow(
      "agent local create --share .",
    );
  });

  test("a port with mode host is a host port, which preserves the client's address", () => {
    const { container, keys } = web(fileOf("ports: [{target: 80, published: 4000, mode: host}]"));
    expect(container.ports).toMatchObject([{ hostPort: 4000 }]);
    expect(keys.filter((key) => key.endsWith("-ports"))).toEqual(["NetworkPolicy/web-ports"]);
  });

  test.each(["network_mode: host", "extra_hosts: ['h:host-gateway']"])(
    "%s warns if a host port may be on another node",
    (key) => {
      const warningsOf = (more: string, all = nodes) =>
        convertTestProject(fileOf(`${key}, ${more}`, `  db: {image: a, ports: ['543:5432'], ${more}}`), { nodes: all })
          .warnings;
      expect(warningsOf("")).toEqual([expect.stringContaining("web reaches db through the host")]);
      expect(warningsOf("", [])).toEqual(warningsOf(""));
      expect([...warningsOf("x-kubun: {node: m2}"), ...warningsOf("", nodes.slice(1))]).toEqual([]);
    },
  );

  test("an internal network has no egress", () => {
    const { spec } = convertTestProject(
      fileOf("networks: [back]", "networks: {back: {internal: true}}"),
    ).get<NetworkPolicy>("NetworkPolicy/network-back");
    expect(spec.egress).toEqual([{ to: [{ podSelector: spec.podSelector! }] }]);
  });
});

describe("routes", () => {
  const labelled = (labels: Readonly<Record<string, string>>) =>
    convertTestProject(fileOf(`labels: ${JSON.stringify(labels)}`));
  const router = { "traefik.http.routers.a.rule": "Host(`a.example`)" };

  test("x-kubun.host creates an Ingress with TLS", () => {
    const { spec } = convertTestProject(fileOf("x-kubun: {host: a.example, port: 3000}")).get<Ingress>("Ingress/web");
    expect(spec).toMatchObject({
      tls: [{ hosts: ["a.example"] }],
      rules: [{ http: { paths: [{ backend: { service: { port: { number: 3000 } } } }] } }],
    });
  });

  test("Traefik and Caddy labels are converted", () => {
    expect(labelled(router).services.get("web")!.urls).toEqual(["https://a.example/"]);
    expect(
      labelled({ caddy: "b.example", "caddy.reverse_proxy": "{{upstreams 80}}" }).services.get("web")!.urls,
    ).toEqual(["https://b.example/"]);
  });

  test("an IP allow list is preserved", () => {
    const { keys, get } = labelled({
      ...router,
      "traefik.http.routers.a.middlewares": "lan",
      "traefik.http.middlewares.lan.ipallowlist.sourcerange": "10.0.0.0/8",
    });
    const { metadata } = get(keys.find((key) => key.startsWith("Ingress/"))!);
    expect(metadata.annotations).toMatchObject({ "nginx.ingress.kubernetes.io/allowlist-source-range": "10.0.0.0/8" });
  });

  const withMiddlewares = (options: Readonly<Record<string, string>>) => ({
    ...router,
    "traefik.http.routers.a.middlewares": [...new Set(Object.keys(options).map((key) => key.split(".")[0]))].join(),
    ...Object.fromEntries(Object.entries(options).map(([key, value]) => [`traefik.http.middlewares.${key}`, value])),
  });

  test("forward authentication and headers become annotations", () => {
    const labels = withMiddlewares({
      "sso.forwardAuth.address": "http://login:9091/verify?a=b",
      "sso.forwardAuth.authResponseHeaders": "Remote-User, Remote-Groups",
      "safe.headers.stsSeconds": "600",
      "safe.headers.stsPreload": "true",
      "safe.headers.frameDeny": "true",
      "safe.headers.customResponseHeaders.Server": "",
      "safe.headers.customRequestHeaders.X-Site": "a",
    });
    const { keys, get } = convertTestProject(
      fileOf(`labels: ${JSON.stringify(labels)}`, "  sso: {image: a, container_name: login}"),
    );
    expect(get<Service>("Service/sso-http").spec.ports).toMatchObject([{ port: 9091 }]);
    expect(get(keys.find((key) => key.startsWith("Ingress/"))!).metadata.annotations).toMatchObject({
      "nginx.ingress.kubernetes.io/auth-url": "http://sso-http.shop.svc:9091/verify?a=b",
      "nginx.ingress.kubernetes.io/auth-response-headers": "remote-user,remote-groups",
      "kubun.dev/auth-style": "traefik",
      "kubun.dev/hsts": "max-age=600; preload",
      "kubun.dev/request-headers-secret": expect.stringMatching(/^web-headers-/),
      "kubun.dev/response-headers": "x-frame-options: DENY\nserver: ",
    });
  });

  test.each([
    ["an unknown auth service", withMiddlewares({ "m.forwardauth.address": "http://other/" })],
    ["a verified auth service", withMiddlewares({ "m.forwardauth.address": "https://sso.example/" })],
    [
      "an unknown auth option",
      withMiddlewares({ "m.forwardauth.address": "http://web/", "m.forwardauth.authResponseHeadersRegex": "^X" }),
    ],
    [
      "headers for the auth service",
      withMiddlewares({ "h.headers.customRequestHeaders.X-Role": "admin", "m.forwardauth.address": "http://web/" }),
    ],
    ["an unknown headers option", withMiddlewares({ "m.headers.allowedHosts": "b.example" })],
    ["a middleware of a file", { ...router, "traefik.http.routers.a.middlewares": "auth@file" }],
    ["a private entry point", { ...router, "traefik.http.routers.a.entrypoints": "vpn" }],
    ["a client IP rule", { "traefik.http.routers.a.rule": "Host(`a.example`) && ClientIP(`10.0.0.1`)" }],
    [
      "a protected path beside it",
      {
        ...router,
        "traefik.http.routers.b.rule": "Host(`a.example`) && PathPrefix(`/admin`)",
        "traefik.http.routers.b.middlewares": "auth@file",
      },
    ],
    ["Caddy basic auth", { caddy: "a.example", "caddy.reverse_proxy": "{{upstreams}}", "caddy.basicauth.jane": "x" }],
  ])("a host with %s is not served", (_, labels) => {
    const { keys, warnings } = labelled(labels);
    expect(keys.filter((key) => key.startsWith("Ingress/"))).toEqual([]);
    expect(warnings.join()).toContain("a.example is not served");
  });
});

test("a secret file that a container can replace with a symlink is mounted, and not read", () => {
  const isCopied = (mount: string) => {
    const project = {
      services: { web: { image: "web", volumes: [mount], secrets: ["key"] } },
      secrets: { key: { file: "./data/key" } },
    };
    return convertTestProject(JSON.stringify(project), {}, { "data/key": "x" }).keys.some((key) =>
      /^secret/i.test(key),
    );
  };
  expect([isCopied("./data:/data"), isCopied("./data:/data:ro")]).toEqual([false, true]);
});

test.each(["mapping", "list"])("viewers cannot read a variable in a %s of labels", (form) => {
  const entries = Object.entries({
    "homepage.name": "Shop",
    "homepage.widget.key": "${KEY}",
    "prometheus.io/port": "${PORT}",
    "traefik.http.routers.a.rule": "Host(`a.example`)",
    "traefik.http.routers.a.middlewares": "h",
    "traefik.http.middlewares.h.headers.customrequestheaders.X-Proxy-Auth": "${KEY}",
  });
  const labels = form === "list" ? entries.map((entry) => entry.join("=")) : Object.fromEntries(entries);
  const visible = (key: string) => {
    const file = JSON.stringify({ services: { web: { image: "web", expose: [80], labels } } });
    const { keys, get } = convertTestProject(file, {}, { ".env": `KEY=${key}\nPORT=9100` });
    return JSON.stringify(keys.filter((each) => !each.startsWith("Secret/")).map(get));
  };
  expect(visible("hunter2")).not.toContain("hunter2");
  expect(visible("hunter2")).toMatch(/"homepage.name":"Shop".*"prometheus.io\/port":"9100"/);
  expect(visible("hunter2")).not.toBe(visible("other"));
});

test.each([
  [{ command: "redis-server --requirepass hunter2" }, true],
  [{ healthcheck: { test: ["CMD", "check", "db://me:hunter2@db"] } }, true],
  [{ healthcheck: { test: "check --token=hunter2" } }, true],
  [{ command: "serve --password-file hunter2 --no-password hunter2" }, false],
])("%j hides a literal password from viewers: %p", (service, hides) => {
  const file = JSON.stringify({ services: { web: { image: "web", ...service } } });
  const { workload, objects } = convertTestProject(file).services.get("web")!;
  const values = objects.flatMap((each) => Object.values((each as { data?: Record<string, string> }).data ?? {}));
  expect(JSON.stringify(workload).includes("hunter2")).toBe(!hides);
  expect(
    values
      .map((each) => atob(each))
      .join()
      .includes("hunter2"),
  ).toBe(hides);
});

describe("a shared network", () => {
  const file = (app: string, vpn = "") =>
    `services:\n  vpn: {image: a, ${vpn}}\n  mid: {image: a, network_mode: "service:vpn"}\n  web: {image: a, network_mode: "service:mid", ${app}}\nvolumes: {data: }`;

  test("keeps its services on the node of their data, and leads routes to its owner", () => {
    const { get, spec } = web(file("volumes: ['data:/d'], x-kubun: {host: a.test}"));
    const vpn = get<Deployment>("Deployment/vpn").spec.template;
    expect(spec.template.metadata!.annotations).toMatchObject({ "kubun.dev/join-network": "shop/vpn" });
    expect(vpn.spec!.volumes).toMatchObject([{ persistentVolumeClaim: { claimName: "data" } }]);
    expect(vpn.spec!.affinity!.podAffinity).toEqual(spec.template.spec!.affinity!.podAffinity!);
    expect(get<Service>("Service/web-http").spec!.selector).toMatchObject({ "compose.kubun.dev/service": "vpn" });
  });

  test("is closed on a cluster that cannot share it", () => {
    const { get, spec } = web(file(""));
    const policy = get<NetworkPolicy>("NetworkPolicy/network-mode-none").spec!;
    expect(policy).toEqual({ podSelector: expect.anything(), policyTypes: ["Ingress", "Egress"] });
    expect(spec.template.metadata!.labels).toMatchObject(policy.podSelector!.matchLabels!);
  });

  test("of the host is the host's", () => expect(web(file("", "network_mode: host")).pod.hostNetwork).toBe(true));

  test.each([
    [file("ports: ['80:80']"), "publish its ports there"],
    [file("", "scale: 2"), "it must be one container"],
  ])("is rejected: %#", (text, message) => expect(() => convertTestProject(text)).toThrow(message));
});

describe("a workload does not depend on the command", () => {
  const user = { network_mode: "service:app" };
  const awaits = { depends_on: { app: { condition: "service_completed_successfully" } } };
  const convert = (app: object, extra: object, env = "", oneOff?: string) => {
    const services = { extra: { image: "a", profiles: ["p"], ...extra }, app: { image: "a", ...app } };
    const volumes = { data: {}, more: {}, outside: { external: true } };
    return convertTestProject(JSON.stringify({ services, volumes }), { nodes, oneOff }, { ".env": env });
  };
  const withExtra = (state: string) => {
    const { workload } = convert({}, {}, "COMPOSE_PROFILES=p").services.get("extra")!;
    const workloads = state === "absent" ? [] : [workload];
    return { deployed: { workloads, claims: [] }, running: state === "running" ? ["extra"] : [] };
  };

  test.each<[string, object, object]>([
    ["uses its network", {}, user],
    ["uses its network and a volume", {}, { ...user, volumes: ["data:/d"] }],
    ["uses its network and an anonymous volume", {}, { ...user, volumes: ["/d"] }],
    ["always uses its network and an anonymous volume", {}, { ...user, volumes: ["/d"], profiles: [] }],
    ["uses its network and an external volume", {}, { ...user, volumes: ["outside:/d"] }],
    ["uses its network on one node", {}, { ...user, "x-kubun": { node: "m2" } }],
    ["awaits its completion", {}, awaits],
    ["shares a volume", { volumes: ["data:/d"] }, { volumes: ["data:/d", "more:/m"] }],
    ["shares a volume on one node", { volumes: ["data:/d"] }, { volumes: ["data:/d"], "x-kubun": { node: "m2" } }],
    ["lends it a volume", { volumes_from: ["extra"] }, { volumes: ["/d"], profiles: [] }],
    ["links to it", {}, { links: ["app:other"] }],
    [
      "writes a directory on another node",
      { volumes: ["./a:/a"], "x-kubun": { node: "m1" } },
      { volumes: ["./b:/b"], "x-kubun": { node: "m2" } },
    ],
  ])("if another service %s", (_, app, extra) => {
    const appOf = (env?: string, oneOff?: string) => convert(app, extra, env, oneOff).services.get("app");
    expect(appOf("COMPOSE_PROFILES=p")).toEqual(appOf());
    expect(appOf("COMPOSE_PROFILES=p", "extra")).toEqual(appOf());
  });

  test.each([
    ["is in an internal network too", { networks: ["default", "back"] }, "running", [{}]],
    ["is in an internal network too, and may be started", { networks: ["default", "back"] }, "stopped", [{}]],
    ["is in an internal network too, but is not deployed", { networks: ["default", "back"] }, "absent", undefined],
    ["is only in an internal network", { networks: ["back"] }, "running", undefined],
    ["joins a network", { network_mode: "service:app" }, "running", undefined],
  ])("and a network allows all egress only where it must: a disabled service %s", (_, extra, state, egress) => {
    const services = { app: { image: "a" }, extra: { image: "a", profiles: ["p"], ...extra } };
    const text = JSON.stringify({ services, networks: { back: { internal: true } } });
    const { get } = convertTestProject(text, withExtra(state));
    expect(get<NetworkPolicy>("NetworkPolicy/network-default").spec!.egress).toEqual(egress as never);
  });

  test("and labels count while their service runs, as Traefik's do", () => {
    const router = { "traefik.http.routers.a.rule": "Host(`a.example`)", "traefik.http.routers.a.middlewares": "sso" };
    const extra = { labels: { "traefik.http.middlewares.sso.forwardauth.address": "http://extra:9091/" } };
    const { services } = convert({ labels: router }, extra, "COMPOSE_PROFILES=p");
    const disabled = convert({ labels: router }, extra);
    expect(disabled.services.get("app")!.urls).toEqual([]);
    expect(disabled.retarget(withExtra("stopped")).services.get("app")!.urls).toEqual([]);
    expect(disabled.retarget(withExtra("running")).services.get("app")).toEqual(services.get("app"));
  });

  test.each([
    ["host", { "traefik.http.routers.b.rule": "Host(`a.example`)" }],
    ["router", { "traefik.http.routers.A.rule": "Host(`b.example`)" }],
    ["middleware", { "traefik.http.middlewares.lan.ipallowlist.sourcerange": "0.0.0.0/0" }],
  ])("and an enabled service takes over the %s of a disabled one", (_, labels) => {
    const own = {
      "traefik.http.routers.a.rule": "Host(`a.example`)",
      "traefik.http.routers.a.middlewares": "lan",
      "traefik.http.middlewares.lan.ipallowlist.sourcerange": "10.0.0.0/8",
    };
    const alone = convert({ labels: own }, { labels });
    expect(alone.services.get("app")!.urls).toEqual(["https://a.example/"]);
    expect(alone.retarget(withExtra("running")).services).toEqual(alone.services);
  });

  test("and waits for no claim of a disabled service", () => {
    const { get, keys } = convert({}, { ...user, volumes: ["data:/d", "outside:/o"] });
    const { volumes } = get<Deployment>("Deployment/app").spec.template.spec!;
    expect(volumes).toMatchObject([{ persistentVolumeClaim: { claimName: "data" } }]);
    expect(keys).toContain("PersistentVolumeClaim/data");
  });

  test.each<[object, object]>([
    [{ scale: 2 }, user],
    [{}, { ...user, volumes: ["undeclared:/d"] }],
    [{}, { ...user, volumes_from: ["extra"] }],
    [{}, { network_mode: "service:extra" }],
  ])("and ignores a disabled service that cannot run: %j %j", (app, extra) =>
    expect(convert(app, extra).services).toEqual(convert(app, {}).services),
  );
});

test.each([
  ["deploy: {resources: {reservations: {devices: [{driver: nvidia, count: 2, capabilities: [gpu]}]}}}", "2", 0],
  ["gpus: all", "1", 1],
  ["gpus: [{device_ids: ['0', '3']}]", "2", 1],
  ["devices: ['nvidia.com/gpu=all']", "1", 1],
])("%s requests %s GPUs", (keys, count, warningCount) => {
  const { container, spec, warnings } = web(fileOf(keys));
  expect([container.resources!.limits, spec.strategy!.type, warnings.length]).toEqual([
    { "nvidia.com/gpu": count },
    "Recreate",
    warningCount,
  ]);
});

test("a CIFS volume keeps its password in a Secret, and out of messages", () => {
  const file = (o: string) =>
    fileOf("volumes: ['nas:/d']", `volumes: {nas: {driver_opts: {type: cifs, device: //nas/media, o: "${o}"}}}`);
  const { pod, get } = web(file("username=ada,password=open,,sesame,vers=3.0"));
  expect(JSON.stringify(pod)).not.toContain("sesame");
  expect(get(`Secret/${pod.volumes![0]!.flexVolume!.secretRef!.name}`)).toMatchObject({
    data: { options: btoa("username=ada,password=open,,sesame,vers=3.0") },
  });
  for (const o of ["password=open,sesame", "user=a,sec=krb5"])
    expect(() => convertTestProject(file(o))).toThrow(/o: the mount option number 2 is not supported [^"]*twice$/);
});

test("a message cites the anchor that a key comes from, and not an override file", () => {
  const text = "x-base: &base\n  image: a\n  logging: {driver: syslog}\nservices:\n  web:\n    <<: *base";
  const loaded = loadTestProject(
    text,
    { "o.yaml": "services:\n  web:\n    environment: {A: b}" },
    { paths: ["compose.yaml", "o.yaml"] },
  );
  expect(loaded.locate(["services", "web", "logging"])).toBe("compose.yaml:3");
});

test.each([
  ["traefik:v3", "remove the service web: kubun's own proxy reads"],
  ["nginxproxy/nginx-proxy", "replace each VIRTUAL_HOST with x-kubun.host"],
])("%s with the Docker socket gets its own advice", (image, advice) =>
  expect(() =>
    convertTestProject(`services: {web: {image: "${image}", volumes: ['/var/run/docker.sock:/s']}}`),
  ).toThrow(advice),
);
