/** Tests the status of admission policies. */
import { expect, test } from "bun:test";
import type { Draft } from "#api/index.ts";
import type { ValidatingAdmissionPolicy, ValidatingAdmissionPolicySpec } from "#api/types/admissionregistration.v1.ts";
import { resourceReferences } from "#api/client/index.ts";
import { createCrd, thingCrd, specSchema, startCustomCluster, crdVersion } from "../custom-resources/definitions.ts";
import type { TestCluster } from "./cluster.ts";

const rule = (apiGroup: string, resources: string[]) => ({
  apiGroups: [apiGroup],
  apiVersions: ["v1"],
  operations: ["CREATE" as const],
  resources,
});

/** Waits for the policy's status at `generation`. */
function statusOf({ informers, until }: TestCluster, name: string, generation: number) {
  const policies = informers.informer(resourceReferences.validatingAdmissionPolicies);
  return until(() => {
    const status = policies.get(name)?.status;
    return status?.observedGeneration === generation && status;
  }, policies);
}

test("a policy's status reports type-checking errors in its expressions", async () => {
  await using cluster = await startCustomCluster();
  const schema = specSchema({ size: { type: "integer" } });
  await createCrd(cluster, thingCrd("example.com", [crdVersion("v1", schema)]));
  const spec: ValidatingAdmissionPolicySpec = {
    paramKind: { apiVersion: "example.com/v1", kind: "Thing" },
    matchConstraints: {
      resourceRules: [rule("apps", ["deployments", "replicasets/status"]), rule("example.com", ["things"])],
    },
    variables: [{ name: "size", expression: "params.spec.size" }],
    validations: [
      { expression: "object.spec.replicas > 1", messageExpression: "object.metadata.name + ': ' + object.kind" },
      { expression: "object.metadata.labels.size() > 0 && variables.size == 'big'" },
    ],
  };
  const policy: Draft<ValidatingAdmissionPolicy> = {
    apiVersion: "admissionregistration.k8s.io/v1",
    kind: "ValidatingAdmissionPolicy",
    metadata: { name: "p" },
    spec,
  };
  const { client } = cluster;
  await client.create(resourceReferences.validatingAdmissionPolicies, policy);
  const pointer = `\n | ${spec.validations![1]!.expression}\n | ${".".repeat(52)}^`;
  const mismatch = `ERROR: <input>:1:53: found no matching overload for '_==_' applied to '(int, string)'${pointer}\n`;
  expect((await statusOf(cluster, "p", 1)).typeChecking).toEqual({
    expressionWarnings: [
      {
        fieldRef: "spec.validations[0].expression",
        warning:
          "example.com/v1, Kind=Thing: ERROR: <input>:1:12: undefined field 'replicas'\n | object.spec.replicas > 1\n | ...........^\n",
      },
      {
        fieldRef: "spec.validations[1].expression",
        warning: `apps/v1, Kind=Deployment: ${mismatch}\nexample.com/v1, Kind=Thing: ${mismatch}`,
      },
    ],
  });
  const repaired = { variables: [{ name: "size", expression: "'big'" }], validations: [spec.validations![1]!] };
  await client.patch(
    resourceReferences.validatingAdmissionPolicies,
    { name: "p" },
    { spec: repaired },
    { type: "merge" },
  );
  expect((await statusOf(cluster, "p", 2)).typeChecking).toEqual({});
});
