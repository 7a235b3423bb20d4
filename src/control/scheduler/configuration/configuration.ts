/**
 * Parses a KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1). Fields that would have no effect in kubun are
 * rejected. Pure.
 */
import * as v from "valibot";
import type { NodeAffinity, TopologySpreadConstraint } from "#api/types/core.v1.ts";
import { type Backoff, isJsonObject, parseDuration } from "#lib/base/index.ts";
import { schedulerPlugins } from "../plugins/index.ts";
import type { SchedulerProfile } from "./profile.ts";
import type { Extender } from "../extenders/extender-clients.ts";
import { defaultProfile } from "./default-profile.ts";
import { defaultBackoff } from "../queue/scheduling-queue.ts";

export interface SchedulerConfiguration {
  readonly profiles: readonly SchedulerProfile[];
  readonly backoff: Backoff;
  readonly extenders: readonly Extender[];
}

/** The message has one line per problem. */
export class SchedulerConfigurationError extends Error {
  override readonly name = "SchedulerConfigurationError";
}

const anyMap = <T extends object>() => v.custom<T>(isJsonObject, "expected a map");

/** A map that defaults to empty. Unlike `v.strictObject`, it reports every unknown key. */
function map<const Entries extends v.ObjectEntries>(entries: Entries) {
  const unknownKey = v.never(`not supported here; known are ${Object.keys(entries).join(", ")}`);
  const object: v.GenericSchema = v.objectWithRest(entries, unknownKey, "is required");
  type Output = v.InferOutput<v.ObjectSchema<Entries, undefined>>;
  return v.nullish(v.pipe(anyMap(), object as v.GenericSchema<object, Output>), {});
}

const list = <T>(item: v.GenericSchema<unknown, T>) => v.nullish(v.array(item, "expected a list"), []);
const text = v.string("expected text");
const flag = v.nullish(v.boolean("expected true or false"), false);

function integer(min: number, max: number) {
  const schema = v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max));
  return v.message(schema, `expected a whole number from ${min} to ${max}`);
}

const percentage = v.optional(integer(0, 100));
const weight = v.optional(integer(1, 100), 1);

const extenderSchema = v.pipe(
  map({
    urlPrefix: v.pipe(text, v.url("expected a URL such as http://127.0.0.1:8888/scheduler")),
    ...v.entriesFromList(["filterVerb", "prioritizeVerb", "preemptVerb", "bindVerb"], v.exactOptional(text)),
    weight,
    httpTimeout: v.pipe(
      v.optional(text, "5s"),
      v.transform((each) => parseDuration(each) ?? 0),
      v.gtValue(0, "expected a duration such as 5s"),
    ),
    nodeCacheCapable: flag,
    ignorable: flag,
    managedResources: list(map({ name: text })),
  }),
  v.transform(({ httpTimeout, managedResources, ...fields }): Extender => ({
    ...fields,
    timeoutMs: httpTimeout,
    managedResources: managedResources.map(({ name }) => name),
  })),
);

const weightedResourcesSchema = v.pipe(
  list(map({ name: text, weight })),
  v.transform((listed) => (listed.length > 0 ? listed : defaultProfile.nodeResourcesBalancedAllocation.resources)),
);

const utilizationShapeSchema = v.pipe(
  list(map({ utilization: v.optional(integer(0, 100), 0), score: v.optional(integer(0, 10), 0) })),
  v.check(
    (shape) => shape.every((each, index) => index === 0 || each.utilization > shape[index - 1]!.utilization),
    "utilization values must be sorted in increasing order",
  ),
);

const strategies = ["LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"] as const;
const scoringStrategySchema = v.pipe(
  map({
    type: v.nullish(v.picklist(strategies, `expected ${strategies.join(", ")}`), "LeastAllocated"),
    resources: weightedResourcesSchema,
    requestedToCapacityRatio: map({ shape: utilizationShapeSchema }),
  }),
  v.check(
    (each) => each.type !== "RequestedToCapacityRatio" || each.requestedToCapacityRatio.shape.length > 0,
    "requestedToCapacityRatio.shape must have at least one point",
  ),
);

