/** Tests non-JWT bearer tokens, and unauthenticated requests. */
import { describe, expect, test } from "bun:test";
import { type AuthSettings, defaultAuthSettings } from "#apiserver/auth-settings.ts";
import { configMap, defaultConfigMapsPath } from "./fixtures.ts";
import { startServer, type TestServer } from "./harness.ts";
import { startReviewWebhook } from "./review-webhook.ts";

const reviews = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
const tokenReviews = "/apis/authentication.k8s.io/v1/tokenreviews";
const secrets = "/api/v1/namespaces/kube-system/secrets";

const accessWith = (authentication: Partial<AuthSettings["authentication"]>): AuthSettings => ({
  ...defaultAuthSettings,
  authentication: { ...defaultAuthSettings.authentication, ...authentication },
});

async function whoIs(api: TestServer, token: string) {
  const options = { user: null, headers: { authorization: `Bearer ${token}` } };
  const { code, body } = await api.call("POST", reviews, {}, options);
  return code === 201 ? body.status.userInfo : code;
}

describe("a bootstrap token", () => {
  const token = "abcdef.0123456789abcdef";
  const fields = {
    "token-id": "abcdef",
    "token-secret": "0123456789abcdef",
    "usage-bootstrap-authentication": "true",
    "auth-extra-groups": "system:bootstrappers:workers",
  };
  const create = (api: TestServer, data: object = {}, more: object = {}) =>
    api.call("POST", secrets, {
      metadata: { name: "bootstrap-token-abcdef" },
      type: "bootstrap.kubernetes.io/token",
      stringData: { ...fields, ...data },
      ...more,
    });

  test("authenticates a user until its Secret is deleted", async () => {
    await using api = await startServer();
    expect(await whoIs(api, token)).toBe(401);
    expect((await create(api)).code).toBe(201);
    expect(await whoIs(api, token)).toEqual({
      username: "system:bootstrap:abcdef",
      groups: ["system:bootstrappers", "system:bootstrappers:workers", "system:authenticated"],
    });
    expect(await whoIs(api, "abcdef.0123456789abcdee")).toBe(401);
    await api.call("DELETE", `${secrets}/bootstrap-token-abcdef`);
    expect(await whoIs(api, token)).toBe(401);
  });

  test.each([
    ["is expired", { expiration: "2020-01-01T00:00:00Z" }, {}],
    ["has an invalid expiration time", { expiration: "tomorrow" }, {}],
    ["is for other uses", { "usage-bootstrap-authentication": "false" }, {}],
    ["has a non-bootstrap group", { "auth-extra-groups": "system:masters" }, {}],
    ["has another id than its Secret", { "token-id": "abcdeg" }, {}],
    ["is in a Secret of another type", {}, { type: "Opaque" }],
  ])("is rejected when it %s", async (_, data, more) => {
    await using api = await startServer();
    expect((await create(api, data, more)).code).toBe(201);
    expect(await whoIs(api, token)).toBe(401);
  });

  test("is ignored in other namespaces, or if bootstrap tokens are disabled", async () => {
    await using api = await startServer();
    const path = secrets.replace("kube-system", "default");
    const secret = { metadata: { name: "bootstrap-token-abcdef" }, type: "bootstrap.kubernetes.io/token" };
    expect((await api.call("POST", path, { ...secret, stringData: fields })).code).toBe(201);
    expect(await whoIs(api, token)).toBe(401);
    await create(api);
    api.server.configureAccess(accessWith({ bootstrapTokens: false }));
    expect(await whoIs(api, token)).toBe(401);
  });
});

