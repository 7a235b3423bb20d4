/**
 * Parses a KubeSchedulerConfiguration (kubescheduler.config.k8s.io/v1). Fields that would have no effect in kubun are
 * rejected. Pure.
 */
import type { NodeAffinity, TopologySpreadConstraint } from "#api/types/core.v1.ts";
import { type Backoff, lookupTable, parseDuration } from "#lib/base/index.ts";
import { plugins } from "../plugins/index.ts";
import type { PluginName, Profile, ScoringStrategy, ShapePoint, WeightedResource } from "./profile.ts";
import type { Extender } from "../extenders/extender-clients.ts";
import { defaultProfile } from "./default-profile.ts";
import { defaultBackoff } from "../queue/scheduling-queue.ts";

export interface SchedulerConfiguration {
  readonly profiles: readonly Profile[];
  readonly backoff: Backoff;
  readonly extenders: readonly Extender[];
}

/** The message has one line per problem. */
export class SchedulerConfigurationError extends Error {
  override readonly name = "SchedulerConfigurationError";
}

type Fields = Readonly<Record<string, unknown>>;

const pluginNames = plugins.map((each) => each.name);

export function parseSchedulerConfiguration(document: unknown): SchedulerConfiguration {
  const problems = new Problems();
  const top = problems.fields(document, "", [
    "apiVersion",
    "kind",
    "profiles",
    "percentageOfNodesToScore",
    "podInitialBackoffSeconds",
    "podMaxBackoffSeconds",
    "extenders",
  ]);
  if (top.kind !== "KubeSchedulerConfiguration" || top.apiVersion !== "kubescheduler.config.k8s.io/v1") {
    problems.add("kind", "expected KubeSchedulerConfiguration of kubescheduler.config.k8s.io/v1");
  }
  const percentage = problems.number(top.percentageOfNodesToScore, "percentageOfNodesToScore", 0, 100);
  const listed = problems.list(top.profiles, "profiles");
  const profiles = listed.map((each, index) => parseProfile(problems, each, `profiles[${index}]`, percentage));
  const names = profiles.map((each) => each.schedulerName);
  for (const name of new Set(names.filter((each, index) => names.indexOf(each) !== index))) {
    problems.add("profiles", `two profiles are called ${JSON.stringify(name)}`);
  }
  const initial = problems.number(top.podInitialBackoffSeconds, "podInitialBackoffSeconds", 1, 3_600) ?? 1;
  const most = problems.number(top.podMaxBackoffSeconds, "podMaxBackoffSeconds", initial, 3_600);
  const extenders = problems.list(top.extenders, "extenders");
  const parsed = extenders.map((each, index) => parseExtender(problems, each, `extenders[${index}]`));
  if (parsed.filter((each) => each.bindVerb).length > 1) {
    problems.add("extenders", "only one of them can bind pods (bindVerb)");
  }
  problems.throwAny();
  return {
    extenders: parsed,
    profiles: profiles.length > 0 ? profiles : [withPercentage(defaultProfile, percentage)],
    backoff: { initialMs: initial * 1_000, maxMs: (most ?? Math.max(initial, defaultBackoff.maxMs / 1_000)) * 1_000 },
  };
}

