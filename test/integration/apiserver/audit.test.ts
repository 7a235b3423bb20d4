/** Tests the audit events that client requests produce. */
import { describe, expect, test } from "bun:test";
import type { AuditPolicy } from "#apiserver/audit/policy.ts";
import { openAuditLog, type UserInfo } from "#apiserver/index.ts";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { type LoggedEvent, startAuditedServer, summarizeAuditEvent } from "./audit-harness.ts";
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
import { startServer } from "./harness.ts";

const everything = (level: AuditPolicy["rules"][number]["level"], more: Partial<AuditPolicy> = {}): AuditPolicy => ({
  rules: [{ level }],
  ...more,
});
const lastStage = everything("Metadata", { omitStages: ["RequestReceived"] });
const jane: UserInfo = { username: "jane", groups: ["developers"] };
const secrets = "/api/v1/namespaces/default/secrets";
const certificateRequests = "/apis/certificates.k8s.io/v1/certificatesigningrequests";

describe("audit events", () => {
  test("match upstream's fields", async () => {
    await using api = await startAuditedServer(everything("Metadata"));
    api.events();
    const headers = { "user-agent": "kubectl/v1.36.0", "audit-id": "my-id", "x-forwarded-for": "192.0.2.7, junk" };
    const { headers: answered } = await api.call("GET", `${defaultPodsPath}/none?pretty=1`, undefined, {
      headers,
      user: jane,
    });
    expect(answered.get("audit-id")).toBe("my-id");
    const common = {
      kind: "Event",
      apiVersion: "audit.k8s.io/v1",
      level: "Metadata",
      auditID: "my-id",
      requestURI: `${defaultPodsPath}/none?pretty=1`,
      verb: "get",
      user: { username: "jane", groups: ["developers", "system:authenticated"] },
      sourceIPs: ["192.0.2.7"],
      userAgent: "kubectl/v1.36.0",
      objectRef: { resource: "pods", namespace: "default", name: "none", apiVersion: "v1" },
      requestReceivedTimestamp: expect.stringMatching(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/),
    };
    const [received, complete] = api.events();
    expect(received).toEqual({
      ...common,
      stage: "RequestReceived",
      stageTimestamp: received.requestReceivedTimestamp,
    });
    const message =
      'pods "none" is forbidden: User "jane" cannot get resource "pods" in API group "" in the namespace "default"';
    expect(complete).toEqual({
      ...common,
      stage: "ResponseComplete",
      responseStatus: {
        metadata: {},
        status: "Failure",
        message,
        reason: "Forbidden",
        details: { name: "none", kind: "pods" },
        code: 403,
      },
      stageTimestamp: expect.any(String),
      annotations: { "authorization.k8s.io/decision": "forbid", "authorization.k8s.io/reason": "" },
    });
    expect(complete.stageTimestamp >= received.stageTimestamp).toBe(true);
  });

  test("record both the user and the impersonated user", async () => {
    await using api = await startAuditedServer(lastStage);
    api.events();
    await api.call("GET", defaultPodsPath, undefined, { headers: { "impersonate-user": "jane" } });
    expect(api.events()).toMatchObject([
      { user: { username: "kubernetes-admin" }, impersonatedUser: { username: "jane" }, responseStatus: { code: 403 } },
    ]);
  });

  test("record the names of created and deleted objects, including generated names", async () => {
    await using api = await startAuditedServer(lastStage);
    await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);
    api.events();
    const { body } = await api.call("POST", defaultPodsPath, pod("", {}, { name: undefined, generateName: "web-" }));
    await api.call("POST", defaultDeploymentsPath, deployment("app"));
    const { body: deleted } = await api.call("DELETE", `${defaultDeploymentsPath}/app`);
    expect(api.events()).toMatchObject([
      { objectRef: { name: body.metadata.name, uid: body.metadata.uid }, responseStatus: { code: 201 } },
      { objectRef: { name: "app", apiGroup: "apps", apiVersion: "v1" } },
      { responseStatus: { metadata: {}, status: "Success", details: { uid: deleted.details.uid }, code: 200 } },
    ]);
  });

  test("include the bodies that the level requires, and managedFields only if configured", async () => {
    await using api = await startAuditedServer({
      rules: [
        { level: "Request", verbs: ["create"] },
        { level: "RequestResponse", verbs: ["patch"], omitManagedFields: false },
        { level: "RequestResponse" },
      ],
      omitStages: ["RequestReceived"],
      omitManagedFields: true,
    });
    api.events();
    await api.call("POST", defaultDeploymentsPath, deployment("app"));
    await api.call("PATCH", `${defaultDeploymentsPath}/app`, { spec: { replicas: 2 } }, mergePatch);
    await api.call("GET", `${defaultDeploymentsPath}/app`, undefined, { headers: { accept: "application/yaml" } });
    const protobuf = { accept: "application/vnd.kubernetes.protobuf" };
    const { text } = await api.call("GET", defaultDeploymentsPath, undefined, { headers: protobuf });
    expect(text).toStartWith("k8s");
    const [created, patched, read, listed] = api.events();
    expect(created.requestObject).toEqual({ ...deployment("app") });
    expect(created.responseObject).toBeUndefined();
    expect(patched.requestObject).toEqual({ spec: { replicas: 2 } });
    expect(patched.responseObject).toMatchObject({ spec: { replicas: 2 } });
    expect(patched.responseObject.metadata.managedFields).toBeArray();
    expect(read.responseObject).toMatchObject({ kind: "Deployment", spec: { replicas: 2 } });
    expect(read.responseObject.metadata.managedFields).toBeUndefined();
    expect(listed.responseObject).toMatchObject({ kind: "DeploymentList", items: [{ metadata: { name: "app" } }] });
    expect(listed.responseObject.items[0].metadata.managedFields).toBeUndefined();
  });

  test("are logged at the start and at the end of a watch", async () => {
    await using api = await startAuditedServer(lastStage);
    api.events();
    const watch = await api.watch(defaultConfigMapsPath);
    expect(api.events()).toMatchObject([{ stage: "ResponseStarted", verb: "watch", responseStatus: { code: 200 } }]);
    watch.close();
    expect(api.events()).toMatchObject([{ stage: "ResponseComplete", verb: "watch" }]);
  });

  test("are logged for each item of a batch", async () => {
    await using api = await startAuditedServer();
    api.events();
    const item = (name: string) => ({ method: "POST", path: defaultConfigMapsPath, body: configMap(name) });
    const headers = { "audit-id": "b" };
    const items = [item("one"), item("two"), item("one")];
    await api.call("POST", "/apis/kubun.dev/v1alpha1/batch", { items }, { headers });
    const events = api.events();
    expect(events.map(summarizeAuditEvent).sort()).toEqual([
      "create configmaps default/one 201",
      "create configmaps default/one 409",
      "create configmaps default/two 201",
    ]);
    expect(events.map(({ auditID }) => auditID).sort()).toEqual(["b/0", "b/1", "b/2"]);
  });
});

