import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { testDirectory } from "#test/support/test-directory.ts";
import { ConfigError } from "../config-error.ts";
import { resolveConfig } from "../config.ts";

test("the audit log is on by default, in the data directory", () => {
  expect(resolveConfig({ dataDir: "/data" }).auditLogPath).toBe("/data/audit/audit.log");
  expect(resolveConfig({ auditLogPath: "-" }).auditLogPath).toBe("-");
  expect(resolveConfig({ auditLogPath: "off" }).auditLogPath).toBeUndefined();
});

test("an invalid policy fails at startup, and every error is listed", () => {
  const auditPolicyFile = join(testDirectory(), "policy.yaml");
  expect(() => resolveConfig({ auditPolicyFile })).toThrow(`--audit-policy-file ${auditPolicyFile} cannot be read`);
  writeFileSync(auditPolicyFile, "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: All}, {}]");
  const problems = [
    `--audit-policy-file ${auditPolicyFile}:`,
    'rules[0].level: Unsupported value: "All": supported values: "None", "Metadata", "Request", "RequestResponse"',
    "rules[1].level: Required value",
  ];
  expect(() => resolveConfig({ auditPolicyFile })).toThrow(new ConfigError(problems.join("\n  ")));
});
