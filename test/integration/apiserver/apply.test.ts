import { describe, expect, test } from "bun:test";
import type { UserInfo } from "#apiserver/index.ts";
import {
  configMap,
  defaultConfigMapsPath,
  deployment,
  defaultDeploymentsPath,
  mergePatch,
  pod,
  defaultPodsPath,
} from "./fixtures.ts";
import { type TestResponse, type CallOptions, startServer, type TestServer } from "./harness.ts";

const applyPatch = { headers: { "content-type": "application/apply-patch+yaml" } };

interface Options extends CallOptions {
  readonly manager?: string;
  readonly force?: boolean;
  /** Additional query parameters. */
  readonly query?: string;
}

function applyTo(api: TestServer, path: string, body: unknown, options: Options = {}): Promise<TestResponse> {
  const { manager = "a", force = false, query = "", ...call } = options;
  const parameters = `fieldManager=${manager}${force ? "&force=true" : ""}${query}`;
  return api.call("PATCH", `${path}?${parameters}`, body, { ...applyPatch, ...call });
}

/** `manager operation [subresource]: fields`, sorted by name, since managedFields are sorted by time. */
const ownersOf = ({ body }: TestResponse): string[] =>
  (body.metadata.managedFields ?? [])
    .map(
      (entry: { manager: string; operation: string; subresource?: string; fieldsV1: object }) =>
        `${[entry.manager, entry.operation, entry.subresource].filter(Boolean).join(" ")}: ${JSON.stringify(entry.fieldsV1)}`,
    )
    .sort();

