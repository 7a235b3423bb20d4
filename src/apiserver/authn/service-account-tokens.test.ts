import { expect, test } from "bun:test";
import { createHash, generateKeyPairSync, type KeyObject } from "node:crypto";
import { compactVerify, decodeJwt } from "jose";
import { createFakeWorld } from "#lib/base/fake-world.ts";
import { formatCacheMetrics } from "#lib/cache/index.ts";
import { ServiceAccountTokens, type TokenClaims } from "./service-account-tokens.ts";
import { createTokenSignature as createBrowserSignature } from "./token-signature.browser.ts";
import { createTokenSignature } from "./token-signature.ts";

type KeyPair = Record<"privateKey" | "publicKey", KeyObject>;

const issuer = "https://cluster.example/";
const newPair = (namedCurve = "P-256") => generateKeyPairSync("ec", { namedCurve });
const keysOf = (pair: KeyPair) => ({
  issuer,
  privateKeyPem: String(pair.privateKey.export({ type: "pkcs8", format: "pem" })),
  publicKeyPem: String(pair.publicKey.export({ type: "spki", format: "pem" })),
});
const account = { name: "web", uid: "a" };
const pod = { name: "web-1", uid: "p" };
const secret = { name: "key", uid: "s" };
const node = { name: "n1", uid: "n" };
/** Our own invalid tokens must not reach a webhook. */
const rejection = (why: string) => expect.objectContaining({ of: "own", message: expect.stringContaining(why) });

function start(pair: KeyPair = newPair()) {
  const world = createFakeWorld({ startMs: 100_000 });
  const keys = keysOf(pair);
  const signature = createTokenSignature(keys);
  const uids = new Map([
    ["serviceaccounts/shop/web", "a"],
    ["pods/shop/web-1", "p"],
    ["secrets/shop/key", "s"],
    ["nodes//n1", "n"],
  ]);
  const deleted = new Map<string, string>();
  const labels: Record<string, string> = {};
  const secretFields = { type: "Opaque", data: { token: "" } };
  const tokens = new ServiceAccountTokens({
    world,
    issuer,
    signature,
    find(plural, { namespace, name }) {
      const uid = uids.get(`${plural}/${namespace}/${name}`);
      return uid === undefined
        ? undefined
        : { metadata: { uid, labels, deletionTimestamp: deleted.get(plural) }, ...secretFields };
    },
  });
  const issue = (claims: Partial<TokenClaims> = {}, nowMs = 100_000) =>
    tokens.issue({ namespace: "shop", account, audiences: ["api", "???"], expirationSeconds: 60, ...claims }, nowMs);
  return {
    world,
    keys,
    signature,
    uids,
    labels,
    deleted,
    secretFields,
    tokens,
    issue,
    review: (token: string) => tokens.authenticate(token, ["api", "vault"]),
  };
}

test("a pod-bound token identifies its ServiceAccount, pod and node", () => {
  const { issue, review } = start();
  const { token, expiresMs } = issue({ pod, node });
  expect(expiresMs).toBe(160_000);
  expect(token).toMatch(/^[\w.-]+$/);
  expect(review(token)).toEqual({
    audiences: ["api"],
    user: {
      username: "system:serviceaccount:shop:web",
      uid: "a",
      groups: ["system:serviceaccounts", "system:serviceaccounts:shop", "system:authenticated"],
      extra: {
        "authentication.kubernetes.io/credential-id": [`JTI=${decodeJwt(token).jti}`],
        "authentication.kubernetes.io/node-name": ["n1"],
        "authentication.kubernetes.io/node-uid": ["n"],
        "authentication.kubernetes.io/pod-name": ["web-1"],
        "authentication.kubernetes.io/pod-uid": ["p"],
      },
    },
  });
});