function parseExtender(problems: Problems, value: unknown, path: string): Extender {
  const fields = problems.fields(value, path, [
    "urlPrefix",
    "filterVerb",
    "prioritizeVerb",
    "preemptVerb",
    "bindVerb",
    "weight",
    "httpTimeout",
    "nodeCacheCapable",
    "ignorable",
    "managedResources",
  ]);
  const text = (key: string) => problems.text(fields[key], `${path}.${key}`);
  const urlPrefix = text("urlPrefix") ?? "";
  if (!URL.canParse(urlPrefix))
    problems.add(`${path}.urlPrefix`, "expected a URL such as http://127.0.0.1:8888/scheduler");
  const timeoutMs = parseDuration(text("httpTimeout") ?? "5s");
  if (!timeoutMs || timeoutMs < 0) problems.add(`${path}.httpTimeout`, "expected a duration such as 5s");
  const verbs = ["filterVerb", "prioritizeVerb", "preemptVerb", "bindVerb"].flatMap((key) => {
    const verb = text(key);
    return verb ? [[key, verb]] : [];
  });
  return {
    urlPrefix,
    ...(Object.fromEntries(verbs) as Pick<Extender, "filterVerb">),
    weight: problems.number(fields.weight, `${path}.weight`, 1, 100) ?? 1,
    timeoutMs: timeoutMs ?? 0,
    nodeCacheCapable: fields.nodeCacheCapable === true,
    ignorable: fields.ignorable === true,
    managedResources: problems.list(fields.managedResources, `${path}.managedResources`).map((each, index) => {
      const at = `${path}.managedResources[${index}]`;
      return problems.text(problems.fields(each, at, ["name"]).name, `${at}.name`) ?? "";
    }),
  };
}

function withPercentage(profile: Profile, percentageOfNodesToScore: number | undefined): Profile {
  return percentageOfNodesToScore === undefined ? profile : { ...profile, percentageOfNodesToScore };
}

function parseProfile(problems: Problems, value: unknown, path: string, percentage: number | undefined): Profile {
  const fields = problems.fields(value, path, ["schedulerName", "plugins", "pluginConfig", "percentageOfNodesToScore"]);
  const schedulerName = problems.text(fields.schedulerName, `${path}.schedulerName`) ?? defaultProfile.schedulerName;
  const own = problems.number(fields.percentageOfNodesToScore, `${path}.percentageOfNodesToScore`, 0, 100);
  let profile: Profile = withPercentage({ ...defaultProfile, schedulerName }, own ?? percentage);
  profile = withPlugins(problems, profile, fields.plugins, `${path}.plugins`);
  for (const [index, each] of problems.list(fields.pluginConfig, `${path}.pluginConfig`).entries()) {
    const at = `${path}.pluginConfig[${index}]`;
    const { name, args } = problems.fields(each, at, ["name", "args"]);
    const parse = typeof name === "string" ? argumentsOf[name] : undefined;
    if (parse) profile = { ...profile, ...parse(problems, args, `${at}.args`) };
    else
      problems.add(
        `${at}.name`,
        `no plugin ${JSON.stringify(name)} with arguments; there are ${Object.keys(argumentsOf).join(", ")}`,
      );
  }
  return profile;
}

/** The extension points, and whether plugins filter or score at each. */
const points: Readonly<Record<string, readonly ("filter" | "score")[]>> = {
  multiPoint: ["filter", "score"],
  preEnqueue: ["filter"],
  preFilter: ["filter"],
  filter: ["filter"],
  postFilter: ["filter"],
  preScore: ["score"],
  score: ["score"],
};

function withPlugins(problems: Problems, profile: Profile, value: unknown, path: string): Profile {
  const filters = new Set(profile.filters);
  const weights = new Map(profile.weights);
  const sets = problems.fields(value, path, Object.keys(points));
  for (const [point, roles] of Object.entries(points)) {
    const at = `${path}.${point}`;
    const set = problems.fields(sets[point], at, ["enabled", "disabled"]);
    for (const [index, each] of problems.list(set.disabled, `${at}.disabled`).entries()) {
      const { name } = problems.fields(each, `${at}.disabled[${index}]`, ["name"]);
      const names = name === "*" ? pluginNames : problems.plugin(name, `${at}.disabled[${index}].name`);
      for (const plugin of names) {
        if (roles.includes("filter")) filters.delete(plugin);
        if (roles.includes("score")) weights.delete(plugin);
      }
    }
    for (const [index, each] of problems.list(set.enabled, `${at}.enabled`).entries()) {
      const { name, weight } = problems.fields(each, `${at}.enabled[${index}]`, ["name", "weight"]);
      const given = problems.number(weight, `${at}.enabled[${index}].weight`, 0, 100);
      for (const plugin of problems.plugin(name, `${at}.enabled[${index}].name`)) {
        if (roles.includes("filter") && defaultProfile.filters.has(plugin)) filters.add(plugin);
        if (roles.includes("score") && defaultProfile.weights.has(plugin)) weights.set(plugin, given || 1);
      }
    }
  }
  return { ...profile, filters, weights };
}

