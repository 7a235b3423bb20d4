import { horizontalPodAutoscalersV1 } from "#api/kinds/autoscaling/v1/horizontalpodautoscaler.ts";
import { horizontalPodAutoscalers } from "#api/kinds/autoscaling/v2/horizontalpodautoscaler.ts";
import { runtimeClasses } from "#api/kinds/node/v1/runtimeclass.ts";
import { podDisruptionBudgets } from "#api/kinds/policy/v1/poddisruptionbudget.ts";
import { priorityClasses } from "#api/kinds/scheduling/v1/priorityclass.ts";
import { workloads } from "#api/kinds/scheduling/v1beta1/workload.ts";
import { expect } from "bun:test";
import type { InvalidCase, KindSample } from "./sample.ts";

const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "web" };

const badBounds: readonly InvalidCase[] = [
  [
    "a minimum above the maximum",
    ({ spec }) => Object.assign(spec, { minReplicas: 5, maxReplicas: 2 }),
    ["spec.maxReplicas: Invalid value: 2: must be greater than or equal to `minReplicas`"],
  ],
  [
    "too few replicas",
    ({ spec }) => Object.assign(spec, { minReplicas: -1, maxReplicas: 0 }),
    [
      "spec.minReplicas: Invalid value: -1: must be greater than or equal to 0",
      "spec.maxReplicas: Invalid value: 0: must be greater than 0",
    ],
  ],
  [
    "no target",
    ({ spec }) => delete spec.scaleTargetRef,
    [
      "spec.scaleTargetRef.kind: Required value",
      "spec.scaleTargetRef.name: Required value",
      'spec.scaleTargetRef.apiVersion: Invalid value: "": apiVersion must specify API group',
    ],
  ],
];

const negativeReplicas: InvalidCase = [
  "negative values",
  (object) => (object.status.desiredReplicas = -1),
  ["status.desiredReplicas: Invalid value: -1: must be greater than or equal to 0"],
];

const metric = "spec.metrics[0]";

const gangOf = (minCount: number) => ({ name: "workers", schedulingPolicy: { gang: { minCount } } });

