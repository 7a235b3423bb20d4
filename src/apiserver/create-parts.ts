/** Builds the API server components that handlers use. */
import type { ResourceDefinition } from "#api/index.ts";
import type { Node } from "#api/types/core.v1.ts";
import { cidrsOf, OpenStreams } from "#lib/base/index.ts";
import { defaultAuthSettings } from "./auth-settings.ts";
import { AuthChain } from "./auth-chain.ts";
import { AdmissionChain } from "./admission/chain.ts";
import { allAdmissionPlugins, admissionCacheDependencies } from "./admission/index.ts";
import { createPluginContext } from "./admission/plugin-context.ts";
import { StaticManifestDirectories } from "./admission/static/directories.ts";
import { createClientCertificateCheck } from "./authn/client-certificates.ts";
import { CredentialQuarantine } from "./authn/quarantine.ts";
import { Delegations } from "./authn/delegation.ts";
import { ServiceAccountTokens } from "./authn/service-account-tokens.ts";
import { createTokenSignature } from "./authn/token-signature.ts";
import type { AuthorizerMode } from "./authz/authorizer.ts";
import { watchRbacIndex } from "./authz/follow-rbac.ts";
import { createNodeAuthorizer } from "./authz/node-authorizer.ts";
import { createProxyAuthorizer, type IsReferenced, type NodeReferences } from "./authz/node-references.ts";
import { watchNodeAuthorizerGraph } from "./authz/node-relations.ts";
import { createRbacAuthorizer } from "./authz/rbac-authorizer.ts";
import { CachedObjects } from "./cache/cached-objects.ts";
import { retainDecodedObjects } from "./cache/entry.ts";
import { WatchCache } from "./cache/watch-cache.ts";
import { crdLifecycle } from "./custom-resources/lifecycle.ts";
import { EventLoop } from "./event-loop.ts";
import { ProtobufMessageCache } from "./handlers/response/message-cache.ts";
import type { ApiServerDependencies } from "./handlers/api-server-dependencies.ts";
import { virtualResources } from "./handlers/unstored-kinds.ts";
import { defaultLimits } from "./limits.ts";
import { ApiServerMetrics } from "./metrics.ts";
import { Offloader } from "./offload/offloader.ts";
import type { ApiServerOptions } from "./options.ts";
import { createServiceResolver } from "./outbound/backends.ts";
import { httpTransport } from "./outbound/http-transport.ts";
import { createReviewSender } from "./outbound/review-server.ts";
import { withNodeDialer } from "./outbound/via-nodes.ts";
import { WebhookClient } from "./outbound/webhook-client.ts";
import { FieldOwners } from "./registry/field-owners.ts";
import { DisruptionBudgets } from "./registry/lifecycle/disruption-budgets.ts";
import { eventLifecycles } from "./registry/lifecycle/events.ts";
import { ipAddressLifecycle } from "./registry/lifecycle/ip-addresses.ts";
import { kubeletKeyLifecycles } from "./registry/lifecycle/kubelet-keys.ts";
import { leaseLifecycle } from "./registry/lifecycle/leases.ts";
import { namespaceLifecycle } from "./registry/lifecycle/namespaces.ts";
import { QuotaLedger } from "./registry/lifecycle/quota.ts";
import type { LifecycleRules } from "./registry/lifecycle/rules.ts";
import { configurationLifecycles, waitForCacheRevision } from "./registry/lifecycle/server-configuration.ts";
import { serviceLifecycle } from "./registry/lifecycle/service-ip-allocation.ts";
import { serviceRanges } from "./registry/lifecycle/service-ranges.ts";
import { Registry } from "./registry/registry.ts";
import { withServerRules } from "./registry/server-rules.ts";
import { TemplateCache } from "./registry/shortcuts/template-cache.ts";
import { StoreQuota } from "./registry/store-quota.ts";
import { ApiScheme } from "./registry/scheme.ts";
import { kubeletMetricsReader } from "./resource-metrics/kubelet-reader.ts";
import { UsageReader } from "./resource-metrics/usage-reader.ts";

