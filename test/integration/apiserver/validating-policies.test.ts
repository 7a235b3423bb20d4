import { describe, expect, test } from "bun:test";
import { startAuditedServer } from "./audit-harness.ts";
import {
  configMap,
  defaultConfigMapsPath,
  deployment,
  defaultDeploymentsPath,
  mergePatch,
  pod,
  defaultPodsPath,
  serviceAccount,
} from "./fixtures.ts";
import type { JSONSchemaProps } from "#api/types/apiextensions.v1.ts";
import { createCrd, thingCrd, startCustomCluster, crdVersion } from "../custom-resources/definitions.ts";
import { startServer, type TestResponse, type CallOptions, type TestServer } from "./harness.ts";

const group = "/apis/admissionregistration.k8s.io/v1";
const policies = `${group}/validatingadmissionpolicies`;
const bindings = `${group}/validatingadmissionpolicybindings`;

const rule = (resource: string, apiGroup = "", version = "v1", ...operations: readonly string[]) => ({
  apiGroups: [apiGroup],
  apiVersions: [version],
  resources: [resource],
  operations: operations.length > 0 ? operations : ["CREATE", "UPDATE"],
});

interface Given {
  readonly policy?: object;
  readonly binding?: object;
}

/** Creates the policy `p` on ConfigMaps, and its binding `b`. */
async function bind(api: TestServer, validations: readonly object[], { policy, binding }: Given = {}): Promise<void> {
  const matchConstraints = { resourceRules: [rule("configmaps")] };
  const made = [
    await api.call("POST", policies, { metadata: { name: "p" }, spec: { matchConstraints, validations, ...policy } }),
    await api.call("POST", bindings, {
      metadata: { name: "b" },
      spec: { policyName: "p", validationActions: ["Deny"], ...binding },
    }),
  ];
  expect(made.map(({ code, body }) => [code, body.message])).toEqual([
    [201, undefined],
    [201, undefined],
  ]);
}

const outcome = ({ code, body }: TestResponse): unknown => (code < 300 ? code : body.message);
const denied = (message: string, what = 'configmaps "a"'): string =>
  `${what} is forbidden: ValidatingAdmissionPolicy 'p' with binding 'b' denied request: ${message}`;
const create = (api: TestServer, data?: Record<string, string>, options?: CallOptions) =>
  api.call("POST", defaultConfigMapsPath, configMap("a", { labels: { app: "x" } }, data), options);

