/** Inputs of variable size, keyed by the part of the server that parses them. */
import { containerEnvOf } from "#node/kubelet/containers/environment.ts";
import { encodeFrame } from "#lib/websocket/frames.ts";
import { createWebSocket } from "#lib/websocket/index.ts";
import { configMap, deployment, pod, service } from "../../integration/apiserver/fixtures.ts";
import type { TestServer } from "../../integration/apiserver/harness.ts";
import type { SizedWorkload } from "./growth.ts";

type Input = (api: TestServer) => SizedWorkload;

const maps = "/api/v1/namespaces/default/configmaps";
const deployments = "/apis/apps/v1/namespaces/default/deployments";
const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/** Returns enough elements of about `each` bytes to fill `bytes`. */
const many = <T>(bytes: number, each: number, make: (index: number) => T): T[] =>
  Array.from({ length: Math.ceil(bytes / each) }, (_each, index) => make(index));

const post =
  (path: string, body: (bytes: number) => unknown, type = "json"): Input =>
  (api) =>
  (bytes) =>
    api.call("POST", `${path}?dryRun=All`, body(bytes), { headers: { "content-type": `application/${type}` } });

const get =
  (path: (bytes: number) => string, headers: (bytes: number) => Record<string, string> = () => ({})): Input =>
  (api) =>
  (bytes) =>
    api.call("GET", path(bytes), undefined, { headers: headers(bytes) });

/** The listener limits the query and headers to a few kilobytes. */
const queries: Readonly<Record<string, Input>> = {
  "terms of a label selector": get((n) => `${maps}?labelSelector=${many(n, 8, (i) => `a${i}!=b`).join()}`),
  "values of a label selector": get((n) => `${maps}?labelSelector=a in (${many(n, 6, (i) => `b${i}`).join()})`),
  "brackets in a label selector": get((n) => `${maps}?labelSelector=${"(".repeat(n)}`),
  "terms of a field selector": get((n) => `${maps}?fieldSelector=${many(n, 18, (i) => `metadata.name!=b${i}`).join()}`),
  "escapes in a field selector": get((n) => `${maps}?fieldSelector=metadata.name=${"\\\\,".repeat(n / 3)}`),
  parameters: get((n) => `${maps}?${many(n, 8, (i) => `a${i}=b`).join("&")}`),
  "a continue token": get((n) => `${maps}?limit=1&continue=${btoa("x".repeat(n / 2))}`),
  "accepted types": get(
    () => maps,
    (n) => ({ accept: many(n, 40, (i) => `application/json;as=Table;v=v${i};g=x`).join() }),
  ),
  "groups of an impersonation": get(
    () => maps,
    (n) => ({ "impersonate-user": "x", "impersonate-group": many(n, 6, (i) => `g${i}`).join() }),
  ),
  "segments of a path": get((n) => `${maps}/${"a/".repeat(n / 2)}`),
};

const nestedList = (depth: number): string => `${"[".repeat(depth)}${"]".repeat(depth)}`;

const bodies: Readonly<Record<string, Input>> = {
  "repeated keys": post(maps, (n) => `{"metadata":{"name":"x"},"data":{${many(n, 8, () => '"a":"b"').join()}}}`),
  "unknown fields": post(maps, (n) => ({
    metadata: { name: "x" },
    ...Object.fromEntries(many(n, 12, (i) => [`x${i}`, i])),
  })),
  "nested lists": post(maps, (n) => `{"metadata":{"name":"x"},"x":${nestedList(n / 2)}}`),
  "escapes in JSON": post(maps, (n) => `{"metadata":{"name":"x"},"data":{"a":"${"\\u0061".repeat(n / 6)}"}}`),
  "lines of YAML": post(
    maps,
    (n) => `metadata: {name: x}\ndata:\n${many(n, 12, (i) => `  a${i}: "b"\n`).join("")}`,
    "yaml",
  ),
  "repeated keys in YAML": post(
    maps,
    (n) => `metadata: {name: x}\ndata:\n${many(n, 9, () => `  a: "b"\n`).join("")}`,
    "yaml",
  ),
  "aliases in YAML": post(maps, (n) => `a: &a [${"x,".repeat(50)}]\nb: [${many(n, 3, () => "*a").join()}]`, "yaml"),
  "anchors in YAML": post(maps, (n) => many(n, 14, (i) => `a${i}: &b${i} x`).join("\n"), "yaml"),
  "merge keys in YAML": post(maps, (n) => `a: &a {b: c}\nd: {${many(n, 8, () => "<<: *a").join()}}`, "yaml"),
  "nested YAML": post(maps, (n) => nestedList(n / 2), "yaml"),
  "comments in YAML": post(maps, (n) => `${"#\n".repeat(n / 2)}metadata: {name: x}`, "yaml"),
  "a folded text in YAML": post(
    maps,
    (n) => `metadata: {name: x}\ndata:\n  a: >\n${"    b\n\n".repeat(n / 7)}`,
    "yaml",
  ),
  "documents in YAML": post(maps, (n) => "---\n".repeat(n / 4), "yaml"),
  "a batch": (api) => (n) =>
    api.call("POST", "/apis/kubun.dev/v1alpha1/batch", {
      items: many(Math.min(n, 60_000), 100, (i) => ({
        method: "POST",
        path: `${maps}?dryRun=All`,
        body: configMap(`x${i}`),
      })),
    }),
};