const constraintSchema = v.pipe(
  anyMap<TopologySpreadConstraint>(),
  v.check((each) => !each.labelSelector, "constraint must not define a selector, as they deduced for each pod"),
);

const typeMeta = v.entriesFromList(["apiVersion", "kind"], v.optional(v.unknown()));

/** An entry of `pluginConfig`. Its `args` are parsed into the profile fields that they set. */
const pluginConfig = <T>(
  name: string,
  args: v.GenericSchema<object | null | undefined, T>,
  toProfile: (args: T) => Partial<SchedulerProfile>,
) =>
  v.strictObject(
    { name: v.literal(name), args: v.pipe(args, v.transform(toProfile)) },
    "not supported here; known are name, args",
  );

const pluginConfigs = [
  pluginConfig(
    "NodeResourcesFit",
    map({
      ...typeMeta,
      ignoredResources: list(text),
      ignoredResourceGroups: list(text),
      scoringStrategy: scoringStrategySchema,
    }),
    (nodeResourcesFit) => ({ nodeResourcesFit }),
  ),
  pluginConfig("NodeResourcesBalancedAllocation", map({ ...typeMeta, resources: weightedResourcesSchema }), (args) => ({
    nodeResourcesBalancedAllocation: args,
  })),
  pluginConfig(
    "NodeAffinity",
    map({ ...typeMeta, addedAffinity: v.nullish(anyMap<NodeAffinity>()) }),
    ({ addedAffinity }) => ({ nodeAffinity: addedAffinity ? { addedAffinity } : {} }),
  ),
  pluginConfig(
    "InterPodAffinity",
    map({
      ...typeMeta,
      hardPodAffinityWeight: v.optional(integer(0, 100), defaultProfile.interPodAffinity.hardPodAffinityWeight),
      ignorePreferredTermsOfExistingPods: flag,
    }),
    (interPodAffinity) => ({ interPodAffinity }),
  ),
  pluginConfig(
    "PodTopologySpread",
    v.pipe(
      map({ ...typeMeta, defaultConstraints: list(constraintSchema), defaultingType: v.nullish(text) }),
      v.check(
        (args) => args.defaultingType === "List" || args.defaultConstraints.length === 0,
        "when defaultingType is System, defaultConstraints must be empty",
      ),
    ),
    ({ defaultingType, defaultConstraints }) =>
      defaultingType === "List" ? { podTopologySpread: { defaultingType, defaultConstraints } } : {},
  ),
  pluginConfig("VolumeBinding", map({ ...typeMeta, shape: utilizationShapeSchema }), ({ shape }) =>
    shape.length > 0 ? { volumeBinding: { shape } } : {},
  ),
];

const pluginNames = schedulerPlugins.map((each) => each.name);
const noPlugin = ({ received }: v.BaseIssue<unknown>) => `no plugin ${received}; there are ${pluginNames.join(", ")}`;
const pluginSetSchema = map({
  enabled: list(map({ name: v.picklist(pluginNames, noPlugin), weight: v.optional(integer(0, 100)) })),
  disabled: list(map({ name: v.picklist([...pluginNames, "*"], noPlugin) })),
});

/** The extension points. Later ones override earlier ones. */
const points = ["multiPoint", "preEnqueue", "preFilter", "filter", "postFilter", "preScore", "score"] as const;

const schedulerProfileSchema = map({
  schedulerName: v.optional(text, defaultProfile.schedulerName),
  plugins: map(v.entriesFromList(points, pluginSetSchema)),
  pluginConfig: list(
    v.variant(
      "name",
      pluginConfigs,
      (issue) => `no plugin ${issue.received} with arguments; expected ${issue.expected}`,
    ),
  ),
  percentageOfNodesToScore: percentage,
});

const profilesSchema = v.pipe(
  list(schedulerProfileSchema),
  // Unlike `v.check`, this also runs if a profile is invalid.
  v.rawCheck(({ dataset: { value }, addIssue }) => {
    const names = [value].flat().flatMap((each) => (isJsonObject(each) ? [each["schedulerName"]] : []));
    for (const name of new Set(names.filter((each, index) => names.indexOf(each) !== index)))
      addIssue({ message: `two profiles are called ${JSON.stringify(name)}` });
  }),
);

