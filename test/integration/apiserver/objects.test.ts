import { describe, expect, test } from "bun:test";
import {
  configMap,
  defaultConfigMapsPath,
  deployment,
  defaultDeploymentsPath,
  jsonPatch,
  mergePatch,
  pod,
  defaultPodsPath,
  strategicPatch,
} from "./fixtures.ts";
import { readTestResponse, startServer } from "./harness.ts";

test("many updates of one object without a resourceVersion all succeed", async () => {
  await using api = await startServer();
  await api.call("POST", defaultConfigMapsPath, configMap("shared"));
  const patches = Array.from({ length: 100 }, (_, index) =>
    api.call("PATCH", `${defaultConfigMapsPath}/shared`, { data: { [`k${index}`]: "v" } }, mergePatch),
  );
  const codes = new Set((await Promise.all(patches)).map((each) => each.code));
  expect(codes).toEqual(new Set([200]));
  expect(Object.keys((await api.call("GET", `${defaultConfigMapsPath}/shared`)).body.data)).toHaveLength(101);
});

describe("create", () => {
  test("returns 201 with the fields that the server sets", async () => {
    await using api = await startServer();
    const { code, body } = await api.call(
      "POST",
      defaultConfigMapsPath,
      configMap("a", { uid: "mine", generation: 7 }),
    );
    expect(code).toBe(201);
    expect(body).toEqual({
      apiVersion: "v1",
      kind: "ConfigMap",
      metadata: {
        name: "a",
        namespace: "default",
        uid: expect.stringMatching(/^[0-9a-f]{8}-/),
        resourceVersion: expect.stringMatching(/^\d+$/),
        creationTimestamp: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/),
        managedFields: [expect.objectContaining({ manager: "unknown", operation: "Update" })],
      },
      data: { key: "value" },
    });
    expect(body.metadata.uid).not.toBe("mine");
  });

  test("returns AlreadyExists for a duplicate name", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const { code, body } = await api.call("POST", defaultConfigMapsPath, configMap("a"));
    expect([code, body.reason, body.message]).toEqual([409, "AlreadyExists", 'configmaps "a" already exists']);
  });

  test("generateName creates different names", async () => {
    await using api = await startServer();
    const object = configMap("", { name: undefined, generateName: "part-" });
    const names = await Promise.all(
      [1, 2, 3].map(async () => (await api.call("POST", defaultConfigMapsPath, object)).body.metadata.name),
    );
    expect(new Set(names).size).toBe(3);
    for (const name of names) expect(name).toMatch(/^part-[b-df-hj-np-tv-z2-9]{5}$/);
  });

  test.each([
    ["without a name", { ...configMap("a"), metadata: {} }, 422, "Invalid", "name or generateName is required"],
    ["with a bad name", configMap("A_b"), 422, "Invalid", 'ConfigMap "A_b" is invalid: metadata.name: Invalid value'],
    [
      "in another namespace",
      configMap("a", { namespace: "kube-system" }),
      400,
      "BadRequest",
      "does not match the namespace",
    ],
    ["with a resourceVersion", configMap("a", { resourceVersion: "3" }), 400, "BadRequest", "should not be set"],
    [
      "with a resourceVersion and a bad name",
      configMap("A_b", { resourceVersion: "3" }),
      422,
      "Invalid",
      "metadata.name",
    ],
    ["of another kind", { ...configMap("a"), kind: "Secret" }, 400, "BadRequest", "cannot be handled as a ConfigMap"],
    ["that is not JSON", "{", 400, "BadRequest", ""],
    ["that is empty", "", 400, "BadRequest", ""],
  ])("an object %s is rejected", async (_what, body, code, reason, message) => {
    await using api = await startServer();
    const answer = await api.call("POST", defaultConfigMapsPath, body);
    expect([answer.code, answer.body.reason]).toEqual([code, reason]);
    expect(answer.body.message).toContain(message);
  });

  test("needs an existing namespace that is not terminating", async () => {
    await using api = await startServer();
    const missing = await api.call("POST", "/api/v1/namespaces/nowhere/configmaps", configMap("a"));
    expect([missing.code, missing.body.message]).toEqual([404, 'namespaces "nowhere" not found']);
    await api.call("POST", "/api/v1/namespaces", { metadata: { name: "leaving" } });
    const marked = await api.call("DELETE", "/api/v1/namespaces/leaving");
    expect([marked.code, marked.body.kind, marked.body.status]).toEqual([200, "Namespace", { phase: "Terminating" }]);
    const late = await api.call("POST", "/api/v1/namespaces/leaving/configmaps", configMap("a"));
    expect([late.code, late.body.reason, late.body.message, late.body.details.causes[0].reason]).toEqual([
      403,
      "Forbidden",
      'configmaps "a" is forbidden: unable to create new content in namespace leaving because it is being terminated',
      "NamespaceTerminating",
    ]);
  });

  test("a body over the limit is rejected", async () => {
    await using api = await startServer({ limits: { bodyBytesMax: 1000 } });
    const { code, body } = await api.call("POST", defaultConfigMapsPath, configMap("a", {}, { key: "x".repeat(2000) }));
    expect([code, body.reason, body.message]).toEqual([
      413,
      "RequestEntityTooLarge",
      "Request entity too large: limit is 1000",
    ]);
  });
});

