/** A durable map from host paths to what the kubelet remembers about them. */
import * as v from "valibot";
import pLimit from "p-limit";
import { equalJson } from "#lib/base/index.ts";
import { tryDecodeJson } from "#lib/base/schema/index.ts";
import type { KubeletHost } from "../../host.ts";

/** Beyond this number, the oldest records are dropped. */
const recordsMax = 4_000;

export class PathIdentityRecords<T> {
  readonly #host: KubeletHost;
  readonly #file: string;
  readonly #schema: v.GenericSchema<T>;
  readonly #writing = pLimit(1);
  #records: ReadonlyMap<string, T> | undefined;

  constructor(host: KubeletHost, file: string, schema: v.GenericSchema<T>) {
    this.#host = host;
    this.#file = file;
    this.#schema = schema;
  }

  /** Rejects if the file is damaged. */
  async read(): Promise<ReadonlyMap<string, T>> {
    if (this.#records) return this.#records;
    const bytes = await this.#host.readFile(this.#file);
    const entries = bytes ? tryDecodeJson(v.array(v.tuple([v.string(), this.#schema])), bytes) : [];
    if (!entries) throw new Error(`${this.#file} is damaged; check that all disks are mounted, and delete the file`);
    return (this.#records ??= new Map(entries as [string, T][]));
  }

  /** Writes to the disk only if the record changes. `undefined` deletes the record. */
  set(path: string, record: T | undefined): Promise<void> {
    return this.#writing(async () => {
      const before = await this.read();
      if (equalJson(before.get(path), record)) return;
      const entries = [...before].filter(([key]) => key !== path).slice(1 - recordsMax);
      if (record !== undefined) entries.push([path, record]);
      await this.#host.writeFile(this.#file, JSON.stringify(entries), 0o600);
      this.#records = new Map(entries);
    });
  }
}
