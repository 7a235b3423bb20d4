/**
 * Generates random histories of small clusters. Names and labels come from small sets, so that rules match. After each
 * step, some pods are scheduled, and the engine must decide like the reference implementation. Pods share few
 * templates, as in real clusters, because the engine keeps its tables per template.
 */
import * as fc from "fast-check";
import type {
  Affinity,
  Node,
  NodeSelectorTerm,
  Pod,
  PodAffinityTerm,
  PodSpec,
  Taint,
  Toleration,
  TopologySpreadConstraint,
} from "#api/types/core.v1.ts";
import type { LabelSelector } from "#api/types/meta.v1.ts";
import type { PodDisruptionBudget } from "#api/types/policy.v1.ts";
import { defaultProfile } from "#control/scheduler/configuration/default-profile.ts";
import type { SchedulerProfile, ScoringStrategy } from "#control/scheduler/configuration/profile.ts";
import { namespacedMeta } from "#test/support/live-objects.ts";
import { claimNames, randomDevices, type RandomDevices } from "./random-devices.ts";
import { randomPlugin, type RandomPlugin } from "./random-plugin.ts";
import { randomLimits, volumeClaimNames } from "./random-storage.ts";

const names = ["n1", "n2", "n3", "n4", "n5", "n6"] as const;
const nodeKeys = ["zone", "rack", "kubernetes.io/hostname"] as const;
const namespaces = ["one", "two"] as const;

/** `template` is an index into `SchedulerTestCase.templates`, modulo their number. */
export type ClusterChangeStep =
  | { readonly type: "node"; readonly node: Node }
  | { readonly type: "nodeGone"; readonly name: string }
  | {
      readonly type: "pod";
      readonly template: number;
      readonly name: string;
      readonly isTerminating: boolean;
      readonly startTime: string | undefined;
    }
  | { readonly type: "podGone"; readonly at: number }
  | { readonly type: "nominate"; readonly template: number; readonly name: string }
  | { readonly type: "namespace"; readonly name: string; readonly labels: Record<string, string> }
  /** Replaces one slice and one claim with the ones in `SchedulerTestCase.devices[from]`. */
  | { readonly type: "devices"; readonly from: number; readonly slice: number; readonly claim: number };

export interface SchedulingRound {
  readonly step: ClusterChangeStep;
  /** Templates of the pods to schedule after the step, in order. */
  readonly asks: readonly number[];
  readonly seed: number;
  /** Whether the decision for the last pod is applied. */
  readonly isFollowed: boolean;
}

export interface SchedulerTestCase {
  readonly profile: SchedulerProfile;
  /** An additional plugin. */
  readonly plugin: RandomPlugin | undefined;
  /** The devices at the start, and those that steps may change to. */
  readonly devices: readonly [RandomDevices, RandomDevices];
  readonly budgets: readonly PodDisruptionBudget[];
  /** Volume attachment limits by node name. */
  readonly limits: Readonly<Record<string, number>>;
  readonly nodes: readonly Node[];
  readonly templates: readonly Pod[];
  readonly turns: readonly SchedulingRound[];
}

/** Absent `rarity` times out of `rarity + 1`. With too many rules no pod would find a node. */
const seldom = <T>(arbitrary: fc.Arbitrary<T>, rarity = 3): fc.Arbitrary<T | undefined> =>
  fc.oneof({ weight: rarity, arbitrary: fc.constant(undefined) }, { weight: 1, arbitrary });
const chosen = (...values: readonly string[]) => fc.constantFrom(...values);
const listOf = (...values: string[]) => fc.constant(values);

const podLabels = fc.record({ app: chosen("a", "b"), tier: chosen("x", "y") }, { requiredKeys: [] });

const selector: fc.Arbitrary<LabelSelector> = fc.oneof(
  fc.record({ matchLabels: podLabels }),
  fc.record({
    matchExpressions: fc.array(
      fc.oneof(
        fc.record({
          key: chosen("app", "tier"),
          operator: fc.constantFrom("In" as const, "NotIn" as const),
          values: listOf("a", "x"),
        }),
        fc.record({
          key: chosen("app", "tier"),
          operator: fc.constantFrom("Exists" as const, "DoesNotExist" as const),
        }),
      ),
      { minLength: 1, maxLength: 2 },
    ),
  }),
);

