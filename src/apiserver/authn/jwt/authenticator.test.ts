import { expect, test } from "bun:test";
import { CompactSign, exportJWK, generateKeyPair } from "jose";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { unverifiedClaims } from "#lib/base/index.ts";
import { formatCacheMetrics } from "#lib/cache/index.ts";
import { until } from "#test/support/eventually.ts";
import type { OutboundRequest, Transport } from "../../outbound/http-transport.ts";
import { supportedJwtAlgorithms } from "./algorithms.ts";
import { JwtAuthenticator } from "./authenticator.ts";
import type { JwtIssuer } from "./issuer.ts";
import { readKeySet } from "./signature.ts";

const url = "https://id.example";
const now = 1_000_000;
const key = await generateKeyPair("ES256");
const otherKey = await generateKeyPair("ES256");
const jwk = await exportJWK(key.publicKey);
const otherJwk = await exportJWK(otherKey.publicKey);
const signBytes = (bytes: Uint8Array, by = key) =>
  new CompactSign(bytes).setProtectedHeader({ alg: "ES256" }).sign(by.privateKey);
const sign = (claims: object = {}, by = key) =>
  signBytes(Buffer.from(JSON.stringify({ iss: url, aud: "kubun", sub: "ada", exp: now + 600, ...claims })), by);
const ada = { user: { username: "ada", groups: ["system:authenticated"] }, audiences: ["api"] };
const nextTurn = () => new Promise((resolve) => setImmediate(resolve));

function start(connection: Partial<JwtIssuer["issuer"]> = {}, algorithms = ["ES256"]) {
  const world = createFakeWorld({ startMs: now * 1000 });
  const issuer = { url, audiences: ["kubun", "cli"], ...connection };
  const served: { discovery: unknown; keys: unknown } = {
    discovery: { issuer: issuer.url, jwks_uri: `${url}/keys` },
    keys: { keys: [jwk] },
  };
  const requests: OutboundRequest[] = [];
  const send: Transport["send"] = async (request) => {
    requests.push(request);
    if (request.target.path === "/moved") return Response.redirect(`${url}/discovery`, 301);
    return Response.json(await (request.target.path === "/keys" ? served.keys : served.discovery));
  };
  const claimMappings = { username: { claim: "sub" }, groups: { claim: "groups" } };
  const create = (issuers: JwtIssuer["issuer"][], before?: JwtAuthenticator) =>
    new JwtAuthenticator(
      world,
      { send, upgrade: send },
      { issuers: issuers.map((issuer) => ({ issuer, claimMappings })), algorithms, audiences: ["api"] },
      before,
    );
  const authenticator = create([issuer]);
  /** Returns the user, or the reason for the rejection. */
  const review = (token: string) =>
    authenticator.authenticate(token, ["vault", "api"]).catch((error: Error) => error.message);
  return { world, issuer, served, requests, create, authenticator, review };
}

/** Signature checks and imports finish in later turns of the event loop, which the fake clock does not control. */
async function turnsUntil(condition: () => boolean): Promise<void> {
  await until(condition);
  await nextTurn();
}

test.each<object>([{}, { nbf: now + 300 }, { aud: ["other", "cli"] }, { exp: now + 1 }, { groups: ["kubun:servers"] }])(
  "a token with %j is accepted",
  async (claims) => {
    expect(await start().review(await sign(claims))).toEqual(ada);
  },
);

test.each<[object, string]>([
  [{ aud: "other" }, 'expected audience in ["kubun","cli"] got ["other"]'],
  [{ aud: "other", nbf: now, iat: now }, 'expected audience in ["kubun","cli"] got ["other"]'],
  [{ aud: ["api", "kubun2"] }, 'expected audience in ["kubun","cli"] got ["api","kubun2"]'],
  [{ aud: undefined }, 'expected audience in ["kubun","cli"] got [null]'],
  [{ aud: [] }, 'expected audience in ["kubun","cli"] got []'],
  [{ exp: now }, "token is expired"],
  [{ exp: `${now + 600}` }, "token is expired"],
  [{ exp: undefined }, "token is expired"],
  [{ nbf: now + 301 }, "token is not valid yet (nbf)"],
  [{ nbf: "0" }, "token is not valid yet (nbf)"],
])("a token with %j is rejected", async (claims, why) => {
  expect(await start().review(await sign(claims))).toBe(why);
});

