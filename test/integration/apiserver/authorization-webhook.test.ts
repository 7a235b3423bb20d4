/** Tests webhook authorization, and what still works when webhooks fail. */
import { describe, expect, test } from "bun:test";
import { type AuthSettings, type AuthorizationWebhook, defaultAuthSettings } from "#apiserver/auth-settings.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { configMap, defaultConfigMapsPath, mergePatch } from "./fixtures.ts";
import { startServer } from "./harness.ts";
import { type Review, type ReviewWebhook, startReviewWebhook } from "./review-webhook.ts";

const ada: UserInfo = { username: "ada", groups: ["dev"] };
const as = { user: ada };
const accessReviews = "/apis/authorization.k8s.io/v1/subjectaccessreviews";

function accessWith(
  { server }: ReviewWebhook,
  changes: Partial<AuthorizationWebhook> = {},
  order: "first" | "last" | "alone" = "first",
): AuthSettings {
  const webhook: AuthorizationWebhook = {
    name: "hook",
    server,
    version: "v1",
    deniesOnFailure: true,
    matchConditions: [],
    timeoutMs: 30_000,
    authorizedMs: 60_000,
    unauthorizedMs: 60_000,
    ...changes,
  };
  const own = { type: "Webhook", webhook } as const;
  const builtIn = order === "alone" ? [] : defaultAuthSettings.authorization;
  return { ...defaultAuthSettings, authorization: order === "last" ? [...builtIn, own] : [own, ...builtIn] };
}

test("a webhook receives the whole request, and its decision is cached", async () => {
  using webhook = await startReviewWebhook(() => ({ allowed: true }));
  await using api = await startServer({ access: accessWith(webhook) });
  const user = { ...ada, uid: "7", extra: { team: ["x"] } };
  const path = `${defaultConfigMapsPath}?fieldSelector=metadata.name%3Da,metadata.namespace!%3Db&labelSelector=app%20in%20(x,y),!old`;
  for (let times = 0; times < 2; times++) {
    expect((await api.call("GET", path, undefined, { user })).code).toBe(200);
  }
  expect((await api.call("GET", "/metrics", undefined, { user })).code).toBe(200);
  const who = { user: "ada", groups: ["dev", "system:authenticated"], uid: "7", extra: { team: ["x"] } };
  expect(webhook.asked).toEqual([
    {
      ...who,
      resourceAttributes: {
        namespace: "default",
        verb: "list",
        version: "v1",
        resource: "configmaps",
        name: "a",
        fieldSelector: {
          requirements: [
            { key: "metadata.name", operator: "In", values: ["a"] },
            { key: "metadata.namespace", operator: "NotIn", values: ["b"] },
          ],
        },
        labelSelector: {
          requirements: [
            { key: "app", operator: "In", values: ["x", "y"] },
            { key: "old", operator: "DoesNotExist" },
          ],
        },
      },
    },
    { ...who, nonResourceAttributes: { path: "/metrics", verb: "get" } },
  ]);
});

test("a webhook can deny what RBAC would allow, or defer to RBAC", async () => {
  using webhook = await startReviewWebhook(({ nonResourceAttributes: of }) =>
    of?.path === "/apis" ? { allowed: false, denied: true, reason: "not today" } : { allowed: false, reason: "pass" },
  );
  await using api = await startServer({ access: accessWith(webhook) });
  const denied = await api.call("GET", "/apis", undefined, as);
  expect([denied.code, denied.body.message]).toEqual([403, 'forbidden: User "ada" cannot get path "/apis": not today']);
  expect((await api.call("GET", "/api", undefined, as)).code).toBe(200);
  const spec = { user: "ada", groups: ["system:authenticated"], nonResourceAttributes: { path: "/apis", verb: "get" } };
  const { status } = (await api.call("POST", accessReviews, { spec })).body;
  expect(status).toEqual({ allowed: false, denied: true, reason: "not today" });
});

test("match conditions decide whether a webhook is called", async () => {
  using webhook = await startReviewWebhook(() => ({ allowed: true }));
  const matchConditions = [
    { expression: "has(request.resourceAttributes)" },
    { expression: "request.resourceAttributes.namespace == 'default' && !('ops' in request.groups)" },
  ];
  await using api = await startServer({ access: accessWith(webhook, { matchConditions }) });
  const codes = [
    await api.call("GET", defaultConfigMapsPath, undefined, as),
    await api.call("GET", defaultConfigMapsPath, undefined, { user: { ...ada, groups: ["ops"] } }),
    await api.call("GET", "/api/v1/namespaces/x/configmaps", undefined, as),
    await api.call("GET", "/metrics", undefined, as),
  ].map(({ code }) => code);
  expect([codes, webhook.asked.length]).toEqual([[200, 403, 403, 403], 1]);
});

