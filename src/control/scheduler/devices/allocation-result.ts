/**
 * Builds the AllocationResult for a claim's status: its devices, their configuration, and the nodes that can access
 * them. Pure.
 */
import { semanticallyEqual } from "#api/index.ts";
import type { NodeSelector, NodeSelectorRequirement } from "#api/types/core.v1.ts";
import type {
  AllocationResult,
  DeviceAllocationConfiguration,
  DeviceRequestAllocationResult,
  ResourceClaim,
} from "#api/types/resource.v1.ts";
import type { SelectedDevice } from "./selected-device.ts";
import { formatConsumption } from "./capacity.ts";
import type { DeviceLocation } from "./pools.ts";

export function allocationResult(
  claim: ResourceClaim,
  picked: readonly SelectedDevice[],
  nodeName: string,
): AllocationResult {
  const config = configuration(claim, picked);
  const nodeSelector = selectorOf(
    picked.map(({ device }) => (device.device.bindsToNode ? { nodeName } : device.location)),
  );
  return {
    devices: { results: picked.map(deviceResult), ...(config.length > 0 ? { config } : {}) },
    ...(nodeSelector ? { nodeSelector } : {}),
  };
}

function deviceResult({ option, device, consumption }: SelectedDevice): DeviceRequestAllocationResult {
  const { driver, pool, device: own } = device;
  const { adminAccess, tolerations = [] } = option.ask;
  const { bindingConditions = [], bindingFailureConditions = [] } = own;
  return {
    request: option.name,
    driver,
    pool: pool.id.slice(driver.length + 1),
    device: own.name,
    ...(adminAccess ? { adminAccess } : {}),
    ...(tolerations.length > 0 ? { tolerations: [...tolerations] } : {}),
    ...(bindingConditions.length > 0 ? { bindingConditions, bindingFailureConditions } : {}),
    ...(own.allowMultipleAllocations ? { consumedCapacity: formatConsumption(consumption) } : {}),
  };
}

/**
 * Later entries override earlier ones, so the claim's entries come last. An entry without requests applies to all
 * requests.
 */
function configuration({ spec }: ResourceClaim, picked: readonly SelectedDevice[]): DeviceAllocationConfiguration[] {
  const options = [...new Set(picked.map(({ option }) => option))];
  const byClass = Map.groupBy(options, ({ deviceClass }) => deviceClass);
  const ofClasses = [...byClass].flatMap(([deviceClass, users]) =>
    (deviceClass.spec?.config ?? []).map((each): DeviceAllocationConfiguration => {
      return { source: "FromClass", requests: users.map(({ name }) => name), ...each };
    }),
  );
  const isMeant = (names: readonly string[]) => options.some((each) => each.names.some((name) => names.includes(name)));
  const ofClaim = (spec?.devices?.config ?? []).flatMap((each): DeviceAllocationConfiguration[] => {
    return !each.requests?.length || isMeant(each.requests) ? [{ source: "FromClaim", ...each }] : [];
  });
  return [...ofClasses, ...ofClaim];
}

/** Returns a selector for the nodes that can access all the devices, or undefined for all nodes. */
function selectorOf(locations: readonly DeviceLocation[]): NodeSelector | undefined {
  const local = locations.find(({ nodeName }) => nodeName);
  if (local) {
    const isThere = { key: "metadata.name", operator: "In" as const, values: [local.nodeName!] };
    return { nodeSelectorTerms: [{ matchFields: [isThere] }] };
  }
  // Validation allows only one term in the selector of a slice.
  const terms = locations.flatMap((each) => (each.allNodes ? [] : (each.nodeSelector?.nodeSelectorTerms ?? [])));
  const matchFields = distinct(terms.flatMap((each) => each.matchFields ?? []));
  const matchExpressions = distinct(terms.flatMap((each) => each.matchExpressions ?? []));
  if (matchFields.length + matchExpressions.length === 0) return undefined;
  const term = {
    ...(matchFields.length > 0 ? { matchFields } : {}),
    ...(matchExpressions.length > 0 ? { matchExpressions } : {}),
  };
  return { nodeSelectorTerms: [term] };
}

function distinct(requirements: readonly NodeSelectorRequirement[]): NodeSelectorRequirement[] {
  return requirements.filter((each, at) => requirements.findIndex((other) => semanticallyEqual(each, other)) === at);
}