describe("rejected requests", () => {
  const bearer = { authorization: "Bearer s3cr3t-token" };

  test("are audited regardless of which stage rejects them", async () => {
    await using api = await startAuditedServer(lastStage, { limits: { bodyBytesMax: 1_000 } });
    api.events();
    await api.call("GET", defaultPodsPath, undefined, { headers: bearer, user: null });
    await api.call("GET", "/api/v1/%zz");
    await api.call("GET", "/nowhere");
    await api.call("GET", "/apis/apps/v1/none");
    await api.call("POST", defaultDeploymentsPath, "{");
    await api.call("POST", defaultDeploymentsPath, "x".repeat(2_000));
    await api.call("PUT", defaultPodsPath, pod("x"));
    const events = api.events();
    expect(events.map(({ responseStatus }) => responseStatus.code)).toEqual([401, 400, 404, 404, 400, 413, 405]);
    expect(events[0]).toMatchObject({
      stage: "ResponseStarted",
      user: {},
      responseStatus: { message: "Authentication failed, attempted: bearer", code: 401 },
    });
    expect(api.text()).not.toContain("s3cr3t");
  });

  test("are audited by default even for reads, with rate limiting", async () => {
    await using api = await startAuditedServer();
    api.events();
    await api.call("GET", defaultPodsPath);
    await api.call("GET", "/nowhere");
    expect(api.events()).toEqual([]);
    await api.call("GET", defaultPodsPath, undefined, { user: jane });
    await api.call("GET", defaultPodsPath, undefined, { headers: bearer, user: null });
    expect(api.events().map(summarizeAuditEvent)).toEqual(["list pods default 403", "list pods default 401"]);
    for (let count = 0; count < 1_000; count++) await api.call("GET", defaultPodsPath, undefined, { user: jane });
    const logged = api.events().length;
    expect(logged).toBeGreaterThan(150);
    expect(logged).toBeLessThan(400);
    const { text } = await api.call("GET", "/metrics");
    expect(text).toContain(`kubun_audit_omitted_rejections_total ${1_000 - logged}`);
    // Other users are still logged.
    await api.call("GET", defaultPodsPath, undefined, { user: { username: "bob", groups: [] } });
    expect(api.events()).toHaveLength(1);
  });

  test("an unauthorized client that requests Secrets with long names adds few and small events", async () => {
    await using api = await startAuditedServer();
    api.events();
    const path = `/api/v1/namespaces/default/secrets/${"a".repeat(20_000)}`;
    for (const headers of [{}, bearer]) {
      for (let count = 0; count < 500; count++) await api.call("GET", path, undefined, { headers, user: null });
      const events = api.events();
      expect(events.length).toBeWithin(150, 400);
      expect(JSON.stringify(events[0]).length).toBeLessThan(10_000);
    }
  });

  test("an audit backend failure rejects the request only in strict mode", async () => {
    let isStored = true;
    await using api = await startAuditedServer(everything("Metadata"), {}, () => Promise.resolve(isStored));
    isStored = false;
    const { code, body } = await api.call("GET", defaultPodsPath);
    expect([code, body.message]).toEqual([500, "Internal error occurred: failed to store audit event"]);
  });
});