export function createApiServerDependencies(options: ApiServerOptions): ApiServerDependencies {
  const { world, storage, history, dialer } = options;
  const limits = { ...defaultLimits, ...options.limits };
  const versions = new ApiScheme([...options.resources.map(withServerRules), ...virtualResources.map(definitionOf)]);
  const cache = new WatchCache(options, versions.all, limits);
  const objects = new CachedObjects(cache, versions);
  // Must precede the index by node name, which then reads the retained objects.
  objects.resource({ group: "", resource: "pods" })?.follow(retainDecodedObjects);
  const backends = createServiceResolver(cache, versions);
  const findNode = (name: string) =>
    objects.get({ group: "", resource: "nodes" }, { namespace: "", name }) as Node | undefined;
  const { kubelet, transport } = withNodeDialer(
    { kubelet: options.kubelet, transport: options.transport ?? httpTransport },
    { dialer, backends, findNode },
  );
  const roles = watchRbacIndex(cache, versions);
  const { issuer } = options.serviceAccounts;
  const signature = createTokenSignature(options.serviceAccounts);
  const tokens = new ServiceAccountTokens({
    world,
    issuer,
    signature,
    find: (resource, key) => objects.get({ group: "", resource }, key),
  });
  const sendReview = createReviewSender(world, transport);
  const access = new AuthChain(
    {
      world,
      transport,
      send: sendReview,
      serviceAccounts: tokens,
      findSecret: (name) => objects.get({ group: "", resource: "secrets" }, { namespace: "kube-system", name }),
      node: nodeAuthorizer(objects, options.additions.nodeReferences),
      rbac: createRbacAuthorizer(roles),
      controllers: options.controllerRules?.keys() ?? [],
    },
    options.access ?? defaultAuthSettings,
  );
  const { authorizer } = access;
  const webhooks = new WebhookClient(world, backends, transport);
  const metrics = new ApiServerMetrics((info) => {
    const found = versions.find(info);
    return found !== undefined && ["", ...found.subresources.map(({ name }) => name)].includes(info.subresource);
  });

  const staticDirectories = new StaticManifestDirectories(world);
  const eventLoop = new EventLoop(world.clock);
  const pluginContext = createPluginContext({
    world,
    versions,
    objects,
    authorizer,
    roles,
    webhooks,
    sendReview,
    metrics,
    staticDirectories,
    async findStored(definition, key) {
      const found = await registry.find(definition, key);
      return found && registry.decode(definition, found);
    },
    yieldToEventLoop: () => eventLoop.yield(),
    defaultTolerationSeconds: options.defaultTolerationSeconds ?? {},
    externalIpRanges: options.externalIpRanges,
    apiAddress: options.apiAddress,
    clusterDns: options.clusterDns,
    webPorts: options.webPorts,
  });
  const admission = new AdmissionChain(allAdmissionPlugins(pluginContext, options.additions.admissionPlugins));
  const fieldOwners = new FieldOwners(versions, options.fieldTracking ?? "all");
  const { workerThread, largeBytesMin } = options;
  const offloader = new Offloader({ eventLoop, versions, fieldOwners, workerThread, largeBytesMin });
  const quota = new QuotaLedger(storage, objects);
  const lifecycles = lifecycleRules(options, cache, objects);
  const storeQuota = new StoreQuota({
    bytesMax: limits.storeBytesMax,
    usage: () => Iterator.from(cache.resources()).map((each) => [each.name, each.bytes.objects]),
    usageIn: (namespace) => Iterator.from(cache.resources()).reduce((sum, each) => sum + each.bytesIn(namespace), 0),
    annotationsOf: (name) =>
      objects.get({ group: "", resource: "namespaces" }, { namespace: "", name })?.metadata.annotations,
  });
  const registry: Registry = new Registry({
    world,
    storage,
    versions,
    admission,
    fieldOwners,
    quota,
    storeQuota,
    lifecycles,
    eventLoop,
    offloader,
  });

  const objectChanges = objects.changes(admissionCacheDependencies);
  const usage = new UsageReader({ ...world, read: kubeletMetricsReader({ objects, registry, versions, kubelet }) });

  const streams = new OpenStreams(world, { reviewPeriodMs: 20_000 });
  return {
    world,
    storage,
    history,
    limits,
    versions,
    cache,
    objects,
    registry,
    storeQuota,
    fieldOwners,
    admission,
    authorizer,
    roles,
    tokens,
    access,
    metrics,
    kubelet,
    usage,
    webhooks,
    backends,
    transport,
    eventLoop,
    offloader,
    staticDirectories,
    messages: new ProtobufMessageCache(world.clock),
    components: options.components ?? [],
    isAccepted: createClientCertificateCheck(storage, options.isAccepted),
    userCertificates: options.userCertificates,
    delegations: new Delegations({ signature, authorizer, tokens, userCertificates: options.userCertificates }),
    streams,
    quarantine: new CredentialQuarantine(() => streams.review()),
    disruptionBudgets: new DisruptionBudgets(
      storage,
      versions,
      () => objects.list({ group: "", resource: "nodes" }, "") as readonly Node[],
    ),
    templateCache:
      options.templateCache === false
        ? undefined
        : new TemplateCache(world.random, () => objectChanges() + staticDirectories.changes),
  };
}

const definitionOf = ({ definition }: (typeof virtualResources)[number]): ResourceDefinition => definition;

function nodeAuthorizer(objects: CachedObjects, references: readonly NodeReferences[]): readonly AuthorizerMode[] {
  const podDefinition = objects.definition({ group: "", resource: "pods" });
  const pods = objects.resource({ group: "", resource: "pods" });
  if (podDefinition === undefined || pods === undefined) return [];
  const claims = objects.resource({ group: "", resource: "persistentvolumeclaims" });
  const volumes = objects.resource({ group: "", resource: "persistentvolumes" });
  const attachments = objects.resource({ group: "storage.k8s.io", resource: "volumeattachments" });
  const slices = objects.resource({ group: "resource.k8s.io", resource: "resourceslices" });
  const certificateRequests = objects.resource({ group: "certificates.k8s.io", resource: "podcertificaterequests" });
  const checks = references.map((create) => create((of, namespace) => objects.list(of, namespace)));
  const isReferenced: IsReferenced = (data) => checks.some((check) => check(data));
  const relations = { podDefinition, pods, claims, volumes, attachments, slices, certificateRequests };
  return [createNodeAuthorizer(watchNodeAuthorizerGraph(relations)), createProxyAuthorizer(isReferenced)];
}

function lifecycleRules(
  options: ApiServerOptions,
  cache: WatchCache,
  objects: CachedObjects,
): readonly LifecycleRules[] {
  const { storage, world, serviceCidr, nodePortRange: nodePorts } = options;
  const ranges = cidrsOf(serviceCidr);
  const families = ranges.map(({ family }) => family);
  const seen = (revision: number) => cache.atLeast(revision);
  return [
    namespaceLifecycle,
    { ...crdLifecycle, onWritten: waitForCacheRevision(seen) },
    ...eventLifecycles,
    leaseLifecycle,
    ...kubeletKeyLifecycles(storage),
    ...configurationLifecycles(seen),
    serviceLifecycle({ storage, world, families, clusterIps: serviceRanges(objects, ranges), nodePorts }),
    ipAddressLifecycle(objects),
  ];
}
