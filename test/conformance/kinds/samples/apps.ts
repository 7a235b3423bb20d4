import { expect } from "bun:test";
import { controllerRevisions } from "#api/kinds/apps/v1/controllerrevision.ts";
import { daemonSets } from "#api/kinds/apps/v1/daemonset.ts";
import { deployments } from "#api/kinds/apps/v1/deployment.ts";
import { replicaSets } from "#api/kinds/apps/v1/replicaset.ts";
import { statefulSets } from "#api/kinds/apps/v1/statefulset.ts";
import { badTemplateSelector, template, templateCells } from "./pod-template.ts";
import type { InvalidCase, KindSample } from "./sample.ts";

const selector = { matchLabels: { app: "web" } };

function selectorCases(kind: string): readonly InvalidCase[] {
  return [
    [
      "an empty selector",
      ({ spec }) => (spec.selector = {}),
      [`spec.selector: Invalid value: {}: empty selector is invalid for ${kind}`],
    ],
    [
      "a selector that does not match the template",
      ({ spec }) => (spec.selector.matchLabels.app = "other"),
      [badTemplateSelector],
    ],
  ];
}

const noSelector: InvalidCase = [
  "no selector",
  ({ spec }) => delete spec.selector,
  ["spec.selector: Required value", badTemplateSelector],
];

const otherSelector: InvalidCase = [
  "another selector",
  ({ spec }) => {
    spec.selector.matchLabels = { tier: "front" };
    spec.template.metadata.labels = { tier: "front" };
  },
  ['spec.selector: Invalid value: {"matchLabels":{"tier":"front"}}: field is immutable'],
];

const tooReady: InvalidCase = [
  "more ready than existing replicas",
  (object) => (object.status = { replicas: 1, readyReplicas: 2 }),
  ["status.readyReplicas: Invalid value: 2: cannot be greater than status.replicas"],
];