describe("managedFields", () => {
  test("take the manager name from fieldManager or User-Agent", async () => {
    await using api = await startServer();
    const headers = { "user-agent": "kubectl/v1.36.0 (linux/amd64) kubernetes/abcdef" };
    await api.call("POST", defaultConfigMapsPath, configMap("a"), { headers });
    const changed = await api.call(
      "PATCH",
      `${defaultConfigMapsPath}/a?fieldManager=me`,
      { data: { more: "1" } },
      mergePatch,
    );
    expect(ownersOf(changed)).toEqual([
      'kubectl Update: {"f:data":{".":{},"f:key":{}}}',
      'me Update: {"f:data":{"f:more":{}}}',
    ]);
    expect(changed.body.metadata.managedFields[0]).toEqual({
      manager: "kubectl",
      operation: "Update",
      apiVersion: "v1",
      time: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/),
      fieldsType: "FieldsV1",
      fieldsV1: expect.anything(),
    });
  });

  test("a status write owns only fields of the status", async () => {
    await using api = await startServer();
    const { body } = await api.call("POST", `${defaultDeploymentsPath}?fieldManager=me`, deployment("web"));
    const status = { replicas: 1, conditions: [{ type: "Available", status: "True" }] };
    const written = { ...body, spec: { ...body.spec, replicas: 9 }, status };
    const after = await api.call("PUT", `${defaultDeploymentsPath}/web/status?fieldManager=controller`, written);
    expect(after.body.spec.replicas).toBe(1);
    expect(ownersOf(after)[0]).toBe(
      'controller Update status: {"f:status":{"f:conditions":{".":{},"k:{\\"type\\":\\"Available\\"}":{".":{},"f:lastTransitionTime":{},"f:lastUpdateTime":{},"f:status":{},"f:type":{}}},"f:replicas":{}}}',
    );
    expect(ownersOf(after)).toHaveLength(2);
  });

  test("a status write owns only status fields, even for kinds without a status strategy", async () => {
    await using api = await startServer();
    const schemas = "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas";
    const spec = { matchingPrecedence: 100, priorityLevelConfiguration: { name: "low" } };
    const { body } = await api.call("POST", `${schemas}?fieldManager=me`, { metadata: { name: "f" }, spec });
    const written = {
      ...body,
      metadata: { ...body.metadata, labels: { a: "b" } },
      status: { conditions: [{ type: "A" }] },
    };
    const after = await api.call("PUT", `${schemas}/f/status?fieldManager=controller`, written);
    expect([after.code, after.body.message, after.body.metadata.labels]).toEqual([200, undefined, undefined]);
    expect(ownersOf(after)).toContainEqual(
      'controller Update status: {"f:status":{"f:conditions":{".":{},"k:{\\"type\\":\\"A\\"}":{".":{},"f:lastTransitionTime":{},"f:type":{}}}}}',
    );
  });

  test("are kept if an update omits them, replaced if it sets them, and reset by an empty list", async () => {
    await using api = await startServer();
    const { body } = await api.call("POST", `${defaultConfigMapsPath}?fieldManager=me`, configMap("a"));
    const owners = ownersOf({ body } as TestResponse);
    const { managedFields, ...metadata } = body.metadata;
    expect(ownersOf(await api.call("PUT", `${defaultConfigMapsPath}/a`, { ...body, metadata }))).toEqual(owners);
    const renamed = [{ ...managedFields[0], manager: "you" }];
    const given = await api.call("PUT", `${defaultConfigMapsPath}/a`, {
      ...body,
      metadata: { ...metadata, managedFields: renamed },
    });
    expect(ownersOf(given)).toEqual(['you Update: {"f:data":{".":{},"f:key":{}}}']);
    const broken = [{ manager: "x", operation: "Update", apiVersion: "v1", fieldsType: "FieldsV1", fieldsV1: [] }];
    delete metadata.resourceVersion;
    const kept = await api.call("PUT", `${defaultConfigMapsPath}/a`, {
      ...body,
      metadata: { ...metadata, managedFields: broken },
    });
    expect(ownersOf(kept)).toEqual(ownersOf(given));
    for (const none of [[], [{}]]) {
      const reset = { ...body, metadata: { ...metadata, managedFields: none } };
      expect(ownersOf(await api.call("PUT", `${defaultConfigMapsPath}/a`, reset))).toEqual([]);
      expect(ownersOf(await api.call("PATCH", `${defaultConfigMapsPath}/a`, { data: { n: "1" } }, mergePatch))).toEqual(
        [],
      );
    }
  });

  test("field manager names are validated", async () => {
    await using api = await startServer();
    const { code, body } = await api.call(
      "POST",
      `${defaultConfigMapsPath}?fieldManager=${"x".repeat(129)}`,
      configMap("a"),
    );
    expect([code, body.message]).toEqual([
      422,
      'CreateOptions.meta.k8s.io "" is invalid: fieldManager: Too long: may not be more than 128 bytes',
    ]);
  });

  test("more than ten updating managers are merged into one", async () => {
    await using api = await startServer();
    await api.call("POST", `${defaultConfigMapsPath}?fieldManager=m00`, configMap("a"));
    let last: TestResponse | undefined;
    for (let n = 1; n <= 12; n++) {
      const manager = `m${String(n).padStart(2, "0")}`;
      last = await api.call(
        "PATCH",
        `${defaultConfigMapsPath}/a?fieldManager=${manager}`,
        { data: { [manager]: "" } },
        mergePatch,
      );
    }
    const managers = last!.body.metadata.managedFields.map(({ manager }: { manager: string }) => manager);
    expect(managers).toHaveLength(10);
    expect(managers).toContain("ancient-changes");
  });

  test("are dropped from an object that would become too large", async () => {
    await using api = await startServer();
    const keys = Array.from({ length: 20_000 }, (_, index) => `a-rather-long-key-of-no-special-meaning-${index}`);
    const large = configMap("a", {}, Object.fromEntries(keys.map((key) => [key, ""])));
    const created = await api.call("POST", defaultConfigMapsPath, large);
    expect([created.code, ownersOf(created)]).toEqual([201, []]);
    expect(ownersOf(await applyTo(api, `${defaultConfigMapsPath}/b`, configMap("b", {}, large.data)))).toHaveLength(1);
  });

  test("fields that the server sets have no manager", async () => {
    await using api = await startServer({ admitsPods: true });
    const created = await api.call(
      "POST",
      `${defaultPodsPath}?fieldManager=me`,
      pod("p", { automountServiceAccountToken: true }),
    );
    expect(created.body.spec.volumes).toHaveLength(1);
    expect(ownersOf(created)).toEqual([expect.not.stringContaining("f:volumes")]);
  });

  test("can be restricted to applied objects", async () => {
    await using api = await startServer({ fieldTracking: "applied" });
    expect(ownersOf(await api.call("POST", defaultConfigMapsPath, configMap("a")))).toEqual([]);
    expect(ownersOf(await applyTo(api, `${defaultConfigMapsPath}/a`, configMap("a", {}, { mine: "1" })))).toEqual([
      'a Apply: {"f:data":{"f:mine":{}}}',
      'before-first-apply Update: {"f:data":{".":{},"f:key":{}}}',
    ]);
  });
});

