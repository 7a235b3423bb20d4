import { expect } from "bun:test";
import { mutatingAdmissionPolicies } from "#api/kinds/admissionregistration/v1/mutatingadmissionpolicy.ts";
import { mutatingAdmissionPolicyBindings } from "#api/kinds/admissionregistration/v1/mutatingadmissionpolicybinding.ts";
import { mutatingWebhookConfigurations } from "#api/kinds/admissionregistration/v1/mutatingwebhookconfiguration.ts";
import { validatingAdmissionPolicies } from "#api/kinds/admissionregistration/v1/validatingadmissionpolicy.ts";
import { validatingAdmissionPolicyBindings } from "#api/kinds/admissionregistration/v1/validatingadmissionpolicybinding.ts";
import { validatingWebhookConfigurations } from "#api/kinds/admissionregistration/v1/validatingwebhookconfiguration.ts";
import { apiServices } from "#api/kinds/apiregistration/v1/apiservice.ts";
import type { InvalidCase, KindSample } from "./sample.ts";

const rule = { operations: ["CREATE"], apiGroups: [""], apiVersions: ["v1"], resources: ["pods"] };
const webhook = {
  name: "check.example.com",
  clientConfig: { service: { namespace: "default", name: "hook", path: "/check" } },
  rules: [rule],
  sideEffects: "None",
  admissionReviewVersions: ["v1"],
};

const badWebhooks: readonly InvalidCase[] = [
  [
    "an empty webhook",
    (object) => (object.webhooks = [{}]),
    [
      "webhooks[0].name: Required value",
      "webhooks[0].sideEffects: Required value: must specify one of None, NoneOnDryRun",
      "webhooks[0].clientConfig: Required value: exactly one of url or service is required",
      "webhooks[0].admissionReviewVersions: Required value: must specify one of v1, v1beta1",
    ],
  ],
  [
    "short and repeated names",
    ({ webhooks }) => {
      webhooks[0].name = "example.com";
      webhooks.push({ ...webhook, name: "example.com" });
    },
    [
      'webhooks[0].name: Invalid value: "example.com": should be a domain with at least three segments separated by dots',
      'webhooks[1].name: Invalid value: "example.com": should be a domain with at least three segments separated by dots',
      'webhooks[1].name: Duplicate value: "example.com"',
    ],
  ],
  [
    "an empty rule",
    ({ webhooks }) => (webhooks[0].rules = [{}]),
    [
      "webhooks[0].rules[0].operations: Required value",
      "webhooks[0].rules[0].apiGroups: Required value",
      "webhooks[0].rules[0].apiVersions: Required value",
      "webhooks[0].rules[0].resources: Required value",
    ],
  ],
  [
    "wildcards together with other values",
    ({ webhooks }) =>
      (webhooks[0].rules = [
        {
          operations: ["*", "READ"],
          apiGroups: ["*", "apps"],
          apiVersions: ["*", ""],
          resources: ["*", "pods", "pods/*", "pods/status", "*/*"],
          scope: "Some",
        },
      ]),
    [
      `webhooks[0].rules[0].operations: Invalid value: ["*","READ"]: if '*' is present, must not specify other operations`,
      'webhooks[0].rules[0].operations[1]: Unsupported value: "READ": supported values: "*", "CONNECT", "CREATE", "DELETE", "UPDATE"',
      `webhooks[0].rules[0].apiGroups: Invalid value: ["*","apps"]: if '*' is present, must not specify other API groups`,
      `webhooks[0].rules[0].apiVersions: Invalid value: ["*",""]: if '*' is present, must not specify other API versions`,
      "webhooks[0].rules[0].apiVersions[1]: Required value",
      `webhooks[0].rules[0].resources[3]: Invalid value: "pods/status": if 'pods/*' is present, must not specify pods/status`,
      `webhooks[0].rules[0].resources: Invalid value: ["*","pods","pods/*","pods/status","*/*"]: if '*/*' is present, must not specify other resources`,
      `webhooks[0].rules[0].resources: Invalid value: ["*","pods","pods/*","pods/status","*/*"]: if '*' is present, must not specify other resources without subresources`,
      'webhooks[0].rules[0].scope: Unsupported value: "Some": supported values: "*", "Cluster", "Namespaced"',
    ],
  ],
  [
    "values out of range",
    ({ webhooks }) =>
      Object.assign(webhooks[0], {
        failurePolicy: "Retry",
        matchPolicy: "Loose",
        sideEffects: "Some",
        timeoutSeconds: 31,
        admissionReviewVersions: ["v2", "v2"],
      }),
    [
      'webhooks[0].failurePolicy: Unsupported value: "Retry": supported values: "Fail", "Ignore"',
      'webhooks[0].matchPolicy: Unsupported value: "Loose": supported values: "Equivalent", "Exact"',
      'webhooks[0].sideEffects: Unsupported value: "Some": supported values: "None", "NoneOnDryRun"',
      "webhooks[0].timeoutSeconds: Invalid value: 31: the timeout value must be between 1 and 30 seconds",
      'webhooks[0].admissionReviewVersions[1]: Invalid value: "v2": duplicate version',
      'webhooks[0].admissionReviewVersions: Invalid value: ["v2","v2"]: must include at least one of v1, v1beta1',
    ],
  ],
  [
    "a URL with user, query and fragment, and without host",
    ({ webhooks }) => (webhooks[0].clientConfig = { url: "http://user@/path?a=b#c" }),
    [
      `webhooks[0].clientConfig.url: Invalid value: "http": 'https' is the only allowed URL scheme; desired format: https://host[/path]`,
      'webhooks[0].clientConfig.url: Invalid value: "": host must be specified; desired format: https://host[/path]',
      'webhooks[0].clientConfig.url: Invalid value: "user": user information is not permitted in the URL',
      'webhooks[0].clientConfig.url: Invalid value: "c": fragments are not permitted in the URL',
      'webhooks[0].clientConfig.url: Invalid value: "a=b": query parameters are not permitted in the URL',
    ],
  ],
  [
    "an empty service",
    ({ webhooks }) => (webhooks[0].clientConfig = { service: { port: 0, path: "a//b" } }),
    [
      "webhooks[0].clientConfig.service.name: Required value",
      "webhooks[0].clientConfig.service.namespace: Required value",
      "webhooks[0].clientConfig.service.port: Invalid value: 0: port is not valid: must be between 1 and 65535, inclusive",
      `webhooks[0].clientConfig.service.path: Invalid value: "a//b": must start with a '/'`,
      'webhooks[0].clientConfig.service.path: Invalid value: "a//b": segment[0] may not be empty',
      'webhooks[0].clientConfig.service.path: Invalid value: "a//b": segment[1] may not be empty',
    ],
  ],
  [
    "match conditions without a name, or repeated",
    ({ webhooks }) =>
      (webhooks[0].matchConditions = [
        { expression: " " },
        { name: "a", expression: "true" },
        { name: "a", expression: "true" },
      ]),
    [
      "webhooks[0].matchConditions[0].expression: Required value",
      "webhooks[0].matchConditions[0].name: Required value",
      'webhooks[0].matchConditions[2].name: Duplicate value: "a"',
    ],
  ],
];