const podTerm: fc.Arbitrary<PodAffinityTerm> = fc.record(
  {
    topologyKey: fc.constantFrom(...nodeKeys),
    labelSelector: selector,
    namespaces: fc.subarray([...namespaces]),
    namespaceSelector: fc.record({ matchLabels: fc.record({ team: chosen("red", "blue") }, { requiredKeys: [] }) }),
    matchLabelKeys: fc.constant(["tier"]),
  },
  { requiredKeys: ["topologyKey", "labelSelector"] },
);

const nodeTerm: fc.Arbitrary<NodeSelectorTerm> = fc.record(
  {
    matchExpressions: fc.array(
      fc.oneof(
        fc.record({
          key: chosen("zone", "rack"),
          operator: fc.constantFrom("In" as const, "NotIn" as const),
          values: listOf("a"),
        }),
        fc.record({
          key: fc.constant("generation"),
          operator: fc.constantFrom("Gt" as const, "Lt" as const),
          values: listOf("2"),
        }),
      ),
      { maxLength: 2 },
    ),
    matchFields: fc.array(
      fc.record({
        key: fc.constant("metadata.name"),
        operator: fc.constantFrom("In" as const, "NotIn" as const),
        values: fc.subarray([...names], { minLength: 1, maxLength: 2 }),
      }),
      { maxLength: 2 },
    ),
  },
  { requiredKeys: [] },
);

const weight = fc.integer({ min: 1, max: 100 });
const preferredPods = fc.array(fc.record({ weight, podAffinityTerm: podTerm }), { maxLength: 2 });

const affinity: fc.Arbitrary<Affinity> = fc
  .record({
    nodes: seldom(fc.array(nodeTerm, { minLength: 1, maxLength: 2 }), 8),
    preferredNodes: fc.array(fc.record({ weight, preference: nodeTerm }), { maxLength: 2 }),
    near: seldom(fc.array(podTerm, { maxLength: 2 }), 2),
    preferNear: preferredPods,
    far: seldom(fc.array(podTerm, { maxLength: 2 }), 2),
    preferFar: preferredPods,
  })
  .map(({ nodes, preferredNodes, near, preferNear, far, preferFar }) => ({
    nodeAffinity: {
      ...(nodes ? { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: nodes } } : {}),
      preferredDuringSchedulingIgnoredDuringExecution: preferredNodes,
    },
    podAffinity: {
      ...(near ? { requiredDuringSchedulingIgnoredDuringExecution: near } : {}),
      preferredDuringSchedulingIgnoredDuringExecution: preferNear,
    },
    podAntiAffinity: {
      ...(far ? { requiredDuringSchedulingIgnoredDuringExecution: far } : {}),
      preferredDuringSchedulingIgnoredDuringExecution: preferFar,
    },
  }));

const spread: fc.Arbitrary<TopologySpreadConstraint> = fc.record(
  {
    topologyKey: fc.constantFrom(...nodeKeys),
    maxSkew: fc.constantFrom(1, 1, 2),
    whenUnsatisfiable: fc.constantFrom("DoNotSchedule" as const, "ScheduleAnyway" as const),
    labelSelector: selector,
    minDomains: fc.integer({ min: 1, max: 3 }),
    nodeAffinityPolicy: fc.constantFrom("Honor" as const, "Ignore" as const),
    nodeTaintsPolicy: fc.constantFrom("Honor" as const, "Ignore" as const),
    matchLabelKeys: fc.constant(["tier"]),
  },
  { requiredKeys: ["topologyKey", "maxSkew", "whenUnsatisfiable"] },
);

const effect = fc.constantFrom("NoSchedule" as const, "PreferNoSchedule" as const, "NoExecute" as const);
const taint: fc.Arbitrary<Taint> = fc.record({ key: chosen("t", "u"), value: chosen("1", "2"), effect });
const toleration: fc.Arbitrary<Toleration> = fc.record(
  {
    key: chosen("t", "u", "node.kubernetes.io/unschedulable"),
    operator: fc.constantFrom("Exists" as const, "Equal" as const),
    value: chosen("1", "2"),
    effect,
  },
  { requiredKeys: ["operator"] },
);

const requests = fc.record(
  {
    cpu: chosen("100m", "100m", "500m", "1", "3"),
    memory: chosen("100Mi", "100Mi", "1Gi"),
    "example.test/gpu": chosen("0", "0", "0", "0", "0", "1"),
  },
  { requiredKeys: [] },
);

