import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  configMap,
  defaultConfigMapsPath,
  deployment,
  defaultDeploymentsPath,
  jsonPatch,
  mergePatch,
  pod,
  defaultPodsPath,
} from "./fixtures.ts";
import { startServer, type TestResponse as HttpAnswer, type TestServer } from "./harness.ts";
import { patchWith, startWebhookServer, webhook, type WebhookHandler, type WebhookServer } from "./webhook-server.ts";

const mutating = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations";
const validating = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";

let hooks: WebhookServer;
beforeAll(async () => {
  hooks = await startWebhookServer();
});
afterAll(() => hooks[Symbol.dispose]());

const configure = async (api: TestServer, path: string, name: string, ...webhooks: readonly object[]) => {
  const { code, body } = await api.call("POST", path, { metadata: { name }, webhooks });
  expect([code, body.message]).toEqual([201, undefined]);
};
const outcome = ({ code, body }: HttpAnswer) => (code < 300 ? code : `${code} ${body.reason ?? "-"} ${body.message}`);
const denies =
  (message: string): WebhookHandler =>
  () => ({ allowed: false, status: { message } });
const adds =
  (path: string, value: unknown): WebhookHandler =>
  () =>
    patchWith({ op: "add", path, value });

describe("validating webhooks", () => {
  test("deny creations as soon as they are configured", async () => {
    await using api = await startServer();
    const deny = hooks.serve("/deny", ({ object }) =>
      (object as { data?: object }).data && "bad" in (object as { data: object }).data
        ? { allowed: false, status: { message: "the configmap contains unwanted key and value" } }
        : { warnings: ["this was looked at"] },
    );
    await configure(api, validating, "deny", webhook("deny", deny));
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("no", {}, { bad: "x" })))).toBe(
      '400 - admission webhook "deny.example.com" denied the request: the configmap contains unwanted key and value',
    );
    const allowed = await api.call("POST", defaultConfigMapsPath, configMap("yes"));
    expect(allowed.code).toBe(201);
    expect(allowed.headers.get("warning")).toBe('299 - "this was looked at"');
    await api.call("DELETE", `${validating}/deny`);
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("no", {}, { bad: "x" })))).toBe(201);
  });

  test("cannot delay a creation until its namespace is being deleted", async () => {
    await using api = await startServer();
    await api.call("POST", "/api/v1/namespaces", { metadata: { name: "team" } });
    const slow = hooks.serve("/outlives", async () => {
      await api.call("DELETE", "/api/v1/namespaces/team");
      return {};
    });
    await configure(api, validating, "slow", webhook("slow", slow));
    const created = await api.call("POST", "/api/v1/namespaces/team/configmaps", configMap("late"));
    expect(outcome(created)).toEqual(expect.stringMatching(/^403 .* because it is being terminated$/));
  });

  test("work with envtest's configuration: a leaf certificate as caBundle, and a double slash in the URL", async () => {
    await using api = await startServer();
    const url = hooks.serve("/envtest", denies("no")).url.replace("/envtest", "//envtest");
    await configure(api, validating, "deny", webhook("deny", { url, caBundle: btoa(hooks.certificate) }));
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("a")))).toEndWith("denied the request: no");
  });

  test("get the complete request", async () => {
    await using api = await startServer();
    const rules = [{ operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["configmaps"] }];
    await configure(
      api,
      validating,
      "all",
      webhook(
        "all",
        hooks.serve("/all", () => ({})),
        { rules },
      ),
    );
    const user = {
      username: "jane",
      uid: "7",
      groups: ["system:masters", "system:authenticated"],
      extra: { scopes: ["a"] },
    };
    await api.call("POST", `${defaultConfigMapsPath}?fieldManager=test`, configMap("a"), { user });
    await api.call("PATCH", `${defaultConfigMapsPath}/a?dryRun=All`, { data: { key: "new" } }, { ...mergePatch, user });
    await api.call("DELETE", `${defaultConfigMapsPath}/a?propagationPolicy=Orphan`, undefined, { user });
    const [create, update, remove] = hooks.asked.get("/all")!;
    const shared = {
      uid: expect.stringMatching(/^[0-9a-f-]{36}$/),
      kind: { group: "", version: "v1", kind: "ConfigMap" },
      resource: { group: "", version: "v1", resource: "configmaps" },
      requestKind: { group: "", version: "v1", kind: "ConfigMap" },
      requestResource: { group: "", version: "v1", resource: "configmaps" },
      name: "a",
      namespace: "default",
      userInfo: user,
      dryRun: false,
    };
    const object = (value: string) =>
      expect.objectContaining({ apiVersion: "v1", kind: "ConfigMap", data: { key: value } });
    expect(create).toEqual({
      ...shared,
      operation: "CREATE",
      object: object("value"),
      oldObject: null,
      options: { kind: "CreateOptions", apiVersion: "meta.k8s.io/v1", fieldManager: "test" },
    });
    expect(update).toEqual({
      ...shared,
      operation: "UPDATE",
      object: object("new"),
      oldObject: object("value"),
      dryRun: true,
      options: { kind: "UpdateOptions", apiVersion: "meta.k8s.io/v1", dryRun: ["All"] },
    });
    expect(remove).toEqual({
      ...shared,
      operation: "DELETE",
      object: null,
      oldObject: object("value"),
      options: { kind: "DeleteOptions", apiVersion: "meta.k8s.io/v1", propagationPolicy: "Orphan" },
    });
  });

  test("are called for each object in a deletecollection", async () => {
    await using api = await startServer();
    for (const name of ["a", "b", "c"]) await api.call("POST", defaultConfigMapsPath, configMap(name));
    const rules = [{ operations: ["DELETE"], apiGroups: [""], apiVersions: ["v1"], resources: ["configmaps"] }];
    const keepB = hooks.serve("/keep", ({ name }) => ({
      allowed: name !== "b",
      status: { code: 409, message: "kept" },
    }));
    await configure(api, validating, "keep", webhook("keep", keepB, { rules }));
    const { code, body } = await api.call("DELETE", defaultConfigMapsPath);
    expect([code, body.message]).toEqual([409, 'admission webhook "keep.example.com" denied the request: kept']);
    const left = (await api.call("GET", defaultConfigMapsPath)).body.items as { metadata: { name: string } }[];
    expect(left.map(({ metadata }) => metadata.name)).toEqual(["b"]);
  });

  test("can deny pod CONNECT, scale, eviction and binding requests", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("POST", defaultPodsPath, pod("p"));
    await api.call("POST", defaultDeploymentsPath, deployment("d"));
    const resources = ["pods/*", "deployments/scale"];
    const rules = [{ operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources }];
    await configure(api, validating, "sub", webhook("sub", hooks.serve("/sub", denies("no")), { rules }));
    const refusal = '400 - admission webhook "sub.example.com" denied the request: no';
    const post = async (path: string, body?: object) => outcome(await api.call("POST", path, body));
    expect(await post(`${defaultPodsPath}/p/attach?stdin=true`)).toBe(refusal);
    expect(await post(`${defaultPodsPath}/p/exec?command=ls&command=-l&stdout=true&container=main`)).toBe(refusal);
    expect(await post(`${defaultPodsPath}/p/portforward?ports=80`)).toBe(refusal);
    expect(await post(`${defaultPodsPath}/p/eviction`, { metadata: { name: "p" } })).toBe(refusal);
    expect(await post(`${defaultPodsPath}/p/binding`, { metadata: { name: "p" }, target: { name: "n" } })).toBe(
      refusal,
    );
    const scaled = await api.call("PATCH", `${defaultDeploymentsPath}/d/scale`, { spec: { replicas: 3 } }, mergePatch);
    expect(outcome(scaled)).toBe(refusal);
    const seen = hooks.asked
      .get("/sub")!
      .map(({ operation, kind, subResource, object, options }) => [
        operation,
        kind!.kind,
        subResource,
        (object as { kind: string }).kind,
        (options as { kind: string } | null)?.kind,
      ]);
    expect(seen).toEqual([
      ["CONNECT", "PodAttachOptions", "attach", "PodAttachOptions", undefined],
      ["CONNECT", "PodExecOptions", "exec", "PodExecOptions", undefined],
      ["CONNECT", "PodPortForwardOptions", "portforward", "PodPortForwardOptions", undefined],
      ["CREATE", "Eviction", "eviction", "Eviction", "CreateOptions"],
      ["CREATE", "Binding", "binding", "Binding", "CreateOptions"],
      ["UPDATE", "Scale", "scale", "Scale", "UpdateOptions"],
    ]);
    expect(hooks.asked.get("/sub")![1]!.object).toEqual({
      apiVersion: "v1",
      kind: "PodExecOptions",
      stdout: true,
      container: "main",
      command: ["ls", "-l"],
    });
  });

  test("are not called for webhook configurations", async () => {
    await using api = await startServer();
    const rules = [{ operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*/*"] }];
    await configure(api, validating, "all", webhook("all", hooks.serve("/lock", denies("never")), { rules }));
    await configure(
      api,
      mutating,
      "label",
      webhook("label", hooks.serve("/lock2", adds("/metadata/labels", { a: "b" })), { rules }),
    );
    const patched = await api.call("PATCH", `${validating}/all`, { metadata: { labels: { mine: "yes" } } }, mergePatch);
    expect([patched.code, patched.body.metadata.labels]).toEqual([200, { mine: "yes" }]);
    for (const path of [`${mutating}/label`, `${validating}/all`])
      expect((await api.call("DELETE", path)).code).toBe(200);
    expect(hooks.asked.get("/lock")).toEqual([]);
    expect(hooks.asked.get("/lock2")).toEqual([]);
  });
});

describe("a webhook matches", () => {
  const seenBy = (path: string) => hooks.asked.get(path)!.map(({ name, namespace }) => `${namespace ?? ""}/${name}`);

  test("by namespaceSelector and objectSelector", async () => {
    await using api = await startServer();
    const watched = { matchLabels: { watched: "yes" } };
    const skips = { matchExpressions: [{ key: "skip", operator: "DoesNotExist" }] };
    const all = hooks.serve("/select", () => ({}));
    const resources = ["configmaps", "namespaces"];
    const rules = [{ operations: ["CREATE"], apiGroups: [""], apiVersions: ["v1"], resources }];
    await configure(
      api,
      validating,
      "s",
      webhook("s", all, { rules, namespaceSelector: watched, objectSelector: skips }),
    );
    const create = async (path: string, object: object) =>
      expect((await api.call("POST", path, object)).code).toBe(201);
    await create("/api/v1/namespaces", { metadata: { name: "plain" } });
    await create("/api/v1/namespaces", { metadata: { name: "seen", labels: { watched: "yes" } } });
    for (const namespace of ["plain", "seen"]) {
      await create(`/api/v1/namespaces/${namespace}/configmaps`, configMap("a"));
      await create(`/api/v1/namespaces/${namespace}/configmaps`, configMap("b", { labels: { skip: "me" } }));
    }
    expect(seenBy("/select")).toEqual(["seen/seen", "seen/a"]);
  });

  test("other versions of its resources, except with `matchPolicy: Exact`", async () => {
    await using api = await startServer();
    const rules = [
      {
        operations: ["CREATE"],
        apiGroups: ["autoscaling"],
        apiVersions: ["v1"],
        resources: ["horizontalpodautoscalers"],
      },
    ];
    const equivalent = hooks.serve("/equivalent", adds("/spec/targetCPUUtilizationPercentage", 55));
    const exact = hooks.serve("/exact", () => ({}));
    await configure(api, mutating, "e", webhook("e", equivalent, { rules }));
    await configure(api, validating, "x", webhook("x", exact, { rules, matchPolicy: "Exact" }));
    const path = "/apis/autoscaling/v2/namespaces/default/horizontalpodautoscalers";
    const scaleTargetRef = { apiVersion: "apps/v1", kind: "Deployment", name: "d" };
    const { code, body } = await api.call("POST", path, {
      metadata: { name: "h" },
      spec: { scaleTargetRef, maxReplicas: 3 },
    });
    expect(code).toBe(201);
    expect(body.apiVersion).toBe("autoscaling/v2");
    expect(body.spec.metrics[0].resource.target.averageUtilization).toBe(55);
    expect(hooks.asked.get("/exact")).toEqual([]);
    const [seen] = hooks.asked.get("/equivalent")!;
    expect([seen!.kind!.version, seen!.requestKind!.version]).toEqual(["v1", "v2"]);
    expect(seen!.object).toMatchObject({ apiVersion: "autoscaling/v1", kind: "HorizontalPodAutoscaler" });
  });

  test("by operation, subresource and scope", async () => {
    await using api = await startServer();
    const of = (path: string, rule: object) =>
      webhook(
        path.slice(1),
        hooks.serve(path, () => ({})),
        {
          rules: [{ operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*"], ...rule }],
        },
      );
    const resources = ["deployments/status"];
    await configure(
      api,
      validating,
      "rules",
      of("/namespaced", { scope: "Namespaced" }),
      of("/cluster", { scope: "Cluster" }),
      of("/status", { resources, operations: ["UPDATE"] }),
      of("/core", { apiGroups: [""] }),
    );
    await api.call("POST", "/api/v1/namespaces", { metadata: { name: "ns" } });
    await api.call("POST", defaultDeploymentsPath, deployment("d"));
    await api.call("PATCH", `${defaultDeploymentsPath}/d/status`, { status: { replicas: 1 } }, mergePatch);
    expect(["/namespaced", "/cluster", "/status", "/core"].map(seenBy)).toEqual([
      ["default/d"],
      ["ns/ns"],
      ["default/d"],
      ["ns/ns"],
    ]);
  });
});

describe("mutating webhooks", () => {
  test("are called serially in name order", async () => {
    await using api = await startServer();
    const start: WebhookHandler = ({ object }) =>
      (object as { data: object }).data && "start" in (object as { data: object }).data
        ? patchWith({ op: "add", path: "/data/stage-1", value: "yes" })
        : {};
    const next: WebhookHandler = ({ object }) =>
      "stage-1" in (object as { data: object }).data
        ? patchWith({ op: "add", path: "/data/stage-2", value: "yes" })
        : {};
    await configure(api, mutating, "b", webhook("next", hooks.serve("/next", next)));
    await configure(api, mutating, "a", webhook("start", hooks.serve("/start", start)));
    const { body } = await api.call("POST", defaultConfigMapsPath, configMap("c", {}, { start: "yes" }));
    expect(body.data).toEqual({ start: "yes", "stage-1": "yes", "stage-2": "yes" });
  });

  test("have their patches pruned and defaulted like a client's object", async () => {
    await using api = await startServer({ admitsPods: true });
    const rules = [{ operations: ["CREATE"], apiGroups: [""], apiVersions: ["v1"], resources: ["pods"] }];
    const value = [{ name: "sidecar", image: "example/sidecar:1", unknown: true }];
    await configure(
      api,
      mutating,
      "side",
      webhook("side", hooks.serve("/side", adds("/spec/initContainers", value)), { rules }),
    );
    const { code, body } = await api.call("POST", defaultPodsPath, pod("p"));
    expect(code).toBe(201);
    const [sidecar] = body.spec.initContainers;
    expect(sidecar).toMatchObject({
      name: "sidecar",
      imagePullPolicy: "IfNotPresent",
      terminationMessagePolicy: "File",
    });
    expect(sidecar).not.toHaveProperty("unknown");
  });

  test("cannot set server-managed fields or change the object's identity", async () => {
    await using api = await startServer();
    await configure(api, mutating, "uid", webhook("uid", hooks.serve("/uid", adds("/metadata/uid", "mine"))));
    const { body } = await api.call("POST", defaultConfigMapsPath, configMap("c"));
    expect(body.metadata.uid).not.toBe("mine");
    await api.call("DELETE", `${mutating}/uid`);
    await configure(
      api,
      mutating,
      "move",
      webhook("move", hooks.serve("/move", adds("/metadata/namespace", "kube-system"))),
    );
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("moved")))).toBe(
      "400 BadRequest the namespace of the provided object does not match the namespace sent on the request",
    );
  });

  test("are reinvoked once after a mutation, with `reinvocationPolicy: IfNeeded`", async () => {
    await using api = await startServer();
    const count: WebhookHandler = ({ object }) => {
      const seen = Object.keys((object as { data: object }).data).length;
      return patchWith({ op: "add", path: "/data/seen", value: String(seen) });
    };
    const first = webhook("first", hooks.serve("/first", count), { reinvocationPolicy: "IfNeeded" });
    const never = webhook(
      "never",
      hooks.serve("/once", () => ({})),
    );
    const last = webhook("last", hooks.serve("/last", adds("/data/late", "yes")), { reinvocationPolicy: "IfNeeded" });
    await configure(api, mutating, "again", first, never, last);
    const { body } = await api.call("POST", defaultConfigMapsPath, configMap("c"));
    expect(body.data).toEqual({ key: "value", seen: "3", late: "yes" });
    expect(["/first", "/once", "/last"].map((path) => hooks.asked.get(path)!.length)).toEqual([2, 1, 2]);
  });

  test("with an invalid patch cause an InternalError", async () => {
    await using api = await startServer();
    const broken = hooks.serve("/patch", () => patchWith({ op: "remove", path: "/data/none" }));
    await configure(api, mutating, "patch", webhook("patch", broken, { failurePolicy: "Ignore" }));
    const { code, body } = await api.call("POST", defaultConfigMapsPath, configMap("c"));
    expect([code, body.reason]).toEqual([500, "InternalError"]);
  });

  test("run before a name is generated", async () => {
    await using api = await startServer();
    await configure(
      api,
      mutating,
      "name",
      webhook(
        "name",
        hooks.serve("/name", () => ({})),
      ),
    );
    const { body } = await api.call("POST", defaultConfigMapsPath, { metadata: { generateName: "made-" } });
    expect(body.metadata.name).toStartWith("made-");
    expect(hooks.asked.get("/name")![0]).not.toHaveProperty("name");
  });
});

describe("webhooks that fail", () => {
  const failing = (name: string, clientConfig: object, more: object = {}) =>
    webhook(name, clientConfig, { timeoutSeconds: 1, ...more });
  const failure = (name: string, why: string) =>
    `500 InternalError Internal error occurred: failed calling webhook "${name}.example.com": ${why}`;

  test("reject requests with `failurePolicy: Fail`", async () => {
    await using api = await startServer();
    const service = { namespace: "default", name: "gone", path: "/x" };
    await configure(api, validating, "closed", failing("closed", { service }));
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("c")))).toBe(
      failure(
        "closed",
        'failed to call webhook: Post "https://gone.default.svc:443/x?timeout=1s": service "gone" not found',
      ),
    );
  });

  test("are ignored with `failurePolicy: Ignore`", async () => {
    await using api = await startServer();
    const url = "https://127.0.0.1:1/x";
    await configure(api, validating, "open", failing("open", { url }, { failurePolicy: "Ignore" }));
    await configure(api, mutating, "open", failing("open", { url }, { failurePolicy: "Ignore" }));
    expect(outcome(await api.call("POST", defaultConfigMapsPath, configMap("c")))).toBe(201);
    const { text } = await api.call("GET", "/metrics");
    const name = "apiserver_admission_webhook";
    expect(text).toContain(`${name}_fail_open_count{name="open.example.com",type="validating"} 1`);
    const labels = 'name="open.example.com",type="admit",operation="CREATE",rejected="false"';
    expect(text).toContain(`${name}_admission_duration_seconds_count{${labels}} 1`);
  });

  test("time out", async () => {
    await using api = await startServer();
    const never = hooks.serve("/never", () => new Promise<never>(() => {}));
    await configure(api, validating, "slow", failing("slow", never));
    const answer = outcome(await api.call("POST", defaultConfigMapsPath, configMap("c")));
    expect(answer).toBe(
      failure("slow", `failed to call webhook: Post "${never.url}?timeout=1s": context deadline exceeded`),
    );
  });

  test.each<[string, WebhookHandler, string]>([
    ["for another review", () => ({ uid: "other" }), 'expected response.uid="'],
    [
      "none",
      () => Response.json({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview" }),
      "webhook response was absent",
    ],
    [
      "of another kind",
      () => Response.json({}),
      "expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, got /, Kind=",
    ],
    [
      "a patch",
      () => patchWith({ op: "add", path: "/x", value: 1 }),
      "validating webhook may not return response.patch",
    ],
  ])("count as failed if the response is %s", async (_, answer, why) => {
    await using api = await startServer();
    await configure(api, validating, "odd", webhook("odd", hooks.serve("/odd", answer)));
    const text = outcome(await api.call("POST", defaultConfigMapsPath, configMap("c")));
    expect(text).toStartWith(failure("odd", `received invalid webhook response: ${why}`));
  });
});

test("webhook configurations can be updated and listed, and take effect immediately", async () => {
  await using api = await startServer();
  const deny = hooks.serve("/change", denies("no"));
  await configure(api, validating, "c", webhook("c", deny));
  const create = async (name: string) => (await api.call("POST", defaultConfigMapsPath, configMap(name))).code;
  expect(await create("a")).toBe(400);
  const path = "/webhooks/0/rules/0/operations";
  await api.call("PATCH", `${validating}/c`, [{ op: "replace", path, value: ["UPDATE"] }], jsonPatch);
  expect(await create("a")).toBe(201);
  await api.call("PATCH", `${validating}/c`, [{ op: "replace", path, value: ["CREATE"] }], jsonPatch);
  expect(await create("b")).toBe(400);
  expect((await api.call("DELETE", validating)).code).toBe(200);
  expect(await create("b")).toBe(201);
});

describe("match conditions", () => {
  const create = async (conditions: Readonly<Record<string, string>>, more: object = {}) => {
    await using api = await startServer();
    const deny = hooks.serve("/conditions", denies("asked"));
    const matchConditions = Object.entries(conditions).map(([name, expression]) => ({ name, expression }));
    await configure(api, validating, "c", webhook("c", deny, { matchConditions, ...more }));
    return outcome(await api.call("POST", defaultConfigMapsPath, configMap("a", { labels: { app: "x" } })));
  };
  const asked = '400 - admission webhook "c.example.com" denied the request: asked';

  test("must all be true for the webhook to be called", async () => {
    expect(await create({ a: "object.metadata.labels.app == 'x'", b: "request.operation == 'CREATE'" })).toBe(asked);
    expect(await create({ a: "true", b: "oldObject != null" })).toBe(201);
    expect(
      await create({ a: "namespaceObject.metadata.name == 'default' && request.userInfo.username != 'jane'" }),
    ).toBe(asked);
  });

  test("can check the user's permissions", async () => {
    const mayNot = { a: "!authorizer.group('').resource('configmaps').namespace('default').check('create').allowed()" };
    expect(await create(mayNot)).toBe(201);
    expect(await create({ a: "authorizer.requestResource.check('delete').allowed()" })).toBe(asked);
    const breakGlass = "authorizer.serviceAccount('default', 'x').path('/healthz').check('get').allowed()";
    expect(await create({ a: breakGlass })).toBe(asked);
  });

  test("reject the request on error, unless failurePolicy is Ignore or another condition is false", async () => {
    const failing = { a: "object.data.missing == 'x'" };
    expect(await create(failing)).toBe(
      `403 Forbidden configmaps "a" is forbidden: expression 'object.data.missing == 'x'' resulted in error: no such key: missing`,
    );
    expect(await create(failing, { failurePolicy: "Ignore" })).toBe(201);
    expect(await create({ ...failing, b: "false" })).toBe(201);
  });
});
