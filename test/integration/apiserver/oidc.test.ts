/** Tests OpenID Connect authentication against a real HTTPS issuer, including malicious tokens. */
import { describe, expect, test } from "bun:test";
import { measureCpuTime } from "../../support/cpu-time.ts";
import { createHmac } from "node:crypto";
import { exportSPKI, importJWK } from "jose";
import { type AuthSettings, defaultAuthSettings } from "#apiserver/auth-settings.ts";
import type { JwtIssuer } from "#apiserver/authn/jwt/issuer.ts";
import { supportedJwtAlgorithms } from "#apiserver/authn/jwt/algorithms.ts";
import { startServer, type TestServer } from "./harness.ts";
import { type IssuerServer, newSigningKey, nowUnixSeconds, startIssuer } from "./issuer-server.ts";

const reviews = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
const tokenReviews = "/apis/authentication.k8s.io/v1/tokenreviews";

export const accessWith = (...issuers: readonly JwtIssuer[]): AuthSettings => ({
  ...defaultAuthSettings,
  authentication: { ...defaultAuthSettings.authentication, jwt: { issuers, algorithms: supportedJwtAlgorithms } },
});

const startWith = (...issuers: readonly JwtIssuer[]) => startServer({ access: accessWith(...issuers) });

/** Returns the user that the token authenticates as. */
async function whoIs(api: TestServer, token: string) {
  const options = { user: null, headers: { authorization: `Bearer ${token}` } };
  const { code, body } = await api.call("POST", reviews, {}, options);
  return code === 201 ? body.status.userInfo : code;
}

/** Returns the reason that the token is rejected. */
const problemOf = async (api: TestServer, token: string): Promise<string> =>
  (await api.call("POST", tokenReviews, { spec: { token } })).body.status.error;