describe("a token webhook", () => {
  const known = { authenticated: true, user: { username: "ada", uid: "7", groups: ["dev"], extra: { a: ["b"] } } };

  test("has its responses cached, even for invalid tokens", async () => {
    using webhook = await startReviewWebhook(({ token }) =>
      token === "good" ? known : { authenticated: false, error: "never seen" },
    );
    await using api = await startServer({
      access: accessWith({ webhook: { server: webhook.server, version: "v1", cacheMs: 60_000 } }),
    });
    const ada = { username: "ada", uid: "7", groups: ["dev", "system:authenticated"], extra: { a: ["b"] } };
    expect(await Promise.all([whoIs(api, "good"), whoIs(api, "good")])).toEqual([ada, ada]);
    expect([await whoIs(api, "good"), await whoIs(api, "bad"), await whoIs(api, "bad")]).toEqual([ada, 401, 401]);
    const audiences = [api.options.serviceAccounts.issuer];
    expect(webhook.asked).toEqual([
      { token: "good", audiences },
      { token: "bad", audiences },
    ]);
    const { status } = (await api.call("POST", tokenReviews, { spec: { token: "bad" } })).body;
    expect(status).toEqual({ authenticated: false, error: "never seen" });
  });

  test("never receives cluster-issued tokens", async () => {
    using webhook = await startReviewWebhook(() => known);
    await using api = await startServer({
      access: accessWith({ webhook: { server: webhook.server, version: "v1", cacheMs: 0 } }),
    });
    const accounts = "/api/v1/namespaces/default/serviceaccounts";
    await api.call("POST", accounts, { metadata: { name: "web" } });
    const spec = { audiences: ["vault"] };
    const { token } = (await api.call("POST", `${accounts}/web/token`, { spec })).body.status;
    expect([await whoIs(api, token), await whoIs(api, `${token}x`)]).toEqual([401, 401]);
    expect(webhook.asked).toEqual([]);
  });

  test.each<readonly [string, () => object]>([
    ["is for other audiences", () => ({ ...known, audiences: ["vault"] })],
    ["has no user", () => ({ authenticated: true })],
    ["gets an answer of another kind", () => Response.json({ apiVersion: "v1", kind: "Pod", status: known })],
    ["gets an answer with wrong types", () => ({ authenticated: true, user: { username: 5 } })],
    ["gets an error", () => new Response("", { status: 403 })],
  ])("rejects a token that %s", async (_, answer) => {
    using webhook = await startReviewWebhook(answer);
    await using api = await startServer({
      access: accessWith({ webhook: { server: webhook.server, version: "v1", cacheMs: 0 } }),
    });
    expect(await whoIs(api, "token")).toBe(401);
  });

  test("that hangs does not block other users", async () => {
    const { promise, resolve } = Promise.withResolvers<object>();
    using webhook = await startReviewWebhook(() => promise);
    await using api = await startServer({
      access: accessWith({ webhook: { server: webhook.server, version: "v1", cacheMs: 0 } }),
    });
    const waiting = whoIs(api, "token");
    expect((await api.call("POST", defaultConfigMapsPath, configMap("c"))).code).toBe(201);
    resolve(known);
    expect(await waiting).toMatchObject({ username: "ada" });
  });
});

describe("anonymous requests", () => {
  const codes = async (api: TestServer, ...paths: readonly string[]) =>
    Promise.all(paths.map(async (path) => (await api.call("GET", path, undefined, { user: null })).code));

  test("can be rejected, except for the paths that nodes need to stay in the cluster", async () => {
    const extension = () => () => Promise.resolve(new Response("ca"));
    await using api = await startServer({ extension, access: accessWith({ anonymous: { enabled: false } }) });
    expect(await codes(api, "/version", "/readyz", "/kubun/v1/ca")).toEqual([401, 401, 200]);
  });

  test.each([
    [{}, 403],
    [{ anonymous: { enabled: true } }, 200],
  ])("get nothing from a binding, unless an administrator has enabled them (%j)", async (settings, code) => {
    await using api = await startServer({ access: accessWith(settings) });
    await api.call("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", {
      metadata: { name: "open" },
      roleRef: { kind: "ClusterRole", name: "cluster-admin" },
      subjects: [{ kind: "Group", name: "system:unauthenticated" }],
    });
    expect(await codes(api, "/version", "/api/v1/namespaces/default/secrets", "/apis")).toEqual([200, code, code]);
  });

  test("can be restricted to configured paths", async () => {
    const anonymous = { enabled: true, conditions: [{ path: "/readyz" }] };
    await using api = await startServer({ access: accessWith({ anonymous }) });
    expect(await codes(api, "/version", "/readyz", "/readyz/ping")).toEqual([401, 200, 401]);
  });
});
