/**
 * Runs one admission plugin on a real store, watch cache and RBAC authorizer. Objects are neither defaulted nor
 * validated, so a test states only the fields that matter, and no other check can hide the plugin's decision.
 */
import { ApiError, groupVersion, kinds, type KubeObject, type ResourceDefinition, resources } from "#api/index.ts";
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import { AdmissionChain } from "#apiserver/admission/chain.ts";
import { allAdmissionPlugins } from "#apiserver/admission/index.ts";
import { createPluginContext, type PluginContextOptions } from "#apiserver/admission/plugin-context.ts";
import type { AdmissionRequest, PluginConfiguration } from "#apiserver/admission/plugin.ts";
import { StaticManifestDirectories } from "#apiserver/admission/static/directories.ts";
import { createAuthorizer } from "#apiserver/authz/authorizer.ts";
import { watchRbacIndex } from "#apiserver/authz/follow-rbac.ts";
import { createRbacAuthorizer } from "#apiserver/authz/rbac-authorizer.ts";
import { CachedObjects } from "#apiserver/cache/cached-objects.ts";
import { WatchCache } from "#apiserver/cache/watch-cache.ts";
import { defaultLimits } from "#apiserver/limits.ts";
import { ApiServerMetrics } from "#apiserver/metrics.ts";
import type { Transport } from "#apiserver/outbound/http-transport.ts";
import { WebhookClient } from "#apiserver/outbound/webhook-client.ts";
import { objectKey, resourcePrefix } from "#apiserver/registry/keys.ts";
import { encodeStoredObject } from "#apiserver/registry/stored.ts";
import { ApiScheme } from "#apiserver/registry/scheme.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";

/** Part of an object. Its name defaults to `x`, and its namespace to `shop`. */
export type PartialObject = { readonly metadata?: object } & Readonly<Record<string, unknown>>;
export type SeededObject = readonly [ResourceDefinition, name: string, PartialObject?];

export interface AdmissionTestSetup {
  readonly stored?: readonly SeededObject[];
  readonly configuration?: Partial<PluginConfiguration>;
  readonly context?: Partial<PluginContextOptions>;
  /** Serves the admission webhooks. */
  readonly send?: Transport["send"];
}

/** By default, `jane` writes a pod. The operation follows from which of `object` and `old` are set. */
export interface AdmissionTestRequest extends Partial<Omit<AdmissionRequest, "object" | "old">> {
  readonly object?: PartialObject | undefined;
  readonly old?: PartialObject | undefined;
  readonly verb?: string;
  readonly hasNameInPath?: boolean;
}

export const admitted = "admitted";
const jane = { username: "jane", groups: ["dev"] };
const offline = () => Promise.reject(new Error("offline"));

export const withDefaultMetadata = (fields: PartialObject, name = "x"): KubeObject =>
  structuredClone({ ...fields, metadata: { name, ...fields.metadata } });

export function admissionRequestOf({
  definition = kinds.pods,
  name = "x",
  object,
  old,
  ...rest
}: AdmissionTestRequest): AdmissionRequest {
  return {
    operation: old === undefined ? "CREATE" : object === undefined ? "DELETE" : "UPDATE",
    definition,
    name,
    subresource: "",
    namespace: definition.namespaced ? "shop" : "",
    object: object && withDefaultMetadata(object, name),
    old: old && withDefaultMetadata(old, name),
    user: jane,
    dryRun: false,
    warn: () => {},
    client: undefined,
    ...rest,
  };
}

export async function startCache(stored: readonly SeededObject[] = []) {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const cache = new WatchCache({ world, storage }, resources, defaultLimits);
  async function store(...objects: readonly SeededObject[]): Promise<void> {
    for (const [definition, name, fields] of objects) {
      const metadata = {
        name,
        namespace: definition.namespaced ? "shop" : "",
        uid: `uid-${name}`,
        ...fields?.metadata,
      };
      const value = encodeStoredObject({
        apiVersion: groupVersion(definition),
        kind: definition.kind,
        ...fields,
        metadata,
      });
      await storage.txn({
        compare: [],
        success: [{ type: "put", key: objectKey(resourcePrefix(definition), metadata), value }],
        failure: [],
      });
    }
    await world.advance(0);
    await cache.fresh();
  }
  await store(...stored);
  return { world, cache, store };
}

