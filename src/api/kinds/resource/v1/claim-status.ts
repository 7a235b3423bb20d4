/** Validation of ResourceClaim status: allocation, consumers and devices. */
import type { Draft } from "#api/meta/object.ts";
import { parseCidr } from "#lib/base/index.ts";
import { validateNodeSelector } from "../../core/v1/pod/validate-scheduling.ts";
import { validateOneOf, validateRequired } from "#api/meta/checks.ts";
import { byteLength } from "#api/meta/names.ts";
import { forbiddenField, invalidValue, tooLong, tooMany } from "#api/meta/status.ts";
import type { FieldError } from "#api/meta/status.ts";
import { validateConditions } from "#api/meta/validate-conditions.ts";
import { validateImmutable } from "#api/meta/validate-meta.ts";
import type {
  AllocatedDeviceStatus,
  AllocationResult,
  DeviceRequestAllocationResult,
  NetworkDeviceData,
  ResourceClaim,
} from "#api/types/resource.v1.ts";
import { validateBindingConditions } from "./binding.ts";
import { validateDeviceId, validateBoundedList, validateSet } from "./names.ts";
import {
  deviceConfigsMax,
  deviceRequestNames,
  deviceRequestsMax,
  validateDeviceConfiguration,
  validateRawObject,
  validateRequestReference,
  validateRequestReferences,
} from "./requests.ts";

const consumersMax = 256;
const conditionsMax = 8;
const dataBytesMax = 10 * 1024;
const interfaceNameBytesMax = 256;
const hardwareAddressBytesMax = 128;
const ipsMax = 16;
const uuid = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;

type DeviceId = Pick<AllocatedDeviceStatus, "driver" | "pool" | "device" | "shareID">;

const idOf = ({ driver, pool, device, shareID }: DeviceId): string =>
  [driver, pool, device, ...(shareID ? [shareID] : [])].join("/");

const allocatedIn = ({ status }: Draft<ResourceClaim>): ReadonlySet<string> =>
  new Set((status?.allocation?.devices?.results ?? []).map(idOf));

/** Removes the status of devices that are no longer allocated. */
export function dropDeallocatedDeviceStatus(next: Draft<ResourceClaim>, old: Draft<ResourceClaim>): void {
  const devices = next.status?.devices;
  if (!devices) return;
  const before = allocatedIn(old);
  const now = allocatedIn(next);
  const kept = devices.filter((each) => !before.has(idOf(each)) || now.has(idOf(each)));
  if (kept.length > 0) next.status!.devices = kept;
  else delete next.status!.devices;
}

export function validateClaimStatus(next: Draft<ResourceClaim>, old: Draft<ResourceClaim>): FieldError[] {
  const { allocation, reservedFor = [], devices } = next.status ?? {};
  const before = old.status ?? {};
  const allocated = allocatedIn(next);
  const errors = [
    ...validateSet(reservedFor, consumersMax, "status.reservedFor", {
      validate: (each, at) => [
        ...validateRequired(each.resource, `${at}.resource`),
        ...validateRequired(each.name, `${at}.name`),
        ...validateRequired(each.uid, `${at}.uid`),
      ],
      keyOf: ({ uid }) => uid,
    }),
    ...validateSet(devices, Number.POSITIVE_INFINITY, "status.devices", {
      validate: (each, at) => validateDeviceStatus(each, allocated, at),
      keyOf: idOf,
    }),
  ];
  if (reservedFor.length > 0 && allocation === undefined) {
    errors.push(forbiddenField("status.reservedFor", "may not be specified when `allocated` is not set"));
  } else if (next.metadata.deletionTimestamp !== undefined) {
    const known = new Set((before.reservedFor ?? []).map(({ uid }) => uid));
    const detail = "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set";
    if (reservedFor.some(({ uid }) => !known.has(uid))) errors.push(forbiddenField("status.reservedFor", detail));
  }
  if (allocation === undefined) return errors;
  const field = "status.allocation";
  if (before.allocation) return [...errors, ...validateImmutable(allocation, before.allocation, field)];
  return [...errors, ...validateAllocation(allocation, deviceRequestNames(next.spec?.devices ?? {}), field)];
}

function validateAllocation(allocation: AllocationResult, names: ReadonlySet<string>, path: string): FieldError[] {
  const { devices = {}, nodeSelector } = allocation;
  const validateResult = (result: DeviceRequestAllocationResult, at: string): FieldError[] => [
    ...validateRequestReference(result.request ?? "", names, `${at}.request`),
    ...validateDeviceId(result, at),
    ...validateBindingConditions(result, at),
    ...validateShareId(result.shareID, at),
  ];
  return [
    ...validateBoundedList(devices.results, deviceRequestsMax, `${path}.devices.results`, validateResult),
    // The list combines the configurations of the claim and of its classes.
    ...validateBoundedList(devices.config, 2 * deviceConfigsMax, `${path}.devices.config`, (each, at) => [
      ...validateOneOf(`${at}.source`, each.source, ["FromClaim", "FromClass"]),
      ...validateRequestReferences(each.requests, names, `${at}.requests`),
      ...validateDeviceConfiguration(each, at),
    ]),
    ...(nodeSelector ? validateNodeSelector(nodeSelector, `${path}.nodeSelector`) : []),
  ];
}

function validateShareId(id: string | undefined, path: string): FieldError[] {
  if (id === undefined || uuid.test(id)) return [];
  const detail =
    "uid must be in RFC 4122 normalized form, `xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx` with lowercase hexadecimal characters";
  return [invalidValue(`${path}.shareID`, id, detail)];
}

function validateDeviceStatus(
  device: AllocatedDeviceStatus,
  allocated: ReadonlySet<string>,
  path: string,
): FieldError[] {
  const { conditions = [], data, networkData } = device;
  const isAllocated = allocated.has(idOf(device));
  return [
    ...validateDeviceId(device, path),
    ...validateShareId(device.shareID, path),
    ...(isAllocated ? [] : [invalidValue(path, idOf(device), "must be an allocated device in the claim")]),
    ...(conditions.length > conditionsMax ? [tooMany(`${path}.conditions`, conditions.length, conditionsMax)] : []),
    ...validateConditions(conditions, `${path}.conditions`),
    ...(data === undefined ? [] : validateRawObject(data, `${path}.data`, dataBytesMax)),
    ...(networkData ? validateNetworkData(networkData, `${path}.networkData`) : []),
  ];
}

function validateNetworkData(data: NetworkDeviceData, path: string): FieldError[] {
  const { interfaceName = "", hardwareAddress = "", ips } = data;
  const isLong = byteLength(interfaceName) > interfaceNameBytesMax;
  const isLongAddress = byteLength(hardwareAddress) > hardwareAddressBytesMax;
  return [
    ...(isLong ? [tooLong(`${path}.interfaceName`, interfaceNameBytesMax)] : []),
    ...(isLongAddress ? [tooLong(`${path}.hardwareAddress`, hardwareAddressBytesMax)] : []),
    ...validateSet(ips, ipsMax, `${path}.ips`, { validate: validateInterfaceAddress, keyOf: (each) => each }),
  ];
}

function validateInterfaceAddress(address: string, path: string): FieldError[] {
  if (parseCidr(address)) return [];
  const detail = "must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)";
  return [invalidValue(path, address, detail)];
}