describe("secrets", () => {
  const value = "hunter2";
  const encoded = btoa(value);

  test("are never logged, regardless of the audit policy", async () => {
    await using api = await startAuditedServer(everything("RequestResponse"));
    const secret = { metadata: { name: "db" }, type: "Opaque", data: { password: encoded }, immutable: true };
    await api.call("POST", "/api/v1/namespaces/default/serviceaccounts", serviceAccount);
    await api.call("POST", secrets, secret);
    await api.call("PUT", `${secrets}/db`, { ...secret, data: { password: btoa(`${value}!`) } });
    await api.call("PATCH", `${secrets}/db`, { stringData: { password: value } }, mergePatch);
    await api.call("PATCH", `${secrets}/db`, { data: { "!": value }, metadata: { labels: value } }, mergePatch);
    await api.call("POST", secrets, { ...secret, type: value, data: { "/": value } });
    await api.call("POST", secrets, `${value}: {`);
    await api.call("GET", secrets);
    await api.call("GET", `${secrets}/db`);
    await api.call("DELETE", secrets);
    await api.call("POST", defaultConfigMapsPath, configMap("c", {}, { password: value }));
    const item = { method: "POST", path: secrets, body: { ...secret, metadata: { name: "b" } } };
    await api.call("POST", "/apis/kubun.dev/v1alpha1/batch", { items: [item] });
    const token = await api.call("POST", "/api/v1/namespaces/default/serviceaccounts/default/token", {});
    const issued: string = token.body.status.token;
    await api.call("POST", "/apis/authentication.k8s.io/v1/tokenreviews", { spec: { token: issued } });
    await api.call("GET", `/api?access_token=${issued}&x=1`, undefined, {
      headers: { authorization: `Bearer ${issued}` },
      user: null,
    });
    await api.call("GET", `/api/v1/namespaces/default/services/a/proxy/login?user=x&pw=${value}`);
    await api.call(
      "POST",
      `${defaultPodsPath}/db/exec?command=mysql&command=-p${value}&c%6fmmand=${value}&container=db`,
    );
    await api.call("POST", certificateRequests, {
      metadata: { name: "c" },
      spec: { request: encoded, signerName: "example.com/x", usages: ["client auth"] },
    });
    await api.call("GET", defaultPodsPath, undefined, {
      headers: { authorization: `Basic ${btoa(`jane:${value}`)}` },
      user: null,
    });
    const events = api.events().filter(({ stage }: LoggedEvent) => stage === "ResponseComplete");
    expect(events.length).toBeGreaterThan(15);
    const basic = btoa(`jane:${value}`);
    for (const secretText of [value, encoded, btoa(`${value}!`), basic, issued, issued.split(".")[2]!]) {
      expect(api.text().includes(secretText)).toBe(false);
    }
    expect(api.text()).toContain("/api?access_token=REDACTED&x=1");
    expect(api.text()).toContain("/exec?command=mysql&command=REDACTED&c%6fmmand=REDACTED&container=db");
    expect(events.filter(({ objectRef }) => objectRef?.resource === "secrets")).toContainEqual(
      expect.objectContaining({ level: "Metadata", verb: "create" }),
    );
  });
});