describe("an OIDC token", () => {
  test("authenticates a user with a prefix, groups and a credential ID", async () => {
    using issuer = await startIssuer();
    await using api = await startWith(issuer.configuration());
    const token = await issuer.sign({ groups: ["dev", "ops"], jti: "t1" });
    expect(await whoIs(api, token)).toEqual({
      username: "oidc:ada",
      groups: ["dev", "ops", "system:authenticated"],
      extra: { "authentication.kubernetes.io/credential-id": ["JTI=t1"] },
    });
    const { status } = (await api.call("POST", tokenReviews, { spec: { token } })).body;
    expect(status).toMatchObject({ authenticated: true, audiences: [api.options.serviceAccounts.issuer] });
    const elsewhere = await api.call("POST", tokenReviews, { spec: { token, audiences: ["vault"] } });
    expect(elsewhere.body.status).toEqual({ authenticated: false, error: "the token is for other audiences" });
  });

  test.each([...supportedJwtAlgorithms])("may be signed with %s", async (algorithm) => {
    using issuer = await startIssuer();
    issuer.keys = [await newSigningKey(algorithm)];
    await using api = await startWith(issuer.configuration());
    expect(await whoIs(api, await issuer.sign())).toMatchObject({ username: "oidc:ada" });
  });

  test("is accepted after issuer key rotation, and with keys that have no kid", async () => {
    using issuer = await startIssuer();
    await using api = await startWith(issuer.configuration());
    expect(await whoIs(api, await issuer.sign())).toMatchObject({ username: "oidc:ada" });
    issuer.keys = [await newSigningKey(), ...issuer.keys];
    expect(await whoIs(api, await issuer.sign({ sub: "bob" }))).toMatchObject({ username: "oidc:bob" });
    const noId = await newSigningKey("RS256", undefined);
    issuer.keys = [noId, await newSigningKey("RS256", undefined)];
    expect(await whoIs(api, await issuer.sign({ sub: "eve" }, noId))).toMatchObject({ username: "oidc:eve" });
  });

  test("is rejected if it is invalid", async () => {
    using issuer = await startIssuer();
    await using api = await startWith(issuer.configuration());
    const now = nowUnixSeconds();
    const good = await issuer.sign();
    const [header = "", payload = "", signature = ""] = good.split(".");
    const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString("base64url");
    const publicKey = (await importJWK(issuer.keys[0]!.publicJwk, "RS256")) as CryptoKey;
    const hmac = (of: object) => {
      const signed = `${encode(of)}.${payload}`;
      return exportSPKI(publicKey).then(
        (pem) => `${signed}.${createHmac("sha256", pem).update(signed).digest("base64url")}`,
      );
    };
    const kid = issuer.keys[0]!.id!;
    const outsider = await newSigningKey("RS256", kid);
    const cases: readonly (readonly [string, string, string])[] = [
      ["alg none", `${encode({ alg: "none" })}.${payload}.`, "alg"],
      ["alg none with a key id", `${encode({ alg: "none", kid })}.${payload}.${signature}`, "alg"],
      ["HS256 with the public key", await hmac({ alg: "HS256" }), "alg"],
      ["HS256 with the public key and its id", await hmac({ alg: "HS256", kid }), "alg"],
      ["a changed payload", `${header}.${encode({ iss: issuer.url, sub: "root" })}.${signature}`, "no such key"],
      ["a key of its own in the header", await issuer.sign({}, outsider), "no such key"],
      [
        "an unknown critical header",
        `${encode({ alg: "RS256", kid, crit: ["x"], x: 1 })}.${payload}.${signature}`,
        "not recognized",
      ],
      ["another audience", await issuer.sign({ aud: "other" }), "expected audience"],
      ["no audience", await issuer.sign({ aud: [] }), "expected audience"],
      ["its end", await issuer.sign({ exp: now - 1 }), "expired"],
      ["no end", await issuer.sign({ exp: undefined }), "expired"],
      ["a far beginning", await issuer.sign({ nbf: now + 3600 }), "not valid yet"],
      ["no subject", await issuer.sign({ sub: undefined }), "claim sub"],
      ["a subject that is a list", await issuer.sign({ sub: ["ada"] as never }), "claim sub"],
      ["an empty subject", await issuer.sign({ sub: "" }), "username is empty"],
      ["groups that are numbers", await issuer.sign({ groups: [1] }), "claim groups"],
      ["another issuer", await issuer.sign({ iss: "https://other.example" }), "invalid bearer token"],
      ["no parts", "abc", "invalid bearer token"],
      ["a payload that is no JSON", `${header}.e30x.${signature}`, "invalid bearer token"],
    ];
    for (const [what, token, why] of cases) {
      expect([what, await whoIs(api, token)]).toEqual([what, 401]);
      expect([what, await problemOf(api, token)]).toEqual([what, expect.stringContaining(why)]);
    }
    expect(await whoIs(api, good)).toMatchObject({ username: "oidc:ada" });
  });

  test("with a duplicate claim uses the last value in every check", async () => {
    using issuer = await startIssuer();
    await using api = await startWith(issuer.configuration());
    const key = issuer.keys[0]!;
    const signed = async (payload: string) => {
      const head = Buffer.from(JSON.stringify({ alg: "RS256", kid: key.id })).toString("base64url");
      const text = `${head}.${Buffer.from(payload).toString("base64url")}`;
      const bytes = await crypto.subtle.sign("RSASSA-PKCS1-v1_5", key.privateKey, Buffer.from(text));
      return `${text}.${Buffer.from(bytes).toString("base64url")}`;
    };
    const rest = `"exp":${nowUnixSeconds() + 60},"sub":"a","sub":"b"`;
    const twice = (first: string, last: string) =>
      signed(`{"iss":"${issuer.url}","aud":"${first}","aud":"${last}",${rest}}`);
    expect(await whoIs(api, await twice("other", "kubun"))).toMatchObject({ username: "oidc:b" });
    expect(await whoIs(api, await twice("kubun", "other"))).toBe(401);
  });

  test("with huge claims is served or rejected, and others are not blocked", async () => {
    using issuer = await startIssuer();
    const slow = issuer.configuration({
      claimValidationRules: [
        { expression: "claims.groups.all(a, claims.groups.all(b, claims.groups.all(c, a != b + c)))", message: "slow" },
      ],
    });
    await using api = await startWith(slow);
    const groups = Array.from({ length: 20_000 }, (_, index) => `group-${index}`);
    const token = await issuer.sign({ groups });
    const cpuMs = measureCpuTime();
    expect(await problemOf(api, token)).toContain("cost limit exceeded");
    expect(cpuMs()).toBeLessThan(5_000);
  });
});

