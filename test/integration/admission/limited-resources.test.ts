import { expect, test } from "bun:test";
import { kinds } from "#api/index.ts";
import { admitted, type PartialObject, admissionResultOf, type AdmissionTestRequest } from "./harness.ts";

const scope = { scopeName: "PriorityClass", operator: "In", values: ["high"] };
const document = {
  apiVersion: "apiserver.config.k8s.io/v1",
  kind: "ResourceQuotaConfiguration",
  limitedResources: [{ resource: "pods", matchContains: ["gpu"], matchScopes: [scope] }],
};
const urgent = { spec: { priorityClassName: "high" } };
const withGpu = { spec: { containers: [{ resources: { requests: { "a.b/gpu": "1" } } }] } };
const gpuQuota = { status: { hard: { "requests.a.b/gpu": "1" } } };

test.each<[string, AdmissionTestRequest, PartialObject, string]>([
  ["an ordinary pod", { object: { spec: {} } }, {}, admitted],
  ["a resource without a quota", { object: withGpu }, {}, "insufficient quota to consume: requests.a.b/gpu"],
  ["a resource with a quota", { object: withGpu }, gpuQuota, admitted],
  ["a quota for other pods", { object: withGpu }, { ...gpuQuota, spec: { scopes: ["Terminating"] } }, "to consume"],
  ["an update that uses nothing more", { object: withGpu, old: withGpu }, {}, admitted],
  ["a scope without a quota", { object: urgent }, gpuQuota, "insufficient quota to match these scopes"],
  ["a scope with a quota", { object: urgent }, { spec: { scopeSelector: { matchExpressions: [scope] } } }, admitted],
])("limitedResources decides whether a covering quota is required for %s", async (_, write, quota, verdict) => {
  expect(
    await admissionResultOf("ResourceQuota", {
      ...write,
      configuration: { document },
      stored: [[kinds.resourceQuotas, "q", quota]],
    }),
  ).toContain(verdict);
});