const spec: fc.Arbitrary<Partial<PodSpec>> = fc.record({
  nodeSelector: seldom(fc.record({ zone: chosen("a", "b") }), 9),
  affinity: seldom(affinity, 2),
  tolerations: seldom(fc.array(toleration, { maxLength: 2 })),
  topologySpreadConstraints: seldom(fc.array(spread, { minLength: 1, maxLength: 2 }), 1),
  priority: fc.constantFrom(0, 0, 5, 9),
  resourceClaims: seldom(
    fc.subarray([...claimNames], { minLength: 1, maxLength: 2 }).map((claims) => {
      return claims.map((name) => ({ name, resourceClaimName: name }));
    }),
    9,
  ),
});

const requestedPod: fc.Arbitrary<Pod> = fc
  .record({
    namespace: fc.constantFrom(...namespaces),
    labels: podLabels,
    spec,
    requests,
    image: chosen("small", "large:2"),
    hostPort: seldom(fc.constantFrom(80, 81), 8),
    claims: seldom(fc.subarray([...volumeClaimNames], { minLength: 1, maxLength: 2 }), 9),
  })
  .map(({ namespace, labels, spec: rest, requests: resources, image, hostPort, claims }) => ({
    metadata: namespacedMeta({ namespace, labels }),
    spec: {
      ...withoutUnset(rest),
      ...(claims
        ? { volumes: claims.map((claimName) => ({ name: claimName, persistentVolumeClaim: { claimName } })) }
        : {}),
      containers: [
        {
          name: "c",
          image,
          resources: { requests: resources },
          ...(hostPort ? { ports: [{ containerPort: hostPort, hostPort }] } : {}),
        },
      ],
    },
  }));

/** A pod with one rule about other pods. Clusters full of them lead to many preemptions. */
const neighbour: fc.Arbitrary<Pod> = fc
  .record({
    app: chosen("a", "b"),
    other: chosen("a", "b"),
    topologyKey: fc.constantFrom(...nodeKeys),
    rule: fc.constantFrom("podAffinity" as const, "podAntiAffinity" as const, "spread" as const, undefined),
    priority: fc.constantFrom(0, 0, 9),
    cpu: chosen("1", "2"),
  })
  .map(({ app, other, topologyKey, rule, priority, cpu }) => {
    const about = { topologyKey, labelSelector: { matchLabels: { app: other } } };
    const rules =
      rule === "spread"
        ? { topologySpreadConstraints: [{ ...about, maxSkew: 1, whenUnsatisfiable: "DoNotSchedule" as const }] }
        : rule && { affinity: { [rule]: { requiredDuringSchedulingIgnoredDuringExecution: [about] } } };
    const containers = [{ name: "c", image: "small", resources: { requests: { cpu } } }];
    return {
      metadata: namespacedMeta({ namespace: "one", labels: { app } }),
      spec: { ...rules, priority, containers },
    };
  });

const templates = (of: fc.Arbitrary<Pod>) => fc.array(of, { minLength: 1, maxLength: 12, size: "max" });

const node: fc.Arbitrary<Node> = fc
  .record({
    name: fc.constantFrom(...names),
    labels: fc.record(
      { zone: chosen("a", "b", "c"), rack: chosen("r", "s"), generation: chosen("1", "2", "3") },
      { requiredKeys: [] },
    ),
    taints: seldom(fc.array(taint, { maxLength: 2 }), 6),
    unschedulable: seldom(fc.constant(true), 19),
    allocatable: fc.record({
      cpu: chosen("4", "8"),
      memory: chosen("4Gi", "8Gi"),
      pods: chosen("4", "10", "10"),
      "example.test/gpu": chosen("0", "4"),
    }),
    images: fc.subarray([
      { names: ["small:latest"], sizeBytes: 30 * 2 ** 20 },
      { names: ["large:2"], sizeBytes: 900 * 2 ** 20 },
    ]),
  })
  .map(({ name, labels, taints, unschedulable, allocatable, images }) => ({
    metadata: { name, uid: name, labels: { "kubernetes.io/hostname": name, ...labels } },
    spec: { ...(taints ? { taints } : {}), ...(unschedulable ? { unschedulable } : {}) },
    status: { allocatable, images },
  }));

const template = fc.nat(11);
const name = fc.constantFrom(...names);