test("a token is valid from a minute before it was issued until it expires, for its audiences", async () => {
  const { world, issue, review } = start();
  expect(() => review(issue({ audiences: ["x"] }).token)).toThrow(
    rejection('token audiences ["x"] is invalid for the target audiences ["api","vault"]'),
  );
  expect(() => review(issue({}, 161_000).token)).toThrow(rejection("not valid yet"));
  const { token } = issue({}, 160_000);
  expect(review(token)).toBeDefined();
  await world.advance(119_999);
  expect(review(token)).toBeDefined();
  await world.advance(1);
  expect(() => review(token)).toThrow(rejection("has expired"));
});

test.each<[string, Partial<TokenClaims>]>([
  ["serviceaccounts/shop/web", {}],
  ["serviceaccounts/shop/web", { pod, node }],
  ["pods/shop/web-1", { pod }],
  ["pods/shop/web-1", { pod, node }],
  ["secrets/shop/key", { secret }],
  ["nodes//n1", { node }],
])("recreating or deleting %s revokes a token with %j", (key, claims) => {
  const { uids, issue, review } = start();
  const { token } = issue(claims);
  expect(review(token)).toBeDefined();
  uids.set(key, "new");
  expect(() => review(token)).toThrow(rejection("invalidated"));
  uids.delete(key);
  expect(() => review(token)).toThrow(rejection("invalidated"));
});

test("a pod's token survives a recreated Node, but not a deleted Node", () => {
  const { uids, issue, review } = start();
  const { token } = issue({ pod, node });
  uids.set("nodes//n1", "new");
  expect(review(token)).toBeDefined();
  uids.delete("nodes//n1");
  expect(() => review(token)).toThrow(rejection("invalidated"));
});

test("forged tokens, and other documents signed with the same key, are not accepted", () => {
  const { signature, issue, review } = start();
  const { token } = issue();
  const resign = (changes: object, header: object | null = { alg: "ES256" }) => {
    const text = [header, { ...decodeJwt(token), ...changes }]
      .map((each) => Buffer.from(JSON.stringify(each)).toString("base64url"))
      .join(".");
    return `${text}.${Buffer.from(signature.sign(Buffer.from(text))).toString("base64url")}`;
  };
  expect(review(token)).toBeDefined();
  expect(review(resign({}))).toBeDefined();
  for (const forged of [
    start().issue().token,
    `${token}!`,
    `!${token}`,
    token.replace(/[^.]+$/, ""),
    resign({}, { alg: "none" }),
    resign({}, null),
    resign({ aud: "api" }),
    resign({ exp: undefined }),
    resign({ "kubernetes.io": {} }),
    resign({ "kubernetes.io": undefined }),
  ]) {
    expect(() => review(forged)).toThrow(rejection("signature of the service account token is invalid"));
  }
  for (const foreign of [resign({ iss: "other" }), `${token}.x`, token.split(".")[0]])
    expect(review(foreign)).toBeUndefined();
});

test("replacing the signing key revokes cached tokens", () => {
  const { keys, issue, review } = start();
  const { token } = issue();
  expect(review(token)).toBeDefined();
  expect(formatCacheMetrics()).toContain('name="service-account-tokens"');
  Object.assign(keys, keysOf(newPair()));
  expect(() => review(token)).toThrow(rejection("signature"));
});

test.each([
  ["ES256", newPair()],
  ["RS256", generateKeyPairSync("rsa", { modulusLength: 2048 })],
])("other services can verify %s tokens", async (alg, pair) => {
  const { tokens, issue } = start(pair);
  const kid = createHash("sha256")
    .update(pair.publicKey.export({ type: "spki", format: "der" }))
    .digest("base64url");
  expect(tokens.keySet).toEqual({ keys: [{ use: "sig", kid, alg, ...pair.publicKey.export({ format: "jwk" }) }] });
  expect((await compactVerify(issue().token, pair.publicKey)).protectedHeader).toEqual({ alg, kid });
  expect(tokens.openIdConfiguration).toEqual({
    issuer,
    jwks_uri: "https://cluster.example/openid/v1/jwks",
    response_types_supported: ["id_token"],
    subject_types_supported: ["public"],
    id_token_signing_alg_values_supported: ["ES256", "RS256"],
  });
});

