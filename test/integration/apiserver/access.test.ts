import { describe, expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import type { UserInfo } from "#apiserver/index.ts";
import { configMap, defaultConfigMapsPath, mergePatch, pod, defaultPodsPath, serviceAccount } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";

const somebody: UserInfo = { username: "jane", groups: ["developers"] };
const scheduler: UserInfo = { username: "system:kube-scheduler", groups: [] };
const node: UserInfo = { username: "system:node:n1", groups: ["system:nodes"] };
const accounts = "/api/v1/namespaces/default/serviceaccounts";

async function tokenFor(api: TestServer, spec: object = {}, user?: UserInfo): Promise<string> {
  const { body } = await api.call("POST", `${accounts}/default/token`, { spec }, user ? { user } : {});
  return body.status.token;
}

const bearer = (token: string) => ({ user: null, headers: { authorization: `Bearer ${token}` } });

describe("authentication", () => {
  test.each(["/healthz", "/livez", "/readyz", "/readyz?verbose", "/version"])(
    "%s needs no authentication",
    async (path) => {
      await using api = await startServer();
      expect((await api.call("GET", path, undefined, { user: null })).code).toBe(200);
    },
  );

  test.each(["/", "/api", "/apis", "/openapi/v3", "/metrics", defaultConfigMapsPath])(
    "%s needs authentication",
    async (path) => {
      await using api = await startServer();
      const { code, body } = await api.call("GET", path, undefined, { user: null });
      expect([code, body.reason, body.message]).toEqual([
        403,
        "Forbidden",
        expect.stringContaining('User "system:anonymous" cannot'),
      ]);
    },
  );

  test.each(["Bearer wrong", "Basic YTpi"])(
    "invalid credentials (%s) are rejected, not treated as anonymous",
    async (value) => {
      await using api = await startServer();
      const { code, body } = await api.call("GET", "/version", undefined, {
        user: null,
        headers: { authorization: value },
      });
      expect([code, body.reason, body.message]).toEqual([401, "Unauthorized", "Unauthorized"]);
    },
  );

  test("every authenticated user is in system:authenticated", async () => {
    await using api = await startServer();
    const path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    const { body } = await api.call("POST", path, {}, { user: somebody });
    expect(body.status.userInfo).toEqual({ username: "jane", groups: ["developers", "system:authenticated"] });
  });
});

test("each health check has its own endpoint, even if its name contains a slash", async () => {
  await using api = await startServer();
  for (const path of ["/livez/ping", "/readyz/poststarthook/bootstrap"]) {
    expect([path, (await api.call("GET", path)).text]).toEqual([path, "ok"]);
  }
  expect((await api.call("GET", "/livez/shutdown")).code).toBe(404);
});

describe("authorization", () => {
  test.each([
    [
      "GET",
      "/api/v1/namespaces/default/pods",
      'pods is forbidden: User "jane" cannot list resource "pods" in API group "" in the namespace "default"',
    ],
    [
      "GET",
      "/api/v1/nodes/n1",
      'nodes "n1" is forbidden: User "jane" cannot get resource "nodes" in API group "" at the cluster scope',
    ],
    [
      "GET",
      "/api/v1/namespaces/default/pods/p/log",
      'pods "p" is forbidden: User "jane" cannot get resource "pods/log" in API group "" in the namespace "default"',
    ],
    [
      "DELETE",
      "/apis/apps/v1/namespaces/default/deployments/d",
      'deployments.apps "d" is forbidden: User "jane" cannot delete resource "deployments" in API group "apps" in the namespace "default"',
    ],
    ["GET", "/metrics", 'forbidden: User "jane" cannot get path "/metrics"'],
  ])("%s %s is forbidden for a user without permissions", async (method, path, message) => {
    await using api = await startServer();
    const { code, body } = await api.call(method, path, undefined, { user: somebody });
    expect([code, body.reason, body.message]).toEqual([403, "Forbidden", message]);
  });

  test("discovery is open to every authenticated user", async () => {
    await using api = await startServer();
    for (const path of ["/api", "/apis", "/api/v1", "/apis/apps/v1", "/openapi/v3"]) {
      expect((await api.call("GET", path, undefined, { user: somebody })).code).toBe(200);
    }
  });

  test("the scheduler can bind pods and cannot read secrets", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("POST", defaultPodsPath, pod("p"));
    const binding = { metadata: { name: "p" }, target: { kind: "Node", name: "n1" } };
    expect((await api.call("POST", `${defaultPodsPath}/p/binding`, binding, { user: scheduler })).code).toBe(201);
    expect((await api.call("GET", "/api/v1/secrets", undefined, { user: scheduler })).code).toBe(403);
    expect((await api.call("POST", defaultPodsPath, pod("q"), { user: scheduler })).code).toBe(403);
  });

  test("a node can write its own Node and Lease, and cannot list secrets", async () => {
    await using api = await startServer();
    const as = { user: node };
    const status = (name: string) =>
      api.call("PATCH", `/api/v1/nodes/${name}/status`, { status: {} }, { ...mergePatch, ...as });
    expect((await api.call("POST", "/api/v1/nodes", { metadata: { name: "n1" } }, as)).code).toBe(201);
    expect([(await status("n1")).code, (await status("n2")).code]).toEqual([200, 403]);
    const leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
    expect(
      (await api.call("POST", leases, { metadata: { name: "n1" }, spec: { holderIdentity: "n1" } }, as)).code,
    ).toBe(201);
    const renew = (name: string) =>
      api.call("PATCH", `${leases}/${name}`, { spec: { holderIdentity: "n1" } }, { ...mergePatch, ...as });
    expect([(await renew("n1")).code, (await renew("n2")).code]).toEqual([200, 403]);
  });

  test("a node can read its own pods and the objects that these refer to", async () => {
    await using api = await startServer();
    const as = { user: node };
    await api.call("POST", accounts, serviceAccount);
    for (const [name, to] of [
      ["mine", "n1"],
      ["other", "n2"],
    ] as const) {
      const volumes = [{ name: "v", secret: { secretName: `secret-of-${name}` } }];
      await api.call("POST", defaultPodsPath, pod(name, { volumes }));
      await api.call("POST", `${defaultPodsPath}/${name}/binding`, {
        metadata: { name },
        target: { kind: "Node", name: to },
      });
    }
    const secrets = "/api/v1/namespaces/default/secrets";
    const code = async (path: string) => (await api.call("GET", path, undefined, as)).code;
    expect(await code(secrets)).toBe(403);
    expect(await code(`${secrets}?fieldSelector=metadata.name%3Dsecret-of-mine`)).toBe(200);
    expect(await code(`${secrets}/secret-of-mine`)).toBe(404);
    expect(await code(`${secrets}/secret-of-other`)).toBe(403);
    expect(await code(`${defaultPodsPath}/mine`)).toBe(200);
    expect(await code(`${defaultPodsPath}/other`)).toBe(403);
    expect(await code("/api/v1/pods")).toBe(403);
    expect(await code("/api/v1/pods?fieldSelector=spec.nodeName%3Dn1")).toBe(200);
    expect(await code("/api/v1/pods?fieldSelector=spec.nodeName%3Dn2")).toBe(403);
    const { body } = await api.call("GET", `${secrets}/secret-of-other`, undefined, as);
    expect(body.message).toBe(
      'secrets "secret-of-other" is forbidden: User "system:node:n1" cannot get resource "secrets" in API group "" in the namespace "default": no relationship found between node \'n1\' and this object',
    );
    await api.call("DELETE", `${defaultPodsPath}/mine`, { gracePeriodSeconds: 0 });
    expect(await code(`${secrets}/secret-of-mine`)).toBe(403);
  });

  test("SelfSubjectAccessReview agrees with the authorization of requests", async () => {
    await using api = await startServer();
    const path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
    const ask = async (resourceAttributes: object) =>
      (await api.call("POST", path, { spec: { resourceAttributes } }, { user: scheduler })).body.status.allowed;
    expect(await ask({ verb: "list", resource: "pods" })).toBe(true);
    expect(await ask({ verb: "create", resource: "pods", subresource: "binding", namespace: "default" })).toBe(true);
    expect(await ask({ verb: "list", resource: "secrets" })).toBe(false);
    const both = { spec: { resourceAttributes: {}, nonResourceAttributes: {} } };
    const { code, body } = await api.call("POST", path, both);
    expect([code, body.message]).toEqual([
      422,
      expect.stringContaining("spec.nonResourceAttributes: Invalid value: {}: cannot be specified in combination"),
    ]);
  });
});