type ParseArguments = (problems: Problems, value: unknown, path: string) => Partial<Profile>;

const typeKeys = ["apiVersion", "kind"];

const argumentsOf = lookupTable<ParseArguments>({
  NodeResourcesFit(problems, value, path) {
    const known = ["ignoredResources", "ignoredResourceGroups", "scoringStrategy"];
    const args = problems.fields(value, path, [...typeKeys, ...known]);
    const texts = (key: string) => problems.list(args[key], `${path}.${key}`).map(String);
    const strategy = parseStrategy(problems, args.scoringStrategy, `${path}.scoringStrategy`);
    return {
      nodeResourcesFit: {
        ignoredResources: texts("ignoredResources"),
        ignoredResourceGroups: texts("ignoredResourceGroups"),
        scoringStrategy: strategy,
      },
    };
  },
  NodeResourcesBalancedAllocation(problems, value, path) {
    const { resources } = problems.fields(value, path, [...typeKeys, "resources"]);
    return { nodeResourcesBalancedAllocation: { resources: parseResources(problems, resources, `${path}.resources`) } };
  },
  NodeAffinity(problems, value, path) {
    const { addedAffinity } = problems.fields(value, path, [...typeKeys, "addedAffinity"]);
    return { nodeAffinity: addedAffinity ? { addedAffinity: addedAffinity as NodeAffinity } : {} };
  },
  InterPodAffinity(problems, value, path) {
    const known = ["hardPodAffinityWeight", "ignorePreferredTermsOfExistingPods"];
    const args = problems.fields(value, path, [...typeKeys, ...known]);
    const weight = problems.number(args.hardPodAffinityWeight, `${path}.hardPodAffinityWeight`, 0, 100);
    return {
      interPodAffinity: {
        hardPodAffinityWeight: weight ?? defaultProfile.interPodAffinity.hardPodAffinityWeight,
        ignorePreferredTermsOfExistingPods: args.ignorePreferredTermsOfExistingPods === true,
      },
    };
  },
  PodTopologySpread(problems, value, path) {
    const args = problems.fields(value, path, [...typeKeys, "defaultConstraints", "defaultingType"]);
    const constraints = problems.list(args.defaultConstraints, `${path}.defaultConstraints`);
    if (args.defaultingType !== "List") {
      if (constraints.length === 0) return {};
      problems.add(`${path}.defaultConstraints`, "when .defaultingType is System, this must be empty");
    }
    const own = constraints as readonly TopologySpreadConstraint[];
    for (const [index, { labelSelector }] of own.entries()) {
      const at = `${path}.defaultConstraints[${index}].labelSelector`;
      if (labelSelector) problems.add(at, "constraint must not define a selector, as they deduced for each pod");
    }
    return { podTopologySpread: { defaultingType: "List", defaultConstraints: own } };
  },
  VolumeBinding(problems, value, path) {
    const args = problems.fields(value, path, [...typeKeys, "shape"]);
    const shape = parseShape(problems, args.shape, `${path}.shape`);
    return shape.length > 0 ? { volumeBinding: { shape } } : {};
  },
});

const strategies: readonly ScoringStrategy["type"][] = ["LeastAllocated", "MostAllocated", "RequestedToCapacityRatio"];

