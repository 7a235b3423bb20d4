/**
 * Records which claims are prepared on this node, for which pods and by which drivers. A record is written before the
 * driver is called, so that a kubelet crash cannot leak a prepared claim.
 */
import * as v from "valibot";
import { mapValues } from "#lib/base/index.ts";
import { dictionary, type Infer, opaqueObject } from "#lib/base/schema/index.ts";
import type { PreparedDevice } from "./driver-api.ts";
import { CheckpointStore, type CheckpointStoreOptions } from "./records.ts";

const resourceClaimCheckpointSchema = v.object({
  namespace: v.string(),
  name: v.string(),
  uid: v.string(),
  /** UIDs of the pods that use the claim. */
  pods: v.array(v.string()),
  /** Prepared devices by driver name. Null until the driver has responded. */
  drivers: dictionary(v.nullable(v.array(opaqueObject<PreparedDevice>()))),
});
export type ResourceClaimCheckpoint = Infer<typeof resourceClaimCheckpointSchema>;

export class ResourceClaimCheckpoints extends CheckpointStore<ResourceClaimCheckpoint> {
  constructor(options: CheckpointStoreOptions) {
    super(options, resourceClaimCheckpointSchema);
  }

  ofPod(podUid: string): readonly ResourceClaimCheckpoint[] {
    return this.all.filter(({ pods }) => pods.includes(podUid));
  }

  /**
   * Marks all devices as unprepared, so that each driver is called again. The node may have rebooted, which resets the
   * devices.
   */
  override load(): Promise<void> {
    return super.load(withoutDevices);
  }

  /** Needs no write, which could fail on a full disk, because `load` forgets the devices too. */
  forgetDevices(record: ResourceClaimCheckpoint): void {
    this.setInMemory(withoutDevices(record));
  }
}

const withoutDevices = (record: ResourceClaimCheckpoint): ResourceClaimCheckpoint => ({
  ...record,
  drivers: mapValues(record.drivers, () => null),
});
