import { expect } from "bun:test";
import { certificateSigningRequests } from "#api/kinds/certificates/v1/certificatesigningrequest.ts";
import { flowSchemas } from "#api/kinds/flowcontrol/v1/flowschema.ts";
import { priorityLevelConfigurations } from "#api/kinds/flowcontrol/v1/prioritylevelconfiguration.ts";
import type { KindSample } from "./sample.ts";

const resourceRule = { verbs: ["get"], apiGroups: [""], resources: ["pods"], namespaces: ["*"] };
const verbs = '"create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"';

/** An ECDSA certificate request for `CN=sample`, created with openssl. */
const request =
  "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlITU1ITUNBUUF3RVRFUE1BMEdBMVVFQXd3R2MyRnRjR3hsTUZrd0V3WUhLb1pJemowQ0FRWUlLb1pJemowRApBUWNEUWdBRS9mOWxNcHBMc2VZRlRCcWtvdHdoUzRtaG96c2JzK3BwM0VqVExBLzMwRVB0ZWREclc2TVV6OUc3ClpLc0Y1S2h0SmJwaW4vUmcvN1pDOFg0WHJ5aDZBS0FBTUFvR0NDcUdTTTQ5QkFNQ0Ewa0FNRVlDSVFERTZYaVgKTmY4Q2F1M0RDV1U1U2d5QzJwVU1sWi9Ma0pNeHowb25aQ2wzUkFJaEFJVFFtc3VSSlpmKzBZT2lTK0QwTVJ2cAoya29URUFrV1lSUkd0bmRUNTI4VAotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K";

