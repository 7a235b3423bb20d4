import { expect, test } from "bun:test";
import { checkClaims, type JwtClaims, createClaimMapper } from "./claims.ts";
import type { JwtIssuer } from "./issuer.ts";

type Mappings = Partial<JwtIssuer["claimMappings"]>;
const base = {
  issuer: { url: "https://id.example", audiences: ["kubun"] },
  claimMappings: { username: { claim: "sub" } },
};
const read = (mappings: Mappings, claims: JwtClaims, rules: Partial<JwtIssuer> = {}) =>
  createClaimMapper({ ...base, ...rules, claimMappings: { ...base.claimMappings, ...mappings } })({
    sub: "ada",
    ...claims,
  });
const email = { username: { claim: "email" } };
const fromX = { expression: "claims.x" };
const extra = [{ key: "a.io/x", valueExpression: "claims.x" }];

test("claims of another issuer, and claims that expire now, are rejected", () => {
  expect(() => checkClaims(base, { iss: "x", aud: "kubun", exp: 2 }, 1000)).toThrow(
    "different provider, expected https://id.example got x",
  );
  expect(() => checkClaims(base, { iss: base.issuer.url, aud: "kubun", exp: 1 }, 1000)).toThrow("token is expired");
});

test.each<[Mappings, JwtClaims, object]>([
  [{}, { jti: "", email_verified: false, "": "g" }, {}],
  [{}, { jti: 1 }, {}],
  [{}, { jti: "1" }, { extra: { "authentication.kubernetes.io/credential-id": ["JTI=1"] } }],
  [{ username: { claim: "sub", prefix: "p:" } }, {}, { username: "p:ada" }],
  [email, { email: "a@b" }, { username: "a@b" }],
  [email, { email: "a@b", email_verified: true }, { username: "a@b" }],
  [
    { groups: { claim: "x", prefix: "p:" } },
    { x: ["a", "", "system:masters"] },
    { groups: ["p:a", "p:system:masters"] },
  ],
  [{ groups: { claim: "x" } }, { x: "a" }, { groups: ["a"] }],
  [{ groups: { claim: "x" } }, { x: null }, {}],
  [{ groups: { claim: "constructor" } }, {}, {}],
  [{ uid: { claim: "x" } }, { x: "7" }, { uid: "7" }],
  [
    { username: fromX, groups: fromX, uid: fromX, extra },
    { x: "a" },
    { username: "a", groups: ["a"], uid: "a", extra: { "a.io/x": ["a"] } },
  ],
  [{ extra }, { x: [] }, {}],
])("the configuration %j maps the claims %j to %j", (mappings, claims, user) => {
  expect(read(mappings, claims)).toEqual({ username: "ada", groups: [], ...user });
});

test.each<[Mappings, JwtClaims, string]>([
  [email, { email: "a@b", email_verified: false }, "email not verified"],
  [email, { email: "a@b", email_verified: "true" }, "email not verified"],
  [email, {}, "the claim email is not a string"],
  [{ username: { claim: "sub", prefix: "p:" } }, { sub: "" }, "the username is empty"],
  [{ username: fromX }, { x: "" }, "the username is empty"],
  [{ username: fromX }, { x: 1 }, "username is not a string"],
  [{ username: fromX }, {}, "no such key"],
  [{ uid: fromX }, { x: 1 }, "uid is not a string"],
  [{ uid: { claim: "x" } }, {}, "the claim x is not a string"],
  [{ groups: fromX }, { x: ["a", 1] }, "groups: not a string or list of strings"],
  [{ groups: { claim: "x" } }, { x: 1 }, "the claim x: not a string"],
  [{ extra }, { x: 1 }, "the extra field a.io/x: not a string"],
])("the configuration %j rejects the claims %j", (mappings, claims, why) => {
  expect(() => read(mappings, claims)).toThrow(
    expect.objectContaining({ name: "TokenError", message: expect.stringContaining(why) }),
  );
});

test("every validation rule must hold", () => {
  const rules = {
    claimValidationRules: [{ claim: "a", requiredValue: "1" }, { claim: "b" }, { expression: "claims.c == 1" }],
    userValidationRules: [
      { expression: "user.uid == '' && size(user.extra) == 0" },
      { expression: "user.username != 'root'", message: "reserved" },
    ],
  };
  const valid = { a: "1", b: "", c: 1 };
  expect(read({}, valid, rules).username).toBe("ada");
  expect(() => read({}, { a: "1" }, rules)).toThrow("required claim b not present");
  expect(() => read({}, { ...valid, a: 1 }, rules)).toThrow("required claim a value does not match");
  expect(() => read({}, { ...valid, c: 2 }, rules)).toThrow(/'claims.c == 1' failed: $/);
  expect(() => read({}, { ...valid, sub: "root" }, rules)).toThrow("failed: reserved");
});

test("all CEL expressions for a token share one cost budget", () => {
  const claimValidationRules = Array.from({ length: 50 }, () => ({ expression: "claims.x.all(each, each == 1)" }));
  const claims = { x: Array<number>(30_000).fill(1) };
  expect(() => read({}, claims, { claimValidationRules })).toThrow("take too long");
});
