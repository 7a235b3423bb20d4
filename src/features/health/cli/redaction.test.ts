import { expect, test } from "bun:test";
import { Redactor, withoutCredentials } from "./redaction.ts";

const clean = (object: object, redaction = new Redactor()) => redaction.withoutTraces(redaction.withoutValues(object));

test.each(
  Object.entries({
    "data of a Secret": { data: { a: "PLANTED" }, stringData: { b: "PLANTED" }, binaryData: { c: "PLANTED" } },
    "a variable": { containers: [{ env: [{ name: "A", value: "PLANTED" }] }] },
    "a command line": { command: ["PLANTED"], args: ["PLANTED"], livenessProbe: { exec: { command: ["PLANTED"] } } },
    "a probe": { httpGet: { path: "/h?k=PLANTED", httpHeaders: [{ name: "K", value: "PLANTED" }] } },
    annotations: {
      metadata: { annotations: { "kubectl.kubernetes.io/last-applied-configuration": "PLANTED", a: "PLANTED" } },
    },
    "options of a volume": {
      csi: { volumeAttributes: { k: "PLANTED" } },
      mountOptions: ["pass=PLANTED"],
      parameters: { k: "PLANTED" },
    },
    "a container's termination message": { state: { terminated: { reason: "Error", message: "PLANTED" } } },
    "the output of a probe": { reason: "Unhealthy", message: "Readiness probe failed: PLANTED" },
    "the output of a hook": { reason: "FailedPostStartHook", message: "PLANTED" },
    "the address of a webhook": { clientConfig: { url: "https://me:PLANTED@hook.test/?key=PLANTED" } },
    "kubun's own annotations": {
      annotations: { "kubun.dev/request-headers": "PLANTED", "volume.kubernetes.io/a": "PLANTED" },
    },
    labels: {
      labels: { name: "PLANTED" },
      selector: { a: "PLANTED" },
      matchExpressions: [{ key: "a", values: ["PLANTED"] }],
    },
    "a field that is not declared": { gmsaCredentialSpec: "PLANTED", future: ["PLANTED"], expression: "PLANTED" },
    "paths in URLs": { httpGet: { path: "/PLANTED" }, paths: [{ path: "/PLANTED" }], url: "https://a.test/PLANTED" },
    "an unknown Event": { involvedObject: {}, reason: "Synced", message: "PLANTED" },
    "an operator's condition": { conditions: [{ type: "example.com/ready", message: "PLANTED" }] },
    "a problem that quotes a value": { args: ["PLANTED"], detail: "PLANTED" },
    "a truncated value": { args: ["PLANTED" + "x".repeat(99)], message: "PLANTED" + "x".repeat(40) },
    "a message that quotes a value": { args: ["--key=PLANTED"], status: { message: "no such key PLANTED" } },
  }),
)("redacts %s", (_, object) => expect(JSON.stringify(clean(object))).not.toContain("PLANTED"));

test("preserves non-sensitive diagnostic information", () => {
  const object = {
    metadata: { name: "storefront", annotations: { "deployment.kubernetes.io/revision": "3" } },
    env: [{ name: "A", valueFrom: { secretKeyRef: { name: "db", key: "password" } } }],
    event: {
      reason: "Unhealthy",
      message: "Readiness probe failed: dial tcp 10.0.0.1:80: connect: connection refused",
    },
  };
  expect(clean({ ...object, args: ["storefront"] })).toEqual({ ...object, args: ["[removed]"] });
});

test("object values are redacted from logs: encoded, decoded, line by line, and overlapping", () => {
  const redaction = new Redactor();
  const encoded = btoa("first-line\nuser: second-line");
  redaction.withoutValues([{ data: { file: encoded } }, { args: ["abcdefgh", "efghijkl", "true"] }]);
  expect(redaction.text(`${encoded} first-line second-line abcdefghijkl true`)).toBe(
    "[removed] [removed] [removed] [removed] true",
  );
});

test("values that are prefixes of each other are redacted as the longest one", () => {
  const redaction = new Redactor();
  redaction.withoutValues({ args: ["secret", "secret-and-more", "a".repeat(6), "a".repeat(32)] });
  expect(redaction.text(`secret-and-more secret ${"a".repeat(100)} secretsecret`)).toBe(
    "[removed] [removed] [removed] [removed][removed]",
  );
});

test("a private key is recognized even if its first line also occurs in a Secret", () => {
  const redaction = new Redactor();
  const key = (body: string) => `-----BEGIN PRIVATE KEY-----\n${body}\n-----END PRIVATE KEY-----`;
  redaction.withoutValues({ data: { "tls.key": btoa(key("known")) } });
  expect(redaction.text(`a ${key("unknown")} b`)).toBe("a [removed] b");
});

test.each([
  "-----BEGIN EC PRIVATE KEY-----\nPLANTED\n-----END EC PRIVATE KEY-----",
  "eyJhbGciOiJSUzI1NiJ9.PLANTED.PLANTED",
  "a truncated token eyJhbGciOiJPLANTED",
  "agent join 10.0.0.5 --token kubun1.PLANTED.PLANTED",
  "Authorization: Bearer PLANTED-PLANTED",
  "    client-key-data: PLANTED",
  '{"password":"PLANTED"}',
  "AWS_SECRET_ACCESS_KEY=PLANTED",
  "postgres://me:PLANTED@db/shop",
  "postgres://me:a@b/PLANTED@db/shop",
])("recognizes the credential in %j", (text) => expect(withoutCredentials(text)).not.toContain("PLANTED"));

test("selectors still match the labels whose values are hidden", () => {
  expect(clean({ labels: { app: "web", tier: "a" }, selector: { app: "web" } })).toEqual({
    labels: { app: "hidden-1", tier: "hidden-2" },
    selector: { app: "hidden-1" },
  });
});
