/** Constraints between the devices of one claim: attributes that must match or differ. Pure. */
import type { DeviceAttribute, DeviceConstraint } from "#api/types/resource.v1.ts";
import { getKey } from "#lib/base/index.ts";
import type { PooledDevice } from "./pools.ts";

/** A device and the names of its request: `request`, plus `request/alternative` for a subrequest. */
export interface ConstrainedDevice {
  readonly names: readonly string[];
  readonly device: PooledDevice;
}

/** Reports whether the constraint allows adding the device `next` to `others`. */
export function satisfiesDeviceConstraint(
  constraint: DeviceConstraint,
  others: readonly ConstrainedDevice[],
  next: ConstrainedDevice,
): boolean {
  const { requests = [], matchAttribute, distinctAttribute } = constraint;
  const concerns = ({ names }: ConstrainedDevice) =>
    requests.length === 0 || names.some((each) => requests.includes(each));
  if (!concerns(next)) return true;
  const valuesOf = ({ device }: ConstrainedDevice) =>
    attributeValues(device, matchAttribute ?? distinctAttribute ?? "");
  const own = valuesOf(next);
  if (own.size === 0) return false;
  const theirs = others.filter(concerns).map(valuesOf);
  if (matchAttribute === undefined) return theirs.every((each) => each.isDisjointFrom(own));
  return theirs.reduce((common, each) => common.intersection(each), own).size > 0;
}

/**
 * Returns the values of an attribute with their types. A driver may leave its own domain out of the attribute's name.
 */
function attributeValues({ driver, device }: PooledDevice, name: string): ReadonlySet<string> {
  const { attributes = {} } = device;
  const attribute =
    getKey(attributes, name) ??
    (name.startsWith(`${driver}/`) ? getKey(attributes, name.slice(driver.length + 1)) : undefined);
  return new Set(
    Object.entries(attribute ?? {}).flatMap(([type, value]) => typed(type as keyof DeviceAttribute, value)),
  );
}

function typed(type: keyof DeviceAttribute, value: unknown): readonly string[] {
  const values = Array.isArray(value) ? value : [value];
  return values.map((each) => `${type.replace(/s$/, "")} ${String(each)}`);
}
