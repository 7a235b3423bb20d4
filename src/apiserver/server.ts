/** Assembles, starts and stops the API server. `create-parts.ts` builds most of its parts. */
import { unauthorized } from "#api/index.ts";
import { addressAt, cidrsOf, joinHostPort } from "#lib/base/index.ts";
import { formatCacheMetrics } from "#lib/cache/index.ts";
import {
  encodeProtobuf,
  prefersProtobuf,
  prometheusContentType,
  prometheusProtobufType,
  Registry,
} from "#lib/metrics/index.ts";
import type { LeaderKey } from "#store/mvcc/index.ts";
import { type Aggregation, createAggregation } from "./aggregation/index.ts";
import { aggregatedOpenApi } from "./aggregation/openapi.ts";
import { recordAuditResponse } from "./audit/bodies.ts";
import { auditMiddleware } from "./audit/middleware.ts";
import { trackStream } from "./authn/open-streams.ts";
import { moveTokenToHeader } from "./authn/websocket-token.ts";
import { bootstrapPolicy } from "./authz/bootstrap-policy.ts";
import { bootstrap, type BootstrapOptions, publishEndpoints } from "./bootstrap/bootstrap.ts";
import { buildHandlerChain, composeMiddleware, batchItemChain, invalidCertificateChain } from "./chain.ts";
import { createRequestContext, type Handler } from "./context.ts";
import { createApiServerDependencies } from "./create-parts.ts";
import { watchCrds } from "./custom-resources/watch-crds.ts";
import { serverHealthChecks, type StartupStep } from "./discovery/health.ts";
import { createOpenApi } from "./discovery/openapi.ts";
import type { FlowControl } from "./flow-control/flow-control.ts";
import { createFlowControl } from "./flow-control/follow-flows.ts";
import { handleResource } from "./handlers/resource.ts";
import { streamOverWebSocket } from "./handlers/response/over-websocket.ts";
import type { ApiServerDependencies } from "./handlers/api-server-dependencies.ts";
import { handleBatch, isBatch } from "./handlers/write/batch.ts";
import { createNonResourcePaths, type NonResourcePathsOptions } from "./non-resource-paths.ts";
import type { ApiServerOptions } from "./options.ts";
import { startPeriodicTasks } from "./periodic-tasks.ts";
import { collectFlowControlMetrics, collectWatchCacheMetrics } from "./state-metrics.ts";
import { createRequestTimeout } from "./request-timeout.ts";
import type { ApiServer } from "./types.ts";
import { loadedImagesApi } from "./handlers/loaded-images.ts";
import { kubeletTargetOf } from "./handlers/pods/kubelet-target.ts";

interface ServerState {
  /** False once the server is closing. */
  isOpen: boolean;
  readonly completed: Set<StartupStep>;
}

export async function createApiServer(options: ApiServerOptions): Promise<ApiServer> {
  const state: ServerState = { isOpen: true, completed: new Set() };
  const parts = createApiServerDependencies(options);
  await parts.admission.configure(options.admission ?? { enable: [], disable: [] }).catch((error: unknown) => {
    parts.access.close();
    parts.staticDirectories.close();
    parts.cache.close();
    throw error;
  });
  const flowControl = createFlowControl(parts);
  const aggregation = createAggregation({ ...parts, frontProxy: options.frontProxy });
  watchCrds(parts);
  const handle: ApiServer["handle"] = (request, user, leaderKey) =>
    serve(createRequestContext(parts, request, { user, leaderKey, isUpgradable: false }));
  const extension = options.extension?.({ handle });
  const { serve, refuse } = createHandlers(options, state, { parts, flowControl, aggregation, extension, handle });
  const stopPeriodicTasks = startPeriodicTasks(parts);
  const start = startCluster(options, state, { parts, aggregation });

  return {
    ready: start.ready,
    handle,
    refuse: (request) =>
      refuse(createRequestContext(parts, request, { user: undefined, leaderKey: undefined, isUpgradable: false })),
    async upgrade(request, user) {
      moveTokenToHeader(request.headers);
      const context = createRequestContext(parts, request, { user, leaderKey: undefined, isUpgradable: true });
      const response = await serve(context);
      return context.tunnel ?? (await streamOverWebSocket(context, response)) ?? response;
    },
    publishEndpoints: (addresses, leaderKey) =>
      publishEndpoints(bootstrapOptions(options, parts, { addresses, leaderKey })),
    keepApiServices(leaderKey) {
      void aggregation.apiServices.start(leaderKey);
      return () => aggregation.apiServices.stop();
    },
    configureAccess: (settings) => parts.access.configure(settings),
    quarantine: parts.quarantine,
    reviewStreams: () => parts.streams.review(),
    accessProblems: () => parts.access.problems(),
    storeProblem: () => parts.storeQuota.problem(),
    async close() {
      state.isOpen = false;
      aggregation.apiServices.stop();
      start.stop();
      flowControl.close();
      await idle(parts);
      stopPeriodicTasks();
      parts.access.close();
      parts.staticDirectories.close();
      parts.cache.close();
      parts.offloader.close();
      parts.messages.clear();
    },
  };
}

