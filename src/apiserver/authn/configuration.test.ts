import { expect, test } from "bun:test";
import { authenticationConfiguration } from "./configuration.ts";

const kind = authenticationConfiguration(["https://own", "https://old"]);
function problemsOf(content: object, version = "v1"): string[] {
  try {
    kind.read({ apiVersion: `apiserver.config.k8s.io/${version}`, kind: "AuthenticationConfiguration", ...content });
    return [];
  } catch (error) {
    return (error as Error).message.split("\n");
  }
}
const issuer = (changes: object = {}) => ({ issuer: { url: "https://a", audiences: ["x"], ...changes } });
const mappings = (changes: object = {}) => ({ claimMappings: { username: { claim: "sub", prefix: "" }, ...changes } });
const entry = (changes: object = {}) => ({ ...issuer(), ...mappings(), ...changes });
const claimRules = (...claimValidationRules: object[]) => ({ claimValidationRules });
const userRules = (...userValidationRules: object[]) => ({ userValidationRules });
const extra = (...keys: string[]) => mappings({ extra: keys.map((key) => ({ key, valueExpression: "claims.x" })) });
const byEmail = { username: { expression: "claims.email" } };

test.each<object>([
  {},
  issuer({ discoveryURL: "https://a/b", audienceMatchPolicy: "MatchAny" }),
  issuer({ audiences: ["x", "y"], audienceMatchPolicy: "MatchAny" }),
  issuer({ certificateAuthority: "-----BEGIN CERTIFICATE-----\nAA\n-----END CERTIFICATE-----" }),
  claimRules(
    { claim: "a", requiredValue: "b" },
    { claim: "b" },
    { expression: "true", message: "m" },
    { expression: "claims.a == 1" },
  ),
  userRules({ expression: "user.username != user.uid && user.groups != user.extra['a']", message: "m" }),
  mappings({ username: { expression: "claims.emails" }, groups: { claim: "g", prefix: "p" }, uid: { claim: "u" } }),
  mappings({ username: { expression: "claims . email_verified ? claims.email : ''" } }),
  mappings({ ...byEmail, extra: [{ key: "a.io/v", valueExpression: "claims.email_verified" }] }),
  {
    ...mappings(byEmail),
    ...claimRules({ claim: "a" }, { expression: "claims. ? email_verified.orValue(true) == true" }),
  },
  extra("a.io/b/c", "notk8s.io/a", "k8s.io.example/a"),
])("an issuer with %j is valid", (changes) => {
  expect(problemsOf({ jwt: [entry(changes)] })).toEqual([]);
});