export const appsSamples: readonly KindSample[] = [
  {
    resource: controllerRevisions,
    valid: { metadata: { name: "sample" }, data: { spec: { a: 1 } }, revision: 3 },
    change: { revision: 4 },
    invalid: [
      ["no data", (object) => delete object.data, ["data: Required value: data is mandatory"]],
      [
        "a negative number",
        (object) => (object.revision = -1),
        ["revision: Invalid value: -1: must be greater than or equal to 0"],
      ],
    ],
    frozen: [
      ["other data", (object) => (object.data = { b: 2 }), ['data: Invalid value: {"b":2}: field is immutable']],
    ],
    row: { Controller: "<none>", Revision: 3 },
  },
  {
    resource: daemonSets,
    valid: { metadata: { name: "sample" }, spec: { selector, template } },
    change: { spec: { minReadySeconds: 5 } },
    status: { currentNumberScheduled: 1, numberMisscheduled: 0, desiredNumberScheduled: 1, numberReady: 1 },
    invalid: [
      ...selectorCases("daemonset"),
      ["no selector", ({ spec }) => delete spec.selector, [badTemplateSelector]],
      [
        "another restart policy than Always",
        ({ spec }) => (spec.template.spec.restartPolicy = "Never"),
        ['spec.template.spec.restartPolicy: Unsupported value: "Never": supported values: "Always"'],
      ],
      [
        "activeDeadlineSeconds in the template",
        ({ spec }) => (spec.template.spec.activeDeadlineSeconds = 5),
        ["spec.template.spec.activeDeadlineSeconds: Forbidden: activeDeadlineSeconds in DaemonSet is not Supported"],
      ],
      [
        "another strategy",
        ({ spec }) => (spec.updateStrategy = { type: "Recreate" }),
        ['spec.updateStrategy: Unsupported value: {"type":"Recreate"}: supported values: "RollingUpdate", "OnDelete"'],
      ],
      [
        "maxSurge together with maxUnavailable",
        ({ spec }) => (spec.updateStrategy = { rollingUpdate: { maxSurge: 1 } }),
        [
          "spec.updateStrategy.rollingUpdate.maxSurge: Invalid value: 1: may not be set when maxUnavailable is non-zero",
        ],
      ],
      [
        "maxSurge and maxUnavailable both 0",
        ({ spec }) => (spec.updateStrategy = { rollingUpdate: { maxUnavailable: "0%" } }),
        ["spec.updateStrategy.rollingUpdate.maxUnavailable: Required value: cannot be 0 when maxSurge is 0"],
      ],
      [
        "maxUnavailable above 100%",
        ({ spec }) => (spec.updateStrategy = { rollingUpdate: { maxUnavailable: "101%" } }),
        ['spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: "101%": must not be greater than 100%'],
      ],
    ],
    frozen: [otherSelector],
    invalidStatus: [
      [
        "negative replicas",
        (object) => (object.status.numberReady = -1),
        ["status.numberReady: Invalid value: -1: must be greater than or equal to 0"],
      ],
    ],
    row: {
      Desired: 0,
      Current: 0,
      Ready: 0,
      "Up-to-date": 0,
      Available: 0,
      "Node Selector": "<none>",
      ...templateCells,
      Selector: "app=web",
    },
  },
  {
    resource: deployments,
    valid: { metadata: { name: "sample" }, spec: { selector, template } },
    change: { spec: { replicas: 3 } },
    status: { replicas: 1 },
    invalid: [noSelector, ...selectorCases("deployment")],
    frozen: [otherSelector],
    invalidStatus: [tooReady],
    row: { Ready: "0/1", "Up-to-date": 0, Available: 0, ...templateCells, Selector: "app=web" },
  },
  {
    resource: replicaSets,
    valid: { metadata: { name: "sample" }, spec: { selector, template } },
    change: { spec: { replicas: 3 } },
    status: { replicas: 1 },
    invalid: [noSelector, ...selectorCases("deployment")],
    frozen: [otherSelector],
    invalidStatus: [tooReady],
    row: { Desired: 1, Current: 0, Ready: 0, ...templateCells, Selector: "app=web" },
  },
  {
    resource: statefulSets,
    valid: {
      metadata: { name: "sample" },
      spec: {
        serviceName: "web",
        selector,
        template: {
          ...template,
          spec: {
            containers: [{ name: "main", image: "example/app:1", volumeMounts: [{ name: "data", mountPath: "/d" }] }],
          },
        },
        volumeClaimTemplates: [
          {
            metadata: { name: "data" },
            spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } },
          },
        ],
      },
    },
    change: { spec: { replicas: 3 } },
    status: { replicas: 1, availableReplicas: 0 },
    invalid: [
      noSelector,
      ...selectorCases("statefulset"),
      [
        "a name with dots",
        ({ metadata }) => (metadata.name = "a.b"),
        ['metadata.name: Invalid value: "a.b": must not contain dots'],
      ],
      [
        "an unknown pod management policy",
        ({ spec }) => (spec.podManagementPolicy = "Random"),
        [`spec.podManagementPolicy: Invalid value: "Random": must be 'OrderedReady' or 'Parallel'`],
      ],
      [
        "another strategy",
        ({ spec }) => (spec.updateStrategy = { type: "Recreate" }),
        [`spec.updateStrategy: Invalid value: {"type":"Recreate"}: must be 'RollingUpdate' or 'OnDelete'`],
      ],
      [
        "a partition with the strategy OnDelete",
        ({ spec }) => (spec.updateStrategy = { type: "OnDelete", rollingUpdate: { partition: 1 } }),
        [
          `spec.updateStrategy.rollingUpdate: Invalid value: {"partition":1}: only allowed for updateStrategy 'RollingUpdate'`,
        ],
      ],
      [
        "numbers out of range",
        ({ spec }) =>
          Object.assign(spec, {
            replicas: -1,
            ordinals: { start: -1 },
            updateStrategy: { rollingUpdate: { partition: -1, maxUnavailable: 0 } },
          }),
        [
          "spec.updateStrategy.rollingUpdate.partition: Invalid value: -1: must be greater than or equal to 0",
          "spec.updateStrategy.rollingUpdate.maxUnavailable: Invalid value: 0: cannot be 0",
          "spec.replicas: Invalid value: -1: must be greater than or equal to 0",
          "spec.ordinals.start: Invalid value: -1: must be greater than or equal to 0",
        ],
      ],
      [
        "an unknown retention policy",
        ({ spec }) => (spec.persistentVolumeClaimRetentionPolicy = { whenDeleted: "Recycle" }),
        [
          'spec.persistentVolumeClaimRetentionPolicy.whenDeleted: Unsupported value: "Recycle": supported values: "Retain", "Delete"',
        ],
      ],
      [
        "a mount without a volume",
        ({ spec }) => (spec.template.spec.containers[0].volumeMounts[0].name = "other"),
        ['spec.template.spec.containers[0].volumeMounts[0].name: Not found: "other"'],
      ],
      [
        "a volume claim template with size 0",
        ({ spec }) => (spec.volumeClaimTemplates[0].spec.resources.requests.storage = "0"),
        ['spec.volumeClaimTemplates[0].spec.resources[storage]: Invalid value: "0": must be greater than zero'],
      ],
      [
        "a bad service name",
        ({ spec }) => (spec.serviceName = "Web"),
        [expect.stringMatching(/^spec.serviceName: Invalid value: "Web": a lowercase RFC 1123 label must consist of/)],
      ],
    ],
    frozen: [
      [
        "another service",
        ({ spec }) => (spec.serviceName = "other"),
        [
          "spec: Forbidden: updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', 'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden",
        ],
      ],
    ],
    invalidStatus: [
      tooReady,
      [
        "more available than ready replicas",
        (object) => (object.status = { replicas: 1, availableReplicas: 1 }),
        ["status.availableReplicas: Invalid value: 1: cannot be greater than status.readyReplicas"],
      ],
    ],
    row: { Ready: "0/1", ...templateCells },
  },
];