interface JoinedParts {
  readonly parts: ApiServerDependencies;
  readonly flowControl: FlowControl;
  readonly aggregation: Aggregation;
  readonly extension: NonResourcePathsOptions["extension"];
  readonly handle: ApiServer["handle"];
}

/**
 * Every request passes through the chain, and is then served by an extension server, a resource handler or a
 * non-resource path.
 */
function createHandlers(
  options: ApiServerOptions,
  state: ServerState,
  { parts, flowControl, aggregation: { aggregator, apiServices }, extension, handle }: JoinedParts,
): { readonly serve: Handler; readonly refuse: Handler } {
  const { world, limits, cache, objects, versions, metrics, authorizer, tokens, access } = parts;
  const { advertise, version, moreMetrics, audit } = options;
  const { respond: respondToPath } = createNonResourcePaths({
    discovery: {
      catalogue: versions,
      serverAddress: joinHostPort(advertise.addresses[0] ?? "127.0.0.1", advertise.port),
      get remotes() {
        return aggregator.remotes;
      },
    },
    remoteResources: () => aggregator.resources(),
    openApi: aggregatedOpenApi(createOpenApi(versions, version), aggregator),
    clusterId: options.clusterId,
    checks: [...serverHealthChecks(parts, state), ...(options.checks ?? [])],
    async metrics(accept) {
      const more = (await moreMetrics?.()) ?? "";
      const registry = new Registry();
      collectWatchCacheMetrics(registry, cache);
      collectFlowControlMetrics(registry, flowControl);
      apiServices.collectMetrics(registry);
      audit?.collectMetrics(registry);
      const text = metrics.format() + registry.format() + formatCacheMetrics() + more;
      return prefersProtobuf(accept)
        ? new Response(encodeProtobuf(text, metrics.findNative), {
            headers: { "content-type": prometheusProtobufType },
          })
        : new Response(text, { headers: { "content-type": prometheusContentType } });
    },
    clock: world.clock,
    version,
    tokens,
    extension,
    handle,
  });
  const respond: Handler = (context) => {
    const { info, url } = context;
    const remote = aggregator.find(url.pathname);
    if (remote !== undefined) return aggregator.serve(remote, context);
    if (context.mountedApi) {
      const { mountedApi, user } = context;
      const delegate = { ...user, groups: user.groups.concat(mountedApi.delegateGroup ?? []) };
      return mountedApi.serve(context.request, {
        world: parts.world,
        sendAsCaller: (request) => handle(request, user),
        sendAsDelegate: (request) => handle(request, delegate),
        isAllowed: async (attributes) => (await parts.authorizer.authorize(user, attributes)).allowed,
        objects: parts.objects,
        storage: options.storage,
        requestKubelet: async (nodeName, path, signal) =>
          parts.kubelet.request(await kubeletTargetOf(parts, nodeName), path, { signal }),
      });
    }
    if (info.type === "path") return respondToPath(context);
    const handled = handleResource(parts, context, info);
    const { audit: record } = context;
    return record?.has("RequestResponse")
      ? handled.then((response) => recordAuditResponse(context, record, response))
      : handled;
  };
  const credentials = {
    tokens: access.tokens,
    audience: tokens.issuer,
    log: world.log,
    get anonymous() {
      return access.anonymous;
    },
  };
  const chainOptions = {
    world,
    limits,
    metrics,
    authorizer,
    flowControl,
    credentials,
    webAssets: options.webAssets ?? new Map(),
    mountedApis: [loadedImagesApi, ...(options.mountedApis ?? [])],
    isAccepted: parts.isAccepted,
    userCertificates: parts.userCertificates,
    delegations: parts.delegations,
    streams: parts.streams,
    quarantine: parts.quarantine,
    countOf: ({ group, resource }: { readonly group: string; readonly resource: string }) =>
      objects.resource({ group, resource })?.size ?? 0,
    isOpen: () => state.isOpen,
    audit: auditMiddleware(audit, world.clock),
  };
  const respondToItem = composeMiddleware(batchItemChain(chainOptions), respond);
  const limit = createRequestTimeout(world.clock, limits);
  return {
    serve: composeMiddleware(buildHandlerChain(chainOptions), (context) => {
      trackStream(chainOptions, context, aggregator.find(context.info.path) !== undefined);
      return isBatch(context.info) ? handleBatch(context, respondToItem, limit) : respond(context);
    }),
    refuse: composeMiddleware(invalidCertificateChain(chainOptions), () => {
      throw unauthorized();
    }),
  };
}

