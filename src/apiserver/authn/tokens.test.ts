import { describe, expect, test } from "bun:test";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { formatCacheMetrics } from "#lib/cache/index.ts";
import { mapValues } from "#lib/base/index.ts";
import type { RequestContext } from "../context.ts";
import { bootstrapTokenAuthenticator } from "./bootstrap-tokens.ts";
import type { AnonymousAccess } from "./configuration.ts";
import { authenticate } from "./index.ts";
import { type TokenAuthenticator, TokenError } from "./token-authenticator.ts";
import { UnionTokenAuthenticator } from "./tokens.ts";
import { webhookTokenAuthenticator } from "./webhook-tokens.ts";
import { moveTokenToHeader } from "./websocket-token.ts";
import { workerGroup, workerNameOf } from "./worker-group.ts";

const ada = { user: { username: "ada", groups: ["system:authenticated"] }, audiences: ["api"] };
const throwing = (error: Error) => () => {
  throw error;
};
function chain(...steps: TokenAuthenticator["authenticate"][]): UnionTokenAuthenticator {
  const tokens = new UnionTokenAuthenticator();
  tokens.use(steps.map((authenticate) => ({ authenticate })));
  return tokens;
}

describe("the authenticator chain", () => {
  const first = throwing(new TokenError("first"));
  const second = () => Promise.reject(new TokenError("second"));
  test("continues after an authenticator rejects or ignores a token", async () => {
    expect(
      await chain(
        first,
        second,
        () => undefined,
        async () => undefined,
        () => ada,
      ).authenticate("t", []),
    ).toBe(ada);
  });
  test("reports every rejection", async () => {
    expect(() => new UnionTokenAuthenticator().authenticate("t", [])).toThrow("invalid bearer token");
    expect(() => chain(first).authenticate("t", [])).toThrow(/^first$/);
    await expect(chain(first, second).authenticate("t", [])).rejects.toThrow("[first, second]");
  });
  test.each([new TokenError("expired", "own"), new Error("bug")])("stops at $name: $message", (error) => {
    expect(() => chain(throwing(error), () => ada).authenticate("t", [])).toThrow(error);
  });
});

describe("a request", () => {
  const world = createFakeWorld();
  const tokens = chain((token, [audience]) =>
    token === "bug" ? Promise.reject(new Error("bug")) : token === "good" && audience === "api" ? ada : undefined,
  );
  const userOf = (context: Partial<RequestContext>, anonymous: AnonymousAccess = { enabled: true }) =>
    authenticate({ tokens, audience: "api", anonymous, log: world.log }, {
      request: new Request("https://api/"),
      url: new URL("https://api/"),
      ...context,
    } as RequestContext);
  const withHeader = (authorization: string) => ({
    request: new Request("https://api/", { headers: { authorization } }),
  });
  const at = (path: string) => ({ url: new URL(path, "https://api") });

  test.each(["Bearer good", "bearer   good"])("with %p is authenticated", (header) => {
    expect(userOf(withHeader(header))).toBe(ada.user);
  });
  test.each(["Basic good", "x Bearer good", "Bearer good x", "Bearer", "Bearer bad"])(
    "with %p is not treated as anonymous",
    (header) => {
      expect(() => userOf(withHeader(header))).toThrow(/^Unauthorized$/);
    },
  );
  test("with an invalid token is logged, and an internal error is propagated", async () => {
    expect(() => userOf(withHeader("Bearer bad"))).toThrow();
    expect(world.logs.at(-1)).toEqual({
      level: "info",
      message: "rejected a bearer token",
      fields: { why: "invalid bearer token" },
    });
    await expect(userOf(withHeader("Bearer bug"))).rejects.toThrow("bug");
  });
  test("with a client certificate is authenticated as the certificate's user", () => {
    const context = {
      ...withHeader("Bearer good"),
      connectionUser: { username: "bob", groups: ["a"], publicKey: "k" },
    };
    expect(userOf(context)).toEqual({ username: "bob", groups: ["a", "system:authenticated"] });
    expect(userOf(context)).toBe(userOf(context));
  });
  test.each(["ca", "join", "membership", "certificates"])(
    "for /kubun/v1/%s is always allowed to be anonymous",
    (name) => {
      expect(userOf(at(`/kubun/v1/${name}`), { enabled: false })).toMatchObject({ username: "system:anonymous" });
      expect(() => userOf(at(`/kubun/v1/${name}/nodes`), { enabled: false })).toThrow("Unauthorized");
    },
  );
  test("is anonymous only on the listed paths", () => {
    const access = { enabled: true, conditions: [{ path: "/a" }, { path: "/b" }] };
    expect(userOf(at("/b"), access)).toMatchObject({ username: "system:anonymous" });
    expect(() => userOf(at("/b/c"), access)).toThrow("Unauthorized");
  });
});