describe("SelfSubjectRulesReview", () => {
  const path = "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews";

  test("lists the rules of the roles bound in the namespace", async () => {
    await using api = await startServer();
    const rulesIn = async (namespace: string) =>
      (await api.call("POST", path, { spec: { namespace } }, { user: scheduler })).body.status;
    const locks = {
      verbs: ["create", "get", "list", "update", "watch"],
      apiGroups: ["coordination.k8s.io"],
      resources: ["leases"],
    };
    expect((await rulesIn("kube-system")).resourceRules).toContainEqual(locks);
    const { resourceRules, nonResourceRules, incomplete } = await rulesIn("default");
    expect(resourceRules).not.toContainEqual(locks);
    expect(resourceRules).toContainEqual({
      verbs: ["create"],
      apiGroups: [""],
      resources: ["bindings", "pods/binding"],
    });
    expect([nonResourceRules.length > 0, incomplete]).toEqual([true, false]);
    expect((await api.call("POST", path, { spec: {} })).code).toBe(400);
  });

  test("of a node is incomplete", async () => {
    await using api = await startServer();
    const { body } = await api.call("POST", path, { spec: { namespace: "default" } }, { user: node });
    expect(body.status).toMatchObject({
      incomplete: true,
      evaluationError: "node authorizer does not support user rule resolution",
    });
  });
});