test("impersonation, apply, admission and policies wait for the webhook", async () => {
  const allowed = ({ resourceAttributes: of, user }: Review) =>
    user === "ada" && ["impersonate", "create", "patch", "list", "secret-verb"].includes(of?.verb);
  using webhook = await startReviewWebhook((spec) => ({ allowed: allowed(spec) }));
  await using api = await startServer({ access: accessWith(webhook) });
  const group = "/apis/admissionregistration.k8s.io/v1";
  const rules = [{ operations: ["*"], apiGroups: [""], apiVersions: ["v1"], resources: ["configmaps"] }];
  const check = (verb: string) => `authorizer.group('').resource('secrets').check('${verb}').allowed()`;
  await api.call("POST", `${group}/validatingadmissionpolicies`, {
    metadata: { name: "p" },
    spec: {
      matchConstraints: { resourceRules: rules },
      validations: [{ expression: `${check("secret-verb")} && !${check("other-verb")}`, message: "no" }],
    },
  });
  await api.call("POST", `${group}/validatingadmissionpolicybindings`, {
    metadata: { name: "p" },
    spec: { policyName: "p", validationActions: ["Deny"] },
  });
  expect((await api.call("POST", defaultConfigMapsPath, configMap("a"), as)).code).toBe(201);
  const asked = webhook.asked.map(({ resourceAttributes: of }) => of?.verb);
  expect(asked).toEqual(["create", "secret-verb", "other-verb"]);
  const apply = { headers: { "content-type": "application/apply-patch+yaml" }, ...as };
  const applied = { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "b" } };
  expect((await api.call("PATCH", `${defaultConfigMapsPath}/b?fieldManager=t`, applied, apply)).code).toBe(201);
  const other = { ...as, headers: { "impersonate-user": "bob" } };
  const { code, body } = await api.call("GET", defaultConfigMapsPath, undefined, other);
  expect([code, body.message]).toEqual([403, expect.stringContaining('User "bob" cannot list')]);
});

describe("a faulty webhook", () => {
  const refuses = () => ({ allowed: false, denied: true, reason: "never" });
  const fails = () => new Response("", { status: 404 });

  test.each<readonly [string, ReviewWebhook["answer"], "first" | "alone"]>([
    ["refuses everything", refuses, "first"],
    ["fails", fails, "first"],
    ["is the only authorizer and refuses everything", refuses, "alone"],
  ])("that %s does not lock out administrators or cluster components", async (behavior, answer, order) => {
    using webhook = await startReviewWebhook(answer);
    const extension = () => () => Promise.resolve(new Response("ca"));
    const controllerRules = new Map([
      ["some-controller", [{ apiGroups: [""], resources: ["configmaps"], verbs: ["list"] }]],
    ]);
    await using api = await startServer({ extension, controllerRules, access: accessWith(webhook, {}, order) });
    const code = async (path: string, user: UserInfo | null) => (await api.call("GET", path, undefined, { user })).code;
    expect(await code("/api/v1/secrets", { username: "root", groups: ["system:masters"] })).toBe(200);
    expect(await code("/api/v1/nodes/n1", { username: "system:node:n1", groups: ["system:nodes"] })).toBe(404);
    expect(await code("/api/v1/pods", { username: "system:kube-scheduler", groups: [] })).toBe(200);
    const controller = "system:serviceaccount:kube-system:some-controller";
    expect(await code(defaultConfigMapsPath, { username: controller, groups: [] })).toBe(200);
    expect([await code("/readyz", null), await code("/kubun/v1/ca", null)]).toEqual([200, 200]);
    const rejected = behavior.includes("fails") ? 500 : 403;
    expect([await code("/version", null), await code("/api", ada)]).toEqual([rejected, rejected]);
    // Cluster components have only the permissions that their roles grant.
    expect(await code("/api/v1/secrets", { username: "system:node:n1", groups: ["system:nodes"] })).toBe(rejected);
  });

  test("whose failures are ignored leaves the decision to RBAC, and reviews report the failure", async () => {
    using webhook = await startReviewWebhook(fails);
    await using api = await startServer({ access: accessWith(webhook, { deniesOnFailure: false }) });
    expect((await api.call("GET", "/api", undefined, as)).code).toBe(200);
    const spec = { user: "ada", resourceAttributes: { verb: "get", resource: "pods" } };
    const { status } = (await api.call("POST", accessReviews, { spec })).body;
    expect(status).toEqual({ allowed: false, evaluationError: expect.stringContaining("authorizer hook: ") });
  });

  test("is retried after a transient error, and its failures are not cached", async () => {
    let asked = 0;
    using webhook = await startReviewWebhook(() =>
      ++asked === 1 ? new Response("", { status: 503 }) : { allowed: true },
    );
    await using api = await startServer({ access: accessWith(webhook) });
    expect([(await api.call("GET", defaultConfigMapsPath, undefined, as)).code, asked]).toEqual([200, 2]);
  });

  test("that hangs delays a request only until the timeout, and delays no other request", async () => {
    const { promise } = Promise.withResolvers<object>();
    using webhook = await startReviewWebhook(() => promise);
    await using api = await startServer({ access: accessWith(webhook, { timeoutMs: 500 }) });
    const waiting = api.call("GET", "/api", undefined, as);
    expect((await api.call("POST", defaultConfigMapsPath, configMap("a"))).code).toBe(201);
    expect((await waiting).code).toBe(500);
  });

  test("is reported as a problem until it responds again", async () => {
    using webhook = await startReviewWebhook(fails);
    await using api = await startServer({ access: accessWith(webhook) });
    await api.call("GET", "/api", undefined, as);
    expect(api.server.accessProblems()).toMatchObject([
      { detail: expect.stringContaining(`${webhook.server.url} does not answer`) },
    ]);
    webhook.answer = () => ({ allowed: true });
    await api.call("GET", "/api", undefined, as);
    expect(api.server.accessProblems()).toEqual([]);
  });

  test("can be removed by changing the configuration", async () => {
    using webhook = await startReviewWebhook(refuses);
    await using api = await startServer({ access: accessWith(webhook) });
    expect((await api.call("GET", "/api", undefined, as)).code).toBe(403);
    api.server.configureAccess(defaultAuthSettings);
    expect((await api.call("GET", "/api", undefined, as)).code).toBe(200);
    expect((await api.call("PATCH", `${defaultConfigMapsPath}/x`, {}, { ...mergePatch, ...as })).code).toBe(403);
  });
});
