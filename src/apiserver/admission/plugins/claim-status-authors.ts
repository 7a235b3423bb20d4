/**
 * ClaimStatusAuthors: parts of a ResourceClaim's status require their own permissions (KEP-4817). Allocations and
 * reservations require `resourceclaims/binding`. Device status requires `resourceclaims/driver`, for either the
 * driver's own node or all nodes.
 */
import { type Draft, forbiddenField, invalid, semanticallyEqual, type FieldError } from "#api/index.ts";
import { serviceAccountPrefix } from "#api/kubun/index.ts";
import type { AllocatedDeviceStatus, AllocationResult, ResourceClaim } from "#api/types/resource.v1.ts";
import { accessDeniedError, type ResourceAttributes } from "../../authz/attributes.ts";
import type { UserInfo } from "../../types.ts";
import { adminAccessProblem } from "./device-requests.ts";
import { forResource, type AdmissionPlugin, type AdmissionRequest, type PluginContext } from "../plugin.ts";

const group = "resource.k8s.io";
const nodeNameKey = "authentication.kubernetes.io/node-name";

export function claimStatusRestriction(context: PluginContext): AdmissionPlugin {
  return {
    name: "ClaimStatusAuthors",
    isRequired: true,
    operations: ["UPDATE"],
    matches: forResource({ group, resource: "resourceclaims" }, "status"),
    async validate(request) {
      const { definition, name, namespace, object } = request;
      const errors = [...(await bindingErrors(context, request)), ...(await driverErrors(context, request))];
      const results = (object as Draft<ResourceClaim>).status?.allocation?.devices?.results ?? [];
      const admin = results.findIndex(({ adminAccess }) => adminAccess);
      const problem = admin >= 0 ? await adminAccessProblem(context, namespace) : undefined;
      if (problem) errors.push(forbiddenField(`status.allocation.devices.results[${admin}].adminAccess`, problem));
      if (errors.length > 0) throw invalid({ group, kind: definition.kind, name }, errors);
    },
  };
}

const statuses = ({ object, old }: AdmissionRequest) =>
  [(object as Draft<ResourceClaim>).status ?? {}, (old as Draft<ResourceClaim>).status ?? {}] as const;

/** Returns the verb that has to be granted: `update` or `patch`. */
const verbOf = ({ client }: AdmissionRequest): string => client?.verb ?? "update";

async function bindingErrors(context: PluginContext, request: AdmissionRequest): Promise<FieldError[]> {
  const [next, old] = statuses(request);
  const bindingFields = ({ allocation, reservedFor = [] }: typeof next) => [allocation, reservedFor];
  if (semanticallyEqual(bindingFields(next), bindingFields(old))) return [];
  const verb = verbOf(request);
  const resource = "resourceclaims/binding";
  const attributes: ResourceAttributes = { type: "resource", verb, group, resource, namespace: "", name: "" };
  if (await context.allows(request.user, attributes)) return [];
  const needs = `changing status.allocation or status.reservedFor requires resource="${resource}", verb="${verb}"`;
  return [
    forbiddenField("status.allocation", `${needs} permission: ${accessDeniedError(request.user, attributes).message}`),
  ];
}

async function driverErrors(context: PluginContext, request: AdmissionRequest): Promise<FieldError[]> {
  const [next, old] = statuses(request);
  // Deallocating also removes the device status, which needs no driver permission.
  if (!next.allocation) return [];
  const { user, namespace } = request;
  const verb = verbOf(request);
  const isOnNode = isFromNodeOf(user, next.allocation);
  const verbs = [...(isOnNode ? [`associated-node:${verb}`] : []), `arbitrary-node:${verb}`];
  const resource = "resourceclaims/driver";
  const errors: FieldError[] = [];
  for (const name of changedDrivers(next.devices, old.devices)) {
    const attributes = verbs.map((each): ResourceAttributes => {
      return { type: "resource", verb: each, group, resource, namespace, name };
    });
    if (await context.allows(user, ...attributes)) continue;
    const needs = `changing status.devices requires resource="${resource}", verb="[${verbs.join(" ")}]"`;
    errors.push(
      forbiddenField("status.devices", `${needs} permission: ${accessDeniedError(user, attributes[0]!).message}`),
    );
  }
  return errors;
}

function changedDrivers(
  next: readonly AllocatedDeviceStatus[] = [],
  old: readonly AllocatedDeviceStatus[] = [],
): readonly string[] {
  const isIn = (list: readonly AllocatedDeviceStatus[], device: AllocatedDeviceStatus) =>
    list.some((each) => semanticallyEqual(each, device));
  const changed = [...next.filter((each) => !isIn(old, each)), ...old.filter((each) => !isIn(next, each))];
  return [...new Set(changed.map(({ driver }) => driver))].sort();
}

/** Reports whether all devices are on the node of the pod that the user's token was issued for. */
function isFromNodeOf({ username, extra = {} }: UserInfo, { nodeSelector }: AllocationResult): boolean {
  const [node, ...more] = extra[nodeNameKey] ?? [];
  if (!username.startsWith(serviceAccountPrefix) || node === undefined || more.length > 0) return false;
  const onNode = { key: "metadata.name", operator: "In", values: [node] };
  return semanticallyEqual(nodeSelector?.nodeSelectorTerms, [{ matchFields: [onNode] }]);
}
