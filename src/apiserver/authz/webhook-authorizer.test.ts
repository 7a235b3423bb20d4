import { expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { formatCacheMetrics } from "#lib/cache/index.ts";
import type { AuthorizationWebhook } from "../auth-settings.ts";
import { accessReviewSpec } from "./access-review.ts";
import type { Attributes } from "./attributes.ts";
import type { AuthorizerMode, AuthorizationDecision } from "./authorizer.ts";
import { authorizerModesFor, systemUserMatcher } from "./modes.ts";
import { createWebhookAuthorizer } from "./webhook-authorizer.ts";

const jane = { username: "jane", groups: ["dev"] };
const path = { type: "path", verb: "get", path: "/x" } as const;
const pods = { type: "resource", verb: "list", group: "", resource: "pods", namespace: "", name: "" } as const;
const server = { url: "https://hook", trust: {} };

function start(response: object, settings: Partial<AuthorizationWebhook> = {}) {
  const world = createFakeWorld();
  const sent: unknown[] = [];
  const mode = createWebhookAuthorizer(
    {
      name: "hook",
      server,
      timeoutMs: 3_000,
      authorizedMs: 5_000,
      unauthorizedMs: 1_000,
      version: "v1",
      deniesOnFailure: false,
      matchConditions: [],
      ...settings,
    },
    {
      world,
      async send(...call) {
        sent.push(call);
        return { ...call[1], ...response };
      },
    },
  );
  return { world, sent, mode };
}

test.each([
  ["v1", "groups"],
  ["v1beta1", "group"],
])("a %s SubjectAccessReview has the field %s", async (version, field) => {
  const { sent, mode } = start({ status: { allowed: true } }, { version });
  expect(await mode.authorize({ ...jane, uid: "7", extra: { a: ["b"] } }, path)).toEqual({ allowed: true, reason: "" });
  const spec = {
    user: "jane",
    [field]: ["dev"],
    uid: "7",
    extra: { a: ["b"] },
    nonResourceAttributes: { verb: "get", path: "/x" },
  };
  expect(sent).toEqual([
    [
      server,
      { apiVersion: `authorization.k8s.io/${version}`, kind: "SubjectAccessReview", metadata: {}, spec },
      { timeoutMs: 3_000 },
    ],
  ]);
});

test.each<[object, object]>([
  [{}, {}],
  [
    { group: "g", version: "v1", resource: "pods/a/b", namespace: "n", name: "x" },
    { group: "g", version: "v1", subresource: "a/b", namespace: "n", name: "x" },
  ],
  [{ fieldSelector: "a", labelSelector: "((" }, {}],
  [{ labelSelector: "a>1" }, {}],
  [
    { fieldSelector: "a=1,b!=2" },
    {
      fieldSelector: {
        requirements: [
          { key: "a", operator: "In", values: ["1"] },
          { key: "b", operator: "NotIn", values: ["2"] },
        ],
      },
    },
  ],
])("a request with %j produces a SubjectAccessReview with %j", (changes, expected) => {
  expect(accessReviewSpec(jane, { ...pods, ...changes }).resourceAttributes).toEqual({
    verb: "list",
    resource: "pods",
    ...expected,
  });
});

test.each([
  ["a=1", "In"],
  ["a==1", "In"],
  ["a in (1)", "In"],
  ["a!=1", "NotIn"],
  ["a notin (1)", "NotIn"],
  ["a", "Exists"],
  ["!a", "DoesNotExist"],
])("the label selector %s becomes %s", (labelSelector, operator) => {
  expect<unknown>(accessReviewSpec(jane, { ...pods, labelSelector }).resourceAttributes?.labelSelector).toEqual({
    requirements: [{ key: "a", operator, values: labelSelector.includes("1") ? ["1"] : undefined }],
  });
});

test.each<[object, Partial<AuthorizationDecision>]>([
  [{}, {}],
  [{ status: { allowed: false, denied: true, reason: "no" } }, { denied: true, reason: "no" }],
  [
    { status: { allowed: true, denied: true } },
    { denied: true, error: "webhook subject access review returned both allow and deny response" },
  ],
  [
    { apiVersion: "v1", status: { allowed: true } },
    {
      error: "authorizer hook: expected authorization.k8s.io/v1, Kind=SubjectAccessReview, got v1, SubjectAccessReview",
    },
  ],
  [{ kind: "Status", status: { allowed: true } }, { error: expect.stringContaining(", Status") }],
])("the response %j allows nothing", async (response, decision) => {
  expect(await start(response).mode.authorize(jane, path)).toEqual({ allowed: false, reason: "", ...decision });
});

test.each([
  [true, 5_000],
  [false, 1_000],
])("allowed: %p is cached for %d ms, for the same user", async (allowed, ttlMs) => {
  const { world, sent, mode } = start({ status: { allowed } });
  await mode.authorize(jane, pods);
  expect(formatCacheMetrics()).toContain('name="webhook-decisions"');
  await world.advance(ttlMs - 1);
  expect(mode.authorize(jane, pods)).toEqual({ allowed, reason: "" });
  await mode.authorize({ ...jane, groups: [] }, pods);
  await world.advance(2);
  await mode.authorize(jane, pods);
  expect(sent).toHaveLength(3);
});

test.each([
  [9_999, 1],
  [10_000, 2],
])("two requests with %d characters cause %d calls", async (length, calls) => {
  for (const attributes of [
    { ...path, path: "x".repeat(length - "get".length) },
    { ...pods, name: "x".repeat(length - "listpods".length) },
  ]) {
    const { sent, mode } = start({ status: { allowed: true } });
    await mode.authorize(jane, attributes);
    await mode.authorize(jane, attributes);
    expect(sent).toHaveLength(calls);
  }
});

test("a matchConditions error counts as a webhook failure, and is logged once per outage", async () => {
  const { world, mode } = start(
    {},
    { deniesOnFailure: true, matchConditions: [{ expression: "int(request.user) == 1" }] },
  );
  expect(mode.authorize({ ...jane, username: "2" }, path)).toBeUndefined();
  expect(mode.authorize(jane, path)).toMatchObject({ allowed: false, denied: true });
  await mode.authorize(jane, path);
  expect(world.logs).toMatchObject([
    { message: "failed to call an authorization webhook", fields: { webhook: "hook" } },
  ]);
  await mode.authorize({ ...jane, username: "1" }, path);
  await mode.authorize(jane, path);
  expect(world.logs).toHaveLength(2);
});

test.each<[string, Attributes]>([
  ["request.nonResourceAttributes.path == '/x'", path],
  ["request.resourceAttributes.labelSelector.requirements[0].key == 'a'", { ...pods, labelSelector: "a" }],
])("a match condition can test %s", async (expression, attributes) => {
  expect(
    await start({ status: { allowed: true } }, { matchConditions: [{ expression }] }).mode.authorize(jane, attributes),
  ).toMatchObject({ allowed: true });
});

test("a webhook cannot list rules", () => {
  expect(start({}).mode.rulesFor(jane, "")).toEqual({
    resourceRules: [],
    nonResourceRules: [],
    problems: ["webhook authorizer does not support user rule resolution"],
  });
});

test("only cluster components, joins and health checks are authorized before webhooks", () => {
  const webhook = start({}).mode;
  const rbac: AuthorizerMode = { authorize: () => undefined, rulesFor: () => undefined };
  const orderFor = (user: object, attributes?: Attributes) =>
    authorizerModesFor(
      { builtIn: [rbac], configured: [webhook, rbac] },
      systemUserMatcher(["gc"]),
      { ...jane, ...user },
      attributes,
    );
  for (const username of [
    "system:kube-controller-manager",
    "system:kube-scheduler",
    "system:kube-proxy",
    "system:dns",
    "system:alerts",
    "kube-apiserver",
    "system:serviceaccount:kube-system:gc",
  ])
    expect(orderFor({ username })).toEqual([rbac, webhook]);
  expect(orderFor({ groups: ["system:nodes"] })).toEqual([rbac, webhook]);
  for (const own of ["/kubun/v1/join", "/healthz", "/livez", "/readyz/etcd"])
    expect(orderFor({}, { ...path, path: own })).toEqual([rbac, webhook]);
  for (const other of ["/x/healthz", "/healthzx"])
    expect(orderFor({}, { ...path, path: other })).toEqual([webhook, rbac]);
  expect(orderFor({ username: "system:serviceaccount:kube-system:other" })).toEqual([webhook, rbac]);
});

test("a webhook denial is honored even without apiVersion and kind", async () => {
  const { mode } = start({ apiVersion: undefined, kind: undefined, status: { allowed: false, denied: true } });
  expect(await mode.authorize(jane, path)).toMatchObject({ denied: true });
});