test.each<[object, string]>([
  [{ issuer: undefined }, "issuer: Required value"],
  [{ claimMappings: undefined }, "claimMappings: Required value"],
  [issuer({ url: undefined }), "issuer.url: Required value"],
  [issuer({ url: "a" }), 'issuer.url: Invalid value: "a": the URL is not valid'],
  [issuer({ url: "http://a" }), 'issuer.url: Invalid value: "http://a": URL scheme must be https'],
  [
    issuer({ url: "https://u@a" }),
    'issuer.url: Invalid value: "https://u@a": URL must not contain a username or password',
  ],
  [issuer({ url: "https://a?q" }), 'issuer.url: Invalid value: "https://a?q": URL must not contain a query'],
  [issuer({ url: "https://a#f" }), 'issuer.url: Invalid value: "https://a#f": URL must not contain a fragment'],
  [
    issuer({ url: "https://own" }),
    'issuer.url: Invalid value: "https://own": URL must not overlap with disallowed issuers: [https://own https://old]',
  ],
  [
    issuer({ discoveryURL: "https://a//" }),
    'issuer.discoveryURL: Invalid value: "https://a//": discoveryURL must be different',
  ],
  [issuer({ discoveryURL: "http://b" }), 'issuer.discoveryURL: Invalid value: "http://b": URL scheme'],
  [
    issuer({ certificateAuthority: "x" }),
    'issuer.certificateAuthority: Invalid value: "<omitted>": data does not contain',
  ],
  [issuer({ audiences: undefined }), "issuer.audiences: Required value: at least one"],
  [issuer({ audiences: [""] }), "issuer.audiences[0]: Required value"],
  [issuer({ audiences: ["x", "x"], audienceMatchPolicy: "MatchAny" }), 'issuer.audiences[1]: Duplicate value: "x"'],
  [
    issuer({ audiences: ["x", "y"] }),
    'issuer.audienceMatchPolicy: Invalid value: "": audienceMatchPolicy must be MatchAny for multiple',
  ],
  [
    issuer({ audienceMatchPolicy: "All" }),
    'issuer.audienceMatchPolicy: Invalid value: "All": audienceMatchPolicy must be empty or MatchAny',
  ],
  [claimRules({}), "claimValidationRules[0]: Required value: claim or expression"],
  [
    claimRules({ claim: "a", expression: "true" }),
    `claimValidationRules[0]: Invalid value: "a": claim and expression can't both`,
  ],
  [
    claimRules({ claim: "a", message: "m" }),
    'claimValidationRules[0].message: Invalid value: "m": may not be specified when claim',
  ],
  [
    claimRules({ expression: "true", requiredValue: "v" }),
    'claimValidationRules[0].requiredValue: Invalid value: "v": may not be specified when expression',
  ],
  [claimRules({ expression: "1" }), 'claimValidationRules[0].expression: Invalid value: "1": must evaluate to bool'],
  [claimRules({ claim: "a" }, { claim: "a" }), "claimValidationRules[1].claim: Duplicate value"],
  [claimRules({ expression: "true" }, { expression: "true" }), "claimValidationRules[1].expression: Duplicate value"],
  [mappings({ username: undefined }), "claimMappings.username: Required value: claim or expression"],
  [mappings({ username: { claim: "a" } }), "claimMappings.username.prefix: Required value: prefix is required"],
  [
    mappings({ groups: { expression: "'a'", prefix: "" } }),
    'claimMappings.groups.prefix: Invalid value: "": may not be specified',
  ],
  [
    mappings({ groups: { claim: "a", expression: "'a'" } }),
    `claimMappings.groups: Invalid value: "": claim and expression can't both`,
  ],
  [mappings({ groups: { claim: "a", expression: "'a'", prefix: "" } }), "claimMappings.groups: Invalid value"],
  [
    mappings({ uid: { expression: "user" } }),
    'claimMappings.uid.expression: Invalid value: "user": compilation failed',
  ],
  [
    mappings(byEmail),
    'claimMappings.username.expression: Invalid value: "claims.email": claims.email_verified must be used',
  ],
  [
    mappings({ username: { expression: "claims . ? email.orValue('')" } }),
    "claimMappings.username.expression: Invalid value",
  ],
  [mappings({ extra: [{ valueExpression: "'a'" }] }), "claimMappings.extra[0].key: Required value"],
  [mappings({ extra: [{ key: "a.io/b" }] }), "claimMappings.extra[0].valueExpression: Required value"],
  [
    mappings({ extra: [{ key: "a.io/b", valueExpression: "user" }] }),
    "claimMappings.extra[0].valueExpression: Invalid value",
  ],
  [extra("a"), 'claimMappings.extra[0].key: Invalid value: "a": must be a domain-prefixed path'],
  [extra("a/"), 'claimMappings.extra[0].key: Invalid value: "a/": must be a domain-prefixed path'],
  [extra("_/a"), 'claimMappings.extra[0].key: Invalid value: "_/a": a lowercase RFC 1123 subdomain'],
  [extra("a/b c"), "claimMappings.extra[0].key: Invalid value"],
  [extra("a/B"), 'claimMappings.extra[0].key: Invalid value: "a/B": must be lowercase'],
  [
    extra("k8s.io/a"),
    'claimMappings.extra[0].key: Invalid value: "k8s.io/a": k8s.io, kubernetes.io and their subdomains are reserved',
  ],
  [extra("authentication.kubernetes.io/node-name"), "claimMappings.extra[0].key: Invalid value"],
  [extra("a/b", "a/b"), "claimMappings.extra[1].key: Duplicate value"],
  [userRules({}), "userValidationRules[0].expression: Required value"],
  [
    userRules({ expression: "user.uid" }),
    'userValidationRules[0].expression: Invalid value: "user.uid": must evaluate to bool',
  ],
  [userRules({ expression: "true" }, { expression: "true" }), "userValidationRules[1].expression: Duplicate value"],
])("an issuer with %j is rejected", (changes, problem) => {
  // Compilation errors continue on indented lines.
  expect(problemsOf({ jwt: [entry(changes)] }).filter((line) => !line.startsWith(" "))).toEqual([
    expect.stringContaining(`jwt[0].${problem}`),
  ]);
});

test("there are at most 64 issuers, with distinct URLs", () => {
  const jwt = Array.from({ length: 65 }, (_, index) => entry(issuer({ url: `https://a${index}` })));
  expect(problemsOf({ jwt: jwt.slice(1) })).toEqual([]);
  expect(problemsOf({ jwt })).toEqual([expect.stringContaining("jwt: Too many: 65")]);
  const same = entry(issuer({ discoveryURL: "https://b" }));
  expect(problemsOf({ jwt: [same, same] })).toEqual([
    'jwt[1].issuer.url: Duplicate value: "https://a"',
    'jwt[1].issuer.discoveryURL: Duplicate value: "https://b"',
  ]);
});

test.each(["v1", "v1beta1", "v1alpha1"])("%s can disable or limit anonymous access", (version) => {
  expect(problemsOf({ anonymous: { enabled: false } }, version)).toEqual([]);
  expect(problemsOf({ anonymous: { enabled: true, conditions: [{ path: "/a" }] } }, version)).toEqual([]);
});

test.each<[unknown, RegExp]>([
  [{}, /^anonymous.enabled: Required/],
  [{ enabled: "no" }, /bool/],
  [{ enabled: true, conditions: [{}] }, /path: Required/],
  [{ enabled: true, conditions: [{ path: [] }] }, /string/],
  [{ enabled: false, conditions: [{ path: "/a" }] }, /^anonymous.conditions: .*enabled should be set to true/],
])("anonymous access %j is rejected", (anonymous, problem) => {
  expect(problemsOf({ anonymous })).toEqual([expect.stringMatching(problem)]);
});
