import { describe, expect, test } from "bun:test";
import { kinds } from "#api/index.ts";
import { Reinvocation, InvocationRound } from "#apiserver/admission/reinvocation.ts";
import { createAuthorizer } from "#apiserver/authz/authorizer.ts";
import {
  admitted,
  matchAllRule,
  withDefaultMetadata,
  admissionRequestOf,
  runAdmissionPlugin,
  type AdmissionTestSetup,
  startPlugin,
  type SeededObject,
  type AdmissionTestRequest,
} from "./harness.ts";

const checking = (...expressions: string[]) => ({ validations: expressions.map((expression) => ({ expression })) });
const bindingOf = (name: string, spec: object = {}): SeededObject => [
  kinds.validatingAdmissionPolicyBindings,
  name,
  { spec: { policyName: "p", validationActions: ["Deny"], ...spec } },
];
const policyOf = (spec: object = {}, generation = 1): SeededObject => [
  kinds.validatingAdmissionPolicies,
  "p",
  { metadata: { generation }, spec: { ...checking("false"), ...spec } },
];
const validate = (
  policy: object,
  binding: object = {},
  { stored = [], ...write }: AdmissionTestRequest & AdmissionTestSetup = {},
) =>
  runAdmissionPlugin("ValidatingAdmissionPolicy", {
    object: {},
    stored: [policyOf(policy), bindingOf("b", binding), ...stored],
    ...write,
  });
const labeled = { metadata: { labels: { a: "b" } } };
const selector = { matchLabels: { a: "b" } };
const rules = (changes: object) => ({ resourceRules: [{}, { ...matchAllRule, ...changes }] });
const except = (changes: object) => ({ excludeResourceRules: rules(changes).resourceRules });
const status = { subresource: "status" };
const node = { definition: kinds.nodes };
const namespace = { definition: kinds.namespaces, name: "shop" };
const shop = (fields = {}): AdmissionTestSetup => ({ stored: [[kinds.namespaces, "shop", fields]] });

test.each<[object, AdmissionTestRequest & AdmissionTestSetup, AdmissionTestRequest & AdmissionTestSetup]>([
  [rules({ operations: ["UPDATE"] }), { old: {} }, {}],
  [rules({ operations: ["CONNECT"] }), { operation: "CONNECT" }, {}],
  [rules({ apiGroups: ["apps"] }), { definition: kinds.deployments }, {}],
  [rules({ apiVersions: ["v2"] }), { definition: kinds.horizontalPodAutoscalers }, {}],
  [rules({ apiGroups: [""] }), { definition: kinds.newEvents }, { definition: kinds.horizontalPodAutoscalers }],
  [
    { ...rules({ apiGroups: [""] }), matchPolicy: "Exact" },
    { definition: kinds.events },
    { definition: kinds.newEvents },
  ],
  [rules({ scope: "Namespaced" }), {}, node],
  [rules({ scope: "Cluster" }), node, {}],
  [rules({ scope: "*", resources: ["secrets", "pods"] }), {}, node],
  [rules({ resources: ["*"] }), {}, status],
  [rules({ resources: ["*/status"] }), status, {}],
  [rules({ resources: ["pods/*"] }), status, { ...node, ...status }],
  [rules({ resourceNames: ["x"] }), {}, { name: "y" }],
  [
    rules({ resourceNames: ["x"] }),
    { name: "y", isForAnyName: true },
    { object: { metadata: { name: undefined, generateName: "x" } } },
  ],
  [except({ resourceNames: ["x"] }), { name: "y" }, {}],
  [except({ resourceNames: ["x"] }), { isForAnyName: true }, {}],
  [except({ resources: ["pods"] }), node, { isForAnyName: true }],
  [{ objectSelector: selector }, { object: labeled }, {}],
  [{ objectSelector: selector }, { old: labeled }, { old: {} }],
  [{ namespaceSelector: selector }, shop(labeled), { ...shop(), object: labeled }],
  [{ namespaceSelector: selector }, { definition: { ...kinds.namespaces, group: "a.io" } }, namespace],
  [
    { namespaceSelector: selector },
    { ...namespace, ...shop(), object: labeled },
    { ...namespace, ...shop(), ...status, object: labeled },
  ],
  [
    { namespaceSelector: selector },
    { ...namespace, ...shop(labeled), object: undefined, old: {} },
    { ...namespace, ...shop(labeled) },
  ],
  [{}, { definition: kinds.networkPolicies }, { definition: kinds.mutatingAdmissionPolicies }],
  [{}, { definition: kinds.mutatingWebhookConfigurations }, { definition: kinds.validatingAdmissionPolicyBindings }],
])("policies and bindings select requests by %j (%#)", async (criteria, matching, other) => {
  for (const [policy, binding] of [
    [{ matchConstraints: criteria }, {}],
    [{}, { matchResources: criteria }],
  ] as const) {
    expect((await validate(policy, binding, matching)).verdict).toStartWith("422");
    expect((await validate(policy, binding, other)).verdict).toBe(admitted);
  }
});

