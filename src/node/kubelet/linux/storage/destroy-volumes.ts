/** Detaches and removes what CSI drivers have mounted for the pods of this node, for `agent reset`. */
import { dirname } from "node:path/posix";
import type { Logger } from "#lib/base/index.ts";
import { VolumeRecords } from "../../storage/csi/volume-records.ts";
import { createLinuxHost } from "../linux-host.ts";

/** The drivers are not asked: their containers have ended. The data of the volumes stays. */
export async function destroyCsiMounts(of: {
  readonly root: string;
  readonly nodeName: string;
  readonly log: Logger;
}): Promise<void> {
  const host = createLinuxHost({ directory: of.root });
  const records = new VolumeRecords({ ...of, host });
  await records.load();
  for (const record of records.all) {
    for (const path of [record.publishedAt, record.stagedAt]) {
      if (path !== "") await host.storage.removeMountPoint(path, dirname(dirname(path)));
    }
    await records.remove(record);
  }
}
