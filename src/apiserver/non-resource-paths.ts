/** Routes for non-resource paths, one line each. Hono does the routing, after the chain has authorized the request. */
import { Hono } from "hono";
import { unknownPath } from "#api/index.ts";
import type { ByteStream, Clock } from "#lib/base/index.ts";
import { prometheusContentType } from "#lib/metrics/index.ts";
import type { ServiceAccountTokens } from "./authn/service-account-tokens.ts";
import { type Handler, readBody, type RequestContext } from "./context.ts";
import { discoveryRoot } from "./discovery/discovery-root.ts";
import {
  apiGroup,
  apiResourceList,
  type DiscoverySource,
  type RemoteResources,
  prioritizedVersionsOf,
} from "./discovery/documents.ts";
import { type HealthCheck, HealthChecks } from "./discovery/health.ts";
import { type OpenApiHandlers, respondOpenApiV2 } from "./discovery/openapi.ts";
import { jsonResponse } from "./handlers/response/responses.ts";
import { mapStorageErrors } from "./registry/errors.ts";
import { connectionOf } from "./remote-address.ts";
import type { ApiServer, ExtensionRequest, VersionInfo } from "./types.ts";

export interface NonResourcePathsOptions {
  readonly clock: Clock;
  readonly discovery: DiscoverySource;
  readonly remoteResources: () => Promise<RemoteResources>;
  readonly version: VersionInfo;
  readonly clusterId?: string | undefined;
  readonly checks: readonly HealthCheck[];
  /** Serves `/metrics` in the format that the `Accept` header requests. */
  readonly metrics: (accept: string | null) => Promise<Response>;
  readonly tokens: ServiceAccountTokens;
  readonly openApi: OpenApiHandlers;
  readonly extension: ((request: ExtensionRequest) => Promise<Response>) | undefined;
  readonly handle: ApiServer["handle"];
}

type PathParameters = Readonly<Record<string, string>>;

export interface NonResourcePaths {
  readonly respond: Handler;
  /** Each entry has the form `GET /apis/:group`. */
  readonly routes: readonly string[];
}

export function createNonResourcePaths(options: NonResourcePathsOptions): NonResourcePaths {
  const { clock, discovery, version, checks, metrics, tokens, openApi, extension } = options;
  const health = new HealthChecks(checks, options.clusterId);
  const app = new Hono<{ Bindings: { readonly context: RequestContext } }>();
  const get = (path: string, respond: (context: RequestContext, of: PathParameters) => Response | Promise<Response>) =>
    app.get(path, (c) => respond(c.env.context, c.req.param() as PathParameters));

  get("/", (context) => jsonResponse(context, { paths: listedPaths(app.routes, discovery) }));
  get("/version", (context) => jsonResponse(context, version));
  get("/metrics", ({ request }) => metrics(request.headers.get("accept")));
  get(
    "/metrics/slis",
    async () => new Response(await health.metrics(), { headers: { "content-type": prometheusContentType } }),
  );

  get("/healthz", (context) => health.respond("healthz", context.url));
  get("/livez", (context) => health.respond("livez", context.url));
  get("/readyz", (context) => health.respond("readyz", context.url));
  get("/healthz/:check{.+}", (context, { check }) => health.respond("healthz", context.url, check));
  get("/livez/:check{.+}", (context, { check }) => health.respond("livez", context.url, check));
  get("/readyz/:check{.+}", (context, { check }) => health.respond("readyz", context.url, check));

  get("/api", (context) => discoveryRoot(context, options, "core"));
  get("/apis", (context) => discoveryRoot(context, options, "groups"));
  get("/api/:version", (context, of) =>
    found(context, apiResourceList(discovery, { group: "", version: of["version"]! })),
  );
  get("/apis/:group", (context, { group }) => found(context, apiGroup(discovery, group!)));
  get("/apis/:group/:version", (context, { group, version: of }) =>
    found(context, apiResourceList(discovery, { group: group!, version: of! })),
  );

  get("/openapi/v2", async (context) => respondOpenApiV2(context, await openApi.v2(), clock));
  get("/openapi/v3", (context) => openApi.v3(context, ""));
  get("/openapi/v3/*", (context) =>
    openApi.v3(context, context.url.pathname.replace(/^\/openapi\/v3\/|(?<!\/)\/+$/g, "")),
  );

  get("/.well-known/openid-configuration", (context) => jsonResponse(context, tokens.openIdConfiguration));
  get("/openid/v1/jwks", (context) => withType(jsonResponse(context, tokens.keySet), "application/jwk-set+json"));

  if (extension) {
    app.all("/kubun/*", ({ env: { context } }) => {
      const { request, url } = context;
      const answering = extension(extensionRequestOf(context, options.handle));
      return mapStorageErrors({ group: "", resource: url.pathname }, request.method, answering);
    });
  }

  app.notFound(() => {
    throw unknownPath();
  });
  // Rethrow so that the chain turns the error into a Status. Hono would respond with plain text.
  app.onError((error): never => {
    throw error;
  });
  const respond: Handler = async (context) => {
    const url = new URL(context.url);
    url.pathname = url.pathname.replace(/(?<!\/)\/+$/, "") || "/";
    const { method, headers } = context.request;
    return app.fetch(new Request(url.href, { method, headers }), { context });
  };
  return { respond, routes: app.routes.map(({ method, path }) => `${method} ${path}`) };
}

function extensionRequestOf(context: RequestContext, handle: ApiServer["handle"]): ExtensionRequest {
  const { request, url, user, isUpgradable } = context;
  const accept = (stream: ByteStream): void => {
    context.tunnel = { headers: new Headers(), stream };
  };
  return {
    method: request.method,
    url,
    user,
    authenticatedUser: context.authenticatedUser ?? user,
    certificateDigest: context.connectionUser?.certificate?.digest,
    sendAsCaller: (inner) => handle(inner, user),
    body: () => readBody(context),
    connection: connectionOf(request),
    upgrade: isUpgradable ? { protocol: request.headers.get("upgrade") ?? "", accept } : undefined,
  };
}

function found(context: RequestContext, document: object | undefined): Response {
  if (document === undefined) throw unknownPath();
  return jsonResponse(context, document);
}

function withType(response: Response, type: string): Response {
  response.headers.set("content-type", type);
  return response;
}

/** Returns what `/` lists: the paths without parameters, and those of each group and version. */
function listedPaths(routes: readonly { readonly path: string }[], source: DiscoverySource): readonly string[] {
  const groups = [...source.catalogue.groups.keys()].filter((group) => group !== "");
  const versions = groups.flatMap((group) =>
    prioritizedVersionsOf(source, group).map((version) => `${group}/${version}`),
  );
  const fixed = routes.map(({ path }) => path).filter((path) => path !== "/" && !/[:*]/.test(path));
  return [...fixed, "/api/v1", ...[...groups, ...versions].map((name) => `/apis/${name}`)].sort();
}