const matchConstraints = { resourceRules: [rule] };

const badPolicies: readonly InvalidCase[] = [
  [
    "an unknown failure policy",
    ({ spec }) => (spec.failurePolicy = "Retry"),
    ['spec.failurePolicy: Unsupported value: "Retry": supported values: "Fail", "Ignore"'],
  ],
  ["no match constraints", ({ spec }) => delete spec.matchConstraints, ["spec.matchConstraints: Required value"]],
  [
    "no resource rules",
    ({ spec }) => (spec.matchConstraints = {}),
    ["spec.matchConstraints.resourceRules: Required value"],
  ],
  [
    "an empty parameter kind",
    ({ spec }) => (spec.paramKind = { apiVersion: "a/b/c" }),
    [
      'spec.paramKind.apiVersion: Invalid value: "a/b/c": unexpected GroupVersion string: a/b/c',
      "spec.paramKind.kind: Required value",
    ],
  ],
  [
    "repeated resource names in a rule",
    ({ spec }) => (spec.matchConstraints.resourceRules[0] = { ...rule, resourceNames: ["a", "a", "b/c"] }),
    [
      'spec.matchConstraints.resourceRules[0].resourceNames[1]: Duplicate value: "a"',
      `spec.matchConstraints.resourceRules[0].resourceNames[2]: Invalid value: "b/c": may not contain '/'`,
    ],
  ],
  [
    "invalid variables",
    ({ spec }) => (spec.variables = [{}, { name: "for", expression: "1" }]),
    [
      "spec.variables[0].name: Required value: name is not specified",
      "spec.variables[0].expression: Required value: expression is not specified",
      'spec.variables[1].name: Invalid value: "for": name is not a valid CEL identifier',
    ],
  ],
];

