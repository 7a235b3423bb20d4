import { describe, expect, test } from "bun:test";
import { parseManifests, toYaml } from "./manifests.ts";
import { yamlCursorAt, KindSchema, type Schemas, typeMetaAt } from "./schema.ts";
import { versionChangesOf, restoredManifestOf } from "./versions.ts";

describe("yamlCursorAt", () => {
  test.each([
    ["sp", { path: [], word: "sp" }],
    ["metadata:\n  name: a\nspec:\n  rep", { path: ["spec"], word: "rep" }],
    ["spec:\n  containers:\n  - na", { path: ["spec", "containers", 0], word: "na" }],
    ["spec:\n  containers:\n    - name: a\n      im", { path: ["spec", "containers", 0], word: "im" }],
    [
      "spec:\n  containers:\n  - name: a\n  - name: b\n    env:\n    - ",
      { path: ["spec", "containers", 0, "env", 0], word: "" },
    ],
    ["spec:\n  containers:\n  - name: a\n  - ", { path: ["spec", "containers", 0], word: "" }],
    [
      "spec:\n  containers:\n  - ports:\n      - containerPort: 80\n        protocol: T",
      { path: ["spec", "containers", 0, "ports", 0], field: "protocol", word: "T" },
    ],
    ["spec:\n  containers:\n  - name: a\n\n  # note\n  vol", { path: ["spec"], word: "vol" }],
    ["spec:\n  a: 1\n---\n  x", { path: [], word: "x" }],
    ['a: "some text', undefined],
  ])("locates the cursor in %j", (before, cursor) => expect(yamlCursorAt(before)).toEqual(cursor));
});

test("typeMetaAt reads the document around the cursor", () => {
  const text = "kind: Pod\napiVersion: v1\n---\napiVersion: apps/v1\nspec:\n  kind: no\nkind: Deployment";
  expect([typeMetaAt(text, 0), typeMetaAt(text, 50)]).toEqual([
    { kind: "Pod", apiVersion: "v1" },
    { kind: "Deployment", apiVersion: "apps/v1" },
  ]);
});

test("schema violations have a position in the text", () => {
  const schemas: Schemas = {
    Thing: {
      "x-kubernetes-group-version-kind": [{ kind: "Thing" }],
      properties: {
        parts: { type: "array", items: { allOf: [{ $ref: "#/components/schemas/Part" }] } },
        labels: { type: "object", additionalProperties: { type: "string" } },
        free: { type: "object", properties: {}, "x-kubernetes-preserve-unknown-fields": true },
      },
    },
    Part: { type: "object", required: ["name"], properties: { name: { type: "string" }, size: { enum: ["s"] } } },
  };
  const text = "parts:\n- size: xl\n  constructor: 1\nlabels: { a: yes, b: c }\nfree: { any: 1 }";
  const { value, spanOf } = parseManifests(text)[0]!;
  const violations = new KindSchema(schemas, "Thing").violations(value);
  expect(violations.map(({ type, path }) => [type, text.slice(spanOf(path).from, spanOf(path).to)])).toEqual([
    ["missingField", "size"],
    ["wrongValue", "size"],
    ["unknownField", "constructor"],
    ["wrongType", "a"],
  ]);
});

test("an object round-trips through YAML", () => {
  const texts = [
    "yes",
    "on",
    "y",
    "010",
    "0o10",
    "1e3",
    "1:30",
    "2026-01-01T00:00:00Z",
    "",
    "null",
    "~",
    "a\n b\n",
    "=",
    "1_000",
    " a",
  ];
  const object = { texts, keys: Object.fromEntries(texts.map((text) => [text, 1])), mode: 420, none: null };
  expect(parseManifests(toYaml(object)).map(({ value }) => value)).toEqual([object]);
});

test("syntax and alias errors have a position, and empty documents are omitted", () => {
  expect(parseManifests("a: [")[0]!.errors).toMatchObject([{ from: 4, to: 4 }]);
  expect(parseManifests("b: *none")[0]!.errors).toMatchObject([{ from: 4, to: 5 }]);
  expect(parseManifests("---\n---\na: 1")).toHaveLength(1);
});

test("the editor reads scalars as the API server does", () => {
  expect(parseManifests("args: [serve, ., e2, 010, no]")[0]!.value).toEqual({ args: ["serve", ".", "e2", 8, false] });
});

describe("object history", () => {
  const version = (revision: string, replicas?: number, ready = 0) => ({
    revision,
    time: "",
    ...(replicas === undefined
      ? {}
      : { object: { metadata: { resourceVersion: revision }, spec: { replicas }, status: { ready } } }),
  });
  const versions = [version("4"), version("3", 2, 2), version("2", 2), version("1", 1)];

  test("status changes are listed only on request", () => {
    const listed = (hasStatus: boolean) =>
      versionChangesOf(versions, hasStatus).map(({ revision, fields }) => `${revision} ${fields}`);
    expect(listed(false)).toEqual(["4 ", "2 spec.replicas", "1 "]);
    expect(listed(true)).toContain("3 status.ready");
  });

  test("a restored object keeps its current identity and owners", () => {
    const old = {
      metadata: { name: "a", uid: "old", labels: { v: "1" }, finalizers: ["gone"], deletionTimestamp: "2026" },
    };
    expect(restoredManifestOf(old, undefined)).toEqual({ metadata: { name: "a", labels: { v: "1" } } });
    expect(restoredManifestOf(old, { metadata: { uid: "new", resourceVersion: "9" } }).metadata).toEqual({
      name: "a",
      labels: { v: "1" },
      uid: "new",
      resourceVersion: "9",
    });
  });
});
