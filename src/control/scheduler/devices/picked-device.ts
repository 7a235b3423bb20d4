/** What the search of the allocator finds. */
import type { DeviceClass, ExactDeviceRequest } from "#api/types/resource.v1.ts";
import type { Consumption } from "./capacity.ts";
import type { PooledDevice } from "./pools.ts";

export interface PickedDevice {
  readonly claim: number;
  readonly option: RequestOption;
  readonly device: PooledDevice;
  readonly consumption: Consumption;
}

/** A RequestOption is a request, or one of its alternatives, prepared for one node. */
export interface RequestOption {
  /** `name` is the name in the result: `request`, or `request/alternative`. */
  readonly name: string;
  /** `names` holds the names by which constraints and configurations may refer to it. */
  readonly names: readonly string[];
  readonly ask: ExactDeviceRequest;
  readonly deviceClass: DeviceClass;
  readonly takesAll: boolean;
  readonly count: number;
  /** The devices are in the order in which they are tried. */
  readonly devices: readonly PooledDevice[];
  /** Returns what the request would take of the device; undefined if it does not select the device. */
  readonly suits: (device: PooledDevice) => Consumption | undefined;
}