const wrongKind = "expected KubeSchedulerConfiguration of kubescheduler.config.k8s.io/v1";
const schedulerConfigurationSchema = v.pipe(
  map({
    apiVersion: v.literal("kubescheduler.config.k8s.io/v1", wrongKind),
    kind: v.literal("KubeSchedulerConfiguration", wrongKind),
    profiles: profilesSchema,
    percentageOfNodesToScore: percentage,
    podInitialBackoffSeconds: v.optional(integer(1, 3_600), 1),
    podMaxBackoffSeconds: v.optional(integer(1, 3_600)),
    extenders: v.pipe(
      list(extenderSchema),
      v.check((all) => all.filter((each) => each.bindVerb).length <= 1, "only one of them can bind pods (bindVerb)"),
    ),
  }),
  v.check(
    (each) => (each.podMaxBackoffSeconds ?? Infinity) >= each.podInitialBackoffSeconds,
    "podMaxBackoffSeconds must be at least podInitialBackoffSeconds",
  ),
);

export function parseSchedulerConfiguration(document: unknown): SchedulerConfiguration {
  const result = v.safeParse(schedulerConfigurationSchema, document);
  if (!result.success) throw new SchedulerConfigurationError(formatIssues(result.issues));
  const { extenders, profiles, percentageOfNodesToScore, podInitialBackoffSeconds, podMaxBackoffSeconds } =
    result.output;
  const base = withPercentage(defaultProfile, percentageOfNodesToScore);
  const initialMs = podInitialBackoffSeconds * 1_000;
  const maxMs = podMaxBackoffSeconds ? podMaxBackoffSeconds * 1_000 : Math.max(initialMs, defaultBackoff.maxMs);
  return {
    extenders,
    profiles: profiles.length > 0 ? profiles.map((each) => buildProfile(base, each)) : [base],
    backoff: { initialMs, maxMs },
  };
}

/** Lists unknown keys first, outermost first, because a misplaced key often causes the other issues. */
function formatIssues(issues: readonly v.BaseIssue<unknown>[]): string {
  const rankOf = ({ type, path }: v.BaseIssue<unknown>) => (type === "never" ? path!.length : Number.MAX_SAFE_INTEGER);
  return issues
    .toSorted((a, b) => rankOf(a) - rankOf(b))
    .map((issue) => `${v.getDotPath(issue)?.replace(/\.(\d+)/g, "[$1]") ?? "the file"}: ${issue.message}`)
    .join("\n");
}

function withPercentage(profile: SchedulerProfile, percentageOfNodesToScore: number | undefined): SchedulerProfile {
  return percentageOfNodesToScore === undefined ? profile : { ...profile, percentageOfNodesToScore };
}

function buildProfile(base: SchedulerProfile, fields: v.InferOutput<typeof schedulerProfileSchema>): SchedulerProfile {
  const filters = new Set(base.filters);
  const weights = new Map(base.weights);
  for (const point of points) {
    const isFiltering = point !== "preScore" && point !== "score";
    const isScoring = point === "multiPoint" || !isFiltering;
    const { enabled, disabled } = fields.plugins[point];
    for (const name of disabled.flatMap((each) => (each.name === "*" ? pluginNames : each.name))) {
      if (isFiltering) filters.delete(name);
      if (isScoring) weights.delete(name);
    }
    for (const plugin of enabled) {
      if (isFiltering && base.filters.has(plugin.name)) filters.add(plugin.name);
      if (isScoring && base.weights.has(plugin.name)) weights.set(plugin.name, plugin.weight || 1);
    }
  }
  let profile: SchedulerProfile = { ...base, schedulerName: fields.schedulerName, filters, weights };
  for (const { args } of fields.pluginConfig) profile = { ...profile, ...args };
  return withPercentage(profile, fields.percentageOfNodesToScore);
}