test("neither a full disk nor a webhook that hangs stops requests, and lost events are counted", async () => {
  const batch = { bufferSize: 5, sizeMax: 1, waitMs: 0, parallelMax: 1 };
  const file = { path: "/dev/full", bytesMax: 0, ageMaxMs: 0, backupsMax: 0, compresses: false, retryMs: 1_000 };
  const answer = Promise.withResolvers<void>();
  const hanging = { send: () => answer.promise, initialBackoffMs: 1 };
  const world = createFakeWorld();
  const opened = await openAuditLog(world, {
    policyFile: undefined,
    log: { ...file, mode: "batch", batch },
    webhook: { ...hanging, mode: "batch", batch },
    parts: [],
  });
  await using api = await startServer({ audit: opened!.log });
  const names = Array.from({ length: 20 }, (_, index) => `c${index}`);
  for (const name of names) expect((await api.call("POST", defaultConfigMapsPath, configMap(name))).code).toBe(201);
  const { text } = await api.call("GET", "/metrics");
  // One event is being written, and five are queued.
  expect(text).toContain('apiserver_audit_error_total{plugin="log"} 14\n');
  expect(text).toContain('apiserver_audit_error_total{plugin="webhook"} 14\n');
  answer.resolve();
  const closed = opened!.close();
  // The file may be backing off before a retry.
  await world.advance(file.retryMs);
  await closed;
});

test("upstream's audit metrics count events and levels", async () => {
  await using api = await startAuditedServer({ rules: [{ level: "Metadata", verbs: ["list"] }] });
  await api.call("GET", defaultPodsPath);
  const { text } = await api.call("GET", "/metrics");
  expect(text).toContain("# TYPE apiserver_audit_event_total counter\napiserver_audit_event_total 2\n");
  expect(text).toMatch(/apiserver_audit_level_total\{level="Metadata"\} 1\n/);
  expect(text).toContain('apiserver_audit_error_total{plugin="log"} 0\n');
  expect(text).toContain("apiserver_audit_requests_rejected_total 0\n");
});

test("an automounted token still works after an hour, and its requests are marked as stale", async () => {
  const world = createFakeWorld();
  await using api = await startAuditedServer(lastStage, { world });
  const accounts = "/api/v1/namespaces/default/serviceaccounts";
  await api.call("POST", accounts, serviceAccount);
  await api.call("POST", defaultPodsPath, pod("web"));
  const spec = { expirationSeconds: 3607, boundObjectRef: { kind: "Pod", name: "web" } };
  const { token } = (await api.call("POST", `${accounts}/default/token`, { spec })).body.status;
  await world.advance(3_700_000);
  const { code } = await api.call("GET", "/api", undefined, {
    headers: { authorization: `Bearer ${token}` },
    user: null,
  });
  expect(code).toBe(200);
  expect(api.events().at(-1).annotations["authentication.k8s.io/stale-token"]).toEndWith("threshold: 93");
});
