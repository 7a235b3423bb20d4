/** Checks the answers in `proxy-label-cases.ts` against Traefik and Caddy. */
import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "#scripts/run.ts";
import { cachedCondaBinary, cachedTool } from "#scripts/tools.ts";
import { serveProject } from "../integration/compose/served-project.ts";
import { sendRawRequest } from "../integration/ingress/raw-http.ts";
import { eventually } from "../support/eventually.ts";
import { freePorts } from "../support/free-ports.ts";
import { cannotRun, noCondaPackage, noTool } from "../support/skip.ts";
import { testDirectory } from "../support/test-directory.ts";
import { serve } from "./nginx.ts";
import { backendPort, caddyCases, type LabelCase, splitRawUrl, traefikCases } from "./proxy-label-cases.ts";

const addressOf = (index: number): string => `127.0.1.${index + 1}`;

function startBackends({ services }: Pick<LabelCase, "services">, withTarget = false): Disposable {
  const servers = Object.keys(services).map((name, index) =>
    Bun.serve({
      hostname: addressOf(index),
      port: backendPort,
      fetch: ({ url }) =>
        new Response(withTarget ? `${name}:${backendPort} ${url.replace(/^.*?\/\/[^/]*/, "")}` : name),
    }),
  );
  return { [Symbol.dispose]: () => servers.forEach((server) => void server.stop(true)) };
}

async function answersOf({ answers }: LabelCase, ports: { readonly http: number; readonly https: number }) {
  const outcomes: Readonly<Record<string, string>> = { 302: "redirect", 401: "denied", 403: "denied", 404: "none" };
  const ask = async (url: string) => {
    const { isSecure } = splitRawUrl(url);
    const proxy = ["--noproxy", "*", "--connect-to", `::127.0.0.1:${isSecure ? ports.https : ports.http}`];
    const { stdout } = await run(["curl", "-sk", "--path-as-is", "-w", "%{http_code}", ...proxy, url]);
    return [url, outcomes[stdout.slice(-3)] ?? stdout.replace(/200$/, "")] as const;
  };
  return Object.fromEntries(await Promise.all(Object.keys(answers).map(ask)));
}

/** Serves the part of Docker's API from which Traefik reads the labels. */
function startDocker({ services }: Pick<LabelCase, "services">) {
  const containers = Object.entries(services).map(([name, labels], index) => ({
    Id: name,
    Name: `/shop-${name}-1`,
    State: { Running: true, Status: "running" },
    Config: { Labels: { ...labels, "com.docker.compose.project": "shop", "com.docker.compose.service": name } },
    NetworkSettings: { Ports: { [`${backendPort}/tcp`]: null }, Networks: { shop: { IPAddress: addressOf(index) } } },
  }));
  return Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      const { pathname } = new URL(url);
      if (pathname.endsWith("/containers/json")) return Response.json(containers.map(({ Id }) => ({ Id })));
      const container = containers.find(({ Id }) => pathname.endsWith(`/containers/${Id}/json`));
      return Response.json(container ?? {}, { headers: { "Api-Version": "1.44" } });
    },
  });
}

function startTraefik(dockerPort: number, http: number, https: number) {
  const flags = [
    `--entrypoints.web.address=127.0.0.1:${http}`,
    `--entrypoints.websecure.address=127.0.0.1:${https}`,
    `--providers.docker.endpoint=tcp://127.0.0.1:${dockerPort}`,
    "--providers.docker.watch=false",
    "--global.checknewversion=false",
  ];
  return serve([cachedCondaBinary("traefik")!, ...flags], https);
}

/** By host: the rest of the rule, and the options of the middlewares that the router lists in order. */
const rewritingRouters: Readonly<Record<string, readonly [string, Readonly<Record<string, string>>]>> = {
  strip: ["", { "a.stripprefix.prefixes": "/api/v1,/api,/files/" }],
  under: [" && PathPrefix(`/api/v1`)", { "a.stripprefix.prefixes": "/api", "b.addprefix.prefix": "/in" }],
  add: ["", { "a.addprefix.prefix": "/admin" }],
  www: ["", { "a.redirectregex.regex": "^https://www\\.(.+)", "a.redirectregex.replacement": "https://${1}" }],
  dav: [
    "",
    {
      "a.redirectregex.regex": "https://(.*)/.well-known/(?:card|cal)dav",
      "a.redirectregex.replacement": "https://${1}/remote.php/dav",
      "a.redirectregex.permanent": "true",
    },
  ],
  rate: ["", { "a.ratelimit.average": "1", "a.ratelimit.period": "1h", "a.ratelimit.burst": "3" }],
  body: ["", { "a.buffering.maxrequestbodybytes": "3" }],
};