const step: fc.Arbitrary<ClusterChangeStep> = fc.oneof(
  { weight: 3, arbitrary: fc.record({ type: fc.constant("node" as const), node }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant("nodeGone" as const), name }) },
  {
    weight: 8,
    arbitrary: fc.record({
      type: fc.constant("pod" as const),
      template,
      name,
      isTerminating: fc.constantFrom(false, false, true),
      startTime: fc.constantFrom(undefined, "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"),
    }),
  },
  { weight: 4, arbitrary: fc.record({ type: fc.constant("podGone" as const), at: fc.nat(20) }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant("nominate" as const), template, name }) },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant("devices" as const),
      from: fc.nat(1),
      slice: fc.nat(9),
      claim: fc.nat(9),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      type: fc.constant("namespace" as const),
      name: fc.constantFrom(...namespaces),
      labels: fc.record({ team: chosen("red", "blue") }, { requiredKeys: [] }),
    }),
  },
);

const turn: fc.Arbitrary<SchedulingRound> = fc.record({
  step,
  asks: fc.array(template, { minLength: 1, maxLength: 4, size: "max" }),
  seed: fc.nat(2 ** 32 - 1),
  isFollowed: fc.boolean(),
});

const budget: fc.Arbitrary<PodDisruptionBudget> = fc
  .record({ matchLabels: podLabels, disruptionsAllowed: fc.nat(1) })
  .map(({ matchLabels, disruptionsAllowed }) => ({
    metadata: namespacedMeta({ name: "b" }),
    spec: { selector: { matchLabels } },
    status: { disruptionsAllowed },
  }));

const resources = fc.subarray(
  ["cpu", "memory", "example.test/gpu"].map((name, at) => ({ name, weight: at + 1 })),
  { minLength: 1 },
);
const strategy: fc.Arbitrary<ScoringStrategy> = fc.record({
  type: fc.constantFrom("LeastAllocated" as const, "MostAllocated" as const, "RequestedToCapacityRatio" as const),
  resources,
  requestedToCapacityRatio: fc.constant({
    shape: [
      { utilization: 0, score: 0 },
      { utilization: 40, score: 7 },
      { utilization: 100, score: 2 },
    ],
  }),
});

/** Mostly the default profile; otherwise other arguments, and fewer plugins. */
const profile: fc.Arbitrary<SchedulerProfile> = fc.oneof(
  { weight: 3, arbitrary: fc.constant(defaultProfile) },
  {
    weight: 2,
    arbitrary: fc
      .record({
        without: fc.subarray([...defaultProfile.filters], { maxLength: 2 }),
        scoring: fc.subarray([...defaultProfile.weights], { minLength: 4 }),
        strategy,
        resources,
        hardPodAffinityWeight: fc.constantFrom(0, 50),
        ignorePreferredTermsOfExistingPods: fc.boolean(),
        required: seldom(nodeTerm, 6),
        defaultConstraints: fc.array(spread, { maxLength: 2 }),
      })
      .map((drawn) => ({
        ...defaultProfile,
        filters: new Set([...defaultProfile.filters].filter((each) => !drawn.without.includes(each))),
        weights: new Map(drawn.scoring),
        nodeResourcesFit: { ...defaultProfile.nodeResourcesFit, scoringStrategy: drawn.strategy },
        nodeResourcesBalancedAllocation: { resources: drawn.resources },
        interPodAffinity: drawn,
        nodeAffinity: drawn.required
          ? {
              addedAffinity: {
                requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: [drawn.required] },
              },
            }
          : {},
        podTopologySpread: { defaultingType: "List" as const, defaultConstraints: drawn.defaultConstraints },
      })),
  },
);

/** `turnsMax`: the longest history. */
export const randomSchedulerCase = (turnsMax: number): fc.Arbitrary<SchedulerTestCase> =>
  fc.record({
    profile,
    plugin: seldom(randomPlugin(names)),
    devices: fc.tuple(randomDevices(names, namespaces), randomDevices(names, namespaces)),
    budgets: fc.array(budget, { maxLength: 2 }),
    limits: randomLimits(names),
    nodes: fc.uniqueArray(node, { minLength: 3, maxLength: 6, selector: ({ metadata }) => metadata.name }),
    templates: fc.oneof(templates(requestedPod), templates(neighbour)),
    turns: fc.array(turn, { minLength: 1, maxLength: turnsMax, size: "max" }),
  });

function withoutUnset<T extends object>(value: T): T {
  return Object.fromEntries(Object.entries(value).filter(([, each]) => each !== undefined)) as T;
}
