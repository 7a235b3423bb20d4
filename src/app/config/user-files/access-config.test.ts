import { describe, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { ConfigError } from "../config-error.ts";
import { resolveConfig } from "../config.ts";
import type { NodeSettings } from "../node-config.ts";
import { readAccessConfig } from "./access-config.ts";

const directory = testDirectory();
const read = (settings: NodeSettings) => readAccessConfig(resolveConfig(settings));

function written(kind: string, text: string): string {
  const path = join(directory, `${crypto.randomUUID()}.yaml`);
  writeFileSync(path, `apiVersion: apiserver.config.k8s.io/v1\nkind: ${kind}\n${text}`);
  return path;
}

/** The problems of a file, without the line that names it. */
function problemsOf(settings: NodeSettings): readonly string[] {
  try {
    resolveConfig(settings);
    return [];
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    return error.message.split("\n  ");
  }
}

test("the defaults are no authentication settings and Node,RBAC authorization", () => {
  expect(read({})).toEqual({
    authentication: {},
    algorithms: [],
    authorization: {
      authorizers: [
        { type: "Node", name: "node" },
        { type: "RBAC", name: "rbac" },
      ],
    },
  });
});

describe("OIDC flags", () => {
  const oidc = { oidcIssuerUrl: "https://id.example.com", oidcClientId: "kubun" };

  test.each<readonly [NodeSettings, object]>([
    [{}, { username: { claim: "sub", prefix: "https://id.example.com#" } }],
    [{ oidcUsernamePrefix: "-" }, { username: { claim: "sub", prefix: "" } }],
    [{ oidcUsernameClaim: "email" }, { username: { claim: "email", prefix: "" } }],
    [
      { oidcUsernamePrefix: "x:", oidcGroupsClaim: "roles", oidcGroupsPrefix: "y:" },
      { username: { claim: "sub", prefix: "x:" }, groups: { claim: "roles", prefix: "y:" } },
    ],
  ])("%p set the claim mappings", (flags, claimMappings) => {
    const { authentication, algorithms } = read({ ...oidc, ...flags });
    expect(authentication.jwt).toEqual([
      {
        issuer: { url: "https://id.example.com", audiences: ["kubun"] },
        claimMappings: claimMappings as never,
        claimValidationRules: [],
      },
    ]);
    expect(algorithms).toEqual(["RS256"]);
  });

  test("can require claims and other signing algorithms", () => {
    const flags = { ...oidc, oidcRequiredClaim: ["hd=example.com"], oidcSigningAlgs: "ES256,RS512" };
    const { authentication, algorithms } = read(flags);
    expect(authentication.jwt?.[0]?.claimValidationRules).toEqual([{ claim: "hd", requiredValue: "example.com" }]);
    expect(algorithms).toEqual(["ES256", "RS512"]);
  });

  test.each<readonly [NodeSettings, string]>([
    [{ oidcClientId: "x" }, "--oidc-issuer-url and --oidc-client-id must be used together"],
    [{ ...oidc, oidcIssuerUrl: "http://x" }, "URL scheme must be https"],
    [{ ...oidc, oidcSigningAlgs: "HS256" }, '--oidc-signing-algs "HS256"'],
    [{ ...oidc, oidcIssuerUrl: "https://kubernetes.default.svc.cluster.local" }, "must not overlap"],
    [{ ...oidc, oidcCaFile: "/nowhere" }, "--oidc-ca-file /nowhere cannot be read"],
    [{ anonymousAuth: "perhaps" }, "use one of true, false"],
    [{ authorizationMode: "Webhook" }, "must be used together"],
    [{ authorizationMode: "ABAC" }, "use one of Node, RBAC, Webhook"],
  ])("%p is an error", (flags, why) => {
    expect(problemsOf(flags).join(" ")).toContain(why);
  });
});

test("an AuthenticationConfiguration is read, and each error names its field", () => {
  const issuer = "issuer: { url: https://a.example, audiences: [x] }";
  const good = written(
    "AuthenticationConfiguration",
    `jwt: [{ ${issuer}, claimMappings: { username: { claim: sub, prefix: "" } } }]\nanonymous: { enabled: false }`,
  );
  const { authentication } = read({ authenticationConfig: good });
  expect([authentication.jwt?.[0]?.issuer.url, authentication.anonymous]).toEqual([
    "https://a.example",
    { enabled: false },
  ]);
  expect(problemsOf({ authenticationConfig: good, anonymousAuth: "true" })[0]).toContain(
    "already sets the field anonymous",
  );
  expect(problemsOf({ authenticationConfig: good, oidcClientId: "x" })[0]).toContain("use one or the other");

  const bad = written(
    "AuthenticationConfiguration",
    `
jwt:
- issuer: { url: "http://a:b@x?q#f", audiences: [] }
  claimMappings: { username: { claim: sub } }
- issuer: { url: "https://b", discoveryURL: "https://b/", audiences: [x, x], certificateAuthority: nonsense }
  claimMappings:
    username: { expression: claims.email }
    groups: { claim: a, expression: b }
    extra: [{ key: Foo, valueExpression: "1 +" }, { key: kubernetes.io/x, valueExpression: "''" }]
  claimValidationRules: [{}, { claim: a, message: b }, { expression: "claims.a" }]
  userValidationRules: [{ expression: "user.name == ''" }]
anonymous: { enabled: false, conditions: [{ path: /livez }] }
`,
  );
  const [first, ...problems] = problemsOf({ authenticationConfig: bad });
  expect(first).toBe(`--authentication-config ${bad}:`);
  expect(problems.map((line) => line.slice(0, 90))).toMatchSnapshot();
  const unknown = written("AuthenticationConfiguration", "jwts: []");
  expect(problemsOf({ authenticationConfig: unknown })).toContain('unknown field "jwts"');
});

test("an AuthorizationConfiguration is read, and each error names its field", () => {
  const webhook = `
    webhook:
      timeout: 3s
      subjectAccessReviewVersion: v1
      matchConditionSubjectAccessReviewVersion: v1
      failurePolicy: Deny
      connectionInfo: { type: KubeConfigFile, kubeConfigFile: /etc/hook.yaml }
      matchConditions: [{ expression: "has(request.resourceAttributes)" }]`;
  const good = written("AuthorizationConfiguration", `authorizers:\n  - type: Webhook\n    name: hook${webhook}`);
  expect(read({ authorizationConfig: good }).authorization.authorizers[0]?.webhook).toMatchObject({
    authorizedTTL: "5m",
    unauthorizedTTL: "30s",
    cacheAuthorizedRequests: true,
  });
  const bad = written(
    "AuthorizationConfiguration",
    `
authorizers:
- { type: RBAC, name: a }
- { type: RBAC, name: b }
- { type: ABAC, name: c }
- { type: Node, name: a, webhook: {} }
- { type: Webhook, name: "D!" }
- type: Webhook
  name: e
  webhook:
    timeout: 31s
    authorizedTTL: soon
    subjectAccessReviewVersion: v2
    failurePolicy: Allow
    connectionInfo: { type: InClusterConfig }
    matchConditions: [{ expression: "request.user" }, { expression: "" }]
`,
  );
  expect(problemsOf({ authorizationConfig: bad }).slice(1)).toMatchSnapshot();
  expect(problemsOf({ authorizationConfig: good, authorizationMode: "RBAC" })[0]).toContain("use one or the other");
  expect(problemsOf({ authorizationConfig: written("AuthorizationConfiguration", "authorizers: []") })[1]).toContain(
    "at least one authorization mode must be defined",
  );
});
