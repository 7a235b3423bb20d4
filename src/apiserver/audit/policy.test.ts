import { describe, expect, test } from "bun:test";
import { ConfigurationFileError } from "#api/crd/index.ts";
import { requestInfo } from "../request-info.ts";
import type { UserInfo } from "../types.ts";
import { auditRedactedResources } from "./secrets.ts";
import { defaultAuditPolicy } from "./default-policy.ts";
import { auditedObjectName } from "./event.ts";
import { compileAuditPolicy, type AuditPolicy, auditPolicyConfigKind } from "./policy.ts";

const head = "apiVersion: audit.k8s.io/v1\nkind: Policy\n";
const user = (username: string, ...groups: string[]): UserInfo => ({
  username,
  groups: [...groups, "system:authenticated"],
});
const jane = user("jane");

/** The level of `METHOD path` for a user. */
function levelWith(policy: AuditPolicy): (request: string, as?: UserInfo) => string {
  const find = compileAuditPolicy(policy);
  return (request, as = jane) => {
    const [method = "", path = ""] = request.split(" ");
    const url = new URL(path, "https://api");
    const info = requestInfo(method, url)!;
    return find(as, info, () => auditedObjectName(info, url)).level;
  };
}

/** Rules of the profile that Google's clusters have. */
const cloud = auditPolicyConfigKind.parse(`${head}
omitStages: [RequestReceived]
rules:
- { level: None, users: ["system:kube-proxy"], verbs: [watch], resources: [{ resources: [endpoints, services] }] }
- level: None
  users: ["system:unsecured"]
  namespaces: [kube-system]
  verbs: [get]
  resources: [{ group: "", resources: [configmaps] }]
- { level: None, userGroups: ["system:nodes"], verbs: [get], resources: [{ resources: [nodes, nodes/status] }] }
- level: None
  users: ["system:kube-scheduler"]
  verbs: [get, update]
  namespaces: [kube-system]
  resources: [{ resources: [endpoints] }]
- { level: None, nonResourceURLs: ["/healthz*", /version, "/swagger*"] }
- { level: None, resources: [{ resources: [events] }] }
- level: Request
  userGroups: ["system:nodes"]
  verbs: [update, patch]
  resources: [{ resources: [nodes/status, pods/status] }]
  omitStages: [ResponseStarted]
- { level: Metadata, resources: [{ resources: [secrets, configmaps, serviceaccounts/token] }] }
- { level: Request, verbs: [get, list, watch], resources: [{ group: "" }, { group: apps }] }
- { level: RequestResponse, resources: [{ group: "" }, { group: apps }] }
- { level: Metadata }
`);

describe("an audit policy", () => {
  const level = levelWith(cloud);
  const node = user("system:node:n1", "system:nodes");

  test.each([
    ["GET /api/v1/services?watch=1", user("system:kube-proxy"), "None"],
    ["GET /api/v1/services", user("system:kube-proxy"), "Request"],
    ["GET /api/v1/namespaces/kube-system/configmaps/a", user("system:unsecured"), "None"],
    ["GET /api/v1/namespaces/default/configmaps/a", user("system:unsecured"), "Metadata"],
    ["GET /api/v1/nodes/n1/status", node, "None"],
    ["PATCH /api/v1/nodes/n1/status", node, "Request"],
    ["PATCH /api/v1/nodes/n1/status", jane, "RequestResponse"],
    ["PUT /api/v1/namespaces/kube-system/endpoints/a", user("system:kube-scheduler"), "None"],
    ["GET /healthz/etcd", jane, "None"],
    ["GET /version", jane, "None"],
    ["GET /versions", jane, "Metadata"],
    ["POST /api/v1/namespaces/a/events", jane, "None"],
    ["POST /apis/events.k8s.io/v1/namespaces/a/events", jane, "Metadata"],
    ["POST /api/v1/namespaces/a/serviceaccounts/b/token", jane, "Metadata"],
    ["POST /api/v1/namespaces/a/serviceaccounts", jane, "RequestResponse"],
    ["GET /apis/apps/v1/deployments", jane, "Request"],
    ["DELETE /apis/apps/v1/namespaces/a/deployments/b", jane, "RequestResponse"],
    ["GET /apis/batch/v1/jobs", jane, "Metadata"],
  ] as const)("selects the audit level for %s by %p", (request, as, expected) => {
    expect(level(request, as)).toBe(expected);
  });

  test("matches wildcards and names", () => {
    const match = (resources: readonly string[], resourceNames: readonly string[] = []) => {
      const matched = levelWith({ rules: [{ level: "Metadata", resources: [{ resources, resourceNames }] }] });
      const paths = [
        "pods/a",
        "pods/a/log",
        "pods/a/exec",
        "nodes/a",
        "nodes/a/log",
        "pods?fieldSelector=x=y,metadata.name=a",
      ];
      return paths.filter((path) => matched(`GET /api/v1/${path}`) === "Metadata");
    };
    expect(match(["*"])).toHaveLength(6);
    expect(match(["pods"])).toEqual(["pods/a", "pods?fieldSelector=x=y,metadata.name=a"]);
    expect(match(["pods/log"])).toEqual(["pods/a/log"]);
    expect(match(["*/log"])).toEqual(["pods/a/log", "nodes/a/log"]);
    expect(match(["pods/*"])).toHaveLength(4);
    expect(match(["*"], ["a"])).toHaveLength(6);
    expect(match(["*"], ["b"])).toEqual([]);
  });

  test("requests without a user match only rules without users or groups", () => {
    const find = compileAuditPolicy({ rules: [{ level: "Request", userGroups: ["g"] }, { level: "Metadata" }] });
    const info = { type: "path", verb: "get", path: "/api" } as const;
    expect(find(undefined, info, () => "").level).toBe("Metadata");
  });

  test("honors omitStages on both the policy and the rule", () => {
    const find = compileAuditPolicy({
      rules: [{ level: "Metadata", omitStages: ["Panic"], omitManagedFields: false }],
      omitStages: ["RequestReceived"],
      omitManagedFields: true,
    });
    const found = find(jane, { type: "path", verb: "get", path: "/" }, () => "");
    expect([...found.omitted, found.omitManagedFields]).toEqual(["RequestReceived", "Panic", false]);
  });
});