describe("a bootstrap token", () => {
  const token = "abcdef.0123456789abcdef";
  const invalid = expect.objectContaining({ message: "invalid bootstrap token", of: "own" });
  function storedWith(fields: Record<string, string> = {}, changes: object = {}) {
    const data = mapValues(
      { "token-id": "abcdef", "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true", ...fields },
      (value) => btoa(value),
    );
    const secret = { metadata: {}, type: "bootstrap.kubernetes.io/token", data, ...changes };
    return bootstrapTokenAuthenticator({
      findSecret: (name) => (name === "bootstrap-token-abcdef" ? secret : undefined),
      nowMs: () => Date.UTC(2026, 0, 1),
      audiences: ["api"],
    });
  }
  test("authenticates with the groups listed in its Secret", () => {
    const groups = ["system:bootstrappers:a", "system:bootstrappers:b:c-d"];
    expect(
      storedWith({ "auth-extra-groups": groups.join(), expiration: "2026-01-01T00:00:01Z" }).authenticate(token, [
        "api",
        "vault",
      ]),
    ).toEqual({
      user: {
        username: "system:bootstrap:abcdef",
        groups: ["system:bootstrappers", ...groups, "system:authenticated"],
      },
      audiences: ["api"],
    });
    expect(storedWith().authenticate(token, ["api"])).toBeDefined();
  });
  test.each([
    ["token-id", "ghijkl"],
    ["token-secret", ""],
    ["token-secret", "x123456789abcdef"],
    ["token-secret", "0123456789abcdex"],
    ["token-secret", "0123456789abcdef0"],
    ["usage-bootstrap-authentication", "false"],
    ["usage-bootstrap-authentication", ""],
    ["expiration", "2026-01-01T00:00:00Z"],
    ["expiration", "soon"],
    ["auth-extra-groups", "system:bootstrappers:a,system:masters"],
    ["auth-extra-groups", "x:system:bootstrappers:a"],
    ["auth-extra-groups", "system:bootstrappers:a-"],
  ])("is rejected if its Secret has %s: %p", (field, value) => {
    expect(() => storedWith({ [field]: value }).authenticate(token, ["api"])).toThrow(invalid);
  });
  test.each<object>([
    { type: "Opaque" },
    { data: { "token-id": "!" } },
    { data: undefined },
    { metadata: { deletionTimestamp: "2026-01-01T00:00:00Z" } },
  ])("is rejected if its Secret has %j", (changes) => {
    expect(() => storedWith({}, changes).authenticate(token, ["api"])).toThrow(invalid);
  });
  test("is rejected for other audiences", () => {
    expect(() => storedWith().authenticate(token, ["vault"])).toThrow(invalid);
  });
  test.each([`x${token}`, `${token}x`, "ghijkl.0123456789abcdef"])("%s is left to other authenticators", (other) => {
    expect(storedWith().authenticate(other, ["api"])).toBeUndefined();
  });
});

