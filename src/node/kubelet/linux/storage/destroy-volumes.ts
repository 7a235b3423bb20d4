/** Unmounts and removes this node's pod mounts under the driver directory, for `agent reset`. */
import { dirname } from "node:path/posix";
import type { Logger } from "#lib/base/index.ts";
import { podsDirectoryOf } from "../../base.ts";
import { VolumeRecords } from "../../storage/csi/volume-records.ts";
import { removeVolumeViews } from "../../volumes/volume-views.ts";
import { createLinuxHost } from "../linux-host.ts";

/** Does not call the drivers, whose containers have already stopped. Volume data is kept. */
export async function destroyDriverMounts(of: {
  readonly kubeletDirectory: string;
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
  const directories = { host, directory: of.kubeletDirectory, driverDirectory: of.root };
  for (const uid of await host.list(podsDirectoryOf(of.kubeletDirectory))) await removeVolumeViews(directories, uid);
}
