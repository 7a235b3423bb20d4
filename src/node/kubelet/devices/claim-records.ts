/**
 * Which claims are prepared on this node, for which pods and by which drivers. A record is on disk before a driver is
 * asked to prepare the claim, so that no claim stays prepared after a crash of the kubelet.
 */
import { mapValues } from "#lib/base/index.ts";
import type { PreparedDevice } from "./driver-api.ts";
import { Records } from "./records.ts";

export interface ClaimRecord {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
  /** `pods` has the uids of the pods that use the claim. */
  readonly pods: readonly string[];
  /**
   * `drivers` has the prepared devices by driver. The value is null if the driver was asked, or will be, and has not
   * answered.
   */
  readonly drivers: Readonly<Record<string, readonly PreparedDevice[] | null>>;
}

export class ClaimRecords extends Records<ClaimRecord> {
  ofPod(podUid: string): readonly ClaimRecord[] {
    return this.all.filter(({ pods }) => pods.includes(podUid));
  }

  /** After a restart of the machine the devices are no longer prepared, so each driver is asked again. */
  override load(): Promise<void> {
    return super.load((record) => ({ ...record, drivers: mapValues(record.drivers, () => null) }));
  }
}
