/**
 * Serializes values as MessagePack, prefixed with a format name and version. This is the only file that imports
 * msgpackr, whose `msgpackr/pack` is plain JavaScript for Bun, Node and Deno. Use it only for data from the same
 * cluster, the same machine or the administrator. Untrusted clients send JSON.
 */
import { Packr } from "msgpackr/pack";
import type { FormatVersions } from "#lib/base/index.ts";
import { type Schema, validate } from "#lib/base/schema/index.ts";

/** The bytes are in a different format or version. */
export class PackError extends Error {
  override readonly name = "PackError";
}

/**
 * With records, msgpackr writes the keys of objects of the same shape only once. Unless `structuredClone` is false, it reads
 * references, with which a kilobyte can expand to gigabytes.
 */
const packr = new Packr({ useRecords: true, copyBuffers: true, structuredClone: false });

export class PackedFormat<T> {
  readonly #name: string;
  readonly #versions: FormatVersions;
  readonly #validate: (value: unknown) => T;

  /**
   * @param name the format's name, used in error messages
   * @param versions an entry of `formatVersions`, or the only version
   * @param schema required unless this binary wrote the bytes itself
   */
  constructor(name: string, versions: FormatVersions | number, schema?: Schema<T>) {
    this.#name = name;
    this.#versions =
      typeof versions === "number" ? { writes: versions, readsMin: versions, readsMax: versions } : versions;
    this.#validate = (value) => (schema ? validate(schema, value, `this ${name}`) : value) as T;
  }

  pack(value: T): Uint8Array<ArrayBuffer> {
    return new Uint8Array(packr.pack([this.#name, this.#versions.writes, value]));
  }

  /** Throws PackError for another name or version, and SchemaError for an invalid value. */
  unpack(bytes: Uint8Array): T {
    const [name, version, value] = this.#read(bytes);
    if (name !== this.#name) throw new PackError(`this is not a valid ${this.#name}`);
    const { readsMin, readsMax } = this.#versions;
    if (typeof version === "number" && readsMin <= version && version <= readsMax) return this.#validate(value);
    throw new PackError(`this ${name} has version ${String(version)}; this binary reads version ${readsMax}`);
  }

  #read(bytes: Uint8Array): readonly unknown[] {
    try {
      const value: unknown = packr.unpack(bytes);
      return Array.isArray(value) ? value : [];
    } catch (cause) {
      throw new PackError(`this is not a valid ${this.#name}`, { cause });
    }
  }
}
