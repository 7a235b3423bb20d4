/** Clients must not be able to tell whether the pod template cache is enabled. */
import { beforeAll, describe, expect, test } from "bun:test";
import { createClient, resourceReferences } from "#api/client/index.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { mergePatch, pod, defaultPodsPath } from "./fixtures.ts";
import { admin, startServer, type TestServer } from "./harness.ts";

let templateCache: boolean;

/** Creates the objects sequentially, one per batch, because the cache applies only to batch items. */
async function make(api: TestServer, objects: readonly object[], path = defaultPodsPath, user?: UserInfo) {
  const answers = [];
  for (const body of objects) {
    const items = [{ method: "POST", path, body }];
    const { body: result } = await api.call("POST", "/apis/kubun.dev/v1alpha1/batch", { items }, user ? { user } : {});
    answers.push(result.items[0]);
  }
  return answers;
}

const resources = { limits: { cpu: "1", memory: "64Mi" }, requests: { cpu: "0.1" } };
const rich = {
  automountServiceAccountToken: true,
  containers: [{ name: "main", image: "example/app:1", resources, ports: [{ containerPort: 80 }] }],
};
const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: "r", uid: "u", controller: true };

/** Serializes a pod without its inherently unique fields, preserving key order. */
function shape({ metadata, ...rest }: { readonly metadata: Record<string, unknown> }): string {
  const { uid, resourceVersion, name, creationTimestamp, managedFields, ...meta } = metadata;
  for (const own of [uid, resourceVersion, name, creationTimestamp]) expect(own).toBeString();
  const entries = (managedFields as readonly object[]).map((entry) => ({ ...entry, time: undefined }));
  return JSON.stringify({ meta: Object.entries(meta).sort(), entries, rest });
}

function ephemeral() {
  const spec = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  return { volumeClaimTemplate: { spec } };
}

