import { expect } from "bun:test";
import { cronJobs } from "#api/kinds/batch/v1/cronjob.ts";
import { jobs } from "#api/kinds/batch/v1/job.ts";
import type { UntypedJson } from "../harness.ts";
import { template, templateCells } from "./pod-template.ts";
import type { InvalidCase, KindSample } from "./sample.ts";

const jobTemplate = { ...template, spec: { ...template.spec, restartPolicy: "Never" } };

const rules = (path: string) => `${path}.podFailurePolicy.rules[0]`;

/** The same invalid values in the template of a CronJob. */
function specCases(specOf: (object: UntypedJson) => UntypedJson, path: string): readonly InvalidCase[] {
  return [
    [
      "the restart policy Always",
      (object) => delete specOf(object).template.spec.restartPolicy,
      [`${path}.template.spec.restartPolicy: Required value: valid values: "OnFailure", "Never"`],
    ],
    [
      "an unknown restart policy",
      (object) => (specOf(object).template.spec.restartPolicy = "Twice"),
      [
        `${path}.template.spec.restartPolicy: Unsupported value: "Twice": supported values: "Always", "OnFailure", "Never"`,
        `${path}.template.spec.restartPolicy: Unsupported value: "Twice": supported values: "OnFailure", "Never"`,
      ],
    ],
    [
      "negative numbers",
      (object) => Object.assign(specOf(object), { parallelism: -1, backoffLimit: -2, ttlSecondsAfterFinished: -3 }),
      [
        `${path}.parallelism: Invalid value: -1: must be greater than or equal to 0`,
        `${path}.backoffLimit: Invalid value: -2: must be greater than or equal to 0`,
        `${path}.ttlSecondsAfterFinished: Invalid value: -3: must be greater than or equal to 0`,
      ],
    ],
    [
      "a backoff limit per index without indexes",
      (object) => Object.assign(specOf(object), { backoffLimitPerIndex: 1, maxFailedIndexes: 2 }),
      [
        `${path}.backoffLimitPerIndex: Invalid value: 1: requires indexed completion mode`,
        `${path}.maxFailedIndexes: Invalid value: 2: requires indexed completion mode`,
      ],
    ],
    [
      "indexes without completions",
      (object) => Object.assign(specOf(object), { completionMode: "Indexed", parallelism: 100_001 }),
      [
        `${path}.completions: Required value: when completion mode is Indexed`,
        `${path}.parallelism: Invalid value: 100001: must be less than or equal to 100000 when completion mode is Indexed`,
      ],
    ],
    [
      "an unknown completion mode",
      (object) => (specOf(object).completionMode = "Some"),
      [`${path}.completionMode: Unsupported value: "Some": supported values: "NonIndexed", "Indexed"`],
    ],
    [
      "a managedBy without a domain",
      (object) => (specOf(object).managedBy = "me"),
      [`${path}.managedBy: Invalid value: "me": must be a domain-prefixed path (such as "acme.io/foo")`],
    ],
    [
      "an incomplete failure policy",
      (object) => (specOf(object).podFailurePolicy = { rules: [{}] }),
      [
        `${rules(path)}.action: Required value: valid values: ["Count" "FailIndex" "FailJob" "Ignore"]`,
        `${rules(path)}: Invalid value: specifying one of OnExitCodes and OnPodConditions is required`,
      ],
    ],
    [
      "a failure policy with too many settings",
      (object) =>
        (specOf(object).podFailurePolicy = {
          rules: [
            {
              action: "FailIndex",
              onExitCodes: { operator: "In", containerName: "other", values: [5, 0, 0] },
              onPodConditions: [{ type: "DisruptionTarget", status: "Perhaps" }],
            },
          ],
        }),
      [
        `${rules(path)}.action: Invalid value: "FailIndex": requires the backoffLimitPerIndex to be set`,
        `${rules(path)}.onExitCodes.containerName: Invalid value: "other": must be one of the container or initContainer names in the pod template`,
        `${rules(path)}.onExitCodes.values[1]: Invalid value: 0: must not be 0 for the In operator`,
        `${rules(path)}.onExitCodes.values[2]: Invalid value: 0: must not be 0 for the In operator`,
        `${rules(path)}.onExitCodes.values[2]: Duplicate value: 0`,
        `${rules(path)}.onExitCodes.values: Invalid value: [5,0,0]: must be ordered`,
        `${rules(path)}.onPodConditions[0].status: Unsupported value: "Perhaps": supported values: "False", "True", "Unknown"`,
        `${rules(path)}: Invalid value: specifying both OnExitCodes and OnPodConditions is not supported`,
      ],
    ],
    [
      "a failure policy with the restart policy OnFailure",
      (object) => {
        const spec = specOf(object);
        spec.podFailurePolicy = { rules: [{ action: "Ignore", onPodConditions: [{ type: "DisruptionTarget" }] }] };
        spec.template.spec.restartPolicy = "OnFailure";
        spec.podReplacementPolicy = "TerminatingOrFailed";
      },
      [
        `${path}.podReplacementPolicy: Unsupported value: "TerminatingOrFailed": supported values: "Failed"`,
        `${path}.template.spec.restartPolicy: Invalid value: "OnFailure": only "Never" is supported when podFailurePolicy is specified`,
      ],
    ],
    [
      "a success policy that can never match",
      (object) =>
        Object.assign(specOf(object), {
          completionMode: "Indexed",
          completions: 5,
          successPolicy: {
            rules: [
              {},
              { succeededIndexes: "1,3-9" },
              { succeededIndexes: "2,1" },
              { succeededIndexes: "1-3", succeededCount: 4 },
            ],
          },
        }),
      [
        `${path}.successPolicy.rules[0]: Required value: at least one of succeededCount or succeededIndexes must be specified`,
        `${path}.successPolicy.rules[1].succeededIndexes: Invalid value: "1,3-9": error parsing succeededIndexes: too large index: "9"`,
        `${path}.successPolicy.rules[2].succeededIndexes: Invalid value: "2,1": error parsing succeededIndexes: non-increasing order, previous: 2, current: 1`,
        `${path}.successPolicy.rules[3].succeededCount: Invalid value: 4: must be less than or equal to 3 (the number of indexes in the specified succeededIndexes field)`,
      ],
    ],
  ];
}