function parseStrategy(problems: Problems, value: unknown, path: string): ScoringStrategy {
  if (value === undefined) return defaultProfile.nodeResourcesFit.scoringStrategy;
  const fields = problems.fields(value, path, ["type", "resources", "requestedToCapacityRatio"]);
  const type = strategies.find((each) => each === (fields.type ?? "LeastAllocated"));
  if (!type) problems.add(`${path}.type`, `expected ${strategies.join(", ")}`);
  const resources = parseResources(problems, fields.resources, `${path}.resources`);
  const at = `${path}.requestedToCapacityRatio`;
  const ratio = problems.fields(fields.requestedToCapacityRatio, at, ["shape"]);
  const shape = parseShape(problems, ratio.shape, `${at}.shape`);
  if (type === "RequestedToCapacityRatio" && shape.length === 0)
    problems.add(`${at}.shape`, "at least one point must be specified");
  return { type: type ?? "LeastAllocated", resources, requestedToCapacityRatio: { shape } };
}

function parseShape(problems: Problems, value: unknown, path: string): readonly ShapePoint[] {
  const shape = problems.list(value, path).map((each, index) => {
    const point = problems.fields(each, `${path}[${index}]`, ["utilization", "score"]);
    return {
      utilization: problems.number(point.utilization, `${path}[${index}].utilization`, 0, 100) ?? 0,
      score: problems.number(point.score, `${path}[${index}].score`, 0, 10) ?? 0,
    };
  });
  if (shape.some((each, index) => index > 0 && each.utilization <= shape[index - 1]!.utilization)) {
    problems.add(path, "utilization values must be sorted in increasing order");
  }
  return shape;
}

function parseResources(problems: Problems, value: unknown, path: string): readonly WeightedResource[] {
  const listed = problems.list(value, path).map((each, index) => {
    const { name, weight } = problems.fields(each, `${path}[${index}]`, ["name", "weight"]);
    return {
      name: problems.text(name, `${path}[${index}].name`) ?? "",
      weight: problems.number(weight, `${path}[${index}].weight`, 1, 100) ?? 1,
    };
  });
  return listed.length > 0 ? listed : defaultProfile.nodeResourcesBalancedAllocation.resources;
}

/** Reads typed values and collects all validation errors. */
class Problems {
  readonly #lines: string[] = [];

  add(path: string, message: string): void {
    this.#lines.push(`${path}: ${message}`);
  }

  throwAny(): void {
    if (this.#lines.length > 0) throw new SchedulerConfigurationError(this.#lines.join("\n"));
  }

  /** Reads a map that may contain only the `known` keys. Returns an empty object if it is absent. */
  fields(value: unknown, path: string, known: readonly string[]): Fields {
    if (value === undefined || value === null) return {};
    if (typeof value !== "object" || Array.isArray(value)) {
      this.add(path || "the file", "expected a map");
      return {};
    }
    for (const key of Object.keys(value)) {
      if (!known.includes(key))
        this.add(path ? `${path}.${key}` : key, `not supported here; known are ${known.join(", ")}`);
    }
    return value as Fields;
  }

  list(value: unknown, path: string): readonly unknown[] {
    if (value === undefined || value === null) return [];
    if (Array.isArray(value)) return value;
    this.add(path, "expected a list");
    return [];
  }

  text(value: unknown, path: string): string | undefined {
    if (value === undefined || typeof value === "string") return value;
    this.add(path, "expected text");
    return undefined;
  }

  number(value: unknown, path: string, min: number, max: number): number | undefined {
    if (value === undefined) return undefined;
    if (typeof value === "number" && Number.isInteger(value) && value >= min && value <= max) return value;
    this.add(path, `expected a whole number from ${min} to ${max}`);
    return undefined;
  }

  plugin(value: unknown, path: string): readonly PluginName[] {
    const found = pluginNames.filter((each) => each === value);
    if (found.length === 0) this.add(path, `no plugin ${JSON.stringify(value)}; there are ${pluginNames.join(", ")}`);
    return found;
  }
}