describe("unknown and duplicate fields", () => {
  const body = '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"dta":{},"data":{"x":"1","x":"2"}}';

  test("are rejected with fieldValidation=Strict", async () => {
    await using api = await startServer();
    const answer = await api.call("POST", `${defaultConfigMapsPath}?fieldValidation=Strict`, body);
    expect([answer.code, answer.body.reason]).toEqual([400, "BadRequest"]);
    expect(answer.body.message).toContain("strict decoding error: ");
    expect(answer.body.message).toContain('unknown field "dta"');
    expect(answer.body.message).toContain('duplicate field "data.x"');
  });

  test("produce warnings with fieldValidation=Warn, the default", async () => {
    await using api = await startServer();
    const answer = await api.call("POST", defaultConfigMapsPath, body);
    expect([answer.code, answer.body.data]).toEqual([201, { x: "2" }]);
    const warnings = answer.headers.get("warning") ?? "";
    expect(warnings).toContain(String.raw`299 - "unknown field \"dta\""`);
    expect(warnings).toContain(String.raw`299 - "duplicate field \"data.x\""`);
  });

  test("produce no warnings with fieldValidation=Ignore", async () => {
    await using api = await startServer();
    const answer = await api.call("POST", `${defaultConfigMapsPath}?fieldValidation=Ignore`, body);
    expect([answer.code, answer.headers.get("warning")]).toEqual([201, null]);
  });

  test("are also checked in patches", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const patch = (how: string) =>
      api.call("PATCH", `${defaultConfigMapsPath}/a?fieldValidation=${how}`, { dta: "x" }, mergePatch);
    expect((await patch("Strict")).code).toBe(400);
    expect((await patch("Warn")).headers.get("warning")).toContain("unknown field");
  });
});