describe.skipIf(cannotRun(noCondaPackage("traefik")))("Traefik 3", () => {
  test("rewrites, redirects and limits requests as kubun does", async () => {
    const entries = Object.entries(rewritingRouters).flatMap(([name, [rule, options]]) => [
      [`routers.${name}.rule`, `Host(\`${name}.a.test\`)${rule}`],
      [`routers.${name}.tls`, "true"],
      [`routers.${name}.middlewares`, name],
      [`middlewares.${name}.chain.middlewares`, [...new Set(Object.keys(options).map((key) => name + key[0]))].join()],
      ...Object.entries(options).map(([key, value]) => [`middlewares.${name}${key}`, value]),
    ]);
    const labels = Object.fromEntries(entries.map(([key, value]) => [`traefik.http.${key}`, value!]));
    const [http = 0, https = 0] = freePorts(2);
    using _backends = startBackends({ services: { app: labels } }, true);
    using docker = startDocker({ services: { app: labels } });
    await using _traefik = await startTraefik(docker.port!, http, https);
    const escaped = JSON.parse(JSON.stringify(labels).replaceAll("$", "$$$$"));
    await using kubun = await serveProject({
      services: { app: { image: "a", expose: [backendPort], labels: escaped } },
    });

    const targets = ["/", "/api", "/api/", "/apix", "/api/v1/x?y=1", "/api/v2", "/files/a", "/.well-known/caldav?x"];
    const answersAt = (port: number) =>
      Array.fromAsync(
        Object.keys(rewritingRouters).flatMap((name) =>
          targets.map((target, index) => ({ host: `${name}.a.test`, target, index })),
        ),
        async ({ host, target, index }) => {
          const post = index % 2 === 1 && { method: "POST", body: "x".repeat(index) };
          const { status, headers, text } = await sendRawRequest(port, {
            host,
            target,
            tls: { servername: host },
            ...post,
          });
          return `${host}${target} ${status} ${status === 200 ? text.trim() : (headers.location ?? "")}`;
        },
      );
    const probe = { host: "add.a.test", tls: { servername: "add.a.test" } };
    await eventually("the routers", async () => (await sendRawRequest(https, probe)).status === 200, 20_000);
    expect([await answersAt(kubun.tlsPort), kubun.warnings]).toEqual([await answersAt(https), []]);
  });

  test.each([...traefikCases])("routes as the test case expects: $name", async (each) => {
    const [http = 0, https = 0] = freePorts(2);
    using _backends = startBackends(each);
    using docker = startDocker(each);
    await using _traefik = await startTraefik(docker.port!, http, https);
    const isLoaded = (answer: string) => answer === "denied";
    await eventually(
      "the routers",
      async () => Object.values(await answersOf(each, { http, https })).some(isLoaded),
      20_000,
    );
    expect(await answersOf(each, { http, https })).toEqual(each.answers);
  });
});

/** Writes the Caddyfile that caddy-docker-proxy generates from labels that are one level deep. */
function caddyfileOf({ services }: LabelCase, port: number): string {
  const sites = Object.values(services).flatMap((labels, index) =>
    Object.keys(labels)
      .filter((key) => !key.includes("."))
      .map((label) => {
        const directives = Object.entries(labels)
          .filter(([key]) => key.startsWith(`${label}.`))
          .map(
            ([key, value]) =>
              `${key.split(".")[1]} ${value.replace(/\{\{upstreams (\d+)\}\}/, `${addressOf(index)}:$1`)}`,
          );
        return `${labels[label]!.replace(":80", `:${port}`)} {\n${directives.join("\n")}\n}`;
      }),
  );
  return [`{\nadmin off\nlog {\noutput discard\n}\nhttp_port ${port}\n}`, ...sites].join("\n");
}

describe.skipIf(cannotRun(noTool("caddy")))("Caddy", () => {
  test.each([...caddyCases])("routes as the test case expects: $name", async (each) => {
    const [http = 0] = freePorts(1);
    const directory = testDirectory();
    writeFileSync(join(directory, "Caddyfile"), caddyfileOf(each, http));
    using _backends = startBackends(each);
    const home = [`XDG_CONFIG_HOME=${directory}`, `XDG_DATA_HOME=${directory}`];
    const command = ["env", ...home, cachedTool("caddy")!, "run", "--config", join(directory, "Caddyfile")];
    await using _caddy = await serve(command, http);
    expect(await answersOf(each, { http, https: 0 })).toEqual(each.answers);
  });
});