describe("service account tokens", () => {
  test("authenticate, and grant no permissions", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("POST", defaultConfigMapsPath, configMap("a"));
    const as = bearer(await tokenFor(api));
    for (const path of [
      defaultConfigMapsPath,
      `${defaultConfigMapsPath}/a`,
      "/api/v1/namespaces/default/secrets",
      "/api/v1/configmaps",
    ]) {
      expect((await api.call("GET", path, undefined, as)).code).toBe(403);
    }
    expect((await api.call("POST", defaultConfigMapsPath, configMap("b"), as)).code).toBe(403);
    expect((await api.call("GET", "/openid/v1/jwks", undefined, as)).code).toBe(200);
    const who = await api.call("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", {}, as);
    expect(who.body.status.userInfo).toMatchObject({
      username: "system:serviceaccount:default:default",
      groups: ["system:serviceaccounts", "system:serviceaccounts:default", "system:authenticated"],
    });
  });

  test("have the same claims as upstream", async () => {
    await using api = await startServer();
    const { body: account } = await api.call("POST", accounts, serviceAccount);
    await api.call("POST", defaultPodsPath, pod("p"));
    const { body: made } = await api.call("GET", `${defaultPodsPath}/p`);
    const spec = {
      audiences: ["vault"],
      expirationSeconds: 7200,
      boundObjectRef: { kind: "Pod", apiVersion: "v1", name: "p" },
    };
    const { body, code } = await api.call("POST", `${accounts}/default/token`, { spec });
    expect([code, body.kind, body.status.expirationTimestamp]).toEqual([201, "TokenRequest", expect.any(String)]);
    const [header, payload] = (body.status.token as string)
      .split(".")
      .slice(0, 2)
      .map((part) => JSON.parse(Buffer.from(part, "base64url").toString()));
    expect(header).toEqual({ alg: "ES256", kid: expect.any(String) });
    expect(payload).toMatchObject({
      aud: ["vault"],
      iss: "https://kubernetes.default.svc.cluster.local",
      sub: "system:serviceaccount:default:default",
      "kubernetes.io": {
        namespace: "default",
        serviceaccount: { name: "default", uid: account.metadata.uid },
        pod: { name: "p", uid: made.metadata.uid },
      },
    });
    expect(payload.exp - payload.iat).toBe(7200);
    const keys = await api.call("GET", "/openid/v1/jwks");
    expect(keys.body.keys[0]).toMatchObject({ kid: header.kid, alg: "ES256", kty: "EC", crv: "P-256" });
    // The API server rejects a token for another audience.
    expect((await api.call("GET", "/api", undefined, bearer(body.status.token))).code).toBe(401);
  });

  test("become invalid when they expire, or when their pod or ServiceAccount is deleted", async () => {
    const world = createFakeWorld();
    await using api = await startServer({ world, admitsPods: true });
    await api.call("POST", defaultPodsPath, pod("p"));
    const works = async (token: string) => (await api.call("GET", "/api", undefined, bearer(token))).code;
    const plain = await tokenFor(api);
    const bound = await tokenFor(api, { expirationSeconds: 7200, boundObjectRef: { kind: "Pod", name: "p" } });
    expect([await works(plain), await works(bound)]).toEqual([200, 200]);
    await world.advance(3_601_000);
    expect([await works(plain), await works(bound)]).toEqual([401, 200]);
    await api.call("DELETE", `${defaultPodsPath}/p`);
    expect(await works(bound)).toBe(401);
    const last = await tokenFor(api);
    await api.call("DELETE", `${accounts}/default`);
    await api.call("POST", accounts, serviceAccount);
    expect(await works(last)).toBe(401);
  });

  test("bound to a node or a secret are invalid after its deletion", async () => {
    await using api = await startServer({ admitsPods: true });
    await api.call("POST", "/api/v1/nodes", { metadata: { name: "n1" } });
    await api.call("POST", "/api/v1/namespaces/default/secrets", { metadata: { name: "s" } });
    const works = async (token: string) => (await api.call("GET", "/api", undefined, bearer(token))).code;
    const ofNode = await tokenFor(api, { boundObjectRef: { kind: "Node", name: "n1" } });
    const ofSecret = await tokenFor(api, { boundObjectRef: { kind: "Secret", name: "s" } });
    const { body } = await api.call("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", {}, bearer(ofNode));
    expect(body.status.userInfo.extra["authentication.kubernetes.io/node-name"]).toEqual(["n1"]);
    expect([await works(ofNode), await works(ofSecret)]).toEqual([200, 200]);
    await api.call("DELETE", "/api/v1/nodes/n1");
    expect([await works(ofNode), await works(ofSecret)]).toEqual([401, 200]);
    await api.call("DELETE", "/api/v1/namespaces/default/secrets/s");
    expect(await works(ofSecret)).toBe(401);
  });

  test("are rejected if tampered with", async () => {
    await using api = await startServer({ admitsPods: true });
    const token = await tokenFor(api);
    const [header = "", payload = "", signature = ""] = token.split(".");
    const altered = Buffer.from(payload, "base64url").toString().replace("default:default", "kube-system:admin");
    const none = Buffer.from('{"alg":"none"}').toString("base64url");
    for (const wrong of [
      `${header}.${Buffer.from(altered).toString("base64url")}.${signature}`,
      `${none}.${payload}.`,
      `${header}.${payload}.`,
      `${header}.${payload}.${signature}x.`,
      "garbage",
    ]) {
      expect((await api.call("GET", "/api", undefined, bearer(wrong))).code).toBe(401);
    }
  });

  test("can be requested by a node for its pods", async () => {
    await using api = await startServer({ admitsPods: true });
    const sources = ["", "vault"].map((audience) => ({ serviceAccountToken: { path: `to-${audience}`, audience } }));
    const volumes = [{ name: "tokens", projected: { sources } }];
    for (const name of ["mine", "other"]) {
      await api.call("POST", defaultPodsPath, pod(name, { serviceAccountName: "default", volumes }));
    }
    await api.call(
      "POST",
      defaultPodsPath,
      pod("driven", { volumes: [{ name: "v", csi: { driver: "csi.example.com" } }] }),
    );
    const bind = (name: string, to: string) =>
      api.call("POST", `${defaultPodsPath}/${name}/binding`, {
        metadata: { name },
        target: { kind: "Node", name: to },
      });
    await bind("mine", "n1");
    await bind("driven", "n1");
    await bind("other", "n2");
    const ask = async (spec: object) =>
      (await api.call("POST", `${accounts}/default/token`, { spec }, { user: node })).code;
    expect(await ask({ boundObjectRef: { kind: "Pod", name: "mine" } })).toBe(201);
    expect(await ask({ boundObjectRef: { kind: "Pod", name: "other" } })).toBe(403);
    expect(await ask({})).toBe(403);
    const askFor = (name: string, ...audiences: string[]) => ask({ boundObjectRef: { kind: "Pod", name }, audiences });
    expect(await askFor("mine", "vault")).toBe(201);
    expect([await askFor("mine", "bank"), await askFor("mine", "vault", "bank")]).toEqual([403, 403]);
    expect(await askFor("driven", "bank")).toBe(403);
    const driver = { metadata: { name: "csi.example.com" }, spec: { tokenRequests: [{ audience: "bank" }] } };
    expect((await api.call("POST", "/apis/storage.k8s.io/v1/csidrivers", driver)).code).toBe(201);
    expect(await askFor("driven", "bank")).toBe(201);
  });

  test("requests are validated", async () => {
    await using api = await startServer({ admitsPods: true });
    const ask = (spec: object) => api.call("POST", `${accounts}/default/token`, { spec });
    expect((await ask({ expirationSeconds: 10 })).code).toBe(422);
    expect((await ask({ boundObjectRef: { kind: "ConfigMap", name: "x" } })).code).toBe(400);
    expect((await ask({ boundObjectRef: { kind: "Pod", name: "absent" } })).code).toBe(404);
    expect((await api.call("POST", `${accounts}/absent/token`, { spec: {} })).code).toBe(404);
  });

  test("TokenReview returns the user", async () => {
    await using api = await startServer({ admitsPods: true });
    const review = async (token: string) =>
      (await api.call("POST", "/apis/authentication.k8s.io/v1/tokenreviews", { spec: { token } })).body.status;
    expect(await review(await tokenFor(api))).toMatchObject({
      authenticated: true,
      user: { username: "system:serviceaccount:default:default" },
    });
    expect(await review("garbage")).toEqual({ authenticated: false, error: "invalid bearer token" });
  });
});