describe("update", () => {
  test("conflicts on a stale resourceVersion, and succeeds without one", async () => {
    await using api = await startServer();
    const { body: first } = await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const second = await api.call("PUT", `${defaultConfigMapsPath}/a`, { ...first, data: { key: "second" } });
    expect(second.code).toBe(200);
    expect(Number(second.body.metadata.resourceVersion)).toBeGreaterThan(Number(first.metadata.resourceVersion));
    const stale = await api.call("PUT", `${defaultConfigMapsPath}/a`, { ...first, data: { key: "stale" } });
    expect([stale.code, stale.body.reason, stale.body.message]).toEqual([
      409,
      "Conflict",
      'Operation cannot be fulfilled on configmaps "a": the object has been modified; please apply your changes to the latest version and try again',
    ]);
    const unconditional = await api.call("PUT", `${defaultConfigMapsPath}/a`, configMap("a", {}, { key: "third" }));
    expect([unconditional.code, unconditional.body.metadata.uid]).toEqual([200, first.metadata.uid]);
  });

  test("skips the write for a no-op", async () => {
    await using api = await startServer();
    const { body } = await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const again = await api.call("PUT", `${defaultConfigMapsPath}/a`, body);
    const patched = await api.call("PATCH", `${defaultConfigMapsPath}/a`, { data: { key: "value" } }, mergePatch);
    const read = await api.call("GET", `${defaultConfigMapsPath}/a`);
    expect([again.body, patched.body, read.body]).toEqual([body, body, body]);
  });

  test("requires the name and namespace to match the URL", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const { code, body } = await api.call("PUT", `${defaultConfigMapsPath}/a`, configMap("b"));
    expect([code, body.message]).toEqual([400, "the name of the object (b) does not match the name on the URL (a)"]);
    expect((await api.call("PUT", `${defaultConfigMapsPath}/a`, configMap(""))).code).toBe(400);
  });

  test("of a missing object is NotFound", async () => {
    await using api = await startServer();
    const { code, body } = await api.call("PUT", `${defaultConfigMapsPath}/a`, configMap("a"));
    expect([code, body.reason, body.details]).toEqual([404, "NotFound", { name: "a", kind: "configmaps" }]);
  });

  test("concurrent patches all succeed", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a", {}, {}));
    const keys = Array.from({ length: 15 }, (_, index) => `k${index}`);
    const codes = await Promise.all(
      keys.map(
        async (key) =>
          (await api.call("PATCH", `${defaultConfigMapsPath}/a`, { data: { [key]: "1" } }, mergePatch)).code,
      ),
    );
    expect(new Set(codes)).toEqual(new Set([200]));
    const { body } = await api.call("GET", `${defaultConfigMapsPath}/a`);
    expect(Object.keys(body.data).sort()).toEqual([...keys].sort());
  });

  test("spec and status are written separately, and generation counts changes of the spec", async () => {
    await using api = await startServer();
    const { body: created } = await api.call("POST", defaultDeploymentsPath, {
      ...deployment("web"),
      status: { replicas: 9 },
    });
    expect([created.metadata.generation, created.status?.replicas ?? 0]).toEqual([1, 0]);
    const scaled = await api.call(
      "PATCH",
      `${defaultDeploymentsPath}/web`,
      { spec: { replicas: 3 }, status: { replicas: 9 } },
      mergePatch,
    );
    expect([scaled.body.metadata.generation, scaled.body.spec.replicas, scaled.body.status?.replicas ?? 0]).toEqual([
      2, 3, 0,
    ]);
    const status = await api.call(
      "PATCH",
      `${defaultDeploymentsPath}/web/status`,
      { spec: { replicas: 5 }, status: { replicas: 3, observedGeneration: 2 } },
      mergePatch,
    );
    expect([
      status.code,
      status.body.metadata.generation,
      status.body.spec.replicas,
      status.body.status.replicas,
    ]).toEqual([200, 2, 3, 3]);
    const labelled = await api.call(
      "PATCH",
      `${defaultDeploymentsPath}/web`,
      { metadata: { labels: { a: "b" } } },
      mergePatch,
    );
    expect(labelled.body.metadata.generation).toBe(2);
  });
});

describe("patch", () => {
  test("supports every patch type", async () => {
    await using api = await startServer();
    await api.call("POST", defaultDeploymentsPath, deployment("web"));
    const container = { name: "main", env: [{ name: "A", value: "1" }] };
    const strategic = { spec: { template: { spec: { containers: [container] } } } };
    const merged = await api.call("PATCH", `${defaultDeploymentsPath}/web`, strategic, strategicPatch);
    expect(merged.body.spec.template.spec.containers[0]).toMatchObject({ ...container, image: "example/app:1" });
    const replaced = await api.call(
      "PATCH",
      `${defaultDeploymentsPath}/web`,
      [{ op: "replace", path: "/spec/replicas", value: 7 }],
      jsonPatch,
    );
    expect([replaced.code, replaced.body.spec.replicas]).toEqual([200, 7]);
  });

  test("an unknown patch type returns 415", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    for (const type of ["application/json", "application/apply-patch+cbor"]) {
      const { code, body } = await api.call(
        "PATCH",
        `${defaultConfigMapsPath}/a`,
        {},
        { headers: { "content-type": type } },
      );
      expect([code, body.reason]).toEqual([415, "UnsupportedMediaType"]);
    }
  });

  test("cannot change immutable fields", async () => {
    await using api = await startServer();
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const renamed = await api.call("PATCH", `${defaultConfigMapsPath}/a`, { metadata: { name: "b" } }, mergePatch);
    expect(renamed.code).toBe(400);
    const reborn = await api.call("PATCH", `${defaultConfigMapsPath}/a`, { metadata: { uid: "other" } }, mergePatch);
    expect(reborn.code).toBeGreaterThanOrEqual(400);
  });
});

