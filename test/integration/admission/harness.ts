/**
 * Runs one admission plugin on a real store, watch cache and RBAC authorizer. Objects are neither defaulted nor
 * validated, so a test states only the fields that matter, and no other check can hide the plugin's decision.
 */
import { ApiError, groupVersion, kinds, type KubeObject, type ResourceDefinition, resources } from "#api/index.ts";
import type { PolicyRule } from "#api/types/rbac.v1.ts";
import { AdmissionChain } from "#apiserver/admission/chain.ts";
import { allPlugins } from "#apiserver/admission/index.ts";
import { createPluginContext, type PluginContextOptions } from "#apiserver/admission/plugin-context.ts";
import type { AdmissionRequest, PluginConfiguration } from "#apiserver/admission/plugin.ts";
import { StaticDirectories } from "#apiserver/admission/static/directories.ts";
import { createAuthorizer } from "#apiserver/authz/authorizer.ts";
import { followRbac } from "#apiserver/authz/follow-rbac.ts";
import { createRbacAuthorizer } from "#apiserver/authz/rbac-authorizer.ts";
import { CachedObjects } from "#apiserver/cache/cached-objects.ts";
import { WatchCache } from "#apiserver/cache/watch-cache.ts";
import { defaultLimits } from "#apiserver/limits.ts";
import { Metrics } from "#apiserver/metrics.ts";
import type { Transport } from "#apiserver/outbound/http-transport.ts";
import { WebhookClient } from "#apiserver/outbound/webhook-client.ts";
import { objectKey, resourcePrefix } from "#apiserver/registry/keys.ts";
import { encodeStored } from "#apiserver/registry/stored.ts";
import { Versions } from "#apiserver/registry/versions.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { createMemoryStorage } from "#store/mvcc/index.ts";

/** Part of an object. Its name defaults to `x`, and its namespace to `shop`. */
export type Fields = { readonly metadata?: object } & Readonly<Record<string, unknown>>;
export type Stored = readonly [ResourceDefinition, name: string, Fields?];

export interface Setup {
  readonly stored?: readonly Stored[];
  readonly configuration?: Partial<PluginConfiguration>;
  readonly context?: Partial<PluginContextOptions>;
  /** Serves the admission webhooks. */
  readonly send?: Transport["send"];
}

/** By default, `jane` writes a pod. The operation follows from which of `object` and `old` are set. */
export interface Write extends Partial<Omit<AdmissionRequest, "object" | "old">> {
  readonly object?: Fields | undefined;
  readonly old?: Fields | undefined;
  readonly verb?: string;
  readonly hasNameInPath?: boolean;
}

export const admitted = "admitted";
const jane = { username: "jane", groups: ["dev"] };
const offline = () => Promise.reject(new Error("offline"));

export const named = (fields: Fields, name = "x"): KubeObject =>
  structuredClone({ ...fields, metadata: { name, ...fields.metadata } });

export function requestOf({ definition = kinds.pods, name = "x", object, old, ...rest }: Write): AdmissionRequest {
  return {
    operation: old === undefined ? "CREATE" : object === undefined ? "DELETE" : "UPDATE",
    definition,
    name,
    subresource: "",
    namespace: definition.namespaced ? "shop" : "",
    object: object && named(object, name),
    old: old && named(old, name),
    user: jane,
    dryRun: false,
    warn: () => {},
    client: undefined,
    ...rest,
  };
}

export async function startCache(stored: readonly Stored[] = []) {
  const world = createFakeWorld();
  const storage = createMemoryStorage(world);
  const cache = new WatchCache(world, storage, resources, defaultLimits);
  async function store(...objects: readonly Stored[]): Promise<void> {
    for (const [definition, name, fields] of objects) {
      const metadata = {
        name,
        namespace: definition.namespaced ? "shop" : "",
        uid: `uid-${name}`,
        ...fields?.metadata,
      };
      const value = encodeStored({ apiVersion: groupVersion(definition), kind: definition.kind, ...fields, metadata });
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

export async function startPlugins({ stored = [], send = offline, context: overrides }: Setup = {}) {
  const { world, cache, store } = await startCache(stored);
  const versions = new Versions([...new Set([...resources, ...stored.map(([definition]) => definition)])]);
  const roles = followRbac(cache, versions);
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
    metrics: new Metrics(() => true),
    staticDirectories: new StaticDirectories(world),
    findStored: async () => undefined,
    yieldToEventLoop: async () => {},
    defaultTolerationSeconds: {},
    externalIpRanges: undefined,
    ...overrides,
  });
  return { world, store, context, plugins: allPlugins(context, []) };
}

export async function startPlugin(name: string, setup: Setup = {}) {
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
  return { ...rest, chain, review: (write: Write) => runChain(chain, write) };
}

async function runChain(chain: AdmissionChain, { verb = "update", hasNameInPath, ...write }: Write) {
  const warnings: string[] = [];
  const audit: Record<string, string> = {};
  const annotate = (key: string, value: string) => {
    audit[key] = value;
  };
  const client = { verb, hasNameInPath, options: { kind: "Options" }, signal: new AbortController().signal, annotate };
  const request = requestOf({ warn: (text) => warnings.push(text), client, ...write });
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

export const review = async (plugin: string, write: Write & Setup) => (await startPlugin(plugin, write)).review(write);

/** Returns `admitted`, or the status code and message. */
export const verdictOf = async (plugin: string, write: Write & Setup): Promise<string> =>
  (await review(plugin, write)).verdict;

/** Returns the object after admission, and rejects if the plugin denies the request. */
export async function mutatedBy(plugin: string, write: Write & Setup): Promise<KubeObject | undefined> {
  const { verdict, object } = await review(plugin, write);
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
export function granting(scope: "cluster" | "shop", ...rules: PolicyRule[]): Stored[] {
  const binding = { roleRef: { kind: "ClusterRole", name: scope }, subjects: [{ kind: "Group", name: "dev" }] };
  return [
    [kinds.clusterRoles, scope, { rules }],
    [scope === "shop" ? kinds.roleBindings : kinds.clusterRoleBindings, scope, binding],
  ];
}

/** A webhook or policy rule that matches every request. */
export const everyRequest = { operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*/*"] };

/** Stands in for the definition that the server would derive from one of kubun's own CRDs. */
export const ownKind = ({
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
