import { expect, test } from "bun:test";
import { EncryptionConfigurationError, parseEncryptionConfiguration } from "./configuration.ts";

const key = Buffer.alloc(32, 7).toString("base64");
const head = "apiVersion: apiserver.config.k8s.io/v1\nkind: EncryptionConfiguration\n";

function problemsOf(text: string): readonly string[] {
  try {
    parseEncryptionConfiguration(text);
    return [];
  } catch (error) {
    if (!(error instanceof EncryptionConfigurationError)) throw error;
    return error.message.split("\n");
  }
}

test("parses the EncryptionConfiguration example from the upstream documentation", () => {
  const rules = parseEncryptionConfiguration(`${head}resources:
  - resources: [secrets, configmaps, pandas.awesome.bears.example]
    providers:
      - identity: {}
      - aesgcm: { keys: [{ name: key1, secret: c2VjcmV0IGlzIHNlY3VyZQ== }, { name: key2, secret: dGhpcyBpcyBwYXNzd29yZA== }] }
      - aescbc: { keys: [{ name: key1, secret: c2VjcmV0IGlzIHNlY3VyZQ== }] }
      - secretbox: { keys: [{ name: key1, secret: YWJjZGVmZ2hpamtsbW5vcHFyc3R1dnd4eXoxMjM0NTY= }] }
  - resources: [events]
    providers: [{ identity: {} }]
  - resources: ["*.apps"]
    providers: [{ kms: { apiVersion: v2, name: cloud, endpoint: "unix:///run/kms.sock", timeout: 5s } }]
`);
  expect(rules.map(({ resources }) => resources)).toEqual([
    ["secrets", "configmaps", "pandas.awesome.bears.example"],
    ["events"],
    ["*.apps"],
  ]);
  expect(rules[0]!.providers.map(({ type }) => type)).toEqual(["identity", "aesgcm", "aescbc", "secretbox"]);
  expect(rules[2]!.providers).toEqual([{ type: "kms", name: "cloud", socket: "/run/kms.sock", timeoutMs: 5_000 }]);
});

test("all validation errors are reported together, without revealing keys", () => {
  const short = Buffer.from("short").toString("base64");
  const problems = problemsOf(`${head}resources:
  - resources: [secrets, "*."]
    providers:
      - aesgcm: { keys: [{ name: a, secret: ${short} }, { secret: "%%%" }] }
      - { identity: {}, aescbc: { keys: [] } }
      - kms: { name: "a:b", endpoint: "tcp://x", timeout: 0s }
  - resources: ["*", deployments.extensions, Secrets, "pods.*", serviceipallocations]
    providers: []
  - resources: [configmaps]
    providers: [{ secretbox: { keys: [{ name: a, secret: "${key}", more: 1 }] } }]
`);
  const at = problems.map((problem) => problem.split(": ").slice(0, 2).join(": "));
  expect(at).toEqual([
    "resources[0].resources: Invalid value",
    "resources[0].providers[0].aesgcm.keys[0].secret: Invalid value",
    "resources[0].providers[0].aesgcm.keys[1].name: Required value",
    "resources[0].providers[0].aesgcm.keys[1].secret: Invalid value",
    "resources[0].providers[1]: Invalid value",
    "resources[0].providers[2].kms.apiVersion: Unsupported value",
    "resources[0].providers[2].kms.name: Invalid value",
    "resources[0].providers[2].kms.timeout: Invalid value",
    "resources[0].providers[2].kms.endpoint: Invalid value",
    "resources[1].resources[0]: Invalid value",
    "resources[1].resources[1]: Invalid value",
    "resources[1].resources[2]: Invalid value",
    "resources[1].resources[3]: Invalid value",
    "resources[1].resources[4]: Invalid value",
    "resources[1].resources: Invalid value",
    "resources[1].providers: Required value",
    "resources[2].providers[0].secretbox.keys[0].more: Invalid value",
    "resources[1].resources[0]: Invalid value",
    "resources[1].resources[2]: Invalid value",
    "resources[1].resources[4]: Invalid value",
    "resources[2].resources[0]: Invalid value",
  ]);
  expect(problems.join("\n")).not.toContain(short);
  expect(problems.at(-1)).toContain("is masked by earlier rule *.");
});

test("a file that is not an EncryptionConfiguration is rejected without echoing its contents", () => {
  expect(problemsOf("")).toEqual(["expected exactly one EncryptionConfiguration"]);
  expect(problemsOf("kind: Config")[0]).toContain("apiVersion must be apiserver.config.k8s.io/v1");
  expect(problemsOf(`${head}resources: []`)[0]).toContain("resources: Required value");
  expect(problemsOf(`secret: "${key}\n  - [`)).toEqual(["the file is not valid YAML"]);
});
