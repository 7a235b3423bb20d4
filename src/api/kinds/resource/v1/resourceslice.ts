import type { Draft } from "#api/meta/object.ts";
import { ageColumn, nameColumn, textColumn } from "../../columns.ts";
import { validateDriverName } from "../../core/v1/driver-name.ts";
import { validateNodeSelector } from "../../core/v1/pod/validate-scheduling.ts";
import { validateDns1123Label, validateDns1123Subdomain } from "#api/meta/checks.ts";
import { invalidValue, required } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { formatTime } from "#api/meta/time.ts";
import { validateImmutable, validateNonnegative } from "#api/meta/validate-meta.ts";
import { defineResource } from "../../resource-definition.ts";
import type { CounterSet, Device, ResourceSlice, ResourceSliceSpec } from "#api/types/resource.v1.ts";
import { validateCounters, validateDevice } from "./device.ts";
import { validatePoolName, validateSet } from "./names.ts";

const devicesMax = 128;
/** The limit if any device has taints, counters or list attributes. */
const complexDevicesMax = 64;
const counterSetsMax = 8;

export const resourceSlices = defineResource<ResourceSlice>({
  group: "resource.k8s.io",
  version: "v1",
  kind: "ResourceSlice",
  plural: "resourceslices",
  namespaced: false,
  returnsDeleted: true,
  hasGeneration: true,
  defaults: defaultRequiredFields,
  prepareForCreate: (slice, { nowMs }) => datedTaints(slice, nowMs),
  prepareForUpdate: (next, _old, { nowMs }) => datedTaints(next, nowMs),
  validate: ({ spec }) => validateSpec(spec ?? ({} as ResourceSliceSpec), "spec"),
  validateUpdate: ({ spec: next }, { spec: old }) => [
    ...validateImmutable(next?.pool?.name, old?.pool?.name, "spec.pool.name"),
    ...validateImmutable(next?.driver, old?.driver, "spec.driver"),
    ...validateImmutable(next?.nodeName, old?.nodeName, "spec.nodeName"),
  ],
  selectableFields: ({ spec }) => ({
    "spec.nodeName": spec?.nodeName ?? "",
    "spec.driver": spec?.driver ?? "",
    "spec.pool.name": spec?.pool?.name ?? "",
  }),
  columns: [
    nameColumn,
    textColumn("Node", "Node with the devices, if it is a single one", ({ spec }) => spec?.nodeName ?? ""),
    textColumn("Driver", "Driver of the devices", ({ spec }) => spec?.driver ?? ""),
    textColumn("Pool", "Pool that the slice belongs to", ({ spec }) => spec?.pool?.name ?? ""),
    ageColumn,
  ],
});

/** A worker can omit these fields, which the scheduler reads. Go's decoder also sets them to zero. */
function defaultRequiredFields({ spec }: Draft<ResourceSlice>): void {
  if (spec?.pool) spec.pool.generation ??= 0;
  const { devices = [], sharedCounters = [] } = spec ?? {};
  const counterSets = [...sharedCounters, ...devices.flatMap(({ consumesCounters = [] }) => consumesCounters)];
  const amounts = [...counterSets.map(({ counters }) => counters), ...devices.map(({ capacity }) => capacity)];
  for (const byName of amounts) for (const amount of Object.values(byName ?? {})) amount.value ??= "0";
}

function datedTaints({ spec }: Draft<ResourceSlice>, nowMs: number): void {
  for (const { taints = [] } of spec?.devices ?? []) for (const taint of taints) taint.timeAdded ??= formatTime(nowMs);
}