test("CEL expressions see the empty structs that upstream always serializes", async () => {
  const job = { spec: { template: { spec: { volumes: [{ ephemeral: { volumeClaimTemplate: {} } }] } } } };
  const policy = checking(
    "!has(object.spec.template.metadata.annotations)",
    "!has(oldObject.spec.template.spec.volumes[0].ephemeral.volumeClaimTemplate.metadata.labels)",
    "!has(object.spec.selector)",
  );
  const { verdict, object } = await validate(policy, {}, { definition: kinds.jobs, object: job, old: job });
  expect([verdict, object]).toEqual([admitted, withDefaultMetadata(job)]);
});

test("a namespaceSelector requires the namespace to exist", async () => {
  expect((await validate({ matchConstraints: { namespaceSelector: selector } })).verdict).toBe(
    '404 namespaces "shop" not found',
  );
});

test("a policy with resourceNames disables admission result caching for its resource", async () => {
  const { chain } = await startPlugin("ValidatingAdmissionPolicy", {
    stored: [policyOf({ matchConstraints: rules({ resources: ["pods"], resourceNames: ["y"] }) }), bindingOf("b")],
  });
  const client = {
    verb: "create",
    options: undefined,
    signal: new AbortController().signal,
    annotate() {},
    delegate: () => "",
  };
  expect(chain.isReusable(admissionRequestOf({ client, object: {} }))).toBe(false);
  expect(chain.isReusable(admissionRequestOf({ client, object: {}, ...node }))).toBe(true);
});