/** Creates the bootstrap objects. `stop` ends the background work that follows. */
function startCluster(
  options: ApiServerOptions,
  state: ServerState,
  { parts, aggregation }: Pick<JoinedParts, "parts" | "aggregation">,
): { readonly ready: Promise<void>; readonly stop: () => void } {
  const { cache, world } = parts;
  let stopConfig = () => {};
  const run = async (): Promise<void> => {
    await cache.ready;
    state.completed.add("cache");
    const own = bootstrapOptions(options, parts, { addresses: options.advertise.addresses, leaderKey: undefined });
    await bootstrap({
      ...own,
      cache,
      isPlain: options.isPlain ?? false,
      kinds: options.additions.kinds,
      policy: bootstrapPolicy(options.controllerRules ?? new Map()),
    });
    state.completed.add("objects");
    if (options.isOneOfSeveral === true) {
      await aggregation.apiServices.register();
    } else {
      await publishEndpoints(own);
      await aggregation.apiServices.start(undefined);
    }
    stopConfig = aggregation.publishAuthenticationConfig();
    state.completed.add("aggregation");
  };
  const ready = run();
  ready.catch((error: unknown) => {
    if (state.isOpen) world.log.error("failed to bootstrap", { error });
  });
  return { ready, stop: () => stopConfig() };
}

/** Offset of the `kubernetes` Service's address in the ClusterIP range. */
const kubernetesOffset = 1;

function bootstrapOptions(
  { serviceCidr, advertise }: ApiServerOptions,
  { registry, versions, world }: ApiServerDependencies,
  of: { readonly addresses: readonly string[]; readonly leaderKey: LeaderKey | undefined },
): BootstrapOptions {
  return {
    registry,
    versions,
    leaderKey: of.leaderKey,
    advertise: { addresses: of.addresses, port: advertise.port },
    serviceCidr,
    clusterIp: addressAt(cidrsOf(serviceCidr)[0]!, kubernetesOffset),
    nowMs: world.clock.now(),
  };
}

/** Resolves when no request is in flight, or after `drainMs`. */
function idle({ world, metrics, limits }: ApiServerDependencies): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const cancel = world.clock.after(limits.drainMs, resolve);
  metrics.whenIdle(resolve);
  return promise.finally(cancel);
}