const variables = (n: number) => many(n, 40, (i) => ({ name: `VARIABLE_${i}`, value: `${i}` }));

function withVariables(n: number): object {
  const object = deployment("large");
  Object.assign(object.spec.template.spec.containers[0]!, { env: variables(n) });
  return object;
}

/** The object has as many variables as the patch. */
const patch =
  (type: string, body: (bytes: number) => unknown, query = ""): Input =>
  (api) =>
  async (n) => {
    await api.call("POST", deployments, withVariables(n));
    const headers = { "content-type": `application/${type}` };
    const { code } = await api.call("PATCH", `${deployments}/large?dryRun=All${query}`, body(n), { headers });
    await api.call("DELETE", `${deployments}/large`);
    if (code >= 500) throw new Error(`the patch was answered with ${code}`);
  };

const container = "/spec/template/spec/containers/0";
const inContainer = (fields: object): object => ({
  spec: { template: { spec: { containers: [{ name: "main", ...fields }] } } },
});
const reversed = (n: number): object => inContainer({ env: variables(n).toReversed() });

const patches: Readonly<Record<string, Input>> = {
  "a strategic patch in another order": patch("strategic-merge-patch+json", reversed),
  "a strategic patch with an order": patch("strategic-merge-patch+json", (n) =>
    inContainer({ "$setElementOrder/env": variables(n).map(({ name }) => ({ name })), env: variables(n / 2) }),
  ),
  "deletions by a strategic patch": patch("strategic-merge-patch+json", (n) =>
    inContainer({ env: variables(n).map(({ name }) => ({ name, $patch: "delete" })) }),
  ),
  "a merge patch": patch("merge-patch+json", reversed),
  "operations at the beginning of a list": patch("json-patch+json", (n) =>
    many(Math.min(n, 400_000), 80, () => ({ op: "remove", path: `${container}/env/0` })),
  ),
  "copies of a list": patch("json-patch+json", (n) =>
    many(n, 10_000, () => ({ op: "copy", from: `${container}/env`, path: `${container}/args` })),
  ),
  "tests of a list": patch("json-patch+json", (n) =>
    many(n, 100, () => ({ op: "test", path: `${container}/env/0`, value: { name: "VARIABLE_0", value: "0" } })),
  ),
  "an apply": patch(
    "apply-patch+yaml",
    (n) => ({ apiVersion: "apps/v1", kind: "Deployment", ...reversed(n) }),
    "&fieldManager=x&force=true",
  ),
  "many managers": post(maps, (n) => ({
    metadata: {
      name: "x",
      managedFields: many(n, 150, (i) => ({
        manager: `m${i}`,
        operation: "Update",
        apiVersion: "v1",
        fieldsType: "FieldsV1",
        time: "2026-01-01T00:00:00Z",
        fieldsV1: { "f:data": { [`f:k${i}`]: {} } },
      })),
    },
    data: { a: "b" },
  })),
};

const texts: readonly ((n: number) => string)[] = [
  (n) => "a".repeat(n),
  (n) => `${"a".repeat(n)}!`,
  (n) => "a-".repeat(n / 2),
  (n) => "1.".repeat(n / 2),
  (n) => "9".repeat(n),
  (n) => "/".repeat(n),
  (n) => " ".repeat(n),
  (n) => ":".repeat(n),
  (n) => "*/1,".repeat(n / 4),
  (n) => "$(A)".repeat(n / 4),
  (n) => "$(".repeat(n / 2),
  (n) => `0.${"0".repeat(n)}1`,
  (n) => "@a".repeat(n / 2),
  (n) => "\\(".repeat(n / 2),
];

const limit = (cpu: string): object => ({ containers: [{ name: "c", image: "x", resources: { limits: { cpu } } }] });