test("a token is valid only for the API server's audiences and the configured algorithms", async () => {
  await expect(start().authenticator.authenticate(await sign(), ["vault"])).rejects.toThrow("for other audiences");
  expect(await start({}, ["RS256"]).review(await sign())).toMatch(/^failed to verify signature: "alg"/);
});

test("the supported algorithms are asymmetric", () => {
  expect(supportedJwtAlgorithms.join(" ")).toBe("RS256 RS384 RS512 ES256 ES384 ES512 PS256 PS384 PS512");
});

test("other issuers' tokens are left to other authenticators, and only Google may omit the scheme", async () => {
  const google = start({ url: "https://accounts.google.com" });
  expect(await google.review(await sign({ iss: "accounts.google.com" }))).toEqual(ada);
  expect(await google.review(await sign())).toBeUndefined();
  expect(await google.review("opaque")).toBeUndefined();
  expect(await start().review(await sign({ iss: "accounts.google.com" }))).toBeUndefined();
});

test("an issuer may redirect within its own host", async () => {
  const { authenticator, review } = start({ discoveryURL: `${url}/moved` });
  await until(() => !JSON.stringify(authenticator.problems()).includes("not fetched yet"));
  expect(authenticator.problems()).toEqual([]);
  expect(await review(await sign())).toEqual(ada);
});

test("a cached token still expires", async () => {
  const { world, review } = start();
  const token = await sign({ exp: now + 5 });
  expect(await review(token)).toEqual(ada);
  expect(formatCacheMetrics()).toContain('name="jwt-tokens"');
  await world.advance(5_000);
  expect(await review(token)).toBe("token is expired");
});

test("after a key rotation, the old key's tokens are accepted only while they are cached", async () => {
  const { world, review, served } = start();
  const old = await sign();
  expect(await review(old)).toEqual(ada);
  served.keys = { keys: [otherJwk] };
  await world.advance(1_000);
  expect(await review(await sign({}, otherKey))).toEqual(ada);
  await world.advance(8_000);
  expect(await review(old)).toEqual(ada);
  await world.advance(2_000);
  expect(await review(old)).toBe("failed to verify signature: the issuer has no such key");
  expect(world.pendingTimers).toBe(0);
});

test("a key that the issuer has withdrawn stops working within an hour", async () => {
  const { world, review, served } = start();
  const exp = Math.floor(world.clock.now() / 1000) + 7_200;
  expect(await review(await sign({ exp }))).toEqual(ada);
  served.keys = { keys: [otherJwk] };
  await world.advance(3_600_000);
  expect(await review(await sign({ exp }))).toBe("failed to verify signature: the issuer has no such key");
});

test("unknown key IDs trigger at most one JWKS fetch per second, and known key IDs none", async () => {
  const { world, review, requests } = start();
  await review(await sign());
  await review(await sign({ sub: "bob" }));
  await world.advance(400);
  const forged = review(await sign({}, otherKey));
  await turnsUntil(() => world.pendingTimers === 2);
  await world.advance(599);
  await nextTurn();
  expect(requests).toHaveLength(2);
  await world.advance(1);
  expect(await forged).toContain("no such key");
  expect(requests).toHaveLength(4);
});

test.each<[Partial<JwtIssuer["issuer"]>, string, object]>([
  [{ url: `${url}/realm/` }, "/realm/.well-known/openid-configuration", {}],
  [{ url, discoveryURL: `${url}/other`, certificateAuthority: "CA" }, "/other", { caBundle: btoa("CA") }],
])("the issuer %j is discovered at %s", async (connection, path, trust) => {
  const { review, requests } = start(connection);
  expect(await review(await sign({ iss: connection.url }))).toEqual(ada);
  expect(requests[0]).toMatchObject({ method: "GET", target: { path }, headers: [["accept", "application/json"]] });
  expect(requests[0]!.trust).toEqual(trust);
});