describe("dry run", () => {
  test("returns the normal response without persisting", async () => {
    await using api = await startServer();
    const created = await api.call("POST", `${defaultConfigMapsPath}?dryRun=All`, configMap("a"));
    expect([created.code, created.body.metadata.resourceVersion]).toEqual([201, undefined]);
    expect((await api.call("GET", `${defaultConfigMapsPath}/a`)).code).toBe(404);
    const { body } = await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const taken = await api.call("POST", `${defaultConfigMapsPath}?dryRun=All`, configMap("a"));
    expect(taken.code).toBe(409);
    const patched = await api.call("PATCH", `${defaultConfigMapsPath}/a?dryRun=All`, { data: { x: "y" } }, mergePatch);
    expect([patched.code, patched.body.data.x]).toEqual([200, "y"]);
    const deleted = await api.call("DELETE", `${defaultConfigMapsPath}/a`, { dryRun: ["All"] });
    expect(deleted.code).toBe(200);
    expect((await api.call("GET", `${defaultConfigMapsPath}/a`)).body).toEqual(body);
  });

  test("accepts only `All`", async () => {
    await using api = await startServer();
    const { code, body } = await api.call("POST", `${defaultConfigMapsPath}?dryRun=Some`, configMap("a"));
    expect([code, body.reason]).toEqual([422, "Invalid"]);
  });
});