describe("a ValidatingAdmissionPolicy", () => {
  test("denies requests while it has a binding", async () => {
    await using api = await startServer();
    await bind(api, [{ expression: "object.data.key != 'bad'" }]);
    const { code, body } = await create(api, { key: "bad" });
    const message = denied("failed expression: object.data.key != 'bad'");
    expect([code, body]).toEqual([
      422,
      {
        kind: "Status",
        apiVersion: "v1",
        metadata: {},
        status: "Failure",
        reason: "Invalid",
        code: 422,
        message,
        details: {
          name: "a",
          kind: "configmaps",
          causes: [{ message: message.replace('configmaps "a" is forbidden: ', "") }],
        },
      },
    ]);
    expect((await create(api)).code).toBe(201);
    expect(outcome(await api.call("PATCH", `${defaultConfigMapsPath}/a`, { data: { key: "bad" } }, mergePatch))).toBe(
      message,
    );
    await api.call("DELETE", `${bindings}/b`);
    expect((await api.call("PATCH", `${defaultConfigMapsPath}/a`, { data: { key: "bad" } }, mergePatch)).code).toBe(
      200,
    );
  });

  test("can have its own message and reason", async () => {
    const say = async (validation: object) => {
      await using api = await startServer();
      await bind(api, [{ expression: "false", ...validation }]);
      const { code, body } = await create(api);
      return [code, body.reason, body.message.split("denied request: ")[1]];
    };
    expect(await say({ message: "no", reason: "Forbidden" })).toEqual([403, "Forbidden", "no"]);
    expect(
      await say({ message: "no", messageExpression: "'no ' + object.metadata.name", reason: "RequestEntityTooLarge" }),
    ).toEqual([413, "RequestEntityTooLarge", "no a"]);
    expect(await say({ message: "fallback", messageExpression: "'x' + object.missing" })).toEqual([
      422,
      "Invalid",
      "fallback",
    ]);
    expect(await say({ messageExpression: "'a\\nb'" })).toEqual([422, "Invalid", "failed expression: false"]);
  });

  test("supports the Warn and Audit validationActions", async () => {
    await using api = await startAuditedServer();
    await bind(api, [{ expression: "true" }, { expression: "false", message: "not nice" }], {
      binding: { validationActions: ["Warn", "Audit"] },
      policy: { auditAnnotations: [{ key: "size", valueExpression: "'keys: ' + string(size(object.data))" }] },
    });
    const { code, headers } = await create(api);
    expect(code).toBe(201);
    expect(headers.get("warning")).toBe(
      `299 - "Validation failed for ValidatingAdmissionPolicy 'p' with binding 'b': not nice"`,
    );
    const { annotations } = api.events().at(-1);
    expect(annotations["p/size"]).toBe("keys: 1");
    expect(JSON.parse(annotations["validation.policy.admission.k8s.io/validation_failure"])).toEqual([
      { policy: "p", binding: "b", message: "not nice", expressionIndex: 1, validationActions: ["Warn", "Audit"] },
    ]);
  });

  test("evaluates variables lazily, and lets them reference earlier variables", async () => {
    await using api = await startServer();
    const variables = [
      { name: "keys", expression: "object.data.map(k, k)" },
      { name: "count", expression: "size(variables.keys)" },
      { name: "broken", expression: "object.missing" },
    ];
    const validations = [
      { expression: "variables.count < 2", messageExpression: "'too many: ' + variables.keys.sort().join(',')" },
      { expression: "variables.count < 3 || variables.broken == 1" },
    ];
    await bind(api, validations, { policy: { variables } });
    expect(outcome(await create(api, { b: "", a: "" }))).toBe(denied("too many: a,b"));
    expect(outcome(await create(api, { b: "" }))).toBe(201);
  });

  test("that cannot be evaluated denies the request, unless failurePolicy is Ignore", async () => {
    const fail = async (policy: object) => {
      await using api = await startServer();
      await bind(api, [{ expression: "object.data.missing == 'x'" }], { policy });
      return outcome(await create(api));
    };
    const problem = "expression 'object.data.missing == 'x'' resulted in error: no such key: missing";
    expect(await fail({})).toBe(denied(problem));
    expect(await fail({ failurePolicy: "Ignore" })).toBe(201);
    const slow = "lists.range(1000).all(x, lists.range(1000).all(y, lists.range(1000).all(z, true)))";
    await using api = await startServer();
    await bind(api, [{ expression: slow }]);
    expect(outcome(await create(api))).toBe(
      denied(`expression '${slow}' resulted in error: operation cancelled: actual cost limit exceeded`),
    );
  });
});