const badBindings: readonly InvalidCase[] = [
  ["no policy", ({ spec }) => delete spec.policyName, ["spec.policyName: Required value"]],
  [
    "parameters with a name and a selector",
    ({ spec }) => (spec.paramRef = { name: "a", selector: {}, parameterNotFoundAction: "Hope" }),
    [
      "spec.paramRef.name: Forbidden: name and selector are mutually exclusive",
      "spec.paramRef.selector: Forbidden: name and selector are mutually exclusive",
      'spec.paramRef.parameterNotFoundAction: Unsupported value: "Hope": supported values: "Deny", "Allow"',
    ],
  ],
  [
    "parameters without a name or selector",
    ({ spec }) => (spec.paramRef = {}),
    [
      "spec.paramRef: Required value: one of name or selector must be specified",
      "spec.paramRef.parameterNotFoundAction: Required value",
    ],
  ],
];

const paramRef = { name: "limits", namespace: "default", parameterNotFoundAction: "Deny" };

export const admissionSamples: readonly KindSample[] = [
  {
    resource: mutatingAdmissionPolicies,
    valid: {
      metadata: { name: "sample" },
      spec: {
        matchConstraints,
        paramKind: { apiVersion: "v1", kind: "ConfigMap" },
        mutations: [{ patchType: "JSONPatch", jsonPatch: { expression: "[JSONPatch{op: 'remove', path: '/spec'}]" } }],
        reinvocationPolicy: "Never",
      },
    },
    change: { spec: { reinvocationPolicy: "IfNeeded" } },
    invalid: [
      ...badPolicies,
      [
        "no mutations and no policy",
        ({ spec }) => {
          delete spec.mutations;
          delete spec.reinvocationPolicy;
        },
        [
          "spec.mutations: Required value: mutations must contain at least one item",
          "spec.reinvocationPolicy: Required value",
        ],
      ],
      [
        "mutations that do not fit their patch type",
        ({ spec }) =>
          (spec.mutations = [
            {},
            { patchType: "Sed" },
            { patchType: "JSONPatch", applyConfiguration: { expression: "Object{}" } },
            { patchType: "ApplyConfiguration", applyConfiguration: {} },
          ]),
        [
          "spec.mutations[0].patchType: Required value",
          'spec.mutations[1].patchType: Unsupported value: "Sed": supported values: "ApplyConfiguration", "JSONPatch"',
          "spec.mutations[2].jsonPatch: Required value: must be specified when patchType is JSONPatch",
          'spec.mutations[2].applyConfiguration: Invalid value: "{applyConfiguration}": must not be specified when patchType is JSONPatch',
          "spec.mutations[3].applyConfiguration.expression: Required value: expression is not specified",
        ],
      ],
    ],
    row: { Mutations: 1, ParamKind: "v1/ConfigMap" },
  },
  {
    resource: mutatingAdmissionPolicyBindings,
    valid: { metadata: { name: "sample" }, spec: { policyName: "sample", paramRef } },
    change: { spec: { policyName: "other" } },
    invalid: badBindings,
    row: { PolicyName: "sample", ParamRef: "default/limits" },
  },
  {
    resource: mutatingWebhookConfigurations,
    valid: { metadata: { name: "sample" }, webhooks: [webhook] },
    change: { webhooks: [{ ...webhook, name: "other.example.com" }] },
    invalid: [
      ...badWebhooks,
      [
        "an unknown reinvocation policy",
        ({ webhooks }) => (webhooks[0].reinvocationPolicy = "Always"),
        ['webhooks[0].reinvocationPolicy: Unsupported value: "Always": supported values: "IfNeeded", "Never"'],
      ],
    ],
    row: { Webhooks: 1 },
  },
  {
    resource: validatingAdmissionPolicies,
    valid: {
      metadata: { name: "sample" },
      spec: {
        matchConstraints,
        validations: [{ expression: "object.spec.replicas <= 5", message: "too many" }],
        auditAnnotations: [{ key: "high", valueExpression: "'yes'" }],
      },
    },
    change: { spec: { failurePolicy: "Ignore" } },
    status: { observedGeneration: 1 },
    invalid: [
      ...badPolicies,
      [
        "no validations and audit annotations",
        ({ spec }) => {
          delete spec.validations;
          delete spec.auditAnnotations;
        },
        [
          "spec.validations: Required value: validations or auditAnnotations must contain at least one item",
          "spec.auditAnnotations: Required value: validations or auditAnnotations must contain at least one item",
        ],
      ],
      [
        "invalid validations",
        ({ spec }) => {
          spec.validations = [{ message: "a\nb", messageExpression: " ", reason: "Mood" }];
          spec.auditAnnotations = [
            { key: "a b" },
            { key: "c", valueExpression: "x" },
            { key: "c", valueExpression: "x" },
          ];
        },
        [
          "spec.validations[0].expression: Required value: expression is not specified",
          'spec.validations[0].messageExpression: Invalid value: " ": must be non-empty if specified',
          'spec.validations[0].message: Invalid value: "a\\nb": message must not contain line breaks',
          'spec.validations[0].reason: Unsupported value: "Mood": supported values: "Forbidden", "Invalid", "RequestEntityTooLarge"',
          expect.stringMatching(
            /^spec.auditAnnotations\[0\].key: Invalid value: "sample\/a b": name part must consist of/,
          ),
          "spec.auditAnnotations[0].valueExpression: Required value: valueExpression is not specified",
          'spec.auditAnnotations[2].key: Duplicate value: "c"',
        ],
      ],
    ],
    row: { Validations: 1, ParamKind: "<unset>" },
  },
  {
    resource: validatingAdmissionPolicyBindings,
    valid: { metadata: { name: "sample" }, spec: { policyName: "sample", paramRef, validationActions: ["Deny"] } },
    change: { spec: { validationActions: ["Audit"] } },
    invalid: [
      ...badBindings,
      [
        "no validation actions",
        ({ spec }) => delete spec.validationActions,
        ["spec.validationActions: Required value: at least one validation action is required"],
      ],
      [
        "Deny together with Warn, and repeated actions",
        ({ spec }) => (spec.validationActions = ["Deny", "Warn", "Warn", "Shout"]),
        [
          'spec.validationActions[2]: Duplicate value: "Warn"',
          'spec.validationActions[3]: Unsupported value: "Shout": supported values: "Audit", "Deny", "Warn"',
          'spec.validationActions: Invalid value: ["Deny","Warn","Warn","Shout"]: must not contain both Deny and Warn (repeating the same validation failure information in the API response and headers serves no purpose)',
        ],
      ],
    ],
    row: { PolicyName: "sample", ParamRef: "default/limits" },
  },
  {
    resource: validatingWebhookConfigurations,
    valid: { metadata: { name: "sample" }, webhooks: [webhook] },
    change: { webhooks: [{ ...webhook, name: "other.example.com" }] },
    invalid: badWebhooks,
    row: { Webhooks: 1 },
  },
  {
    resource: apiServices,
    valid: {
      metadata: { name: "v1.example.com" },
      spec: {
        group: "example.com",
        version: "v1",
        service: { namespace: "default", name: "api" },
        groupPriorityMinimum: 1000,
        versionPriority: 15,
      },
    },
    other: {
      metadata: { name: "v2.example.com" },
      spec: { group: "example.com", version: "v2", groupPriorityMinimum: 1000, versionPriority: 15 },
    },
    change: { spec: { versionPriority: 16 } },
    status: { conditions: [{ type: "Available", status: "False", reason: "Gone", message: "no answer" }] },
    invalid: [
      [
        "another name",
        ({ metadata }) => (metadata.name = "v1.other.com"),
        ['metadata.name: Invalid value: "v1.other.com": must be `spec.version+"."+spec.group`: "v1.example.com"'],
      ],
      [
        "no group",
        (object) => {
          object.metadata.name = "v2.";
          Object.assign(object.spec, { group: "", version: "v2" });
        },
        ["spec.group: Required value: only v1 may have an empty group and it better be legacy kube"],
      ],
      [
        "priorities out of range",
        ({ spec }) => Object.assign(spec, { groupPriorityMinimum: 0, versionPriority: 1001 }),
        [
          "spec.groupPriorityMinimum: Invalid value: 0: must be positive and less than 20000",
          "spec.versionPriority: Invalid value: 1001: must be positive and less than 1000",
        ],
      ],
      [
        "insecureSkipTLSVerify for a local APIService",
        ({ spec }) => {
          delete spec.service;
          Object.assign(spec, { caBundle: "YWJj", insecureSkipTLSVerify: true });
        },
        [
          'spec.caBundle: Invalid value: "3 bytes": local APIServices may not have a caBundle',
          "spec.insecureSkipTLSVerify: Invalid value: true: local APIServices may not have insecureSkipTLSVerify",
        ],
      ],
      [
        "an empty service, and insecureSkipTLSVerify with a CA bundle",
        ({ spec }) => Object.assign(spec, { service: { port: 0 }, caBundle: "YWJj", insecureSkipTLSVerify: true }),
        [
          "spec.service.namespace: Required value",
          "spec.service.name: Required value",
          "spec.service.port: Invalid value: 0: port is not valid: must be between 1 and 65535, inclusive",
          "spec.insecureSkipTLSVerify: Invalid value: true: may not be true if caBundle is present",
        ],
      ],
    ],
    invalidStatus: [
      [
        "an unknown condition status",
        (object) => (object.status = { conditions: [{ type: "Available", status: "Perhaps" }] }),
        ['status.conditions[0].status: Unsupported value: "Perhaps": supported values: "True", "False", "Unknown"'],
      ],
    ],
    row: { Service: "default/api", Available: "Unknown" },
  },
];
