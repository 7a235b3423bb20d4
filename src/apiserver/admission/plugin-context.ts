/** Builds the PluginContext from the watch cache, the store, the authorizer and the webhook client. */
import type { ClusterDns, KubeObject, ResourceDefinition } from "#api/index.ts";
import type { Cidr, DeepReadonly, World } from "#lib/base/index.ts";
import type { Authorizer } from "../authz/authorizer.ts";
import type { RbacIndex } from "../authz/rbac-index.ts";
import type { CachedObjects } from "../cache/cached-objects.ts";
import type { ApiServerMetrics } from "../metrics.ts";
import type { SendReview } from "../outbound/review-server.ts";
import type { WebhookClient } from "../outbound/webhook-client.ts";
import type { ObjectKey } from "../registry/keys.ts";
import type { ApiScheme } from "../registry/scheme.ts";
import type { PluginContext } from "./plugin.ts";

export interface PluginContextOptions {
  readonly world: World;
  readonly versions: ApiScheme;
  readonly objects: CachedObjects;
  readonly findStored: (definition: ResourceDefinition, key: ObjectKey) => Promise<KubeObject | undefined>;
  readonly yieldToEventLoop: () => Promise<void>;
  readonly authorizer: Authorizer;
  readonly roles: RbacIndex;
  readonly webhooks: WebhookClient;
  readonly sendReview: SendReview;
  readonly metrics: ApiServerMetrics;
  readonly staticDirectories: PluginContext["staticDirectories"];
  readonly defaultTolerationSeconds: PluginContext["defaultTolerationSeconds"];
  readonly externalIpRanges: readonly Cidr[] | undefined;
  readonly apiAddress?: (() => string | undefined) | undefined;
  readonly clusterDns?: ClusterDns | undefined;
  readonly webPorts?: readonly number[] | undefined;
}

const namespaces = { group: "", resource: "namespaces" };
const serviceAccounts = { group: "", resource: "serviceaccounts" };
/** Attempts and interval for polling a new namespace's `default` ServiceAccount. */
const accountTriesMax = 20;
const accountIntervalMs = 100;

export function createPluginContext(options: PluginContextOptions): PluginContext {
  const { world, versions, objects, findStored, yieldToEventLoop, authorizer, roles, webhooks, metrics } = options;
  const find = async (of: typeof namespaces, key: ObjectKey): Promise<DeepReadonly<KubeObject> | undefined> => {
    const cached = objects.get(of, key);
    const definition = cached === undefined ? objects.definition(of) : undefined;
    return definition === undefined ? cached : findStored(definition, key);
  };
  return {
    yieldToEventLoop,
    namespace: (name) => find(namespaces, { namespace: "", name }),
    async serviceAccount(namespace, name) {
      const key = { namespace, name };
      let found = await find(serviceAccounts, key);
      for (let tries = 0; found === undefined && name === "default" && tries < accountTriesMax; tries++) {
        await new Promise<void>((resolve) => world.clock.after(accountIntervalMs, resolve));
        found = objects.get(serviceAccounts, key);
      }
      return found;
    },
    list: (of, namespace) => objects.list(of, namespace),
    get: (of, key) => objects.get(of, key),
    async objects(definition, key) {
      const cached = await objects.copies(definition, key);
      if (cached.length > 0 || key.name === "") return cached;
      const stored = await findStored(definition, key);
      return stored ? [stored] : [];
    },
    derived: (of, derive) => objects.derived(of, derive),
    definitionOf: (apiVersion, kind) => versions.findKind(apiVersion, kind),
    equivalents: (definition) => versions.equivalents(definition),
    async convert(object, from, to) {
      if (!from.custom || !to.custom) return versions.fromStored(to, versions.toStored(from, object));
      const [converted] = await to.custom.fromStored([await from.custom.toStored(structuredClone(object))]);
      return converted!;
    },
    authorize: (user, attributes) => authorizer.authorize(user, attributes),
    async allows(user, ...anyOf) {
      for (const attributes of anyOf) if ((await authorizer.authorize(user, attributes)).allowed) return true;
      return false;
    },
    rulesHeld: (user, namespace) => roles.effectiveRulesOf(user, namespace).rules.map(({ rule }) => rule),
    rulesOfRole: (ref) => roles.rulesOf(ref),
    uuid: () => world.random.uuid(),
    defaultTolerationSeconds: options.defaultTolerationSeconds,
    externalIpRanges: options.externalIpRanges,
    apiAddress: options.apiAddress,
    clusterDns: options.clusterDns,
    webPorts: options.webPorts,
    staticDirectories: options.staticDirectories,
    log: world.log,
    webhooks,
    sendReview: options.sendReview,
    metrics,
    clock: world.clock,
  };
}
