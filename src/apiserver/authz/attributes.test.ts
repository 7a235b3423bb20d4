import { expect, test } from "bun:test";
import { requestInfo } from "../request-info.ts";
import { accessDeniedError, requiredAttributes, selectedFields } from "./attributes.ts";

function required(method: string, path: string) {
  const url = new URL(path, "https://api");
  return requiredAttributes(requestInfo(method, url)!, url);
}
const byName = { fieldSelector: "metadata.name=x", labelSelector: "", fields: { "metadata.name": "x" } };

test.each<[string, string, object]>([
  ["GET", "", {}],
  ["GET", "?labelSelector=a", { labelSelector: "a", fieldSelector: "" }],
  ["GET", "?fieldSelector=metadata.name=x", { ...byName, name: "x" }],
  ["GET", "?watch=1&fieldSelector=metadata.name=x", { ...byName, verb: "watch", name: "x" }],
  ["DELETE", "?fieldSelector=metadata.name=x", { ...byName, verb: "deletecollection" }],
  ["POST", "?fieldSelector=metadata.name=x", { verb: "create" }],
  ["GET", "/y/log?fieldSelector=metadata.name=x", { verb: "get", resource: "pods/log", name: "y" }],
])("%s pods%s is authorized as %j", (method, rest, expected) => {
  expect(required(method, `/api/v1/namespaces/a/pods${rest}`)).toEqual([
    {
      type: "resource",
      verb: "list",
      group: "",
      version: "v1",
      resource: "pods",
      namespace: "a",
      name: "",
      ...expected,
    },
  ]);
});

test.each(["exec", "attach", "portforward"])("a WebSocket to pods/%s also requires the create verb", (subresource) => {
  const verbs = (method: string, api: string) =>
    required(method, `${api}/namespaces/a/pods/x/${subresource}`).map(({ verb }) => verb);
  expect(verbs("GET", "/api/v1")).toEqual(["get", "create"]);
  expect(verbs("POST", "/api/v1")).toEqual(["create"]);
  expect(verbs("GET", "/apis/example.com/v1")).toEqual(["get"]);
});

test("only equality field selectors are used for authorization", () => {
  expect(selectedFields("a.b=xy,c==2,d!=3,e=")).toEqual({ "a.b": "xy", c: "2", e: "" });
  for (const selector of ["", "a!=1", "a!=b=1", "a=b=c", String.raw`a!=x\,metadata.name=y`])
    expect(selectedFields(selector)).toBeUndefined();
});

test("a denial names the user, the request and the reason", () => {
  const jane = { username: "jane", groups: [] };
  expect(accessDeniedError(jane, required("GET", "/metrics")[0]!).status).toEqual({
    kind: "Status",
    apiVersion: "v1",
    metadata: {},
    status: "Failure",
    reason: "Forbidden",
    code: 403,
    details: {},
    message: 'forbidden: User "jane" cannot get path "/metrics"',
  });
  expect(accessDeniedError(jane, required("GET", "/api/v1/namespaces/a/pods/x/log")[0]!, "why").message).toBe(
    'pods "x" is forbidden: User "jane" cannot get resource "pods/log" in API group "" in the namespace "a": why',
  );
});