test.each([
  ["rules: []", "rules in body should have at least 1 items"],
  ["", "rules: Required value"],
  ["rules: [{}]", "rules[0].level: Required value"],
  ["rules: [{level: All}]", 'rules[0].level: Unsupported value: "All": supported values: "None", "Metadata"'],
  ["rules: [{level: None, user: [a]}]", 'unknown field "rules[0].user"'],
  ["rules: [{level: None, users: a}]", "rules[0].users in body must be of type array"],
  ["rules: [{level: None}]\nomitStages: [Response]", 'omitStages[0]: Unsupported value: "Response"'],
  ["rules: [{level: None, nonResourceURLs: [healthz]}]", "must begin with a '/' character"],
  ['rules: [{level: None, nonResourceURLs: ["/a*b"]}]', "must be the final character of the rule"],
  [
    "rules: [{level: None, nonResourceURLs: [/a], namespaces: [b]}]",
    'rules[0].nonResourceURLs: Invalid value: ["/a"]: rules cannot apply to both regular resources and non-resource URLs',
  ],
  ["rules: [{level: None, resources: [{group: apps/v1}]}]", 'rules[0].resources[0].group: Invalid value: "apps/v1"'],
  ["rules: [{level: None, resources: [{resourceNames: [a]}]}]", "using resourceNames requires at least one resource"],
])("an invalid audit policy is rejected: %s", (text, message) => {
  expect(() => auditPolicyConfigKind.parse(head + text)).toThrow(ConfigurationFileError);
  expect(() => auditPolicyConfigKind.parse(head + text)).toThrow(message);
});

test.each([
  ["[{level: Metadata}]", []],
  ["[{level: RequestResponse, resources: [{group: apps}]}]", []],
  ["[{level: RequestResponse, nonResourceURLs: ['*']}]", []],
  ["[{level: None, resources: [{resources: [secrets]}]}, {level: Request, resources: [{resources: [secrets]}]}]", []],
  [
    "[{level: None, users: [a], resources: [{resources: [secrets]}]}, {level: Request, resources: [{resources: [secrets]}]}]",
    ["/secrets"],
  ],
  ["[{level: Request, resources: [{resources: [serviceaccounts/*]}]}]", ["/serviceaccounts/token"]],
  [
    "[{level: Request, verbs: [create], resources: [{group: authentication.k8s.io}]}]",
    ["authentication.k8s.io/tokenreviews"],
  ],
])("with the rules %s, the bodies of %j are withheld because they contain secrets", (rules, resources) => {
  expect(auditRedactedResources(auditPolicyConfigKind.parse(`${head}rules: ${rules}`))).toEqual(resources);
});

test("the default policy logs who changed what, but not the routine work of cluster components", () => {
  const level = levelWith(defaultAuditPolicy(["system:kube-scheduler"]));
  const node = user("system:node:n1", "system:nodes");
  const pods = "/api/v1/namespaces/a/pods";
  const logged = [
    `POST ${pods}`,
    `DELETE ${pods}/b`,
    `GET ${pods}/b/exec`,
    `POST ${pods}/b/portforward`,
    "GET /api/v1/secrets",
    "GET /api/v1/namespaces/a/services/b/proxy",
    "PATCH /apis/rbac.authorization.k8s.io/v1/clusterroles/a",
    "POST /apis/coordination.k8s.io/v1/namespaces/a/leases",
    "POST /kubun/v1/tokens",
  ];
  expect(logged.filter((request) => level(request) !== "Metadata")).toEqual([]);
  const quiet = [
    `GET ${pods}`,
    "GET /metrics",
    "POST /api/v1/namespaces/a/events",
    "PUT /apis/coordination.k8s.io/v1/namespaces/a/leases/b",
    "POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
    "POST /apis/kubun.dev/v1alpha1/batch",
  ];
  expect(quiet.filter((request) => level(request) !== "None")).toEqual([]);
  const scheduler = user("system:kube-scheduler");
  expect([`POST ${pods}/b/binding`, `DELETE ${pods}/b`].map((request) => level(request, scheduler))).toEqual([
    "None",
    "Metadata",
  ]);
  const ofNode = [`PATCH ${pods}/b/status`, "GET /api/v1/secrets", "POST /api/v1/namespaces/a/serviceaccounts/b/token"];
  expect(ofNode.map((request) => level(request, node))).toEqual(["None", "None", "Metadata"]);
});
