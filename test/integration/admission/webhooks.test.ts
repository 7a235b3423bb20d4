import { describe, expect, spyOn, test } from "bun:test";
import { kinds } from "#api/index.ts";
import type { AdmissionRequest } from "#api/types/admission.v1.ts";
import { parseAdmissionResponse } from "#apiserver/admission/webhooks/review.ts";
import { patchWith } from "../apiserver/webhook-server.ts";
import { admitted, matchAllRule, type PartialObject, admissionRequestOf, startPlugin } from "./harness.ts";

const type = { apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview" };
const object = {};
const label = (value: string) => patchWith({ op: "add", path: "/metadata/labels", value: { a: value } });

/** Each hook has the fields of a webhook, and the `response` that it returns. */
async function start(phase: string, hooks: Record<string, PartialObject & { response?: object }>) {
  const calls: { name: string; query: string; request: AdmissionRequest }[] = [];
  const webhooks = Object.entries(hooks).map(([name, fields]) => ({
    name,
    clientConfig: { url: `https://${name}` },
    rules: [matchAllRule],
    ...fields,
  }));
  const plugin = await startPlugin(`${phase}AdmissionWebhook`, {
    stored: [
      [
        phase === "Mutating" ? kinds.mutatingWebhookConfigurations : kinds.validatingWebhookConfigurations,
        "hooks",
        { webhooks },
      ],
    ],
    async send({ target: { host: name }, query, body }) {
      const { request } = JSON.parse(body as string);
      calls.push({ name, query, request });
      return Response.json({ ...type, response: { uid: request.uid, allowed: true, ...hooks[name]!.response } });
    },
  });
  return { ...plugin, calls };
}

describe.each(["Mutating", "Validating"])("a %s webhook", (phase) => {
  test.each(["CREATE", "UPDATE", "DELETE", "CONNECT"] as const)("receives %s requests", async (operation) => {
    const { review, calls } = await start(phase, {
      a: { response: { warnings: ["w"], auditAnnotations: { k: "v" } } },
      other: { rules: undefined },
    });
    expect(await review({ operation, definition: kinds.nodes })).toMatchObject({
      verdict: admitted,
      warnings: ["w"],
      audit: { "a/k": "v" },
    });
    const kind = { group: "", version: "v1", kind: "Node" };
    const resource = { group: "", version: "v1", resource: "nodes" };
    expect<unknown>(calls).toEqual([
      {
        name: "a",
        query: "?timeout=10s",
        request: {
          uid: expect.any(String),
          operation,
          kind,
          requestKind: kind,
          resource,
          requestResource: resource,
          name: "x",
          userInfo: { username: "jane", groups: ["dev"] },
          object: null,
          oldObject: null,
          dryRun: false,
          options: operation === "CONNECT" ? null : { kind: "Options" },
        },
      },
    ]);
  });

  test.each<[PartialObject, string, string]>([
    [{}, admitted, "allowed"],
    [
      { response: { allowed: false }, failurePolicy: "Ignore" },
      '400 admission webhook "a" denied the request without explanation',
      "rejected",
    ],
    [
      { response: { allowed: false, status: { code: 409, reason: "Conflict" } } },
      '409 admission webhook "a" denied the request: Conflict',
      "rejected",
    ],
    [
      { response: { uid: "other" } },
      '500 Internal error occurred: failed calling webhook "a": received invalid webhook response: expected response.uid',
      "rejected",
    ],
    [
      { clientConfig: { service: { name: "gone" } } },
      '500 Internal error occurred: failed calling webhook "a": failed to call webhook: Post',
      "rejected",
    ],
    [{ response: { uid: "other" }, failurePolicy: "Ignore" }, admitted, "failed open"],
  ])("with %j results in: %s", async (a, verdict, result) => {
    const { review, context, world } = await start(phase, { a });
    const measured = spyOn(context.metrics, "webhookCalled");
    await world.advance(5);
    expect((await review({ object })).verdict).toStartWith(verdict);
    expect<unknown>(measured.mock.calls).toEqual([
      [{ name: "a", type: phase === "Mutating" ? "admit" : "validating", operation: "CREATE", result, durationMs: 0 }],
    ]);
    expect(world.logs).toMatchObject(
      result === "failed open"
        ? [{ message: expect.stringContaining("ignoring"), fields: { error: expect.any(Error) } }]
        : [],
    );
  });

  test.each([
    ["true", "Fail", "400"],
    ["false", "Fail", admitted],
    ["object.missing == 1", "Fail", "403"],
    ["object.missing == 1", "Ignore", admitted],
  ])("that denies, with the condition %s and failurePolicy %s: %s", async (expression, failurePolicy, verdict) => {
    const { review } = await start(phase, {
      a: { matchConditions: [{ name: "c", expression }], failurePolicy, response: { allowed: false } },
    });
    expect((await review({ object })).verdict).toStartWith(verdict);
  });

  test("cannot be bypassed by disconnecting", async () => {
    const { review } = await start(phase, { a: { response: { uid: "other" }, failurePolicy: "Ignore" } });
    expect(
      (
        await review({
          object,
          client: {
            verb: "create",
            options: undefined,
            signal: AbortSignal.abort(),
            annotate() {},
            delegate: () => "",
          },
        })
      ).verdict,
    ).toMatch(/^504 .*did not complete/);
  });

  test("denies with a complete Status, in webhook order", async () => {
    const response = { allowed: false, status: { message: "no", reason: "Gone", status: "Success", code: 200 } };
    const { review } = await start(phase, { a: {}, b: { response }, c: { response } });
    expect((await review({ object })).status).toEqual({
      kind: "Status",
      apiVersion: "v1",
      metadata: {},
      status: "Failure",
      reason: "Gone",
      code: 400,
      message: 'admission webhook "b" denied the request: no',
    });
  });

  test("does not see the server's own writes, or admission configurations", async () => {
    const { review, calls, chain } = await start(phase, { a: {} });
    await review({ object, client: undefined });
    await review({ object, definition: kinds.validatingWebhookConfigurations });
    expect(calls).toEqual([]);
    expect(chain.isReusable(admissionRequestOf({ object }))).toBe(true);
  });
});

const again = { reinvocationPolicy: "IfNeeded" };
test.each<[string, Record<string, PartialObject>]>([
  ["a b", { a: again, b: {} }],
  ["a b", { a: {}, b: { response: label("1") } }],
  ["a b a", { a: again, b: { response: label("1") } }],
  ["a b", { a: { ...again, response: label("1") }, b: { ...again, response: label("1") } }],
  ["a b a b", { a: { ...again, response: label("1") }, b: { ...again, response: label("2") } }],
])("mutating webhooks are called in the order %s (%#)", async (order, hooks) => {
  const { review, calls } = await start("Mutating", hooks);
  await review({ definition: kinds.configMaps, object });
  expect(calls.map(({ name }) => name).join(" ")).toBe(order);
});

test("a patch can remove a field, but cannot apply to a deletion or come from a validating webhook", async () => {
  const hooks = { a: { response: patchWith({ op: "remove", path: "/data" }) } };
  const { review } = await start("Mutating", hooks);
  expect((await review({ definition: kinds.configMaps, object: { data: { a: "b" } } })).object).toEqual({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "x" },
  });
  expect((await review({ old: {} })).verdict).toContain('"a" attempted to modify the object');
  expect((await (await start("Validating", hooks)).review({ object })).verdict).toEndWith(
    "may not return response.patch",
  );
});