describe("server-side apply", () => {
  test("creates or changes an object, and writes nothing when nothing changes", async () => {
    await using api = await startServer();
    const yaml = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {x: '1', z: '2'}\n";
    const made = await applyTo(api, `${defaultConfigMapsPath}/a`, yaml);
    expect([made.code, made.body.data]).toEqual([201, { x: "1", z: "2" }]);
    expect(ownersOf(made)).toEqual(['a Apply: {"f:data":{"f:x":{},"f:z":{}}}']);
    const again = await applyTo(api, `${defaultConfigMapsPath}/a`, yaml);
    expect([again.code, again.body]).toEqual([200, made.body]);
    const less = await applyTo(api, `${defaultConfigMapsPath}/a`, configMap("a", {}, { x: "3" }));
    expect([less.code, less.body.data]).toEqual([200, { x: "3" }]);
  });

  test("reports conflicting field managers, and takes ownership with force", async () => {
    await using api = await startServer();
    await applyTo(api, `${defaultDeploymentsPath}/web`, deployment("web", 1));
    await api.call("PATCH", `${defaultDeploymentsPath}/web?fieldManager=scaler`, { spec: { replicas: 5 } }, mergePatch);
    const refused = await applyTo(api, `${defaultDeploymentsPath}/web`, deployment("web", 1));
    expect([refused.code, refused.body]).toEqual([
      409,
      {
        kind: "Status",
        apiVersion: "v1",
        metadata: {},
        status: "Failure",
        reason: "Conflict",
        code: 409,
        message: 'Apply failed with 1 conflict: conflict with "scaler" using apps/v1: .spec.replicas',
        details: {
          causes: [
            {
              reason: "FieldManagerConflict",
              message: 'conflict with "scaler" using apps/v1',
              field: ".spec.replicas",
            },
          ],
        },
      },
    ]);
    const taken = await applyTo(api, `${defaultDeploymentsPath}/web`, deployment("web", 1), { force: true });
    expect([taken.code, taken.body.spec.replicas, ownersOf(taken).length]).toEqual([200, 1, 1]);
    const { replicas: _, ...spec } = deployment("web").spec;
    const left = await applyTo(api, `${defaultDeploymentsPath}/web`, { ...deployment("web"), spec });
    // Without a manager, the field gets its default.
    expect([left.code, left.body.spec.replicas]).toEqual([200, 1]);
  });

  test("removes a co-owned field only when its last manager drops it", async () => {
    await using api = await startServer();
    const both = configMap("a", {}, { shared: "1" });
    await applyTo(api, `${defaultConfigMapsPath}/a`, both, { manager: "a" });
    expect(
      (await applyTo(api, `${defaultConfigMapsPath}/a`, both, { manager: "b" })).body.metadata.managedFields,
    ).toHaveLength(2);
    const { data: _, ...nothing } = both;
    expect((await applyTo(api, `${defaultConfigMapsPath}/a`, nothing, { manager: "a" })).body.data).toEqual({
      shared: "1",
    });
    expect((await applyTo(api, `${defaultConfigMapsPath}/a`, nothing, { manager: "b" })).body.data).toBeUndefined();
  });

  test("works on the status subresource, and as a dry run", async () => {
    await using api = await startServer();
    await api.call("POST", `${defaultDeploymentsPath}?fieldManager=me`, deployment("web"));
    const status = { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "web" }, status: { replicas: 3 } };
    const tried = await applyTo(api, `${defaultDeploymentsPath}/web/status`, status, { query: "&dryRun=All" });
    expect([tried.code, tried.body.status]).toEqual([200, { replicas: 3 }]);
    expect((await api.call("GET", `${defaultDeploymentsPath}/web`)).body.status ?? {}).toEqual({});
    const applied = await applyTo(api, `${defaultDeploymentsPath}/web/status`, status);
    expect(ownersOf(applied)[0]).toBe('a Apply status: {"f:status":{"f:replicas":{}}}');
    const gone = await applyTo(api, `${defaultDeploymentsPath}/none/status`, { ...status, metadata: { name: "none" } });
    expect([gone.code, gone.body.reason]).toEqual([404, "NotFound"]);
    const made = await applyTo(api, `${defaultConfigMapsPath}/try`, configMap("try"), { query: "&dryRun=All" });
    expect([made.code, (await api.call("GET", `${defaultConfigMapsPath}/try`)).code]).toEqual([201, 404]);
  });

  test("on the scale subresource takes ownership of replicas", async () => {
    await using api = await startServer();
    await applyTo(api, `${defaultDeploymentsPath}/web`, deployment("web", 1), { manager: "me" });
    const scale = (spec: object) => ({ apiVersion: "autoscaling/v1", kind: "Scale", metadata: { name: "web" }, spec });
    const refused = await applyTo(api, `${defaultDeploymentsPath}/web/scale`, scale({ replicas: 4 }));
    expect(refused.body.message).toBe('Apply failed with 1 conflict: conflict with "me": .spec.replicas');
    const taken = await applyTo(api, `${defaultDeploymentsPath}/web/scale`, scale({ replicas: 4 }), { force: true });
    expect([taken.code, taken.body.kind, taken.body.spec.replicas]).toEqual([200, "Scale", 4]);
    expect(ownersOf(await api.call("GET", `${defaultDeploymentsPath}/web`))[0]).toBe(
      'a Apply scale: {"f:spec":{"f:replicas":{}}}',
    );
    const scaled = await api.call(
      "PATCH",
      `${defaultDeploymentsPath}/web/scale?fieldManager=kubectl`,
      scale({ replicas: 2 }),
      mergePatch,
    );
    expect(scaled.body.spec.replicas).toBe(2);
    const { body } = await applyTo(api, `${defaultDeploymentsPath}/web`, deployment("web", 1), { manager: "me" });
    expect(body.message).toBe(
      'Apply failed with 1 conflict: conflict with "kubectl" with subresource "scale" using apps/v1: .spec.replicas',
    );
    const wrong = await applyTo(api, `${defaultDeploymentsPath}/web/scale`, scale({ size: 2 }));
    expect([wrong.code, wrong.body.message]).toEqual([400, expect.stringContaining(".spec.size: field not declared")]);
  });

  test("checks the resourceVersion and the uid", async () => {
    await using api = await startServer();
    const { body } = await applyTo(api, `${defaultConfigMapsPath}/a`, configMap("a"));
    const stale = await applyTo(
      api,
      `${defaultConfigMapsPath}/a`,
      configMap("a", { resourceVersion: "1" }, { x: "1" }),
    );
    expect([stale.code, stale.body.message]).toEqual([409, expect.stringContaining("the object has been modified")]);
    const { resourceVersion } = body.metadata;
    expect(
      (await applyTo(api, `${defaultConfigMapsPath}/a`, configMap("a", { resourceVersion }, { x: "1" }))).code,
    ).toBe(200);
    const other = await applyTo(api, `${defaultConfigMapsPath}/b`, configMap("b", { uid: "gone" }));
    expect([other.code, other.body.message]).toEqual([
      409,
      'Operation cannot be fulfilled on configmaps "b": uid mismatch: the provided object specified uid gone, and no existing object was found',
    ]);
  });

  const named = (fields: object) => ({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "a" }, ...fields });
  test.each<[string, unknown, string, number, string]>([
    ["without a manager", configMap("a"), "", 422, "fieldManager: Required value: is required for apply patch"],
    [
      "of another kind",
      { ...configMap("a"), kind: "Secret" },
      "fieldManager=a",
      400,
      "invalid object type: /v1, Kind=Secret",
    ],
    [
      "that sets managedFields",
      configMap("a", { managedFields: [{}] }),
      "fieldManager=a",
      400,
      "metadata.managedFields must be nil",
    ],
    [
      "with an unknown field",
      named({ datum: {} }),
      "fieldManager=a",
      400,
      "failed to create typed patch object (/a; /v1, Kind=ConfigMap): .datum: field not declared in schema",
    ],
    ["that is not YAML", "a: [", "fieldManager=a", 400, "error decoding YAML: error converting YAML to JSON: yaml: "],
    ["that is not an object", "- a", "fieldManager=a", 400, "cannot unmarshal array into Go value"],
    [
      "with a duplicate key",
      "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  x: '1'\n  x: '2'\n",
      "fieldManager=a&fieldValidation=Strict",
      400,
      'error strict decoding YAML: error converting YAML to JSON: yaml: unmarshal errors:\n  line 6: key "x" already set in map',
    ],
  ])("a configuration %s is rejected", async (_what, body, query, code, message) => {
    await using api = await startServer();
    const answer = await api.call("PATCH", `${defaultConfigMapsPath}/a?${query}`, body, applyPatch);
    expect([answer.code, answer.body.message]).toEqual([code, expect.stringContaining(message)]);
    expect((await api.call("GET", `${defaultConfigMapsPath}/a`)).code).toBe(404);
  });

  test("force is rejected for other patch types", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const { code, body } = await api.call("PATCH", `${defaultConfigMapsPath}/a?force=true`, {}, mergePatch);
    expect([code, body.message]).toEqual([
      422,
      'PatchOptions.meta.k8s.io "" is invalid: force: Forbidden: may not be specified for non-apply patch',
    ]);
  });

  test("cannot create an object without permission to create", async () => {
    await using api = await startServer();
    const role = "/apis/rbac.authorization.k8s.io/v1/namespaces/default";
    const rules = [{ apiGroups: [""], resources: ["configmaps"], verbs: ["patch"] }];
    const roleRef = { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "r" };
    const subjects = [{ kind: "User", name: "jane", apiGroup: "rbac.authorization.k8s.io" }];
    await api.call("POST", `${role}/roles`, { metadata: { name: "r" }, rules });
    await api.call("POST", `${role}/rolebindings`, { metadata: { name: "r" }, roleRef, subjects });
    const jane: UserInfo = { username: "jane", groups: ["system:authenticated"] };
    const refused = await applyTo(api, `${defaultConfigMapsPath}/a`, configMap("a"), { user: jane });
    expect([refused.code, refused.body.message]).toEqual([
      403,
      'configmaps "a" is forbidden: User "jane" cannot create resource "configmaps" in API group "" in the namespace "default"',
    ]);
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    expect((await applyTo(api, `${defaultConfigMapsPath}/a`, configMap("a"), { user: jane })).code).toBe(200);
  });

  test("concurrent requests all succeed", async () => {
    await using api = await startServer();
    const managers = Array.from({ length: 12 }, (_, index) => `m${index}`);
    const answers = await Promise.all(
      managers.map((manager) =>
        applyTo(api, `${defaultConfigMapsPath}/a`, configMap("a", {}, { [manager]: "1" }), { manager }),
      ),
    );
    expect(answers.map(({ code }) => code).sort()).toEqual([...managers.slice(1).map(() => 200), 201]);
    const { body } = await api.call("GET", `${defaultConfigMapsPath}/a`);
    expect(Object.keys(body.data).sort()).toEqual([...managers].sort());
  });
});