const fields: Readonly<Record<string, (text: string) => readonly [path: string, body: object]>> = {
  "a quantity": (text) => ["/api/v1/namespaces/default/pods", pod("x", limit(text))],
  "an image": (text) => ["/api/v1/namespaces/default/pods", pod("x", { containers: [{ name: "c", image: text }] })],
  "a schedule": (text) => {
    const template = {
      spec: { template: { spec: { restartPolicy: "Never", containers: [{ name: "c", image: "x" }] } } },
    };
    const spec = { schedule: text, jobTemplate: template };
    return ["/apis/batch/v1/namespaces/default/cronjobs", { metadata: { name: "x" }, spec }];
  },
  "an address": (text) => [
    "/api/v1/namespaces/default/services",
    service("x", { externalIPs: [text], clusterIP: text }),
  ],
  "a name": (text) => [
    maps,
    configMap(text, { generateName: text, labels: { [text]: text }, annotations: { [text]: text } }),
  ],
  "a host": (text) => {
    const rules = [
      { host: text, http: { paths: [{ path: `/${text}`, pathType: "Exact", backend: { service: { name: text } } }] } },
    ];
    return ["/apis/networking.k8s.io/v1/namespaces/default/ingresses", { metadata: { name: "x" }, spec: { rules } }];
  },
  "a time": (text) => [maps, { metadata: { name: "x", creationTimestamp: text } }],
  "a certificate request": (text) => {
    const spec = { request: btoa(text), signerName: text, usages: [text] };
    return ["/apis/certificates.k8s.io/v1/certificatesigningrequests", { metadata: { name: "x" }, spec }];
  },
  "an expression": (text) => {
    const validations = [{ expression: text }];
    const spec = { validations, matchConstraints: { resourceRules: [] } };
    return ["/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies", { metadata: { name: "x" }, spec }];
  },
};

const schema = (openAPIV3Schema: object) => ({
  metadata: { name: "things.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { plural: "things", kind: "Thing" },
    versions: [
      { name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object", ...openAPIV3Schema } } },
    ],
  },
});
const properties = (list: readonly object[]) => Object.fromEntries(list.map((each, index) => [`p${index}`, each]));

const kinds: Readonly<Record<string, Input>> = {
  "properties of a schema": post(definitions, (n) =>
    schema({ properties: properties(many(n, 25, () => ({ type: "string" }))) }),
  ),
  "patterns of a schema": post(definitions, (n) =>
    schema({ properties: properties(many(n, 60, (i) => ({ type: "string", pattern: `^(a|b${i})+c?$` }))) }),
  ),
  "a pattern": post(definitions, (n) =>
    schema({ properties: { a: { type: "string", pattern: "(a?)".repeat(n / 4) } } }),
  ),
  "nested objects of a schema": post(definitions, (n) => {
    let inner: object = { type: "string" };
    for (let depth = 0; depth < n / 40; depth++) inner = { type: "object", properties: { a: inner } };
    return schema({ properties: { a: inner } });
  }),
  "rules of a schema": post(definitions, (n) =>
    schema({
      properties: { a: { type: "integer" } },
      "x-kubernetes-validations": many(n, 60, (i) => ({ rule: `self.a != ${i}`, message: "no" })),
    }),
  ),
  "an expression of a policy": post("/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies", (n) => ({
    metadata: { name: "x" },
    spec: {
      matchConstraints: {
        resourceRules: [{ operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*"] }],
      },
      validations: [{ expression: many(n, 30, (i) => `object.metadata.name != "a${i}"`).join(" && ") }],
    },
  })),
};

const node: Readonly<Record<string, Input>> = {
  "variables that refer to each other": () => (n) => {
    const env = many(n, 40, (i) => ({ name: `A${i}`, value: i === 0 ? "xx" : `$(A${i - 1})$(A${i - 1})` }));
    const object = pod("x", { containers: [{ name: "c", image: "x", env }] });
    const observed = {} as Parameters<typeof containerEnvOf>[0]["input"];
    const references = { configMap: () => undefined, secret: () => undefined };
    const input = {
      pod: object as never,
      container: object.spec.containers[0] as never,
      references,
      services: [],
      input: observed,
    };
    try {
      containerEnvOf(input);
    } catch {
      // Too long for the kernel.
    }
  },
  "fragments of a WebSocket message": () => async (n) => {
    const fragment = encodeFrame(0, new Uint8Array(1), new Uint8Array(4));
    fragment[0] = 0;
    const sent = new Uint8Array(fragment.length * Math.floor(n / fragment.length));
    for (let at = 0; at < sent.length; at += fragment.length) sent.set(fragment, at);
    // The first frame begins a binary message, and the others continue it.
    sent[0] = 2;
    const readable = new ReadableStream<Uint8Array>({
      start(controller) {
        controller.enqueue(sent);
        controller.close();
      },
    });
    const connection = createWebSocket({ readable, writable: new WritableStream() });
    for await (const _message of connection.messages());
  },
};

const allFields = Object.entries(fields).flatMap(([what, make]) =>
  texts.map((text): [string, Input] => [
    `${what} such as ${text(8)}`,
    (api) => (n) => {
      const [path, body] = make(text(n));
      return api.call("POST", `${path}?dryRun=All`, body);
    },
  ]),
);

export interface FuzzInputGroup {
  readonly inputs: Readonly<Record<string, Input>>;
  readonly bytes: number;
}

export const fuzzInputGroups: Readonly<Record<string, FuzzInputGroup>> = {
  queries: { inputs: queries, bytes: 64 * 1024 },
  bodies: { inputs: bodies, bytes: 512 * 1024 },
  patches: { inputs: patches, bytes: 400 * 1024 },
  texts: { inputs: Object.fromEntries(allFields), bytes: 400 * 1024 },
  kinds: { inputs: kinds, bytes: 128 * 1024 },
  node: { inputs: node, bytes: 512 * 1024 },
};