test.each<[object, string]>([
  [{ discovery: null }, `did not match the issuer URL returned by provider, expected "${url}" got undefined`],
  [{ discovery: { issuer: url, jwks_uri: "http://id.example/keys" } }, "has no jwks_uri"],
  [{ discovery: { issuer: url, jwks_uri: "keys" } }, "has no jwks_uri"],
  [{ discovery: { issuer: url, jwks_uri: [`${url}/keys`] } }, "has no jwks_uri"],
  [{ keys: null }, "the document has no list of keys"],
])("an issuer that serves %j is reported as a problem until a retry succeeds", async (broken, why) => {
  const token = await sign();
  const { world, served, review, authenticator } = start();
  const working = { ...served };
  Object.assign(served, broken);
  expect(await review(token)).toContain(why);
  expect(authenticator.problems()).toEqual([{ code: "AuthProviderUnavailable", detail: expect.stringContaining(why) }]);
  expect(world.logs).toMatchObject([{ message: "failed to fetch a JWT issuer's keys", fields: { issuer: url } }]);
  Object.assign(served, working);
  await world.advance(10_000);
  await turnsUntil(() => authenticator.problems().length === 0);
  expect(await review(token)).toEqual(ada);
});

test("a request times out after five seconds if the issuer hangs", async () => {
  const token = await sign();
  const { world, served, review } = start();
  served.discovery = new Promise(() => {});
  const answer = review(token);
  await world.advance(5_000);
  expect(await answer).toBe(`issuer ${url} cannot be asked: its keys were not fetched yet`);
});

test("retries continue across a reload, and stop when the issuer is removed", async () => {
  const token = await sign();
  const { world, served, review, create, issuer, authenticator } = start();
  served.keys = null;
  await review(token);
  const reloaded = create([issuer], authenticator);
  expect(world.pendingTimers).toBe(1);
  create([], reloaded);
  expect(world.pendingTimers).toBe(0);
});

test("a JWKS fetch that fails after closing is not retried", async () => {
  const token = await sign();
  const { world, served, review, authenticator } = start();
  served.keys = null;
  authenticator.close();
  await review(token);
  expect(world.pendingTimers).toBe(0);
});

test("a reload discards the keys of an issuer whose CA changed", async () => {
  const { review, create, issuer, authenticator } = start();
  await review(await sign());
  expect(create([{ ...issuer, certificateAuthority: "new" }], authenticator).problems()).toHaveLength(1);
});

test("a token without a key ID is tried with every public key", async () => {
  const verify = async (...keys: unknown[]) => readKeySet({ keys }).verify(await sign(), ["ES256"]);
  expect(await verify(null, "x", otherJwk, jwk)).toMatchObject({ sub: "ada" });
  expect(await verify(otherJwk, { ...otherJwk })).toBeUndefined();
  expect(await verify({ kty: "oct", k: "AA" })).toBeUndefined();
});

test.each(["[]", "null", "1"])("the signed payload %s is rejected", async (payload) => {
  await expect(readKeySet({ keys: [jwk] }).verify(await signBytes(Buffer.from(payload)), ["ES256"])).rejects.toThrow(
    /^the payload is not a JSON object/,
  );
});

test("a payload that is not UTF-8 is rejected", async () => {
  const token = await signBytes(Buffer.from('{"sub":"\xff"}', "latin1"));
  await expect(readKeySet({ keys: [jwk] }).verify(token, ["ES256"])).rejects.toThrow("failed to verify");
});

test("unverified claims are decoded from the JWT's payload segment", () => {
  const part = (json: string) => Buffer.from(json).toString("base64url");
  expect(unverifiedClaims(`a.${part('{"a":"???"}')}.c`)).toEqual({ a: "???" });
  for (const token of [`a.${part("{}")}`, `a.${part("null")}.c`, `a.${part("1")}.c`, "a.!.c"])
    expect(unverifiedClaims(token)).toBeUndefined();
});