function validateSpec(spec: ResourceSliceSpec, path: string): FieldError[] {
  const { driver = "", pool, devices, sharedCounters, perDeviceNodeSelection = false } = spec;
  const errors = [
    ...validateDriverName(driver, `${path}.driver`),
    ...validatePoolName(pool?.name ?? "", `${path}.pool.name`),
    ...validateNonnegative(pool?.generation ?? 0, `${path}.pool.generation`),
    ...validateNodeSelection(spec, path, { alsoPerDevice: true }),
  ];
  if ((pool?.resourceSliceCount ?? 0) <= 0) {
    const field = `${path}.pool.resourceSliceCount`;
    errors.push(invalidValue(field, pool?.resourceSliceCount ?? 0, "must be greater than zero"));
  }
  if (sharedCounters && devices) {
    errors.push(invalidValue(path, "", "only one of `sharedCounters` or `devices` is allowed"));
  }
  const max = (devices ?? []).some(isComplex) ? complexDevicesMax : devicesMax;
  const validateOne = (device: Device, at: string): FieldError[] => [
    ...validateDevice(device, at),
    ...validateDeviceNodes(device, at, perDeviceNodeSelection),
  ];
  return [
    ...errors,
    ...validateSet(devices, max, `${path}.devices`, { validate: validateOne, keyOf: ({ name }) => name }),
    ...validateSet(sharedCounters, counterSetsMax, `${path}.sharedCounters`, {
      validate: validateCounterSet,
      keyOf: ({ name }) => name,
    }),
  ];
}

function isComplex({ taints = [], consumesCounters = [], attributes = {} }: Device): boolean {
  const hasLists = Object.values(attributes).some((each) => each.ints ?? each.bools ?? each.strings ?? each.versions);
  return taints.length > 0 || consumesCounters.length > 0 || hasLists;
}

/**
 * Validates which nodes can access the devices: a single node, selected nodes, or all. A slice may instead defer this
 * to each device.
 */
function validateNodeSelection(
  selection: Pick<ResourceSliceSpec, "nodeName" | "nodeSelector" | "allNodes" | "perDeviceNodeSelection">,
  path: string,
  { alsoPerDevice }: { readonly alsoPerDevice: boolean },
): FieldError[] {
  const { nodeName, nodeSelector, allNodes, perDeviceNodeSelection } = selection;
  const errors: FieldError[] = [];
  const given: string[] = [];
  if (nodeName === "") {
    const detail = alsoPerDevice ? "must be either unset or set to a non-empty string" : "must not be empty";
    errors.push(invalidValue(`${path}.nodeName`, nodeName, detail));
  } else if (nodeName !== undefined) {
    given.push("`nodeName`");
    errors.push(...validateDns1123Subdomain(nodeName, `${path}.nodeName`));
  }
  if (nodeSelector) {
    given.push("`nodeSelector`");
    errors.push(...validateNodeSelector(nodeSelector, `${path}.nodeSelector`));
    const terms = nodeSelector.nodeSelectorTerms ?? [];
    if (alsoPerDevice && terms.length !== 1) {
      const field = `${path}.nodeSelector.nodeSelectorTerms`;
      errors.push(invalidValue(field, terms, "must have exactly one node selector term"));
    }
  }
  for (const [name, value] of Object.entries({ allNodes, perDeviceNodeSelection })) {
    if (value) given.push(`\`${name}\``);
    else if (value === false)
      errors.push(invalidValue(`${path}.${name}`, value, "must be either unset or set to true"));
  }
  const oneOf = alsoPerDevice
    ? "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required"
    : "exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when `perDeviceNodeSelection` is set to true in the ResourceSlice spec";
  if (given.length === 0) errors.push(required(path, oneOf));
  if (given.length > 1) {
    const detail = alsoPerDevice ? `${oneOf}, but multiple fields are set` : oneOf;
    errors.push(invalidValue(path, `{${given.join(", ")}}`, detail));
  }
  return errors;
}

function validateDeviceNodes(device: Device, path: string, isPerDevice: boolean): FieldError[] {
  const { nodeName, nodeSelector, allNodes } = device;
  const selection = {
    ...(nodeName === undefined ? {} : { nodeName }),
    ...(nodeSelector === undefined ? {} : { nodeSelector }),
    ...(allNodes === undefined ? {} : { allNodes }),
  };
  if (isPerDevice) return validateNodeSelection(selection, path, { alsoPerDevice: false });
  if (Object.keys(selection).length === 0) return [];
  const detail =
    "`nodeName`, `nodeSelector` and `allNodes` can only be set if `perDeviceNodeSelection` is set to true in the ResourceSlice spec";
  return [invalidValue(path, null, detail)];
}

function validateCounterSet({ name, counters = {} }: CounterSet, path: string): FieldError[] {
  return [
    ...(name ? validateDns1123Label(name, `${path}.name`) : [required(`${path}.name`)]),
    ...validateCounters(counters, `${path}.counters`),
  ];
}