describe("a policy matches", () => {
  const concerns = async (given: Given, call: (api: TestServer) => Promise<TestResponse> = create) => {
    await using api = await startServer();
    await bind(api, [{ expression: "false", message: "no" }], given);
    return (await call(api)).code === 422;
  };
  const constraints = (matchConstraints: object): Given => ({
    policy: { matchConstraints: { resourceRules: [rule("*")], ...matchConstraints } },
  });

  test("by rules, selectors and conditions of the policy and its binding", async () => {
    expect(await concerns({})).toBe(true);
    expect(await concerns(constraints({ excludeResourceRules: [rule("configmaps")] }))).toBe(false);
    expect(await concerns(constraints({ resourceRules: [{ ...rule("*"), resourceNames: ["b"] }] }))).toBe(false);
    expect(await concerns(constraints({ resourceRules: [{ ...rule("*"), resourceNames: ["a"] }] }))).toBe(true);
    expect(await concerns(constraints({ objectSelector: { matchLabels: { app: "y" } } }))).toBe(false);
    const here = { matchLabels: { "kubernetes.io/metadata.name": "default" } };
    expect(await concerns(constraints({ namespaceSelector: here }))).toBe(true);
    expect(await concerns({ binding: { matchResources: { namespaceSelector: here } } })).toBe(true);
    expect(await concerns({ binding: { matchResources: { objectSelector: { matchLabels: { app: "y" } } } } })).toBe(
      false,
    );
    expect(await concerns({ binding: { matchResources: { resourceRules: [rule("secrets")] } } })).toBe(false);
    const matchConditions = [{ name: "c", expression: "request.userInfo.username != 'kubernetes-admin'" }];
    expect(await concerns({ policy: { matchConditions } })).toBe(false);
    expect(
      await concerns({ policy: { matchConditions } }, (api) =>
        create(api, {}, { user: { username: "jane", groups: ["system:masters"] } }),
      ),
    ).toBe(true);
  });

  test("DELETE and pod CONNECT requests", async () => {
    const remove = async (api: TestServer) => api.call("DELETE", "/api/v1/namespaces/default/serviceaccounts/x");
    const make = async (api: TestServer, call: () => Promise<TestResponse>) => {
      await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", { metadata: { name: "x" } });
      return call();
    };
    const onDelete = constraints({ resourceRules: [rule("serviceaccounts", "", "v1", "DELETE")] });
    expect(await concerns(onDelete, (api) => make(api, () => remove(api)))).toBe(true);
    const onConnect = constraints({ resourceRules: [rule("pods/exec", "", "v1", "CONNECT")] });
    const exec = async (api: TestServer) => {
      await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);
      await api.call("POST", defaultPodsPath, pod("a"));
      return api.call("POST", `${defaultPodsPath}/a/exec?command=ls`);
    };
    expect(await concerns(onConnect, exec)).toBe(true);
  });

  test("other versions of its resources, converted to its version", async () => {
    const hpa = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
    const scaler = {
      metadata: { name: "a" },
      spec: {
        minReplicas: 1,
        maxReplicas: 3,
        scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "d" },
        metrics: [
          { type: "Resource", resource: { name: "cpu", target: { type: "Utilization", averageUtilization: 42 } } },
        ],
      },
    };
    await using api = await startServer();
    const resourceRules = [rule("horizontalpodautoscalers", "autoscaling", "v1")];
    const expression =
      "object.apiVersion == 'autoscaling/v1' && request.kind.version == 'v1' && request.requestKind.version == 'v2' && object.spec.targetCPUUtilizationPercentage != 42";
    await bind(api, [{ expression, message: "seen" }], { policy: { matchConstraints: { resourceRules } } });
    expect((await api.call("POST", hpa, scaler)).body.message).toEndWith("denied request: seen");
    await api.call("PATCH", `${policies}/p`, { spec: { matchConstraints: { matchPolicy: "Exact" } } }, mergePatch);
    expect((await api.call("POST", hpa, scaler)).code).toBe(201);
  });

  test("no admission policies, so that a broken policy can be deleted", async () => {
    await using api = await startServer();
    const everything = { apiGroups: ["*"], apiVersions: ["*"], resources: ["*"], operations: ["*"] };
    await bind(api, [{ expression: "false" }], { policy: { matchConstraints: { resourceRules: [everything] } } });
    expect((await create(api)).code).toBe(422);
    const webhooks = await api.call("POST", `${group}/validatingwebhookconfigurations`, { metadata: { name: "w" } });
    expect(webhooks.body.message).toContain("'p' with binding 'b' denied request");
    expect((await api.call("DELETE", `${bindings}/b`)).code).toBe(200);
    expect((await create(api)).code).toBe(201);
  });
});