describe("a validating policy", () => {
  test("applies changes to its bindings and its spec", async () => {
    const plugin = await startPlugin("ValidatingAdmissionPolicy");
    for (const [change, verdict] of [
      [policyOf(), admitted],
      [bindingOf("b"), "422"],
      [policyOf(checking("true"), 2), admitted],
    ] as const) {
      await plugin.store(change);
      expect((await plugin.review({ object: {} })).verdict).toStartWith(verdict);
    }
  });

  test.each([
    [undefined, 422],
    ["Unauthorized", 401],
    ["Forbidden", 403],
    ["RequestEntityTooLarge", 413],
  ])("reports its first failure, with the reason %p as %d", async (reason, code) => {
    const result = await validate(
      { validations: [{ expression: "false", message: "no", reason }, { expression: "false" }] },
      {},
      { name: "" },
    );
    const message = "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: no";
    expect(result.status).toMatchObject({
      code,
      reason: reason ?? "Invalid",
      message: `pods "Unknown" is forbidden: ${message}`,
      details: { kind: "pods", causes: [{ message }] },
    });
    expect([result.warnings, result.audit]).toEqual([[], {}]);
  });

  test("audits at most 50 failures", async () => {
    const { verdict, audit } = await validate(checking(...Array<string>(51).fill("false")), {
      validationActions: ["Audit"],
    });
    expect(verdict).toBe(admitted);
    expect(JSON.parse(audit["validation.policy.admission.k8s.io/validation_failure"]!).slice(49)).toEqual([
      {
        message: "failed expression: false",
        policy: "p",
        binding: "b",
        expressionIndex: 49,
        validationActions: ["Audit"],
      },
    ]);
  });

  const configMaps = { paramKind: { apiVersion: "v1", kind: "ConfigMap" } };
  const nodes = { paramKind: { apiVersion: "v1", kind: "Node" } };
  const auditing = (valueExpression: string) => ({
    validations: [],
    auditAnnotations: [{ key: "k", valueExpression }],
  });

  test("truncates audit annotations, and denies if one cannot be computed", async () => {
    expect(
      (await validate(auditing("string(object.a)"), {}, { object: { a: "x".repeat(11_000) } })).audit["p/k"],
    ).toHaveLength(10_240);
    expect((await validate(auditing("string(object.a)"))).verdict).toMatch(
      /'p' with binding 'b' denied request: .*no such key/,
    );
  });

  test.each<[object, object, string | undefined]>([
    [configMaps, { name: "a", parameterNotFoundAction: "Deny" }, "ConfigMap/a"],
    [configMaps, { name: "new" }, "ConfigMap/uncached"],
    [configMaps, {}, "ConfigMap/a, ConfigMap/b"],
    [configMaps, { selector }, "ConfigMap/b"],
    [configMaps, { namespace: "other" }, "ConfigMap/c"],
    [configMaps, { namespace: "empty" }, undefined],
    [nodes, { name: "n1" }, "Node/n1"],
  ])("with %j and the paramRef %j is evaluated for %p", async (kind, paramRef, names) => {
    const stored: SeededObject[] = [
      [kinds.configMaps, "a"],
      [kinds.configMaps, "b", labeled],
      [kinds.configMaps, "c", { metadata: { namespace: "other" } }],
      [kinds.nodes, "n1"],
    ];
    const { verdict, audit } = await validate(
      { ...kind, ...auditing("string(params.kind + '/' + params.metadata.name)") },
      { paramRef },
      { stored, context: { findStored: async () => withDefaultMetadata({}, "uncached") } },
    );
    expect([verdict, audit["p/k"]]).toEqual([admitted, names]);
  });

  test.each<[object, object, string]>([
    [
      { paramKind: { apiVersion: "v1", kind: "X" } },
      {},
      "'p' denied request: failed to configure policy: failed to find resource referenced by paramKind: '/v1, Kind=X'",
    ],
    [{ paramKind: { apiVersion: "a/v1", kind: "X" } }, {}, "'a/v1, Kind=X'"],
    [
      nodes,
      { namespace: "a" },
      "with binding 'b' denied request: failed to configure binding: paramRef.namespace must not be provided",
    ],
    [configMaps, {}, "cannot use namespaced paramRef"],
    [nodes, { name: "a", parameterNotFoundAction: "Deny" }, "no params found"],
  ])("with %j and the paramRef %j is misconfigured", async (kind, paramRef, why) => {
    expect((await validate(kind, { paramRef }, node)).verdict).toContain(why);
    expect((await validate({ ...kind, failurePolicy: "Ignore" }, { paramRef }, node)).verdict).toBe(admitted);
  });

  test("does not ignore a store failure", async () => {
    await expect(
      validate(
        { ...nodes, failurePolicy: "Ignore" },
        { paramRef: { name: "a" } },
        { ...node, context: { findStored: () => Promise.reject(new Error("store down")) } },
      ),
    ).rejects.toThrow("store down");
  });

  test("can read request, object, oldObject and namespaceObject", async () => {
    const policy = checking(
      "object.a == 2 && oldObject.a == 1 && params == null",
      "request.userInfo.username == 'jane'",
      "namespaceObject.metadata.labels.a == 'b'",
    );
    expect(
      (await validate({ ...policy, ...nodes }, {}, { object: { a: 2 }, old: { a: 1 }, ...shop(labeled) })).verdict,
    ).toBe(admitted);
  });

  const pods = { type: "resource", group: "", resource: "pods", namespace: "", name: "", fieldSelector: "" };
  test.each<[string, string, object]>([
    ["path('/a')", "jane", { type: "path", path: "/a" }],
    ["serviceAccount('a', 'b').path('/a')", "system:serviceaccount:a:b", { type: "path", path: "/a" }],
    ["requestResource", "jane", { ...pods, resource: "pods/status", namespace: "shop", name: "x" }],
    [
      "group('').resource('pods').fieldSelector('a=1,b!=2')",
      "jane",
      { ...pods, fieldSelector: "a=1,b!=2", fields: { a: "1" } },
    ],
    ["group('').resource('pods').fieldSelector('a')", "jane", { ...pods, fieldSelector: "a" }],
  ])("can check authorizer.%s", async (subject, username, attributes) => {
    const asked: unknown[] = [];
    const authorizer = createAuthorizer(() => [
      {
        rulesFor: () => undefined,
        async authorize(user, each) {
          asked.push([user.username, each]);
          return { allowed: true, reason: "" };
        },
      },
    ]);
    expect(
      (
        await validate(
          checking(`authorizer.${subject}.check('get').allowed()`),
          {},
          { ...status, context: { authorizer } },
        )
      ).verdict,
    ).toBe(admitted);
    expect(asked).toEqual([[username, { verb: "get", ...attributes }]]);
  });
});

