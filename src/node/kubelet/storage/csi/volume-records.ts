/**
 * Records what CSI drivers may have mounted for this node's pods. A path is recorded before the driver is called, so a
 * restarted kubelet can undo every mount without the API.
 */
import * as v from "valibot";
import type { Logger } from "#lib/base/index.ts";
import { decodeJson, type Infer } from "#lib/base/schema/index.ts";
import type { KubeletHost } from "../../host.ts";
import { csiDirectoryOf } from "./plan.ts";

/** Upstream's `vol_data.json`, which some drivers read as a map of strings. The last three keys are kubun's own. */
const volumeRecordSchema = v.object({
  specVolID: v.string(),
  volumeHandle: v.string(),
  driverName: v.string(),
  nodeName: v.string(),
  /** Name of the VolumeAttachment. Empty if the volume needs none. */
  attachmentID: v.string(),
  volumeLifecycleMode: v.picklist(["Persistent", "Ephemeral"]),
  /** `noPodUid` for a volume that no pod uses anymore, but that the driver has not unstaged yet. */
  podUid: v.string(),
  /** Empty if the driver has definitely staged nothing. */
  stagedAt: v.string(),
  publishedAt: v.string(),
});
export type VolumeRecord = Infer<typeof volumeRecordSchema>;

export const noPodUid = "";

export interface VolumeRecordsOptions {
  readonly host: KubeletHost;
  readonly log: Logger;
  readonly root: string;
  readonly nodeName: string;
}

type RecordName = Pick<VolumeRecord, "podUid" | "specVolID">;

export class VolumeRecords {
  readonly #options: VolumeRecordsOptions;
  /** Keyed by file path. */
  readonly #records = new Map<string, VolumeRecord>();

  constructor(options: VolumeRecordsOptions) {
    this.#options = options;
  }

  get all(): readonly VolumeRecord[] {
    return [...this.#records.values()];
  }

  get(name: RecordName): VolumeRecord | undefined {
    return this.#records.get(this.#fileOf(name));
  }

  async save(record: VolumeRecord): Promise<VolumeRecord> {
    const file = this.#fileOf(record);
    const text = JSON.stringify(record);
    if (text !== JSON.stringify(this.#records.get(file))) await this.#options.host.writeFile(file, text, 0o640);
    this.#records.set(file, record);
    return record;
  }

  async remove(name: RecordName): Promise<void> {
    const { host, root } = this.#options;
    await host.storage.removeMountPoint(this.#fileOf(name), `${root}/${name.podUid === noPodUid ? "plugins" : "pods"}`);
    this.#records.delete(this.#fileOf(name));
  }

  /** Loads the records of the previous run. Ignores the records of another kubelet with the same root. */
  async load(): Promise<void> {
    const { host, root, log, nodeName } = this.#options;
    for (const podUid of [noPodUid, ...(await host.list(`${root}/pods`))]) {
      for (const specVolID of await host.list(this.#directoryOf(podUid))) {
        const file = this.#fileOf({ podUid, specVolID });
        try {
          const content = await host.readFile(file);
          const record = content && decodeJson(v.unknown(), content, file);
          // Records written by upstream's kubelet lack kubun's keys.
          if (!v.is(volumeRecordSchema, record)) continue;
          if (record.podUid === podUid && record.nodeName === nodeName) this.#records.set(file, record);
        } catch (error) {
          // Only a power failure corrupts the file, and a power failure has also removed the mounts.
          log.warn("failed to decode a CSI volume record", { file, error });
        }
      }
    }
  }

  #fileOf({ podUid, specVolID }: RecordName): string {
    return `${this.#directoryOf(podUid)}/${specVolID}/vol_data.json`;
  }

  #directoryOf(podUid: string): string {
    const { root } = this.#options;
    return podUid === noPodUid ? `${root}/plugins/kubun.dev/unstaging` : csiDirectoryOf(root, podUid);
  }
}