describe("delete", () => {
  test("of an ordinary object removes it and returns a Status", async () => {
    await using api = await startServer();
    const { body: object } = await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const { code, body } = await api.call("DELETE", `${defaultConfigMapsPath}/a`);
    expect([code, body.kind, body.status, body.details]).toEqual([
      200,
      "Status",
      "Success",
      { name: "a", kind: "configmaps", uid: object.metadata.uid },
    ]);
    expect((await api.call("GET", `${defaultConfigMapsPath}/a`)).code).toBe(404);
  });

  test("checks its preconditions", async () => {
    await using api = await startServer();
    const { body: object } = await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const wrongUid = await api.call("DELETE", `${defaultConfigMapsPath}/a`, { preconditions: { uid: "other" } });
    expect([wrongUid.code, wrongUid.body.reason]).toEqual([409, "Conflict"]);
    expect(wrongUid.body.message).toContain("Precondition failed: UID in precondition: other");
    const wrongVersion = await api.call("DELETE", `${defaultConfigMapsPath}/a`, {
      preconditions: { resourceVersion: "1" },
    });
    expect(wrongVersion.code).toBe(409);
    const { uid, resourceVersion } = object.metadata;
    expect(
      (await api.call("DELETE", `${defaultConfigMapsPath}/a`, { preconditions: { uid, resourceVersion } })).code,
    ).toBe(200);
  });

  test("waits for the last finalizer", async () => {
    await using api = await startServer();
    await api.call(
      "POST",
      defaultConfigMapsPath,
      configMap("a", { finalizers: ["example.com/one", "example.com/two"] }),
    );
    const marked = await api.call("DELETE", `${defaultConfigMapsPath}/a`);
    expect([marked.code, marked.body.kind]).toEqual([200, "ConfigMap"]);
    expect(marked.body.metadata.deletionTimestamp).toBeDefined();
    const set = (finalizers: string[]) =>
      api.call("PATCH", `${defaultConfigMapsPath}/a`, { metadata: { finalizers } }, mergePatch);
    const more = await set(["example.com/one", "example.com/two", "example.com/three"]);
    expect([more.code, more.body.reason]).toEqual([422, "Invalid"]);
    expect((await set(["example.com/two"])).code).toBe(200);
    expect((await api.call("GET", `${defaultConfigMapsPath}/a`)).code).toBe(200);
    const last = await set([]);
    expect(last.code).toBe(200);
    expect((await api.call("GET", `${defaultConfigMapsPath}/a`)).code).toBe(404);
  });

  test("accepts Python-style orphanDependents=True, and orphans the dependents", async () => {
    await using api = await startServer();
    await api.call("POST", defaultDeploymentsPath, deployment("web"));
    const { body } = await api.call("DELETE", `${defaultDeploymentsPath}/web?orphanDependents=True`);
    expect(body.metadata.finalizers).toEqual(["orphan"]);
  });

  test.each([
    ["Foreground", "foregroundDeletion"],
    ["Orphan", "orphan"],
  ])("%s adds the finalizer for the garbage collector", async (propagationPolicy, finalizer) => {
    await using api = await startServer();
    await api.call("POST", defaultDeploymentsPath, deployment("web"));
    const { body } = await api.call("DELETE", `${defaultDeploymentsPath}/web`, { propagationPolicy });
    expect([body.kind, body.metadata.finalizers]).toEqual(["Deployment", [finalizer]]);
    const done = await api.call(
      "PATCH",
      `${defaultDeploymentsPath}/web`,
      { metadata: { finalizers: null } },
      mergePatch,
    );
    expect([done.code, (await api.call("GET", `${defaultDeploymentsPath}/web`)).code]).toEqual([200, 404]);
  });

  test("of a running pod has a grace period, which a second request can shorten", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("POST", defaultPodsPath, pod("p"));
    const target = { kind: "Node", name: "node-1" };
    const bound = await api.call("POST", `${defaultPodsPath}/p/binding`, { metadata: { name: "p" }, target });
    expect([bound.code, bound.body.status]).toEqual([201, "Success"]);
    const first = await api.call("DELETE", `${defaultPodsPath}/p`);
    expect([first.code, first.body.metadata.deletionGracePeriodSeconds]).toEqual([200, 30]);
    const again = await api.call("DELETE", `${defaultPodsPath}/p`);
    expect(again.body.metadata.resourceVersion).toBe(first.body.metadata.resourceVersion);
    const shorter = await api.call("DELETE", `${defaultPodsPath}/p`, { gracePeriodSeconds: 5 });
    expect(shorter.body.metadata.deletionGracePeriodSeconds).toBe(5);
    const longer = await api.call("DELETE", `${defaultPodsPath}/p?gracePeriodSeconds=60`);
    expect(longer.body.metadata.deletionGracePeriodSeconds).toBe(5);
    const now = await api.call("DELETE", `${defaultPodsPath}/p`, { gracePeriodSeconds: 0 });
    expect([now.code, now.body.kind, (await api.call("GET", `${defaultPodsPath}/p`)).code]).toEqual([200, "Pod", 404]);
  });

  test("of an unscheduled pod is immediate", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("POST", defaultPodsPath, pod("p"));
    await api.call("DELETE", `${defaultPodsPath}/p`);
    expect((await api.call("GET", `${defaultPodsPath}/p`)).code).toBe(404);
  });

  test("of a collection deletes the selected objects", async () => {
    await using api = await startServer();
    for (const name of ["a", "b", "c"]) {
      await api.call("POST", defaultConfigMapsPath, configMap(name, { labels: { keep: name === "b" ? "yes" : "no" } }));
    }
    const { code, body } = await api.call("DELETE", `${defaultConfigMapsPath}?labelSelector=keep%3Dno`);
    expect([code, body.kind, body.items.length]).toEqual([200, "ConfigMapList", 2]);
    const left = await api.call("GET", defaultConfigMapsPath);
    expect(left.body.items.map((item: { metadata: { name: string } }) => item.metadata.name)).toEqual(["b"]);
  });

  test("drops the namespace of an object that is cluster-scoped", async () => {
    await using api = await startServer();
    const path = "/apis/rbac.authorization.k8s.io/v1/clusterroles";
    const role = { metadata: { name: "reader", namespace: "default" } };
    const answers = [await api.call("POST", path, role), await api.call("PUT", `${path}/reader`, role)];
    expect(answers.map(({ code, body }) => [code, body.metadata.namespace])).toEqual([
      [201, undefined],
      [200, undefined],
    ]);
  });

  test("refuses to delete system namespaces", async () => {
    await using api = await startServer();
    const { code, body } = await api.call("DELETE", "/api/v1/namespaces/default");
    expect([code, body.message]).toEqual([403, 'namespaces "default" is forbidden: this namespace may not be deleted']);
  });

  test("of a namespace completes when its finalizer is removed", async () => {
    await using api = await startServer();
    await api.call("POST", "/api/v1/namespaces", { metadata: { name: "gone" } });
    const { body } = await api.call("DELETE", "/api/v1/namespaces/gone");
    const again = await api.call("DELETE", "/api/v1/namespaces/gone");
    expect([again.code, again.body.reason]).toEqual([409, "Conflict"]);
    const finalized = await api.call("PUT", "/api/v1/namespaces/gone/finalize", { ...body, spec: { finalizers: [] } });
    expect([finalized.code, (await api.call("GET", "/api/v1/namespaces/gone")).code]).toEqual([200, 404]);
  });
});