describe("a mutating policy", () => {
  const setting = (value: string) => ({
    mutations: [
      {
        patchType: "JSONPatch",
        jsonPatch: { expression: `[JSONPatch{op: 'add', path: '/data/log', value: ${value}}]` },
      },
    ],
  });
  const appending = (text: string) => setting(`object.data.log + '${text}'`);
  const mutate = (specs: object[], write: AdmissionTestRequest = {}) =>
    runAdmissionPlugin("MutatingAdmissionPolicy", {
      definition: kinds.configMaps,
      object: { data: { log: "" } },
      ...write,
      stored: specs.flatMap((spec, index): SeededObject[] => [
        [kinds.mutatingAdmissionPolicies, `p${index}`, { spec }],
        [kinds.mutatingAdmissionPolicyBindings, `b${index}`, { spec: { policyName: `p${index}` } }],
      ]),
    });
  const repeated = { ...appending("a"), reinvocationPolicy: "IfNeeded" };
  const when = (expression: string) => ({ ...appending("b"), matchConditions: [{ name: "c", expression }] });

  test.each<[string, object[]]>([
    ["ab", [appending("a"), appending("b")]],
    ["aba", [repeated, when("true")]],
    ["a", [repeated, appending("")]],
    ["a", [repeated, when("false")]],
    ["a", [repeated, { ...setting("object.missing"), failurePolicy: "Ignore" }]],
  ])("runs in the order %s (%#)", async (log, specs) => {
    for (const operation of ["CREATE", "UPDATE", "CONNECT"] as const)
      expect(await mutate(specs, { operation })).toMatchObject({ verdict: admitted, object: { data: { log } } });
  });

  test("ignores a CONNECT request without an object", async () => {
    expect((await mutate([appending("a")], { operation: "CONNECT", object: undefined })).verdict).toBe(admitted);
  });

  test("reports every failure", async () => {
    const result = await mutate(
      [{ paramKind: { apiVersion: "v1", kind: "X" } }, when("object.missing == 1"), setting("object.missing")],
      { name: "" },
    );
    const causes = [
      'policy "p0" denied request: failed to configure policy',
      "policy 'p1' with binding 'b1' denied request:",
      "no such key",
    ].map((text) => ({ message: expect.stringContaining(text) }));
    expect(result.status).toMatchObject({
      code: 403,
      reason: "Invalid",
      ...causes[0],
      details: { name: "Unknown", causes },
    });
  });

  test("is reinvoked if a later plugin changed the object", () => {
    const reinvocation = new Reinvocation();
    const plugin = {};
    const object = withDefaultMetadata({});
    const first = new InvocationRound(reinvocation, plugin, object);
    first.invoked("p", { hasChanged: true, isReinvocable: true });
    first.end(object);
    object.metadata.labels = { a: "b" };
    reinvocation.isSecondRound = true;
    expect(new InvocationRound(reinvocation, plugin, object).isDue("p")).toBe(true);
  });
});