describe.each([
  ["on", true],
  ["off", false],
])("with the template cache %s,", (_, isOn) => {
  beforeAll(() => {
    templateCache = isOn;
  });

  test("pods share their spec only when the cache is enabled", async () => {
    await using api = await startServer({ templateCache, admitsPods: true });
    const transport = (request: Request) => api.server.handle(request, admin);
    const client = createClient({ transport, userAgent: "test", batches: queueMicrotask });
    const create = (name: string) => client.create(resourceReferences.pods, pod(name, {}, { namespace: "default" }));
    const first = await create("a");
    const second = await create("b");
    expect(second.spec).toEqual(first.spec);
    expect(second.spec === first.spec).toBe(isOn);
  });

  describe("a pod identical to an earlier pod", () => {
    test.each([
      ["plain", pod("")],
      [
        "with all that admission and defaults add",
        pod("", rich, { labels: { app: "web" }, annotations: { a: 'b"\n' } }),
      ],
      ["that is owned", pod("", {}, { ownerReferences: [owner] })],
      ["with a claim that is named after it", pod("", { volumes: [{ name: "v", ephemeral: ephemeral() }] })],
    ])("is stored with the same fields: %s", async (_, like) => {
      await using api = await startServer({ templateCache, admitsPods: true });
      const named = (name: string) => ({ ...like, metadata: { ...like.metadata, name } });
      const [first, second] = await make(api, [named("a"), named("b-1")]);
      expect([first.code, second.code]).toEqual([201, 201]);
      expect(second.body.metadata.name).toBe("b-1");
      expect(second.body.metadata.uid).not.toBe(first.body.metadata.uid);
      expect(shape(second.body)).toBe(shape(first.body));
      // The stored pod matches the response, and can be updated like any other.
      expect((await api.call("GET", `${defaultPodsPath}/b-1`)).body).toEqual(second.body);
      const binding = { metadata: { name: "b-1" }, target: { kind: "Node", name: "n1" } };
      expect((await api.call("POST", `${defaultPodsPath}/b-1/binding`, binding)).code).toBe(201);
      expect((await api.call("GET", `${defaultPodsPath}/a`)).body).toEqual(first.body);
    });

    test("gets a generated name only with generateName", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      const made = await make(
        api,
        Array.from({ length: 20 }, () => pod("", {}, { generateName: "web-" })),
      );
      const names = made.map(({ body }) => body.metadata.name);
      expect(new Set(names).size).toBe(20);
      for (const name of names) expect(name).toMatch(/^web-[a-z0-9]{5}$/);
      const [, nameless] = await make(api, [pod("a"), pod("")]);
      expect([nameless.code, nameless.body.message]).toEqual([
        422,
        expect.stringContaining("generateName is required"),
      ]);
    });

    test("is rejected for an invalid or used name, and gets warnings about its name", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      const names = ["a", "a", "A", "a.b"];
      const [first, again, wrong, dotted] = await make(
        api,
        names.map((name) => pod(name)),
      );
      expect([first.code, again.code, wrong.code, dotted.code]).toEqual([201, 409, 422, 201]);
      expect(again.body.reason).toBe("AlreadyExists");
      expect(dotted.warnings).toEqual([expect.stringContaining("a DNS label is recommended")]);
      expect((await make(api, [pod("dry")], `${defaultPodsPath}?dryRun=All`))[0].code).toBe(201);
      expect((await api.call("GET", `${defaultPodsPath}/dry`)).code).toBe(404);
    });

    test("is decoded according to `fieldValidation`", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      const odd = ["a", "b", "c"].map((name) => pod(name, { colour: "red" }));
      const [ignored] = await make(api, [odd[0]!], `${defaultPodsPath}?fieldValidation=Ignore`);
      const [warned] = await make(api, [odd[1]!]);
      const [refused] = await make(api, [odd[2]!], `${defaultPodsPath}?fieldValidation=Strict`);
      expect([ignored.code, ignored.warnings, warned.code, refused.code]).toEqual([201, undefined, 201, 400]);
      expect(warned.warnings).toEqual(['unknown field "spec.colour"']);
      expect((await make(api, [{ ...pod("d"), metadata: "d" }]))[0].code).toBe(400);
    });

    test("gets the same warnings", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      const like = { nodeSelector: { "beta.kubernetes.io/os": "linux" } };
      const [first, second] = await make(api, [pod("a", like), pod("b", like)]);
      expect(first.warnings).toEqual([expect.stringContaining("beta.kubernetes.io/os")]);
      expect(second.warnings).toEqual(first.warnings);
    });
  });

  describe("the next pod's admission reflects a change to", () => {
    test("a LimitRange", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      await make(api, [pod("a")]);
      const limits = [{ type: "Container", defaultRequest: { cpu: "50m" } }];
      await api.call("POST", "/api/v1/namespaces/default/limitranges", { metadata: { name: "l" }, spec: { limits } });
      const [{ body }] = await make(api, [pod("b")]);
      expect(body.spec.containers[0].resources.requests).toEqual({ cpu: "50m" });
    });

    test("the namespace", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      await make(api, [pod("a")]);
      const enforce = { labels: { "pod-security.kubernetes.io/enforce": "restricted" } };
      await api.call("PATCH", "/api/v1/namespaces/default", { metadata: enforce }, mergePatch);
      expect((await make(api, [pod("b")]))[0].body.message).toContain("violates PodSecurity");
    });

    test("an admission policy, even one with resourceNames", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      await make(api, [pod("a")]);
      const group = "/apis/admissionregistration.k8s.io/v1";
      const rule = { apiGroups: [""], apiVersions: ["v1"], resources: ["pods"], operations: ["CREATE"] };
      const matchConstraints = { resourceRules: [{ ...rule, resourceNames: ["forbidden"] }] };
      const validations = [{ expression: "false", message: "not you" }];
      await api.call("POST", `${group}/validatingadmissionpolicies`, {
        metadata: { name: "p" },
        spec: { matchConstraints, validations },
      });
      const spec = { policyName: "p", validationActions: ["Deny"] };
      await api.call("POST", `${group}/validatingadmissionpolicybindings`, { metadata: { name: "b" }, spec });
      const names = ["b", "c", "forbidden", "d"];
      const made = await make(
        api,
        names.map((name) => pod(name)),
      );
      expect(made.map(({ code }) => code)).toEqual([201, 201, 422, 201]);
    });

    test("a quota", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      const quota = { metadata: { name: "q" }, spec: { hard: { pods: "2" } }, status: { hard: { pods: "2" } } };
      const quotas = "/api/v1/namespaces/default/resourcequotas";
      await api.call("POST", quotas, quota);
      await api.call(
        "PATCH",
        `${quotas}/q/status`,
        { status: { hard: { pods: "2" }, used: { pods: "0" } } },
        mergePatch,
      );
      const made = await make(api, [pod("a"), pod("b"), pod("c")]);
      expect(made.map(({ code }) => code)).toEqual([201, 201, 403]);
    });

    test("the user", async () => {
      await using api = await startServer({ templateCache, admitsPods: true });
      await make(api, [pod("a")]);
      const user: UserInfo = { username: "system:node:n1", groups: ["system:nodes"] };
      expect((await make(api, [pod("b")], defaultPodsPath, user))[0].code).toBe(403);
    });
  });
});