describe("parameters", () => {
  const paramKind = { apiVersion: "v1", kind: "ConfigMap" };
  const limit = {
    expression: "int(params.data.max) >= object.spec.replicas",
    messageExpression: "'max ' + params.data.max",
  };
  const onDeployments = { paramKind, matchConstraints: { resourceRules: [rule("deployments", "apps")] } };
  const bindWith = (api: TestServer, paramRef: object, policy: object = {}) =>
    bind(api, [limit], { policy: { ...onDeployments, ...policy }, binding: { paramRef } });
  const scale = (api: TestServer, replicas: number) =>
    api.call("POST", defaultDeploymentsPath, deployment("a", replicas));
  const refused = (message: string) => denied(message, 'deployments.apps "a"');

  test("referenced by name use the latest object", async () => {
    await using api = await startServer();
    await bindWith(api, { name: "limits", parameterNotFoundAction: "Deny" });
    expect(outcome(await scale(api, 1))).toBe(
      refused("failed to configure binding: no params found for policy binding with `Deny` parameterNotFoundAction"),
    );
    await api.call("POST", defaultConfigMapsPath, configMap("limits", {}, { max: "2" }));
    expect(outcome(await scale(api, 3))).toBe(refused("max 2"));
    expect(outcome(await scale(api, 2))).toBe(201);
  });

  test("matched by a selector are all evaluated", async () => {
    await using api = await startServer();
    const selector = { matchLabels: { limits: "yes" } };
    await bindWith(api, { selector, parameterNotFoundAction: "Allow" });
    expect(outcome(await scale(api, 9))).toBe(201);
    await api.call("DELETE", `${defaultDeploymentsPath}/a`);
    for (const max of ["5", "2"]) {
      await api.call("POST", defaultConfigMapsPath, configMap(`max-${max}`, { labels: selector.matchLabels }, { max }));
    }
    await api.call("POST", defaultConfigMapsPath, configMap("other", {}, { max: "0" }));
    expect(outcome(await scale(api, 3))).toBe(refused("max 2"));
    expect(outcome(await scale(api, 2))).toBe(201);
  });

  test("can be custom resources; an unknown kind is an error", async () => {
    await using cluster = await startCustomCluster();
    const { api } = cluster;
    const paramKind = { apiVersion: "example.com/v1", kind: "Limit" };
    const spec = {
      ...limit,
      expression: "object.spec.replicas <= params.max",
      messageExpression: "'max ' + string(params.max)",
    };
    await bind(api, [spec], {
      policy: { ...onDeployments, paramKind },
      binding: { paramRef: { name: "limits", parameterNotFoundAction: "Deny" } },
    });
    expect(outcome(await scale(api, 1))).toBe(
      `deployments.apps "a" is forbidden: ValidatingAdmissionPolicy 'p' denied request: failed to configure policy: failed to find resource referenced by paramKind: 'example.com/v1, Kind=Limit'`,
    );
    const names = { plural: "limits", kind: "Limit" };
    const schema: JSONSchemaProps = { type: "object", properties: { max: { type: "integer" } } };
    await createCrd(cluster, thingCrd("example.com", [crdVersion("v1", schema)], { scope: "Cluster", names }));
    expect(
      outcome(await api.call("POST", "/apis/example.com/v1/limits", { metadata: { name: "limits" }, max: 2 })),
    ).toBe(201);
    expect(outcome(await scale(api, 3))).toBe(refused("max 2"));
  });
});

test("a policy whose expression fails to compile is rejected", async () => {
  await using api = await startServer();
  const spec = {
    paramKind: { apiVersion: "v1", kind: "ConfigMap" },
    matchConstraints: { resourceRules: [rule("configmaps")] },
    matchConditions: [{ name: "c", expression: "request.namex == 'a'" }],
    variables: [{ name: "v", expression: "1 +" }],
    validations: [
      { expression: "object.spec.replicas", messageExpression: "authorizer.path('/')" },
      { expression: "variables.v == params.x" },
    ],
    auditAnnotations: [{ key: "k", valueExpression: "1" }],
  };
  const { code, body } = await api.call("POST", policies, { metadata: { name: "p" }, spec });
  expect(code).toBe(422);
  expect(body.details.causes.map(({ field, message }: Record<string, string>) => [field, message])).toEqual([
    [
      "spec.matchConditions[0].expression",
      `Invalid value: "request.namex == 'a'": compilation failed: ERROR: <input>:1:8: undefined field 'namex'\n | request.namex == 'a'\n | .......^`,
    ],
    [
      "spec.variables[0].expression",
      `Invalid value: "1 +": compilation failed: ERROR: <input>:1:4: Syntax error: mismatched input '<EOF>' expecting an expression\n | 1 +\n | ...^`,
    ],
    ["spec.validations[0].expression", 'Invalid value: "object.spec.replicas": must evaluate to bool but got dyn'],
    [
      "spec.validations[0].messageExpression",
      `Invalid value: "authorizer.path('/')": compilation failed: ERROR: <input>:1:1: undeclared reference to 'authorizer' (in container '')\n | authorizer.path('/')\n | ^`,
    ],
    [
      "spec.auditAnnotations[0].valueExpression",
      'Invalid value: "1": must evaluate to one of [string null] but got int',
    ],
  ]);
  const clientConfig = { url: "https://127.0.0.1:1/" };
  const rules = [rule("configmaps")];
  const webhook = {
    name: "a.example.com",
    clientConfig,
    rules,
    sideEffects: "None",
    admissionReviewVersions: ["v1"],
    matchConditions: [{ name: "c", expression: "params.x" }],
  };
  const refusal = await api.call("POST", `${group}/validatingwebhookconfigurations`, {
    metadata: { name: "w" },
    webhooks: [webhook],
  });
  expect(refusal.body.details.causes[0].field).toBe("webhooks[0].matchConditions[0].expression");
});
