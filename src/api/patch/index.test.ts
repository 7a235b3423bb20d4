import { describe, expect, test } from "bun:test";
import { ApiError } from "../meta/status.ts";
import {
  applyPatch,
  jsonPatchMediaType,
  mergePatchMediaType,
  strategicMergePatchMediaType,
  threeWayMerge,
  twoWayMerge,
} from "./index.ts";

const deployment = {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "web" },
  spec: {
    replicas: 1,
    selector: { matchLabels: { app: "web" } },
    template: { metadata: { labels: { app: "web" } }, spec: { containers: [{ name: "web", image: "web:1" }] } },
  },
};

function apply(contentType: string, patch: unknown, type: string | undefined = "apps/v1.Deployment") {
  const bytes = new TextEncoder().encode(typeof patch === "string" ? patch : JSON.stringify(patch));
  return applyPatch<typeof deployment>({
    contentType,
    original: deployment,
    patch: bytes,
    ...(type === "" ? {} : { type }),
  });
}

test("a JSON patch can add to an omitted non-pointer struct, but not to other missing parents", () => {
  const add = (path: string, value: unknown) => apply(jsonPatchMediaType, [{ op: "add", path, value }]).object;
  expect(add("/status/replicas", 2)).toMatchObject({ status: { replicas: 2 } });
  expect(add("/spec/template/spec/containers/0/resources/limits", { cpu: "1" }).spec.template.spec).toMatchObject({
    containers: [{ resources: { limits: { cpu: "1" } } }],
  });
  expect(refusal(() => add("/spec/template/spec/affinity/nodeAffinity", {})).code).toBe(422);
  expect(refusal(() => add("/metadata/labels/a", "b")).code).toBe(422);
});

function refusal(run: () => unknown): { code: number; message: string } {
  try {
    run();
  } catch (error) {
    if (error instanceof ApiError) return { code: error.code, message: error.message };
    throw error;
  }
  return expect.unreachable();
}

test("patches do not change the original", () => {
  const before = structuredClone(deployment);
  const image = "web:2";
  const strategic = { spec: { template: { spec: { containers: [{ name: "web", image }] } } } };
  const results = [
    apply(`${strategicMergePatchMediaType}; charset=utf-8`, strategic),
    apply(mergePatchMediaType, strategic),
    apply(jsonPatchMediaType, [{ op: "replace", path: "/spec/template/spec/containers/0/image", value: image }]),
  ];
  for (const { object, problems } of results) {
    expect(problems).toEqual([]);
    expect(object.spec.template.spec.containers).toEqual([{ name: "web", image }]);
  }
  expect(deployment).toEqual(before);
});

test("unknown fields in the patched object are dropped and reported", () => {
  const { object, problems } = apply(
    mergePatchMediaType,
    `{"spec":{"foo":1,"replicas":2,"replicas":3,"template":{"spec":{"overhead":{"cpu":"0.5"}}}}}`,
  );
  expect(problems).toEqual(['duplicate field "spec.replicas"', 'unknown field "spec.foo"']);
  expect(object.spec).not.toHaveProperty("foo");
  expect(object.spec).toMatchObject({ replicas: 3, template: { spec: { overhead: { cpu: "500m" } } } });
});

describe("errors", () => {
  const cases: [name: string, run: () => unknown, code: number, message: RegExp][] = [
    ["not JSON", () => apply(mergePatchMediaType, "{"), 400, /^error decoding patch: unexpected end of JSON input$/],
    ["not an object", () => apply(strategicMergePatchMediaType, []), 400, /^error decoding patch/],
    [
      "a failed test",
      () => apply(jsonPatchMediaType, [{ op: "test", path: "/kind", value: "Pod" }]),
      422,
      /kind failed$/,
    ],
    [
      "a wrong type",
      () => apply(mergePatchMediaType, { spec: { replicas: "x" } }),
      422,
      /patch: Invalid value: .*cannot unmarshal string into Go struct field DeploymentSpec\.spec\.replicas of type int32/,
    ],
    ["another kind", () => apply(mergePatchMediaType, { kind: "Pod" }), 400, /cannot be handled as a Deployment/],
    [
      "a patch that is nested too deeply",
      () => apply(mergePatchMediaType, `${'{"a":'.repeat(5000)}1${"}".repeat(5000)}`),
      400,
      /max depth/,
    ],
    [
      "operations that create too deep nesting",
      () =>
        apply(
          jsonPatchMediaType,
          [
            { op: "replace", path: "", value: { a: {} } },
            ...Array.from({ length: 14 }, (_, at) => ({ op: "copy", from: "/a", path: "/a".repeat(2 ** at + 1) })),
          ],
          "",
        ),
      422,
      /nested too deeply|max depth/,
    ],
    ["an unknown media type", () => apply("application/json", {}), 415, /strategic-merge-patch/],
    ["strategic merge without a type", () => apply(strategicMergePatchMediaType, {}, ""), 415, /accepted media types/],
    [
      "too many operations",
      () =>
        apply(
          jsonPatchMediaType,
          Array.from({ length: 10_001 }, () => ({ op: "test", path: "/kind", value: "x" })),
        ),
      413,
      /maximum operations in a JSON patch is 10000, got 10001$/,
    ],
  ];
  test.each(cases)("rejects a patch: %s", (_, run, code, message) => {
    const refused = refusal(run);
    expect(refused.code).toBe(code);
    expect(refused.message).toMatch(message);
  });
});

test("apply sends a strategic merge patch for built-in kinds and a merge patch for others", () => {
  const original = { spec: { replicas: 1, paused: true } };
  const input = { original, modified: { spec: { replicas: 2 } }, current: { ...original, status: {} } };
  const patch = { spec: { replicas: 2, paused: null } };
  expect(threeWayMerge(input, "apps/v1.Deployment")).toEqual({ contentType: strategicMergePatchMediaType, patch });
  expect(threeWayMerge(input, undefined)).toEqual({ contentType: mergePatchMediaType, patch });
  expect(twoWayMerge(original, original, undefined).patch).toEqual({});
});