describe("pod admission", () => {
  test("adds a ServiceAccount, its token, and not-ready and unreachable tolerations", async () => {
    await using api = await startServer({ admitsPods: true });
    const { body } = await api.call("POST", defaultPodsPath, pod("p", { automountServiceAccountToken: undefined }));
    expect(body.spec).toMatchObject({ serviceAccountName: "default", serviceAccount: "default", priority: 0 });
    const [volume] = body.spec.volumes;
    expect(volume.name).toMatch(/^kube-api-access-.{5}$/);
    expect(volume.projected.sources.map((source: object) => Object.keys(source)[0])).toEqual([
      "serviceAccountToken",
      "configMap",
      "downwardAPI",
    ]);
    expect(body.spec.containers[0].volumeMounts).toEqual([
      { name: volume.name, readOnly: true, mountPath: "/var/run/secrets/kubernetes.io/serviceaccount" },
    ]);
    expect(body.spec.tolerations.map((each: { tolerationSeconds: number }) => each.tolerationSeconds)).toEqual([
      300, 300,
    ]);
  });

  test.each([
    [{}, [5, 5]],
    [{ notReady: 60, unreachable: 0 }, [60, 0]],
  ])(
    "with the defaults %j sets a controller-owned pod's tolerationSeconds to %j",
    async (defaultTolerationSeconds, seconds) => {
      await using api = await startServer({ defaultTolerationSeconds, admitsPods: true });
      const ownerReferences = [{ apiVersion: "apps/v1", kind: "ReplicaSet", name: "r", uid: "r", controller: true }];
      const sent = { ...pod("p", { nodeSelector: { disk: "ssd" } }), metadata: { name: "p", ownerReferences } };
      const { body } = await api.call("POST", defaultPodsPath, sent);
      expect(body.spec.tolerations.map((each: { tolerationSeconds: number }) => each.tolerationSeconds)).toEqual(
        seconds,
      );
      expect(body.metadata.annotations).toEqual({
        "kubun.dev/default-tolerations": `node.kubernetes.io/not-ready=${seconds[0]},node.kubernetes.io/unreachable=${seconds[1]}`,
      });
    },
  );

  test("fails without the ServiceAccount", async () => {
    await using api = await startServer();
    const { code, body } = await api.call("POST", defaultPodsPath, pod("p", { serviceAccountName: "builder" }));
    expect([code, body.message]).toEqual([
      403,
      'pods "p" is forbidden: error looking up service account default/builder: serviceaccount "builder" not found',
    ]);
  });
});
