import { expect } from "bun:test";
import { clusterRoleBindings } from "#api/kinds/rbac/v1/clusterrolebinding.ts";
import { clusterRoles } from "#api/kinds/rbac/v1/clusterrole.ts";
import { roleBindings } from "#api/kinds/rbac/v1/rolebinding.ts";
import { roles } from "#api/kinds/rbac/v1/role.ts";
import type { InvalidCase, KindSample } from "./sample.ts";

const group = "rbac.authorization.k8s.io";
const rule = { verbs: ["get"], apiGroups: [""], resources: ["pods"] };

const badRules: readonly InvalidCase[] = [
  [
    "an empty rule",
    (role) => (role.rules = [{}]),
    [
      "rules[0].verbs: Required value: verbs must contain at least one value",
      "rules[0].apiGroups: Required value: resource rules must supply at least one api group",
      "rules[0].resources: Required value: resource rules must supply at least one resource",
    ],
  ],
  [
    "a name with / and %",
    (role) => (role.metadata.name = "a/b%c"),
    [
      `metadata.name: Invalid value: "a/b%c": may not contain '/'`,
      `metadata.name: Invalid value: "a/b%c": may not contain '%'`,
    ],
  ],
  ['the name ".."', (role) => (role.metadata.name = ".."), [`metadata.name: Invalid value: "..": may not be '..'`]],
];

const mixedRule = [
  'rules[0].nonResourceURLs: Invalid value: ["/healthz"]: rules cannot apply to both regular resources and non-resource URLs',
];

const badBindings: readonly InvalidCase[] = [
  [
    "no role",
    (binding) => delete binding.roleRef,
    [
      `roleRef.apiGroup: Unsupported value: "": supported values: "${group}"`,
      expect.stringContaining('roleRef.kind: Unsupported value: ""'),
      "roleRef.name: Required value",
    ],
  ],
  [
    "invalid subjects",
    (binding) =>
      (binding.subjects = [
        { kind: "ServiceAccount", name: "A_b", namespace: "x", apiGroup: "v1" },
        { kind: "User" },
        { kind: "Group", name: "g", apiGroup: "other" },
        { kind: "Robot", name: "r" },
      ]),
    [
      expect.stringContaining('subjects[0].name: Invalid value: "A_b": a lowercase RFC 1123 subdomain'),
      'subjects[0].apiGroup: Unsupported value: "v1": supported values: ""',
      "subjects[1].name: Required value",
      'subjects[1].name: Invalid value: "": user name cannot be empty',
      `subjects[2].apiGroup: Unsupported value: "other": supported values: "${group}"`,
      'subjects[3].kind: Unsupported value: "Robot": supported values: "ServiceAccount", "User", "Group"',
    ],
  ],
];

const otherRole: readonly InvalidCase[] = [
  [
    "another role",
    (binding) => (binding.roleRef.name = "other"),
    [expect.stringMatching(/^roleRef: Invalid value: .*: cannot change roleRef$/)],
  ],
];

const subjects = [
  { kind: "User", name: "ada" },
  { kind: "User", name: "bob" },
  { kind: "Group", name: "ops" },
  { kind: "ServiceAccount", name: "ci", namespace: "default" },
];
const subjectCells = { Users: "ada, bob", Groups: "ops", ServiceAccounts: "default/ci" };

export const rbacSamples: readonly KindSample[] = [
  {
    resource: clusterRoleBindings,
    valid: { metadata: { name: "system:sample" }, roleRef: { kind: "ClusterRole", name: "view" }, subjects },
    change: { subjects: [{ kind: "User", name: "eve" }] },
    invalid: [
      ...badBindings,
      [
        "a Role instead of a ClusterRole",
        (binding) => (binding.roleRef.kind = "Role"),
        ['roleRef.kind: Unsupported value: "Role": supported values: "ClusterRole"'],
      ],
      [
        "a service account without a namespace",
        (binding) => (binding.subjects = [{ kind: "ServiceAccount", name: "a" }]),
        ["subjects[0].namespace: Required value"],
      ],
    ],
    frozen: otherRole,
    row: { Role: "ClusterRole/view", ...subjectCells },
  },
  {
    resource: clusterRoles,
    valid: { metadata: { name: "system:sample" }, rules: [rule, { verbs: ["get"], nonResourceURLs: ["/healthz"] }] },
    change: { rules: [{ ...rule, verbs: ["list"] }] },
    invalid: [
      ...badRules,
      [
        "a rule with resources and URLs",
        (role) => (role.rules = [{ ...rule, nonResourceURLs: ["/healthz"] }]),
        mixedRule,
      ],
      [
        "an aggregation without selectors",
        (role) => (role.aggregationRule = {}),
        [
          "aggregationRule.clusterRoleSelectors: Required value: at least one clusterRoleSelector required if aggregationRule is non-nil",
        ],
      ],
      [
        "an aggregation with an invalid selector",
        (role) =>
          (role.aggregationRule = { clusterRoleSelectors: [{ matchExpressions: [{ key: "a", operator: "Is" }] }] }),
        [
          'aggregationRule.clusterRoleSelectors[0].matchExpressions[0].operator: Invalid value: "Is": not a valid selector operator',
        ],
      ],
    ],
  },
  {
    resource: roleBindings,
    valid: { metadata: { name: "sample" }, roleRef: { kind: "Role", name: "reader" }, subjects },
    change: { subjects: [{ kind: "User", name: "eve" }] },
    invalid: badBindings,
    frozen: otherRole,
    row: { Role: "Role/reader", ...subjectCells },
  },
  {
    resource: roles,
    valid: { metadata: { name: "sample" }, rules: [rule] },
    change: { rules: [{ ...rule, verbs: ["list"] }] },
    invalid: [
      ...badRules,
      [
        "a rule for URLs",
        (role) => (role.rules = [{ verbs: ["get"], nonResourceURLs: ["/healthz"] }]),
        ['rules[0].nonResourceURLs: Invalid value: ["/healthz"]: namespaced rules cannot apply to non-resource URLs'],
      ],
    ],
  },
];