describe("with two versions of a kind", () => {
  const v1 = "/apis/autoscaling/v1/namespaces/default/horizontalpodautoscalers";
  const v2 = v1.replace("/v1/", "/v2/");
  const scaler = (version: string, spec: object) => ({
    apiVersion: `autoscaling/${version}`,
    kind: "HorizontalPodAutoscaler",
    metadata: { name: "web" },
    spec: { scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" }, maxReplicas: 5, ...spec },
  });

  test("managedFields record each write's apiVersion", async () => {
    await using api = await startServer();
    await applyTo(api, `${v1}/web`, scaler("v1", { targetCPUUtilizationPercentage: 50 }), { manager: "old" });
    const refused = await applyTo(api, `${v2}/web`, scaler("v2", { maxReplicas: 7 }), { manager: "new" });
    expect(refused.body.message).toBe('Apply failed with 1 conflict: conflict with "old": .spec.maxReplicas');
    const taken = await applyTo(api, `${v2}/web`, scaler("v2", { maxReplicas: 7 }), { manager: "new", force: true });
    expect(taken.body.metadata.managedFields.map((each: { apiVersion: string }) => each.apiVersion).sort()).toEqual([
      "autoscaling/v1",
      "autoscaling/v2",
    ]);
    // A field that was applied in v1 and is missing in v2 is removed.
    const metrics = taken.body.spec.metrics;
    expect(metrics[0].resource.target.averageUtilization).toBe(50);
    const moved = await applyTo(api, `${v2}/web`, scaler("v2", { maxReplicas: 7 }), { manager: "old" });
    expect(moved.body.spec.metrics?.[0]?.resource?.target?.averageUtilization).not.toBe(50);
  });
});
