/**
 * ResourceQuota: allows the configured `limitedResources` only in namespaces that have a quota for them. The registry
 * charges the quotas (`registry/lifecycle/quota.ts`).
 *
 * @see k8s.io/apiserver/pkg/admission/plugin/resourcequota
 */
import {
  type CountedObject,
  type Draft,
  forbidden,
  matchesQuotaScopes,
  positiveAmounts,
  quotaScopesOf,
  subtractAmounts,
  objectUsageOf,
} from "#api/index.ts";
import type { ResourceQuota, ScopedResourceSelectorRequirement } from "#api/types/core.v1.ts";
import { configurationKind } from "#api/crd/index.ts";
import { resourceName } from "../../registry/keys.ts";
import { deviceLookup } from "../../registry/lifecycle/quota.ts";
import type { AdmissionPlugin, AdmissionRequest, PluginContext } from "../plugin.ts";

interface LimitedResource {
  readonly apiGroup?: string;
  readonly resource: string;
  /** Substrings of quota resource names. */
  readonly matchContains?: readonly string[];
  readonly matchScopes?: readonly ScopedResourceSelectorRequirement[];
}

export function resourceQuota(context: PluginContext): AdmissionPlugin {
  let configured: readonly LimitedResource[] = [];
  const limitsOf = ({ definition: { group, plural } }: AdmissionRequest) =>
    configured.filter(({ apiGroup = "", resource }) => apiGroup === group && resource === plural);
  return {
    name: "ResourceQuota",
    isRequired: true,
    operations: ["CREATE", "UPDATE"],
    configure({ document }) {
      if (document !== undefined) configured = configuration.read(document).limitedResources ?? [];
    },
    matches: (request) =>
      limitsOf(request).length > 0 && request.definition.namespaced && ["", "resize"].includes(request.subresource),
    validate(request) {
      const { definition, namespace, name, object, old } = request;
      const counted = {
        group: definition.group,
        plural: definition.plural,
        object: object!,
        lookup: deviceLookup(context, namespace),
      };
      const nowMs = context.clock.now();
      const usage = positiveAmounts(objectUsageOf(counted, nowMs));
      if (old && positiveAmounts(subtractAmounts(usage, objectUsageOf({ ...counted, object: old }, nowMs))).size === 0)
        return;
      const quotas = context.list({ group: "", resource: "resourcequotas" }, namespace) as readonly ResourceQuota[];
      for (const limit of limitsOf(request)) {
        const why =
          uncoveredResources(limit, quotas, counted, [...usage.keys()]) ?? uncoveredScopes(limit, quotas, counted);
        if (why !== undefined) throw forbidden(resourceName(definition), name, why);
      }
    },
  };
}

function uncoveredResources(
  { matchContains = [] }: LimitedResource,
  quotas: readonly Draft<ResourceQuota>[],
  counted: CountedObject,
  usedNames: readonly string[],
): string | undefined {
  const covered = quotas.flatMap(({ spec = {}, status }) =>
    matchesQuotaScopes(spec, counted) ? Object.keys(status?.hard ?? {}) : [],
  );
  const missing = usedNames.filter(
    (name) => matchContains.some((part) => name.includes(part)) && !covered.includes(name),
  );
  return missing.length === 0 ? undefined : `insufficient quota to consume: ${missing.sort().join(",")}`;
}

function uncoveredScopes(
  { matchScopes = [] }: LimitedResource,
  quotas: readonly Draft<ResourceQuota>[],
  counted: CountedObject,
): string | undefined {
  const matching = (scopes: readonly ScopedResourceSelectorRequirement[]) =>
    scopes
      .filter((scope) => matchesQuotaScopes({ scopeSelector: { matchExpressions: [scope] } }, counted))
      .map(({ scopeName }) => scopeName);
  const covered = quotas.flatMap(({ spec = {} }) => matching(quotaScopesOf(spec)));
  const missing = matching(matchScopes).filter((name) => !covered.includes(name));
  return missing.length === 0 ? undefined : `insufficient quota to match these scopes: ${missing.join(",")}`;
}

const text = { type: "string" };
const texts = { type: "array", items: text };
const scope = {
  type: "object",
  required: ["scopeName"],
  properties: { scopeName: text, operator: text, values: texts },
};
const limitedResource = {
  type: "object",
  required: ["resource"],
  properties: { apiGroup: text, resource: text, matchContains: texts, matchScopes: { type: "array", items: scope } },
};

const configuration = configurationKind<{ readonly limitedResources?: readonly LimitedResource[] }>({
  group: "apiserver.config.k8s.io",
  versions: ["v1"],
  kind: "ResourceQuotaConfiguration",
  schema: { type: "object", properties: { limitedResources: { type: "array", items: limitedResource } } },
});