describe("binding", () => {
  test("sets a pod's nodeName only once", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("POST", defaultPodsPath, pod("p"));
    const bind = (name: string, node: string, extra: object = {}) =>
      api.call("POST", "/api/v1/namespaces/default/bindings", {
        metadata: { name, ...extra },
        target: { kind: "Node", name: node },
      });
    const wrong = await bind("p", "n1", { uid: "other" });
    expect([wrong.code, wrong.body.reason]).toEqual([409, "Conflict"]);
    const codes = await Promise.all(["n1", "n2", "n3"].map(async (node) => (await bind("p", node)).code));
    expect(codes.sort()).toEqual([201, 409, 409]);
    const { body } = await api.call("GET", `${defaultPodsPath}/p`);
    expect(body.status.conditions).toContainEqual(expect.objectContaining({ type: "PodScheduled", status: "True" }));
    const again = await bind("p", "n9");
    expect(again.body.message).toBe(
      `Operation cannot be fulfilled on pods/binding "p": pod p is already assigned to node ${JSON.stringify(body.spec.nodeName)}`,
    );
    expect((await bind("absent", "n1")).code).toBe(404);
    expect((await bind("p", "")).code).toBe(422);
  });
});

describe("scale", () => {
  test("reads and writes replicas, with and without a content type", async () => {
    await using api = await startServer();
    await api.call("POST", defaultDeploymentsPath, deployment("web", 2));
    const { body: scale } = await api.call("GET", `${defaultDeploymentsPath}/web/scale`);
    expect(scale).toMatchObject({
      kind: "Scale",
      apiVersion: "autoscaling/v1",
      metadata: { name: "web", namespace: "default" },
      spec: { replicas: 2 },
      status: { selector: "app=web" },
    });
    const body = new TextEncoder().encode(JSON.stringify({ ...scale, spec: { replicas: 5 } }));
    const put = new Request(`https://api.test${defaultDeploymentsPath}/web/scale`, { method: "PUT", body });
    expect(put.headers.get("content-type")).toBeNull();
    const answer = await api.server.handle(put, { username: "admin", groups: ["system:masters"] });
    expect([answer.status, (await readTestResponse(answer)).body.spec]).toEqual([200, { replicas: 5 }]);
    const stale = await api.call("PUT", `${defaultDeploymentsPath}/web/scale`, { ...scale, spec: { replicas: 9 } });
    expect(stale.code).toBe(409);
    const patched = await api.call(
      "PATCH",
      `${defaultDeploymentsPath}/web/scale`,
      { spec: { replicas: 0 } },
      mergePatch,
    );
    expect([patched.code, patched.body.spec.replicas ?? 0]).toEqual([200, 0]);
    const negative = await api.call(
      "PATCH",
      `${defaultDeploymentsPath}/web/scale`,
      { spec: { replicas: -1 } },
      mergePatch,
    );
    expect([negative.code, negative.body.reason]).toEqual([422, "Invalid"]);
    const { body: object } = await api.call("GET", `${defaultDeploymentsPath}/web`);
    expect([object.spec.replicas, object.metadata.generation]).toEqual([0, 3]);
  });
});

describe("paths and methods", () => {
  test.each([
    ["GET", "/api/v1/namespaces/default/unheardof", 404, "NotFound"],
    ["GET", "/apis/nowhere/v1/things", 404, "NotFound"],
    ["GET", `${defaultConfigMapsPath}/a/unheardof`, 404, "NotFound"],
    ["POST", `${defaultConfigMapsPath}/a`, 405, "MethodNotAllowed"],
    ["PUT", defaultConfigMapsPath, 405, "MethodNotAllowed"],
    ["DELETE", "/api/v1/namespaces", 405, "MethodNotAllowed"],
    ["POST", "/api/v1/configmaps", 405, "MethodNotAllowed"],
    ["GET", "/api/v1/namespaces/default/configmaps/%ff", 400, "BadRequest"],
    ["GET", "/api/v1/namespaces/default/configmaps/kube-system%2Fa", 400, "BadRequest"],
    ["GET", "/api/v1/namespaces/default%2Fx/configmaps/a", 400, "BadRequest"],
  ])("%s %s returns %d", async (method, path, code, reason) => {
    await using api = await startServer();
    const answer = await api.call(method, path, method === "GET" ? undefined : {});
    expect([answer.code, answer.body.kind, answer.body.reason]).toEqual([code, "Status", reason]);
  });
});
