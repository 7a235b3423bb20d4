/** Tests the policies in docs/guides/extending.md. */
import { describe, expect, test } from "bun:test";
import { eventually } from "../support/eventually.ts";
import { cannotRun } from "../support/skip.ts";
import { Cluster, skipReason } from "./harness.ts";

const typo = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: typo }
spec:
  matchConstraints:
    resourceRules: [{ apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE] }]
  validations: [{ expression: object.spec.replica > 1 }]
`;

describe.skipIf(cannotRun(skipReason))("admission policies", () => {
  test("deny, warn and mutate starting with the next request", async () => {
    await using cluster = new Cluster();
    await cluster.start();
    await cluster.must(["apply", "-f", "examples/policies.yaml"]);
    await cluster.must(["create", "namespace", "shop"]);
    const shop = (...args: readonly string[]) => cluster.kubectl(["-n", "shop", ...args]);
    const deploy = (name: string, replicas: number) =>
      shop("create", "deployment", name, "--image=example.test/nginx:1.29", `--replicas=${replicas}`);

    await shop("create", "configmap", "limits", "--from-literal=replicas=2");
    expect((await deploy("before", 3)).code).toBe(0);
    await cluster.must(["label", "namespace", "shop", "policies=strict"]);
    expect(await deploy("web", 3)).toEqual({
      code: 1,
      stdout: "",
      stderr: `error: failed to create deployment: deployments.apps "web" is forbidden: ValidatingAdmissionPolicy 'replica-limit' with binding 'replica-limit' denied request: at most 2 replicas here\n`,
    });
    expect((await deploy("web", 2)).code).toBe(0);
    const scaled = await shop("patch", "deployment", "web", "-p", '{"spec":{"replicas":3}}');
    expect(scaled.stderr).toEndWith("denied request: at most 2 replicas here\n");

    const pod = await shop("run", "web", "--image=example.test/nginx");
    expect([pod.code, pod.stderr]).toEqual([
      0,
      "Warning: Validation failed for ValidatingAdmissionPolicy 'image-tags' with binding 'image-tags': no version: example.test/nginx\n",
    ]);
    const environment = await shop("get", "pod", "web", "-o", "jsonpath={.spec.containers[0].env}");
    expect(environment.stdout).toBe('[{"name":"TZ","value":"UTC"}]');
  });

  test("report type-checking errors in their status", async () => {
    await using cluster = new Cluster();
    await cluster.start();
    await cluster.must(["apply", "-f", "-"], { stdin: typo });
    const path = "jsonpath={.status.typeChecking.expressionWarnings[*].warning}";
    const warning = await eventually("the policy is checked", () =>
      cluster.must(["get", "validatingadmissionpolicy", "typo", "-o", path]),
    );
    expect(warning).toStartWith("apps/v1, Kind=Deployment: ERROR: <input>:1:12: undefined field 'replica'\n");
    const broken = await cluster.kubectl(["apply", "-f", "-"], { stdin: typo.replace("> 1", "> ") });
    expect(broken.stderr).toContain("spec.validations[0].expression: Invalid value: ");
    expect(broken.stderr).toContain("compilation failed: ERROR: <input>:1:22: Syntax error");
  });
});
