/**
 * DeviceRequests: selectors in ResourceClaims and DeviceClasses must be valid CEL within a cost limit, and admin access
 * to devices requires a namespace label.
 */
import { equalJson } from "#lib/base/index.ts";
import { type Draft, forbiddenField, invalid, invalidValue, type FieldError, type KubeObject } from "#api/index.ts";
import type {
  DeviceClass,
  DeviceRequest,
  DeviceSelector,
  ResourceClaim,
  ResourceClaimTemplate,
} from "#api/types/resource.v1.ts";
import {
  compileCel,
  deviceCelEnvironment,
  estimateDeviceFieldSize,
  estimateCost,
  expressionCostMax,
  formatType,
} from "#api/cel/index.ts";
import type { AdmissionPlugin, PluginContext } from "../plugin.ts";

const adminLabel = "resource.kubernetes.io/admin-access";

export function deviceRequests(context: PluginContext): AdmissionPlugin {
  return {
    name: "DeviceRequests",
    isRequired: true,
    operations: ["CREATE", "UPDATE"],
    matches: ({ definition, subresource }) => definition.group === "resource.k8s.io" && subresource === "",
    async validate({ definition, name, namespace, object, old, operation }) {
      const { kind, group } = definition;
      const fields = deviceFields(kind, object!);
      // Do not recheck unchanged selectors, which may predate a limit.
      if (old && equalJson(fields, deviceFields(kind, old))) return;
      const { selectors, requests, path } = fields;
      const errors = [
        ...selectorErrors(selectors, "spec.selectors"),
        ...requests.flatMap((request, index) => requestErrors(request, `${path}[${index}]`)),
      ];
      const admin = requests.findIndex(({ exactly }) => exactly?.adminAccess);
      if (admin >= 0 && operation === "CREATE") {
        const problem = await adminAccessProblem(context, namespace);
        if (problem) errors.push(forbiddenField(`${path}[${admin}].adminAccess`, problem));
      }
      if (errors.length > 0) throw invalid({ group, kind, name }, errors);
    },
  };
}

/** Returns undefined if the namespace allows admin access. */
export async function adminAccessProblem(context: PluginContext, namespace: string): Promise<string | undefined> {
  const labels = (await context.namespace(namespace))?.metadata.labels;
  if (labels?.[adminLabel] === "true") return undefined;
  return `admin access to devices requires the \`${adminLabel}: true\` label on the containing namespace`;
}

interface DeviceFields {
  readonly selectors: readonly DeviceSelector[];
  readonly requests: readonly DeviceRequest[];
  readonly path: string;
}

function deviceFields(kind: string, object: KubeObject): DeviceFields {
  const path = kind === "ResourceClaimTemplate" ? "spec.spec.devices.requests" : "spec.devices.requests";
  const { spec } = object as Partial<Draft<ResourceClaim> & Draft<ResourceClaimTemplate> & Draft<DeviceClass>>;
  const claim = kind === "ResourceClaimTemplate" ? spec?.spec : spec;
  const selectors = kind === "DeviceClass" ? (spec?.selectors ?? []) : [];
  const requests = kind.startsWith("ResourceClaim") ? (claim?.devices?.requests ?? []) : [];
  return { selectors, requests, path };
}

function requestErrors({ exactly, firstAvailable = [] }: DeviceRequest, path: string): FieldError[] {
  return [
    ...selectorErrors(exactly?.selectors, `${path}.exactly.selectors`),
    ...firstAvailable.flatMap(({ selectors }, index) =>
      selectorErrors(selectors, `${path}.firstAvailable[${index}].selectors`),
    ),
  ];
}

function selectorErrors(selectors: readonly DeviceSelector[] = [], path: string): FieldError[] {
  return selectors.flatMap(({ cel }, index) => {
    const expression = cel?.expression ?? "";
    const { program, text } = compileCel(expression, deviceCelEnvironment);
    const field = `${path}[${index}].cel.expression`;
    if (!program) return [invalidValue(field, expression, `compilation failed: ${text}`)];
    const type = formatType(program.type);
    if (type !== "bool" && type !== "dyn") {
      return [invalidValue(field, expression, `must evaluate to bool or the unknown type, not ${type}`)];
    }
    const cost = estimateCost(expression, deviceCelEnvironment, estimateDeviceFieldSize);
    return cost > expressionCostMax ? [forbiddenField(field, "too complex, exceeds cost limit")] : [];
  });
}
