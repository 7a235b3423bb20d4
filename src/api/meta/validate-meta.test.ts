import { expect, test } from "bun:test";
import type { ObjectMeta } from "../types/meta.v1.ts";
import { checkDns1123Label } from "./names.ts";
import { formatFieldError } from "./status.ts";
import { validateFieldManager, validateObjectMeta, validateObjectMetaUpdate } from "./validate-meta.ts";

const valid: ObjectMeta = { name: "web", namespace: "default", uid: "u", resourceVersion: "1" };

function check(change: Partial<ObjectMeta>): string[] {
  return validateObjectMeta({ ...valid, ...change }, { namespaced: true }).map(formatFieldError);
}

function checkUpdate(change: Partial<ObjectMeta>, old: Partial<ObjectMeta> = {}): string[] {
  return validateObjectMetaUpdate({ ...valid, ...change }, { ...valid, ...old }).map(formatFieldError);
}

const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: "web", uid: "u1", controller: true };

test("accepts valid metadata", () => {
  expect(
    check({
      labels: { "app.kubernetes.io/name": "web" },
      annotations: { "Example.com/Key": "anything at all" },
      finalizers: ["example.com/guard", "foregroundDeletion"],
      ownerReferences: [owner],
      generateName: "web-",
    }),
  ).toEqual([]);
});

test.each<[string, Partial<ObjectMeta>, string[]]>([
  ["no name", { name: "" }, ["metadata.name: Required value: name or generateName is required"]],
  ["no namespace", { namespace: "" }, ["metadata.namespace: Required value"]],
  [
    "negative generation",
    { generation: -1 },
    ["metadata.generation: Invalid value: -1: must be greater than or equal to 0"],
  ],
  [
    "an unqualified finalizer",
    { finalizers: ["guard"] },
    [
      'metadata.finalizers[0]: Invalid value: "guard": name is neither a standard finalizer name nor is it fully qualified',
    ],
  ],
  [
    "two finalizers for deletion policies",
    { finalizers: ["orphan", "foregroundDeletion"] },
    [
      'metadata.finalizers: Invalid value: ["orphan","foregroundDeletion"]: finalizer orphan and foregroundDeletion cannot be both set',
    ],
  ],
  [
    "an owner without uid",
    { ownerReferences: [{ ...owner, uid: "" }] },
    ['metadata.ownerReferences.uid: Invalid value: "": must not be empty'],
  ],
  [
    "an owner without version",
    { ownerReferences: [{ ...owner, apiVersion: "apps/" }] },
    ['metadata.ownerReferences.apiVersion: Invalid value: "apps/": version must not be empty'],
  ],
  [
    "annotations that are too large",
    { annotations: { a: "x".repeat(256 * 1024) } },
    ["metadata.annotations: Too long: may not be more than 262144 bytes"],
  ],
  [
    "managed fields without an operation",
    { managedFields: [{ manager: "me", operation: "Guess" } as never] },
    ['metadata.managedFields[0].operation: Invalid value: "Guess": must be `Apply` or `Update`'],
  ],
])("validates metadata with %s", (_, change, expected) => {
  expect(check(change)).toEqual(expected);
});

test("rejects multiple controller references, and an Event as an owner", () => {
  expect(check({ ownerReferences: [owner, { ...owner, name: "other" }] })[0]).toEndWith(
    'Only one reference can have Controller set to true. Found "true" in references for ReplicaSet/web and ReplicaSet/other',
  );
  const event = { apiVersion: "v1", kind: "Event", name: "e", uid: "u" };
  expect(check({ ownerReferences: [event] })[0]).toEndWith("/v1, Kind=Event is disallowed from being an owner");
});

test("cluster-scoped kinds have no namespace, and a kind can have a custom name validator", () => {
  const errors = validateObjectMeta({ ...valid, name: "a.b" }, { namespaced: false, validateName: checkDns1123Label });
  expect(errors.map(formatFieldError)).toEqual([
    'metadata.name: Invalid value: "a.b": must not contain dots',
    "metadata.namespace: Forbidden: not allowed on this type",
  ]);
});

test.each<[string, Partial<ObjectMeta>, Partial<ObjectMeta>, string[]]>([
  ["nothing", {}, {}, []],
  ["labels", { labels: { a: "b" } }, {}, []],
  [
    "no resourceVersion",
    { resourceVersion: "" },
    {},
    ['metadata.resourceVersion: Invalid value: "": must be specified for an update'],
  ],
  ["the uid", { uid: "other" }, {}, ['metadata.uid: Invalid value: "other": field is immutable']],
  ["the name", { name: "other" }, {}, ['metadata.name: Invalid value: "other": field is immutable']],
  [
    "a lower generation",
    { generation: 1 },
    { generation: 2 },
    ["metadata.generation: Invalid value: 1: must not be decremented"],
  ],
  [
    "the deletion time",
    {},
    { deletionTimestamp: "2026-01-01T00:00:00Z" },
    ["metadata.deletionTimestamp: Invalid value: null: field is immutable"],
  ],
  [
    "a new finalizer during deletion",
    { deletionTimestamp: "t", finalizers: ["a.b/c", "d.e/f"] },
    { deletionTimestamp: "t", finalizers: ["a.b/c"] },
    [
      'metadata.finalizers: Forbidden: no new finalizers can be added if the object is being deleted, found new finalizers []string{"d.e/f"}',
    ],
  ],
])("validates a metadata update: %s", (_, next, old, expected) => {
  expect(checkUpdate(next, old)).toEqual(expected);
});

test("field managers must be printable and short", () => {
  expect(validateFieldManager("kubectl-client-side-apply", "fieldManager")).toEqual([]);
  expect(validateFieldManager("ä\u0007", "fieldManager").map(formatFieldError)).toEqual([
    'fieldManager: Invalid value: "ä\\u0007": invalid character U+0007 (at position 2)',
  ]);
  expect(validateFieldManager("x".repeat(129), "fieldManager").map(formatFieldError)).toEqual([
    "fieldManager: Too long: may not be more than 128 bytes",
  ]);
});
