/**
 * Which claims are prepared on this node, for which pods and by which drivers. A record is on disk before a driver is
 * asked to prepare the claim, so that no claim stays prepared after a crash of the kubelet.
 */
import type { Logger } from "#lib/base/index.ts";
import type { KubeletHost } from "../host.ts";
import type { PreparedDevice } from "./driver-api.ts";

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

export class ClaimRecords {
  readonly #options: { readonly host: KubeletHost; readonly log: Logger; readonly directory: string };
  readonly #byUid = new Map<string, ClaimRecord>();

  constructor(options: { readonly host: KubeletHost; readonly log: Logger; readonly directory: string }) {
    this.#options = options;
  }

  get all(): readonly ClaimRecord[] {
    return [...this.#byUid.values()];
  }

  get(uid: string): ClaimRecord | undefined {
    return this.#byUid.get(uid);
  }

  ofPod(podUid: string): readonly ClaimRecord[] {
    return this.all.filter(({ pods }) => pods.includes(podUid));
  }

  async save(record: ClaimRecord): Promise<void> {
    await this.#options.host.writeFile(this.#fileOf(record.uid), JSON.stringify(record), 0o600);
    this.#byUid.set(record.uid, record);
  }

  async remove(uid: string): Promise<void> {
    await this.#options.host.removeTree(this.#fileOf(uid));
    this.#byUid.delete(uid);
  }

  /** Reads the records of the last run. */
  async load(): Promise<void> {
    const { host, directory } = this.#options;
    for (const file of await host.list(directory)) {
      const record = file.endsWith(".json") ? await this.#read(`${directory}/${file}`) : undefined;
      if (!record) continue;
      // After a restart of the machine the devices are no longer prepared, so each driver is asked again.
      const drivers = Object.fromEntries(Object.keys(record.drivers).map((name) => [name, null]));
      this.#byUid.set(record.uid, { ...record, drivers });
    }
  }

  /** Resolves with undefined for a file that a power failure has damaged. */
  async #read(file: string): Promise<ClaimRecord | undefined> {
    const content = await this.#options.host.readFile(file);
    try {
      return JSON.parse(new TextDecoder().decode(content)) as ClaimRecord;
    } catch (error) {
      this.#options.log.warn("the record of a prepared claim is damaged", { file, error });
      return undefined;
    }
  }

  #fileOf(uid: string): string {
    return `${this.#options.directory}/${uid}.json`;
  }
}