export const controlSamples: readonly KindSample[] = [
  {
    resource: certificateSigningRequests,
    valid: {
      metadata: { name: "sample" },
      spec: {
        request,
        signerName: "example.com/serving",
        usages: ["digital signature", "server auth"],
        expirationSeconds: 3600,
      },
    },
    status: { conditions: [{ type: "Failed", status: "True", reason: "No", message: "not today" }] },
    invalid: [
      [
        "an empty spec",
        (object) => (object.spec = {}),
        [
          'spec.request: Invalid value: "": PEM block type must be CERTIFICATE REQUEST',
          "spec.usages: Required value",
          "spec.signerName: Required value",
          `spec.signerName: Invalid value: "": must be a fully qualified domain and path of the form 'example.com/signer-name'`,
        ],
      ],
      [
        "a certificate instead of a request",
        ({ spec }) => (spec.request = btoa("-----BEGIN CERTIFICATE-----\nMA==\n-----END CERTIFICATE-----\n")),
        [expect.stringMatching(/^spec.request: Invalid value: ".*": PEM block type must be CERTIFICATE REQUEST$/)],
      ],
      [
        "an invalid request",
        ({ spec }) =>
          (spec.request = btoa("-----BEGIN CERTIFICATE REQUEST-----\nMAMCAQA=\n-----END CERTIFICATE REQUEST-----\n")),
        [expect.stringMatching(/^spec.request: Invalid value: ".*": asn1: structure error/)],
      ],
      [
        "repeated and unknown usages",
        ({ spec }) => (spec.usages = ["signing", "signing", "tea"]),
        [
          'spec.usages[1]: Duplicate value: "signing"',
          expect.stringMatching(/^spec.usages\[2\]: Unsupported value: "tea": supported values: "any", "cert sign", /),
        ],
      ],
      [
        "a signer without a domain",
        ({ spec }) => (spec.signerName = "example/A"),
        [
          'spec.signerName: Invalid value: "example": should be a domain with at least two segments separated by dots',
          expect.stringMatching(/^spec.signerName: Invalid value: "A": validating label "A": a lowercase RFC 1123/),
        ],
      ],
      [
        "the legacy signer, and a short duration",
        ({ spec }) => Object.assign(spec, { signerName: "kubernetes.io/legacy-unknown", expirationSeconds: 599 }),
        [
          'spec.signerName: Invalid value: "kubernetes.io/legacy-unknown": the legacy signerName is not allowed via this API version',
          "spec.expirationSeconds: Invalid value: 599: may not specify a duration less than 600 seconds (10 minutes)",
        ],
      ],
    ],
    invalidStatus: [
      [
        "an approval in a status update",
        (object) => (object.status = { conditions: [{ type: "Approved", status: "True" }] }),
        ['status.conditions: Forbidden: updates may not add a condition of type "Approved"'],
      ],
      [
        "an invalid Failed condition",
        (object) => (object.status = { conditions: [{ type: "Failed", status: "False" }] }),
        ['status.conditions[0].status: Unsupported value: "False": supported values: "True"'],
      ],
      [
        "an invalid certificate",
        (object) => (object.status = { certificate: btoa("nothing") }),
        ['status.certificate: Invalid value: "<certificate data>": must contain at least one CERTIFICATE PEM block'],
      ],
    ],
    row: {
      SignerName: "example.com/serving",
      Requestor: "tester",
      RequestedDuration: "60m",
      Condition: "Pending",
    },
  },
  {
    resource: flowSchemas,
    valid: {
      metadata: { name: "sample" },
      spec: {
        priorityLevelConfiguration: { name: "sample" },
        distinguisherMethod: { type: "ByUser" },
        rules: [{ subjects: [{ kind: "User", user: { name: "*" } }], resourceRules: [resourceRule] }],
      },
    },
    change: { spec: { matchingPrecedence: 2000 } },
    status: { conditions: [{ type: "Dangling", status: "False" }] },
    invalid: [
      [
        "an empty spec",
        (object) => (object.spec = { matchingPrecedence: 10_001 }),
        [
          "spec.matchingPrecedence: Invalid value: 10001: must not be greater than 10000",
          "spec.priorityLevelConfiguration.name: Required value: must reference a priority level",
        ],
      ],
      [
        "a reserved precedence",
        ({ spec }) => (spec.matchingPrecedence = 1),
        ["spec.matchingPrecedence: Invalid value: 1: only the schema named 'exempt' may have matchingPrecedence 1"],
      ],
      [
        "rules without subjects and resources",
        ({ spec }) => (spec.rules = [{}]),
        [
          "spec.rules[0].subjects: Required value: subjects must contain at least one value",
          "spec.rules[0]: Required value: at least one of resourceRules and nonResourceRules has to be non-empty",
        ],
      ],
      [
        "subjects that do not fit their kind",
        ({ spec }) =>
          (spec.rules[0].subjects = [
            { kind: "User", group: { name: "a" } },
            { kind: "Group", group: {} },
            { kind: "ServiceAccount", serviceAccount: {} },
            { kind: "Robot" },
          ]),
        [
          "spec.rules[0].subjects[0].user: Required value: user is required when subject kind is 'User'",
          "spec.rules[0].subjects[0].group: Forbidden: group is forbidden when subject kind is not 'Group'",
          "spec.rules[0].subjects[1].group.name: Required value",
          "spec.rules[0].subjects[2].serviceAccount.name: Required value",
          "spec.rules[0].subjects[2].serviceAccount.namespace: Required value: must specify namespace for service account",
          'spec.rules[0].subjects[3].kind: Unsupported value: "Robot": supported values: "Group", "ServiceAccount", "User"',
        ],
      ],
      [
        "wildcards together with other values",
        ({ spec }) =>
          (spec.rules[0].resourceRules = [
            { verbs: ["*", "get"], apiGroups: ["*", "a"], resources: ["*", "b"], namespaces: ["*", "c"] },
            { verbs: ["eat"], apiGroups: [""], resources: ["a"] },
          ]),
        [
          `spec.rules[0].resourceRules[0].verbs: Invalid value: ["*","get"]: if '*' is present, must not specify other verbs`,
          `spec.rules[0].resourceRules[0].apiGroups: Invalid value: ["*","a"]: if '*' is present, must not specify other api groups`,
          `spec.rules[0].resourceRules[0].resources: Invalid value: ["*","b"]: if '*' is present, must not specify other resources`,
          `spec.rules[0].resourceRules[0].namespaces: Invalid value: ["*","c"]: if '*' is present, must not specify other namespaces`,
          `spec.rules[0].resourceRules[1].verbs: Unsupported value: ["eat"]: supported values: ${verbs}`,
          "spec.rules[0].resourceRules[1].namespaces: Required value: resource rules that are not cluster scoped must supply at least one namespace",
        ],
      ],
      [
        "invalid paths",
        ({ spec }) =>
          (spec.rules[0].nonResourceRules = [{ verbs: ["get"], nonResourceURLs: ["", "a", "/a b", "/a//b", "/a*"] }]),
        [
          'spec.rules[0].nonResourceRules[0].nonResourceURLs[0]: Invalid value: "": must not be empty',
          'spec.rules[0].nonResourceRules[0].nonResourceURLs[1]: Invalid value: "a": must start with slash',
          'spec.rules[0].nonResourceRules[0].nonResourceURLs[2]: Invalid value: "/a b": must not contain white-space',
          'spec.rules[0].nonResourceRules[0].nonResourceURLs[3]: Invalid value: "/a//b": must not contain double slash',
          'spec.rules[0].nonResourceRules[0].nonResourceURLs[4]: Invalid value: "/a*": wildcard can only do suffix matching',
        ],
      ],
      [
        "the name catch-all with another spec",
        ({ metadata }) => (metadata.name = "catch-all"),
        [expect.stringMatching(/^spec: Invalid value: .*: spec of 'catch-all' must equal the fixed value$/)],
      ],
    ],
    invalidStatus: [
      [
        "a repeated condition, and one without a type",
        (object) => (object.status = { conditions: [{ type: "A" }, { type: "A" }, {}] }),
        [
          'status.conditions[1].type: Duplicate value: "A"',
          "status.conditions[2].type: Required value: must not be empty",
        ],
      ],
    ],
    row: { PriorityLevel: "sample", MatchingPrecedence: "1000", DistinguisherMethod: "ByUser", MissingPL: "?" },
  },
  {
    resource: priorityLevelConfigurations,
    valid: {
      metadata: { name: "sample" },
      spec: { type: "Limited", limited: { limitResponse: { type: "Queue", queuing: {} } } },
    },
    change: { spec: { limited: { nominalConcurrencyShares: 40 } } },
    status: { conditions: [{ type: "Fine", status: "True" }] },
    invalid: [
      [
        "an exemption",
        ({ spec }) => (spec.type = "Exempt"),
        [
          `spec.type: Invalid value: "Exempt": type must be 'Exempt' if and only if name is 'exempt'`,
          "spec.limited: Forbidden: must be nil if the type is not Limited",
        ],
      ],
      [
        "no limits",
        (object) => (object.spec = { type: "Limited" }),
        ["spec.limited: Required value: must not be empty when type is Limited"],
      ],
      [
        "an unknown type",
        (object) => (object.spec = {}),
        ['spec.type: Unsupported value: "": supported values: "Exempt", "Limited"'],
      ],
      [
        "shares out of range",
        ({ spec }) =>
          Object.assign(spec.limited, {
            nominalConcurrencyShares: -1,
            lendablePercent: 101,
            borrowingLimitPercent: -1,
          }),
        [
          "spec.limited.nominalConcurrencyShares: Invalid value: -1: must be a non-negative integer",
          "spec.limited.lendablePercent: Invalid value: 101: must be between 0 and 100, inclusive",
          "spec.limited.borrowingLimitPercent: Invalid value: -1: if specified, must be a non-negative integer",
        ],
      ],
      [
        "queuing settings with the response Reject",
        ({ spec }) => (spec.limited.limitResponse.type = "Reject"),
        ["spec.limited.limitResponse.queuing: Forbidden: must be nil if limited.limitResponse.type is not Limited"],
      ],
      [
        "a hand size that is too large for the queues",
        ({ spec }) => (spec.limited.limitResponse.queuing = { queues: 1024, handSize: 7, queueLengthLimit: -1 }),
        [
          "spec.limited.limitResponse.queuing.queueLengthLimit: Invalid value: -1: must be positive",
          "spec.limited.limitResponse.queuing.handSize: Invalid value: 7: required entropy bits of deckSize 1024 and handSize 7 should not be greater than 60",
        ],
      ],
      [
        "the name catch-all with another spec",
        ({ metadata }) => (metadata.name = "catch-all"),
        [expect.stringMatching(/^spec: Invalid value: .*: spec of 'catch-all' must equal the fixed value$/)],
      ],
    ],
    row: {
      Type: "Limited",
      NominalConcurrencyShares: "30",
      Queues: "64",
      HandSize: "8",
      QueueLengthLimit: "50",
    },
  },
];