test("a patched Scale keeps its own kind, without the Deployment's defaults", async () => {
  const { review, calls } = await start("Mutating", { a: { response: label("1") } });
  const result = await review({
    definition: kinds.deployments,
    subresource: "scale",
    object: { spec: { replicas: 2 } },
  });
  expect(result.object).toMatchObject({
    apiVersion: "autoscaling/v1",
    kind: "Scale",
    metadata: { labels: { a: "1" } },
  });
  expect(result.object).toHaveProperty("spec", { replicas: 2 });
  expect(calls[0]!.request).toMatchObject({ subResource: "scale", requestSubResource: "scale", namespace: "shop" });
});

const responding = (response: object) => ({ ...type, response: { uid: "1", allowed: true, ...response } });
test.each<[string, unknown, boolean]>([
  ["got /, Kind=", null, true],
  ["got /v1, Kind=AdmissionReview", { ...responding({}), apiVersion: "v1" }, true],
  ["got admission.k8s.io/v1, Kind=Status", { ...responding({}), kind: "Status" }, true],
  ["response was absent", type, true],
  ['uid="1", got ""', { ...type, response: {} }, true],
  ["may not return response.patchType", responding({ patchType: "JSONPatch" }), false],
  ["but not response.patchType", responding({ patch: "W10=" }), true],
  ["but not response.patch", responding({ patchType: "JSONPatch" }), true],
  ['invalid response.patchType of "Merge"', responding({ patch: "W10=", patchType: "Merge" }), true],
])("an invalid webhook response is rejected: %s", (why, answer, mayPatch) => {
  expect(() => parseAdmissionResponse(answer, { uid: "1", mayPatch })).toThrow(new RegExp(`${why}$`));
});

test("a webhook that prefers v1beta1 receives it, and may omit the kind, uid and patchType", async () => {
  const webhooks = [
    {
      name: "a",
      clientConfig: { url: "https://a" },
      rules: [matchAllRule],
      admissionReviewVersions: ["v2", "v1beta1", "v1"],
    },
  ];
  const { review } = await startPlugin("MutatingAdmissionWebhook", {
    stored: [[kinds.mutatingWebhookConfigurations, "hooks", { webhooks }]],
    send: async ({ body }) =>
      Response.json({
        response: { ...label(JSON.parse(body as string).apiVersion), allowed: true, patchType: undefined },
      }),
  });
  expect((await review({ object })).object?.metadata.labels).toEqual({ a: "admission.k8s.io/v1beta1" });
});

test.each(["[]", "null"])("the patch %s is allowed for every operation", async (patch) => {
  const { review } = await start("Mutating", { a: { response: { patchType: "JSONPatch", patch: btoa(patch) } } });
  expect([(await review({ object })).verdict, (await review({ old: object })).verdict]).toEqual([admitted, admitted]);
});

test("failurePolicy: Ignore ignores a malformed patch, but not an accompanying denial", async () => {
  const reviewWith = async (response: object) =>
    (await start("Mutating", { a: { failurePolicy: "Ignore", response } })).review({ object });
  expect(await reviewWith({ patchType: "JSONPatch", patch: btoa("{") })).toMatchObject({
    verdict: admitted,
    audit: {
      "failed-open.mutation.webhook.admission.k8s.io/round_0_index_0": "a",
      "mutation.webhook.admission.k8s.io/round_0_index_0": '{"configuration":"hooks","webhook":"a","mutated":false}',
    },
  });
  expect((await reviewWith({ allowed: false, patchType: "Merge", patch: btoa("{") })).verdict).toContain("denied");
});

test("no validating webhook is called if a match condition fails", async () => {
  const { review, calls } = await start("Validating", {
    a: {},
    b: { matchConditions: [{ name: "c", expression: "object.missing == 1" }] },
  });
  expect([(await review({ object })).status?.code, calls]).toEqual([403, []]);
});
