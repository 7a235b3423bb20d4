/**
 * Type-checks the expressions of ValidatingAdmissionPolicies against the kinds they match, and reports errors in their
 * status.
 *
 * @see k8s.io/kubernetes/pkg/controller/validatingadmissionpolicystatus
 */
import { groupVersion, resolveStructType, typeOfKind } from "#api/index.ts";
import type { ExpressionWarning, ValidatingAdmissionPolicy } from "#api/types/admissionregistration.v1.ts";
import { type Client, type DiscoveredResource, discoverResources, resourceReferences } from "#api/client/index.ts";
import { crdResourcesOf } from "#api/crd/index.ts";
import { type KindWithSchemaType, typeCheckWarnings } from "#api/policies/index.ts";
import { defineController } from "../controller.ts";
import { undefinedIfNotFound, writeStatus } from "../shared/writes.ts";
import { policyMatchedResources } from "./plan.ts";

const { validatingAdmissionPolicies: resource, customResourceDefinitions: definitions } = resourceReferences;

export const validatingAdmissionPolicyController = defineController({
  name: "validatingadmissionpolicy-status-controller",
  for: resource,
  concurrency: 1,
  permissions: [
    { apiGroups: [resource.group], resources: [`${resource.plural}/status`], verbs: ["update"] },
    { apiGroups: [definitions.group], resources: [definitions.plural], verbs: ["get"] },
  ],
  setUp: ({ client }) => ({
    async reconcile(policy) {
      const { generation = 0 } = policy.metadata;
      if (generation <= (policy.status?.observedGeneration ?? 0)) return;
      const expressionWarnings = await warningsOf(client, policy);
      const typeChecking = expressionWarnings.length > 0 ? { expressionWarnings } : {};
      await writeStatus(client, resource, policy, { ...policy.status, observedGeneration: generation, typeChecking });
    },
  }),
});

async function warningsOf(client: Client, { spec = {} }: ValidatingAdmissionPolicy): Promise<ExpressionWarning[]> {
  const { resources } = await discoverResources(client);
  const typesOf = async (wanted: readonly DiscoveredResource[]): Promise<readonly KindWithSchemaType[]> => {
    const types = await Promise.all(wanted.map((kind) => typeOfResource(client, kind)));
    return wanted.flatMap((kind, index) => (types[index] ? [{ kind, type: types[index] }] : []));
  };
  const { apiVersion, kind } = spec.paramKind ?? {};
  const [params] = await typesOf(resources.filter((each) => groupVersion(each) === apiVersion && each.kind === kind));
  return typeCheckWarnings(spec, await typesOf(policyMatchedResources(spec, resources)), params?.type);
}

/** Returns undefined for resources of aggregated API servers, whose types are unknown. */
async function typeOfResource(client: Client, { group, version, kind, plural }: DiscoveredResource) {
  const builtIn = typeOfKind({ group, version, kind });
  if (builtIn) return builtIn;
  const definition = await undefinedIfNotFound(client.get(definitions, { name: `${plural}.${group}` }));
  const served = definition && crdResourcesOf(definition, undefined).find((each) => each.version === version);
  return served && resolveStructType(served.type);
}
