/**
 * The mandatory FlowSchemas and priority levels, which always exist and cannot be changed. `catch-all` takes requests
 * that match no other schema. `exempt` lets administrators in when all other levels are overloaded.
 */
import { semanticallyEqual } from "#api/meta/equality.ts";
import { invalidValue } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import type {
  FlowSchemaSpec,
  PolicyRulesWithSubjects,
  PriorityLevelConfigurationSpec,
} from "#api/types/flowcontrol.v1.ts";
import { lookupTable } from "#lib/base/index.ts";

const everything: Omit<PolicyRulesWithSubjects, "subjects"> = {
  resourceRules: [{ verbs: ["*"], apiGroups: ["*"], resources: ["*"], clusterScope: true, namespaces: ["*"] }],
  nonResourceRules: [{ verbs: ["*"], nonResourceURLs: ["*"] }],
};

const groups = (...names: readonly string[]) => names.map((name) => ({ kind: "Group", group: { name } }));

const flowSchemas = lookupTable<FlowSchemaSpec>({
  exempt: {
    priorityLevelConfiguration: { name: "exempt" },
    matchingPrecedence: 1,
    rules: [{ subjects: groups("system:masters"), ...everything }],
  },
  "catch-all": {
    priorityLevelConfiguration: { name: "catch-all" },
    matchingPrecedence: 10_000,
    distinguisherMethod: { type: "ByUser" },
    rules: [{ subjects: groups("system:unauthenticated", "system:authenticated"), ...everything }],
  },
});

const catchAllLevel: PriorityLevelConfigurationSpec = {
  type: "Limited",
  limited: { nominalConcurrencyShares: 5, lendablePercent: 0, limitResponse: { type: "Reject" } },
};

export function validateMandatoryFlowSchema(name: string, spec: FlowSchemaSpec): FieldError[] {
  const fixed = Object.hasOwn(flowSchemas, name) ? flowSchemas[name] : undefined;
  if (!fixed || semanticallyEqual(spec, fixed)) return [];
  return [invalidValue("spec", spec, `spec of '${name}' must equal the fixed value`)];
}

/** Only the field `exempt` of the level `exempt` may be changed. */
export function validateMandatoryPriorityLevel(name: string, spec: PriorityLevelConfigurationSpec): FieldError[] {
  if (name === "exempt") {
    const { exempt: _, ...rest } = spec;
    if (semanticallyEqual(rest, { type: "Exempt" })) return [];
    const detail = `spec of '${name}' except the 'spec.exempt' field must equal the fixed value`;
    return [invalidValue("spec", spec, detail)];
  }
  if (name !== "catch-all" || semanticallyEqual(spec, catchAllLevel)) return [];
  return [invalidValue("spec", spec, `spec of '${name}' must equal the fixed value`)];
}