describe("a token webhook", () => {
  const type = { apiVersion: "authentication.k8s.io/v1", kind: "TokenReview" };
  const server = { url: "https://hook", trust: {} };
  const accepting = (status: object = {}) => ({
    ...type,
    status: { authenticated: true, user: { username: "ada" }, ...status },
  });
  function answering(answer: unknown) {
    const world = createFakeWorld();
    const sent: unknown[] = [];
    const send = async (...call: unknown[]) => {
      sent.push(call);
      if (answer instanceof Error) throw answer;
      return answer;
    };
    return {
      world,
      sent,
      webhook: webhookTokenAuthenticator(
        { server, version: "v1", cacheMs: 1_000 },
        { send, clock: world.clock, audiences: ["api"] },
      ),
    };
  }
  test("returns the user and audiences, but cannot grant kubun's groups", async () => {
    const user = { username: "ada", uid: "7", extra: { a: ["b"] }, groups: ["dev", "kubun:servers"] };
    expect(
      await answering(accepting({ user, audiences: ["vault", "x"] })).webhook.authenticate("t", ["api", "vault"]),
    ).toEqual({ user: { ...user, groups: ["dev", "system:authenticated"] }, audiences: ["vault"] });
  });
  test.each([{}, { apiVersion: "authentication.k8s.io/v1beta1", kind: "TokenReview" }])(
    "can respond to v1beta1 with the type %j",
    async (given) => {
      const send = async () => ({ ...given, status: { authenticated: true, user: { username: "ada" } } });
      const webhook = webhookTokenAuthenticator(
        { server, version: "v1beta1", cacheMs: 0 },
        { send, clock: createFakeWorld().clock, audiences: ["api"] },
      );
      expect(await webhook.authenticate("t", ["api"])).toEqual(ada);
    },
  );
  test("has its responses cached by token and audiences", async () => {
    const { world, sent, webhook } = answering(accepting());
    await webhook.authenticate("t", ["api"]);
    expect(await webhook.authenticate("t", ["api"])).toEqual(ada);
    expect(sent).toEqual([
      [server, { ...type, metadata: {}, spec: { token: "t", audiences: ["api"] } }, { timeoutMs: 10_000 }],
    ]);
    await expect(webhook.authenticate("t", ["vault"])).rejects.toThrow("for other audiences");
    await webhook.authenticate("u", ["api"]);
    expect(formatCacheMetrics()).toContain('name="webhook-tokens"');
    await world.advance(1_001);
    await webhook.authenticate("t", ["api"]);
    expect(sent).toHaveLength(4);
  });
  test.each<[string, unknown]>([
    ["has not answered: down", new Error("down")],
    ["got undefined, undefined", null],
    ["got v1, TokenReview", { ...accepting(), apiVersion: "v1" }],
    ["Kind=TokenReview, got", { ...accepting(), kind: "Status" }],
    ["is no TokenReview", accepting({ authenticated: "yes" })],
  ])("fails with %p when the TokenReview call fails or is malformed", async (why, answer) => {
    await expect(answering(answer).webhook.authenticate("t", ["api"])).rejects.toMatchObject({
      of: "unchecked",
      message: expect.stringContaining(why),
    });
  });

  test.each<[string, object]>([
    ["does not know the token", type],
    ["revoked", accepting({ authenticated: false, error: "revoked" })],
    ["has named no user", accepting({ user: {} })],
  ])("rejects a token with %p", async (why, answer) => {
    await expect(answering(answer).webhook.authenticate("t", ["api"])).rejects.toMatchObject({
      of: "other",
      message: expect.stringContaining(why),
    });
  });
});

const protocols = "sec-websocket-protocol";
const bearer = `base64url.bearer.authorization.k8s.io.${btoa("abc")}`;
test.each<[Record<string, string>, Record<string, string>]>([
  [{ [protocols]: "a,b" }, { [protocols]: "a,b" }],
  [{ [protocols]: `a,${bearer},b` }, { [protocols]: "a, b", authorization: "Bearer abc" }],
  [{ [protocols]: bearer, authorization: "Bearer x" }, { authorization: "Bearer x" }],
])("the WebSocket headers %j become %j", (before, after) => {
  const headers = new Headers(before);
  moveTokenToHeader(headers);
  expect(Object.fromEntries(headers)).toEqual(after);
});

test("a worker's node name is derived from its group", () => {
  expect(workerGroup("n1")).toBe("kubun:node:n1");
  expect(workerNameOf(["a", "kubun:node:n1"])).toBe("n1");
  expect(workerNameOf(["kubun:servers", "x:kubun:node:n1"])).toBeUndefined();
});