test("unsupported signing key types are rejected", () => {
  expect(() => start(newPair("P-384"))).toThrow("must be RSA or EC P-256, not ec");
  expect(() => start(generateKeyPairSync("ed25519"))).toThrow("not ed25519");
});

test("the browser's signatures are interchangeable with the server's", () => {
  const { keys, signature } = start();
  const browser = createBrowserSignature(keys);
  const data = Buffer.from("data");
  expect(browser).toMatchObject({ algorithm: "ES256", keyId: signature.keyId, publicJwks: signature.publicJwks });
  expect(signature.verify(data, browser.sign(data))).toBe(true);
  // Half of the server's signatures have a high S value.
  for (let round = 0; round < 8; round++) expect(browser.verify(data, signature.sign(data))).toBe(true);
  expect(browser.verify(Buffer.from("other"), signature.sign(data))).toBe(false);
  expect(browser.verify(data, new Uint8Array(3))).toBe(false);
});

test.each([
  ["serviceaccounts", {}],
  ["pods", { pod }],
  ["secrets", { secret }],
  ["nodes", { node }],
])("a token is valid for only a minute after its object's deletion, despite a finalizer: %s", async (plural, bound) => {
  const { world, deleted, issue, review } = start();
  const { token } = issue({ ...bound, expirationSeconds: 600 });
  deleted.set(plural, new Date(100_000).toISOString());
  await world.advance(60_000);
  expect(review(token)).toBeDefined();
  await world.advance(1_000);
  expect(() => review(token)).toThrow(rejection("invalidated"));
});

test("a legacy token is valid only while its Secret holds it and is not being deleted", () => {
  const { deleted, secretFields, issue, review } = start();
  const legacy = { secret, expirationSeconds: 2 ** 32 };
  const { token } = issue(legacy);
  secretFields.type = "kubernetes.io/service-account-token";
  for (const replacement of ["", issue(legacy).token]) {
    secretFields.data.token = btoa(replacement);
    expect(() => review(token)).toThrow(rejection("invalidated"));
  }
  const ofNextKey = start().issue(legacy).token;
  for (const stored of [ofNextKey, token]) {
    secretFields.data.token = btoa(stored);
    expect(review(token)).toBeDefined();
  }
  deleted.set("serviceaccounts", new Date(100_000).toISOString());
  expect(() => review(token)).toThrow(rejection("invalidated"));
});

test("only an automounted token lasts a year, and is marked as stale after an hour", async () => {
  const { world, tokens, issue } = start();
  const automounted = { pod, audiences: [issuer], expirationSeconds: 3607 };
  const changes = [{}, { pod: undefined }, { audiences: [issuer, "vault"] }, { expirationSeconds: 3600 }];
  const lifetimes = changes.map((change) => decodeJwt(issue({ ...automounted, ...change }).token).exp! - 100);
  expect(lifetimes).toEqual([31_536_000, 3607, 3607, 3600]);
  const { token, expiresMs } = issue(automounted);
  expect(expiresMs).toBe(3_707_000);
  expect(tokens.authenticate(token, [issuer])!.auditAnnotation).toBeUndefined();
  await world.advance(3_612_000);
  expect(tokens.authenticate(token, [issuer])!.auditAnnotation).toEqual({
    key: "authentication.k8s.io/stale-token",
    value: "subject: system:serviceaccount:shop:web, seconds after warning threshold: 5",
  });
});

test("a legacy token is rejected while its Secret is labeled as invalid", () => {
  const { labels, secretFields, issue, review } = start();
  const { token } = issue({ secret, expirationSeconds: 2 ** 32 });
  Object.assign(secretFields, { type: "kubernetes.io/service-account-token", data: { token: btoa(token) } });
  labels["kubernetes.io/legacy-token-invalid-since"] = "2026-01-01";
  expect(() => review(token)).toThrow(rejection("invalidated"));
});