describe("an issuer that", () => {
  test("hangs blocks neither startup nor other issuers' users", async () => {
    using hanging = await startIssuer();
    using issuer = await startIssuer();
    const { promise, resolve } = Promise.withResolvers<Response>();
    hanging.answer = () => promise;
    await using api = await startWith(hanging.configuration(), issuer.configuration());
    const waiting = whoIs(api, await hanging.sign());
    expect(await whoIs(api, await issuer.sign())).toMatchObject({ username: "oidc:ada" });
    expect((await api.call("GET", "/readyz")).code).toBe(200);
    hanging.answer = undefined;
    resolve(Response.json({ issuer: hanging.url, jwks_uri: `${hanging.url}/keys` }));
    expect(await waiting).toMatchObject({ username: "oidc:ada" });
  });

  test.each<readonly [string, (issuer: IssuerServer) => Response, string]>([
    ["reports another issuer", () => Response.json({ issuer: "https://x", jwks_uri: "https://x" }), "did not match"],
    ["serves its keys without TLS", ({ url }) => Response.json({ issuer: url, jwks_uri: "http://x/keys" }), "https://"],
    ["is broken", () => new Response("oops", { status: 500 }), "oops"],
    ["does not return JSON", () => new Response("<html>"), "json parse error"],
  ])("%s causes a descriptive TokenReview error", async (_, answer, why) => {
    using issuer = await startIssuer();
    issuer.answer = () => answer(issuer);
    await using api = await startWith(issuer.configuration());
    expect(await problemOf(api, await issuer.sign())).toContain(why);
  });

  test("is referenced by tokens with unknown keys is not flooded with JWKS requests", async () => {
    using issuer = await startIssuer();
    await using api = await startWith(issuer.configuration());
    await whoIs(api, await issuer.sign());
    const before = issuer.asked.length;
    const outsider = await newSigningKey();
    const tokens = await Promise.all(Array.from({ length: 50 }, (_, id) => issuer.sign({ sub: `x${id}` }, outsider)));
    expect(new Set(await Promise.all(tokens.map((token) => whoIs(api, token))))).toEqual(new Set([401]));
    // Each refresh fetches a discovery document and a key set.
    expect(issuer.asked.length - before).toBeLessThanOrEqual(4);
  });
});

describe("an issuer's CEL expressions", () => {
  const mapped = {
    claimMappings: {
      username: { expression: 'claims.email_verified ? claims.email : "nobody:" + claims.sub' },
      groups: { expression: 'claims.roles.split(",").map(each, "role:" + each)' },
      uid: { claim: "oid" },
      extra: [
        { key: "example.com/tenant", valueExpression: "claims.tenant" },
        { key: "example.com/none", valueExpression: '""' },
      ],
    },
    claimValidationRules: [
      { claim: "hd", requiredValue: "example.com" },
      { expression: "claims.exp - claims.iat <= 86400", message: "valid for a day at most" },
    ],
    userValidationRules: [{ expression: "!user.username.startsWith('system:')", message: "reserved" }],
  };
  const claims = {
    email: "ada@example.com",
    email_verified: true,
    roles: "a,b",
    oid: "7",
    tenant: "t",
    hd: "example.com",
  };

  test("map claims to the user", async () => {
    using issuer = await startIssuer();
    await using api = await startWith(issuer.configuration(mapped));
    expect(await whoIs(api, await issuer.sign(claims))).toEqual({
      username: "ada@example.com",
      uid: "7",
      groups: ["role:a", "role:b", "system:authenticated"],
      extra: { "example.com/tenant": ["t"] },
    });
  });

  test.each([
    ["a required claim is missing", { hd: undefined }, "required claim hd not present"],
    ["a required claim has another value", { hd: "evil.com" }, "required claim hd value does not match"],
    ["a rule on claims fails", { exp: nowUnixSeconds() + 100_000 }, "valid for a day at most"],
    ["a rule on the user fails", { email: "system:admin" }, "reserved"],
    ["an expression fails", { roles: 5 }, "no such overload"],
  ])("reject a user when %s", async (_, changes, why) => {
    using issuer = await startIssuer();
    await using api = await startWith(issuer.configuration(mapped));
    const token = await issuer.sign({ ...claims, ...changes });
    expect([await whoIs(api, token), await problemOf(api, token)]).toEqual([401, expect.stringContaining(why)]);
  });
});

test("issuers can change while the server runs, and unchanged issuers keep their keys", async () => {
  using first = await startIssuer();
  using second = await startIssuer();
  await using api = await startWith(first.configuration());
  expect(await whoIs(api, await first.sign())).toMatchObject({ username: "oidc:ada" });
  const asked = first.asked.length;
  const renamed = first.configuration({ claimMappings: { username: { claim: "sub", prefix: "first:" } } });
  api.server.configureAccess(accessWith(renamed, second.configuration()));
  expect(await whoIs(api, await first.sign())).toMatchObject({ username: "first:ada" });
  expect(await whoIs(api, await second.sign())).toMatchObject({ username: "oidc:ada" });
  expect(first.asked.length).toBe(asked);
  api.server.configureAccess(accessWith(second.configuration()));
  expect(await whoIs(api, await first.sign())).toBe(401);
});
