/** Stores device records that survive a kubelet restart, one file per record. */
import { basename } from "node:path/posix";
import type { Logger } from "#lib/base/index.ts";
import { decodeJson, type Schema } from "#lib/base/schema/index.ts";
import type { KubeletHost } from "../host.ts";

export interface CheckpointStoreOptions {
  readonly host: KubeletHost;
  readonly log: Logger;
  readonly directory: string;
}

export class CheckpointStore<T extends { readonly uid: string }> {
  readonly #options: CheckpointStoreOptions;
  readonly #schema: Schema<T>;
  readonly #byUid = new Map<string, T>();
  readonly #damaged = new Set<string>();

  constructor(options: CheckpointStoreOptions, schema: Schema<T>) {
    this.#schema = schema;
    this.#options = options;
  }

  get all(): readonly T[] {
    return [...this.#byUid.values()];
  }

  /** UIDs whose record `load` could not read. A UID stays in this set until `remove` is called. */
  get damaged(): ReadonlySet<string> {
    return this.#damaged;
  }

  get(uid: string): T | undefined {
    return this.#byUid.get(uid);
  }

  async save(record: T): Promise<void> {
    await this.#options.host.writeFile(this.#fileOf(record.uid), JSON.stringify(record), 0o600);
    this.setInMemory(record);
  }

  protected setInMemory(record: T): void {
    this.#byUid.set(record.uid, record);
  }

  async remove(uid: string): Promise<void> {
    await this.#options.host.removeTree(this.#fileOf(uid));
    this.#byUid.delete(uid);
    this.#damaged.delete(uid);
  }

  /** Loads the records of the previous run. `revise` drops the parts of a record that a restart invalidates. */
  async load(revise = (record: T) => record): Promise<void> {
    const { host, directory } = this.#options;
    for (const file of await host.list(directory)) {
      const record = file.endsWith(".json") ? await this.#read(`${directory}/${file}`) : undefined;
      if (record) this.#byUid.set(record.uid, revise(record));
    }
  }

  /** Returns undefined for a corrupt file, as left by a power failure. */
  async #read(file: string): Promise<T | undefined> {
    const content = await this.#options.host.readFile(file);
    try {
      return decodeJson(this.#schema, content ?? "", file) as T;
    } catch (error) {
      this.#options.log.warn("failed to decode a device record", { file, error });
      this.#damaged.add(basename(file, ".json"));
      return undefined;
    }
  }

  #fileOf(uid: string): string {
    return `${this.#options.directory}/${uid}.json`;
  }
}