export const policySamples: readonly KindSample[] = [
  {
    resource: workloads,
    valid: { metadata: { name: "sample" }, spec: { podGroupTemplates: [gangOf(2)] } },
    change: { spec: { podGroupTemplates: [gangOf(3)] } },
    invalid: [
      ["no template", ({ spec }) => (spec.podGroupTemplates = []), [expect.stringContaining("must specify one of")]],
      [
        "a controller without a name",
        ({ spec }) => (spec.controllerRef = { kind: "Job" }),
        ["spec.controllerRef.name: Required value"],
      ],
      [
        "a second template with the same name and another priority",
        ({ spec }) => spec.podGroupTemplates.push({ ...gangOf(1), priority: 1 }),
        [
          expect.stringContaining("detected multiple priority configurations"),
          expect.stringContaining("spec.podGroupTemplates[1]: Duplicate value"),
        ],
      ],
    ],
    frozen: [
      [
        "another template",
        ({ spec }) => (spec.podGroupTemplates[0].name = "other"),
        [
          "spec.podGroupTemplates[0]: Forbidden: item may not be added",
          "spec.podGroupTemplates: Forbidden: item may not be removed",
        ],
      ],
      [
        "another priority",
        ({ spec }) => (spec.podGroupTemplates[0].priority = 1),
        ["spec.podGroupTemplates[0].priority: Invalid value: 1: field is immutable"],
      ],
    ],
  },
  {
    resource: podDisruptionBudgets,
    valid: { metadata: { name: "sample" }, spec: { minAvailable: "50%", selector: { matchLabels: { app: "web" } } } },
    change: { spec: { minAvailable: 2 } },
    status: { currentHealthy: 2, desiredHealthy: 1, disruptionsAllowed: 1, expectedPods: 2 },
    invalid: [
      [
        "minAvailable together with maxUnavailable",
        ({ spec }) => (spec.maxUnavailable = 1),
        [expect.stringMatching(/^spec: Invalid value: .*: minAvailable and maxUnavailable cannot be both set$/)],
      ],
      [
        "an invalid percentage",
        ({ spec }) => (spec.minAvailable = "half"),
        [expect.stringMatching(/^spec.minAvailable: Invalid value: "half": a valid percent string must be/)],
      ],
      [
        "a percentage above 100%",
        ({ spec }) => (spec.minAvailable = "101%"),
        ['spec.minAvailable: Invalid value: "101%": must not be greater than 100%'],
      ],
      [
        "an unknown policy",
        ({ spec }) => (spec.unhealthyPodEvictionPolicy = "Never"),
        [
          'spec.unhealthyPodEvictionPolicy: Unsupported value: "Never": supported values: "AlwaysAllow", "IfHealthyBudget"',
        ],
      ],
    ],
    invalidStatus: [
      [
        "invalid conditions",
        (object) => (object.status.conditions = [{ type: "A b", status: "Maybe", reason: "1" }]),
        [
          expect.stringMatching(/^status.conditions\[0\].type: Invalid value: "A b": name part must consist of/),
          'status.conditions[0].status: Unsupported value: "Maybe": supported values: "False", "True", "Unknown"',
          "status.conditions[0].lastTransitionTime: Required value: must be set",
          expect.stringMatching(
            /^status.conditions\[0\].reason: Invalid value: "1": a condition reason must start with/,
          ),
        ],
      ],
    ],
    row: { "Min Available": "50%", "Max Unavailable": "N/A", "Allowed Disruptions": 0 },
  },
  {
    resource: horizontalPodAutoscalers,
    valid: {
      metadata: { name: "sample" },
      spec: {
        scaleTargetRef,
        maxReplicas: 5,
        metrics: [
          { type: "Resource", resource: { name: "cpu", target: { type: "Utilization", averageUtilization: 60 } } },
          {
            type: "Object",
            object: {
              describedObject: { kind: "Ingress", name: "web" },
              metric: { name: "requests" },
              target: { type: "AverageValue", averageValue: "10" },
            },
          },
          { type: "Pods", pods: { metric: { name: "queue" }, target: { type: "AverageValue", averageValue: "3" } } },
        ],
        behavior: { scaleDown: { stabilizationWindowSeconds: 60 } },
      },
    },
    change: { spec: { maxReplicas: 7 } },
    status: { currentReplicas: 1, desiredReplicas: 2 },
    invalid: [
      ...badBounds,
      [
        "a metric without a type",
        ({ spec }) => (spec.metrics = [{}]),
        [
          `${metric}.type: Required value: must specify a metric source type`,
          `${metric}.type: Unsupported value: "": supported values: "ContainerResource", "External", "Object", "Pods", "Resource"`,
        ],
      ],
      [
        "a metric that does not fit its type",
        ({ spec }) => (spec.metrics = [{ ...spec.metrics[2], type: "Resource" }]),
        [`${metric}.resource: Required value: must populate information for the given metric source`],
      ],
      [
        "a metric with two sources",
        ({ spec }) => (spec.metrics = [{ ...spec.metrics[2], ...spec.metrics[0] }]),
        [`${metric}.pods: Forbidden: must populate the given metric source only`],
      ],
      [
        "invalid targets",
        ({ spec }) =>
          (spec.metrics = [
            {
              type: "Resource",
              resource: { name: "cpu", target: { type: "Some", averageUtilization: 0, averageValue: "0" } },
            },
            {
              type: "External",
              external: { metric: { name: "q" }, target: { type: "Value", value: "1", averageValue: "1" } },
            },
            { type: "ContainerResource", containerResource: { name: "cats", target: { type: "Utilization" } } },
          ]),
        [
          `${metric}.resource.target.type: Invalid value: "Some": must be either Utilization, Value, or AverageValue`,
          `${metric}.resource.target.averageValue: Invalid value: "0": must be positive`,
          `${metric}.resource.target.averageUtilization: Invalid value: 0: must be greater than 0`,
          `${metric}.resource.target.averageValue: Forbidden: may not set both a target raw value and a target utilization`,
          "spec.metrics[1].external.target.value: Forbidden: may not set both a target value for metric and a per-pod target",
          'spec.metrics[2].containerResource.name: Invalid value: "cats": must be a standard resource type or fully qualified',
          'spec.metrics[2].containerResource.name: Invalid value: "cats": must be a standard resource for containers',
          "spec.metrics[2].containerResource.container: Required value: must specify a container",
          "spec.metrics[2].containerResource.target.averageUtilization: Required value: must set either a target raw value or a target utilization",
        ],
      ],
      [
        "an invalid behavior",
        ({ spec }) =>
          (spec.behavior = {
            scaleUp: { selectPolicy: "Some", policies: [], stabilizationWindowSeconds: 3601 },
            scaleDown: { policies: [{ type: "Half", value: 0, periodSeconds: 1801 }] },
          }),
        [
          "spec.behavior.scaleUp.stabilizationWindowSeconds: Invalid value: 3601: must be less than or equal to 3600",
          'spec.behavior.scaleUp.selectPolicy: Unsupported value: "Some": supported values: "Disabled", "Max", "Min"',
          "spec.behavior.scaleUp.policies: Required value: must specify at least one Policy",
          'spec.behavior.scaleDown.policies[0].type: Unsupported value: "Half": supported values: "Percent", "Pods"',
          "spec.behavior.scaleDown.policies[0].value: Invalid value: 0: must be greater than zero",
          "spec.behavior.scaleDown.policies[0].periodSeconds: Invalid value: 1801: must be less than or equal to 1800",
        ],
      ],
    ],
    invalidStatus: [negativeReplicas],
    row: {
      Reference: "Deployment/web",
      Targets: "cpu: <unknown>/60%, <unknown>/10 (avg) + 1 more...",
      MinPods: "1",
      MaxPods: 5,
      Replicas: 0,
    },
  },
  {
    resource: horizontalPodAutoscalersV1,
    valid: {
      metadata: { name: "sample" },
      spec: { scaleTargetRef, maxReplicas: 5, targetCPUUtilizationPercentage: 60 },
    },
    change: { spec: { targetCPUUtilizationPercentage: 70 } },
    status: { currentReplicas: 1, desiredReplicas: 2 },
    invalid: badBounds,
    invalidStatus: [negativeReplicas],
    row: {
      Reference: "Deployment/web",
      Targets: "cpu: <unknown>/60%",
      MinPods: "1",
      MaxPods: 5,
      Replicas: 0,
    },
  },
  {
    resource: runtimeClasses,
    valid: {
      metadata: { name: "sample" },
      handler: "runsc",
      overhead: { podFixed: { cpu: "100m" } },
      scheduling: { nodeSelector: { sandbox: "yes" }, tolerations: [{ key: "sandbox", operator: "Exists" }] },
    },
    change: { overhead: { podFixed: { cpu: "200m" } } },
    invalid: [
      [
        "no handler",
        (object) => delete object.handler,
        [expect.stringMatching(/^handler: Invalid value: "": a lowercase RFC 1123 label/)],
      ],
      [
        "an invalid overhead",
        (object) => (object.overhead = { podFixed: { cats: "-1" } }),
        [
          'overhead.podFixed.limits[cats]: Invalid value: "cats": must be a standard resource type or fully qualified',
          'overhead.podFixed.limits[cats]: Invalid value: "cats": must be a standard resource for containers',
          'overhead.podFixed.limits[cats]: Invalid value: "-1": must be greater than or equal to 0',
        ],
      ],
      [
        "a repeated toleration",
        ({ scheduling }) => scheduling.tolerations.push({ key: "sandbox", operator: "Exists" }),
        ['scheduling.tolerations[1]: Duplicate value: {"key":"sandbox","operator":"Exists"}'],
      ],
    ],
    frozen: [
      [
        "another handler",
        (object) => (object.handler = "kata"),
        ['handler: Invalid value: "kata": field is immutable'],
      ],
    ],
    row: { Handler: "runsc" },
  },
  {
    resource: priorityClasses,
    valid: { metadata: { name: "sample" }, value: 1000, description: "in a hurry" },
    change: { description: "not so much" },
    invalid: [
      [
        "the reserved name prefix",
        ({ metadata }) => (metadata.name = "system-mine"),
        [
          "metadata.name: Forbidden: priority class names with 'system-' prefix are reserved for system use only. error: system-mine is not a known system priority class",
        ],
      ],
      [
        "a system class with a wrong value",
        ({ metadata }) => (metadata.name = "system-node-critical"),
        [
          "metadata.name: Forbidden: priority class names with 'system-' prefix are reserved for system use only. error: value of system-node-critical priority class must be 2000001000",
        ],
      ],
      [
        "a value that is reserved for system classes",
        (object) => (object.value = 1_000_000_001),
        ["value: Forbidden: maximum allowed value of a user defined priority is 1000000000"],
      ],
      [
        "an unknown policy",
        (object) => (object.preemptionPolicy = "Always"),
        ['preemptionPolicy: Unsupported value: "Always": supported values: "PreemptLowerPriority", "Never"'],
      ],
    ],
    frozen: [
      ["another value", (object) => (object.value = 2), ["value: Forbidden: may not be changed in an update."]],
      [
        "another policy",
        (object) => (object.preemptionPolicy = "Never"),
        ['preemptionPolicy: Invalid value: "Never": field is immutable'],
      ],
    ],
    row: { Value: 1000, "Global-Default": false, PreemptionPolicy: "PreemptLowerPriority" },
  },
];