const finished = {
  startTime: "2026-11-22T09:00:00Z",
  completionTime: "2026-11-22T09:10:00Z",
  succeeded: 1,
  conditions: [
    { type: "SuccessCriteriaMet", status: "True" },
    { type: "Complete", status: "True" },
  ],
};

const schedule = (text: string, problem: string): InvalidCase => [
  `the schedule ${text}`,
  ({ spec }) => (spec.schedule = text),
  [`spec.schedule: Invalid value: ${JSON.stringify(text)}: ${problem}`],
];

export const batchSamples: readonly KindSample[] = [
  {
    resource: cronJobs,
    valid: {
      metadata: { name: "sample" },
      spec: {
        schedule: "*/5 0-6,12 * jan sun",
        timeZone: "Europe/Berlin",
        jobTemplate: { spec: { template: jobTemplate } },
      },
    },
    change: { spec: { suspend: true } },
    status: { lastScheduleTime: "2026-11-22T09:00:00Z" },
    invalid: [
      ...specCases((object) => object.spec.jobTemplate.spec, "spec.jobTemplate.spec"),
      ["no schedule", ({ spec }) => delete spec.schedule, ["spec.schedule: Required value"]],
      schedule("* * * *", "expected exactly 5 fields, found 4: [* * * *]"),
      schedule("60 * * * *", "end of range (60) above maximum (59): 60"),
      schedule("* * 0 * *", "beginning of range (0) below minimum (1): 0"),
      schedule("5-2 * * * *", "beginning of range (5) beyond end of range (2): 5-2"),
      schedule("*/0 * * * *", "step of range should be a positive number: */0"),
      schedule("x * * * *", 'failed to parse int from x: strconv.Atoi: parsing "x": invalid syntax'),
      schedule("1-2-3 * * * *", "too many hyphens: 1-2-3"),
      schedule("1/2/3 * * * *", "too many slashes: 1/2/3"),
      schedule("@often", "unrecognized descriptor: @often"),
      schedule("@every 5", 'failed to parse duration @every 5: time: invalid duration "5"'),
      schedule("TZ=UTC 0 0 * * *", "cannot use TZ or CRON_TZ in schedule, use timeZone field instead"),
      [
        "an unknown time zone",
        ({ spec }) => (spec.timeZone = "Mars/Base"),
        ['spec.timeZone: Invalid value: "Mars/Base": unknown time zone Mars/Base'],
      ],
      [
        "the time zone Local",
        ({ spec }) => (spec.timeZone = "Local"),
        [
          'spec.timeZone: Invalid value: "Local": timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones',
        ],
      ],
      [
        "an unknown concurrency policy",
        ({ spec }) => (spec.concurrencyPolicy = "Queue"),
        ['spec.concurrencyPolicy: Unsupported value: "Queue": supported values: "Allow", "Forbid", "Replace"'],
      ],
      [
        "a selector in the template",
        ({ spec }) =>
          Object.assign(spec.jobTemplate.spec, { selector: { matchLabels: { a: "b" } }, manualSelector: true }),
        [
          'spec.jobTemplate.spec.selector: Invalid value: {"matchLabels":{"a":"b"}}: `selector` will be auto-generated',
          'spec.jobTemplate.spec.manualSelector: Unsupported value: true: supported values: "nil", "false"',
        ],
      ],
      [
        "a name too long for its Jobs",
        ({ metadata }) => (metadata.name = "x".repeat(53)),
        [`metadata.name: Invalid value: "${"x".repeat(53)}": must be no more than 52 characters`],
      ],
    ],
    row: {
      Schedule: "*/5 0-6,12 * jan sun",
      Timezone: "Europe/Berlin",
      Suspend: "False",
      Active: 0,
      "Last Schedule": "<none>",
      ...templateCells,
      Selector: "<none>",
    },
  },
  {
    resource: jobs,
    valid: { metadata: { name: "sample", uid: "uid-1" }, spec: { template: jobTemplate } },
    change: { spec: { parallelism: 2 } },
    status: { startTime: "2026-11-22T09:00:00Z", active: 1 },
    invalid: [
      ...specCases((object) => object.spec, "spec"),
      [
        "the label of another Job",
        ({ spec }) => (spec.template.metadata.labels["batch.kubernetes.io/job-name"] = "other"),
        [
          `spec.template.metadata.labels[batch.kubernetes.io/job-name]: Invalid value: {"job-name":"sample","batch.kubernetes.io/job-name":"other","controller-uid":"uid-1","batch.kubernetes.io/controller-uid":"uid-1","app":"web"}: must be 'sample'`,
        ],
      ],
      [
        "a selector without manualSelector",
        ({ spec }) => (spec.selector = { matchLabels: { app: "web" } }),
        [
          'spec.selector: Invalid value: {"matchLabels":{"batch.kubernetes.io/controller-uid":"uid-1","app":"web"}}: `selector` not auto-generated',
        ],
      ],
      [
        "manualSelector without a selector",
        ({ spec }) => (spec.manualSelector = true),
        [
          "spec.selector: Required value",
          'spec.template.metadata.labels: Invalid value: {"app":"web"}: `selector` does not match template `labels`',
        ],
      ],
      [
        "a name that is too long for its pods",
        (object) => {
          object.metadata.name = "x".repeat(62);
          Object.assign(object.spec, { completionMode: "Indexed", completions: 11 });
        },
        [
          `metadata.name: Invalid value: "${"x".repeat(62)}": will not able to create pod with invalid DNS label: ${"x".repeat(62)}-10`,
        ],
      ],
    ],
    frozen: [
      [
        "another template",
        ({ spec }) => (spec.template.spec.containers[0].image = "other:1"),
        [expect.stringMatching(/^spec.template: Invalid value: .*: field is immutable$/)],
      ],
      [
        "more completions",
        ({ spec }) => (spec.completions = 2),
        ["spec.completions: Invalid value: 2: field is immutable"],
      ],
      [
        "indexes",
        ({ spec }) => (spec.completionMode = "Indexed"),
        ['spec.completionMode: Invalid value: "Indexed": field is immutable'],
      ],
    ],
    invalidStatus: [
      [
        "the condition Complete without SuccessCriteriaMet",
        (object) => (object.status = { ...finished, conditions: [{ type: "Complete", status: "True" }] }),
        [
          "status.conditions: Invalid value: cannot set Complete=True condition without the SuccessCriteriaMet=true condition",
        ],
      ],
      [
        "the conditions Complete and Failed together",
        (object) =>
          (object.status = { ...finished, conditions: [...finished.conditions, { type: "Failed", status: "True" }] }),
        [
          "status.conditions: Invalid value: cannot set Complete=True and Failed=true conditions",
          "status.conditions: Invalid value: cannot set Failed=True condition without the FailureTarget=true condition",
          "status.conditions: Invalid value: cannot set SuccessCriteriaMet=True and Failed=true conditions",
        ],
      ],
      [
        "a completion time before the start time",
        (object) => (object.status = { ...finished, startTime: "2026-11-22T10:00:00Z" }),
        ['status.completionTime: Invalid value: "2026-11-22T09:10:00Z": must be equal to or after `startTime`'],
      ],
      [
        "active pods in a finished Job",
        (object) => (object.status = { ...finished, active: 1, terminating: 2, ready: 3 }),
        [
          "status.active: Invalid value: 1: active>0 is invalid for finished job",
          "status.terminating: Invalid value: 2: terminating>0 is invalid for finished job",
          "status.ready: Invalid value: 3: cannot set more ready pods than active",
        ],
      ],
      [
        "completed indexes out of range",
        (object) => (object.status = { completedIndexes: "0", failedIndexes: "1" }),
        [
          'status.completedIndexes: Invalid value: "0": cannot set non-empty completedIndexes when non-indexed completion mode',
          'status.failedIndexes: Invalid value: "1": cannot set non-null failedIndexes when backoffLimitPerIndex is null',
          'status.failedIndexes: Invalid value: "1": error parsing failedIndexes: too large index: "1"',
        ],
      ],
    ],
    row: {
      Status: "Running",
      Completions: "0/1",
      Duration: "",
      ...templateCells,
      Selector: "batch.kubernetes.io/controller-uid=uid-1",
    },
  },
];