export async function startPlugins({ stored = [], send = offline, context: overrides }: AdmissionTestSetup = {}) {
  const { world, cache, store } = await startCache(stored);
  const versions = new ApiScheme([...new Set([...resources, ...stored.map(([definition]) => definition)])]);
  const roles = watchRbacIndex(cache, versions);
  const context = createPluginContext({
    world,
    versions,
    roles,
    objects: new CachedObjects(cache, versions),
    authorizer: createAuthorizer(() => [createRbacAuthorizer(roles)]),
    webhooks: new WebhookClient(
      world,
      { service: () => undefined, endpointSlices: () => [] },
      { send, upgrade: offline },
    ),
    sendReview: offline,
    metrics: new ApiServerMetrics(() => true),
    staticDirectories: new StaticManifestDirectories(world),
    findStored: async () => undefined,
    yieldToEventLoop: async () => {},
    defaultTolerationSeconds: {},
    externalIpRanges: undefined,
    ...overrides,
  });
  return { world, store, context, plugins: allAdmissionPlugins(context, []) };
}

export async function startPlugin(name: string, setup: AdmissionTestSetup = {}) {
  const { plugins, ...rest } = await startPlugins(setup);
  const chain = new AdmissionChain(plugins.filter((each) => each.name === name));
  const configuration: PluginConfiguration = {
    document: undefined,
    reviewServer: async (url) => ({ url, trust: {} }),
    readManifests: offline,
    ...setup.configuration,
  };
  await chain.configure({
    enable: [name],
    disable: [],
    configurations: setup.configuration && new Map([[name, configuration]]),
  });
  return { ...rest, chain, review: (write: AdmissionTestRequest) => runChain(chain, write) };
}

async function runChain(chain: AdmissionChain, { verb = "update", hasNameInPath, ...write }: AdmissionTestRequest) {
  const warnings: string[] = [];
  const audit: Record<string, string> = {};
  const annotate = (key: string, value: string) => {
    audit[key] = value;
  };
  const client = {
    verb,
    hasNameInPath,
    options: { kind: "Options" },
    signal: new AbortController().signal,
    annotate,
    delegate: () => "",
  };
  const request = admissionRequestOf({ warn: (text) => warnings.push(text), client, ...write });
  let status: ApiError["status"] | undefined;
  try {
    await chain.admit(request);
    await chain.validate(request);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    status = error.status;
  }
  return {
    verdict: status ? `${status.code} ${status.message}` : admitted,
    status,
    object: request.object,
    warnings,
    audit,
  };
}

export const runAdmissionPlugin = async (plugin: string, write: AdmissionTestRequest & AdmissionTestSetup) =>
  (await startPlugin(plugin, write)).review(write);

/** Returns `admitted`, or the status code and message. */
export const admissionResultOf = async (
  plugin: string,
  write: AdmissionTestRequest & AdmissionTestSetup,
): Promise<string> => (await runAdmissionPlugin(plugin, write)).verdict;

/** Returns the object after admission, and rejects if the plugin denies the request. */
export async function mutatedBy(
  plugin: string,
  write: AdmissionTestRequest & AdmissionTestSetup,
): Promise<KubeObject | undefined> {
  const { verdict, object } = await runAdmissionPlugin(plugin, write);
  if (verdict !== admitted) throw new Error(verdict);
  return object;
}

export const rule = (verb: string, group: string, resource: string, ...resourceNames: string[]): PolicyRule => ({
  verbs: [verb],
  apiGroups: [group],
  resources: [resource],
  resourceNames,
});

/** Returns the objects that grant `rules` to jane's group. */
export function rbacObjectsGranting(scope: "cluster" | "shop", ...rules: PolicyRule[]): SeededObject[] {
  const binding = { roleRef: { kind: "ClusterRole", name: scope }, subjects: [{ kind: "Group", name: "dev" }] };
  return [
    [kinds.clusterRoles, scope, { rules }],
    [scope === "shop" ? kinds.roleBindings : kinds.clusterRoleBindings, scope, binding],
  ];
}

/** A webhook or policy rule that matches every request. */
export const matchAllRule = { operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*/*"] };

/** Stands in for the definition that the server would derive from one of kubun's own CRDs. */
export const stubKubunResource = ({
  group,
  version,
  kind,
  plural,
  namespaced,
}: Pick<ResourceDefinition, "group" | "version" | "kind" | "plural" | "namespaced">): ResourceDefinition => ({
  ...kinds.configMaps,
  group,
  version,
  kind,
  plural,
  namespaced,
});
