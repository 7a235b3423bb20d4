/** Types for the allocator's search results. */
import type { DeviceClass, ExactDeviceRequest } from "#api/types/resource.v1.ts";
import type { CapacityConsumption } from "./capacity.ts";
import type { PooledDevice } from "./pools.ts";

export interface SelectedDevice {
  readonly claim: number;
  readonly option: DeviceRequestOption;
  readonly device: PooledDevice;
  readonly consumption: CapacityConsumption;
}

/** A request or one of its subrequests, prepared for one node. */
export interface DeviceRequestOption {
  /** The name used in the result: `request` or `request/alternative`. */
  readonly name: string;
  /** The names by which constraints and configurations can refer to it. */
  readonly names: readonly string[];
  readonly ask: ExactDeviceRequest;
  readonly deviceClass: DeviceClass;
  readonly takesAll: boolean;
  readonly count: number;
  /** Candidate devices, in search order. */
  readonly devices: readonly PooledDevice[];
  /** Returns the capacity that the request would consume, or undefined if it does not match the device. */
  readonly suits: (device: PooledDevice) => CapacityConsumption | undefined;
}
