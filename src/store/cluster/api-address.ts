/**
 * The record of the API's floating address: its value, and the server that currently holds it
 * (docs/internals/nodes.md#the-floating-api-address).
 */
import * as v from "valibot";
import { equalJson } from "#lib/base/index.ts";
import type { Infer } from "#lib/base/schema/index.ts";
import type { Storage } from "#store/mvcc/index.ts";
import { decodeRecord, encodeRecord, readNodeRecords } from "./records.ts";

export const apiAddressKey = "/kubun/api-address";

const apiAddressRecordSchema = v.object({
  /** Each server's `--api-address` at its last start: an IP address or `none`. */
  flags: v.array(v.object({ node: v.string(), value: v.string() })),
  endpoint: v.optional(v.object({ address: v.string(), port: v.number() })),
  /** `hardwareAddress` is in hex. */
  holder: v.optional(v.object({ name: v.string(), hardwareAddress: v.string() })),
});
type ApiAddressRecord = Infer<typeof apiAddressRecordSchema>;
type Holder = ApiAddressRecord["holder"];

interface Setting {
  readonly node: string;
  readonly value: string | undefined;
  readonly port: number;
}

/** With `serializable`, reads from the local replica, which may be stale. */
export async function readApiAddress(storage: Storage, serializable = false) {
  const [kv] = (await storage.range({ key: apiAddressKey, serializable })).kvs;
  const record: ApiAddressRecord = kv ? decodeRecord(apiAddressRecordSchema, kv) : { flags: [] };
  return { record, modRevision: kv?.modRevision ?? 0 };
}

/** A server's view of the record. Each write is a compare-and-swap against that view, and needs a quorum. */
export class ApiAddressLease {
  readonly #storage: Storage;
  #known: Awaited<ReturnType<typeof readApiAddress>> = { record: { flags: [] }, modRevision: 0 };

  constructor(storage: Storage) {
    this.#storage = storage;
  }

  get endpoint(): ApiAddressRecord["endpoint"] {
    return this.#known.record.endpoint;
  }

  get holder(): Holder {
    return this.#known.record.holder;
  }

  async refresh(serializable = false): Promise<void> {
    const read = await readApiAddress(this.#storage, serializable);
    if (read.modRevision > this.#known.modRevision) this.#known = read;
  }

  /** Does nothing unless `from` is still the holder. */
  async transfer(from: Holder, to: Holder): Promise<void> {
    if (equalJson(this.holder, from)) await this.#replace({ ...this.#known.record, holder: to });
  }

  /**
   * Applies a server's flag if it has changed since that server's last start. The most recently set flag wins, so the
   * address outlives the server that set it, and servers with different flags do not take turns.
   */
  async configure({ node, value, port }: Setting): Promise<void> {
    while (this.#known.record.flags.find((each) => each.node === node)?.value !== value) {
      const members = new Set((await readNodeRecords(this.#storage)).map(({ name }) => name));
      const { record } = this.#known;
      const others = record.flags.filter((each) => each.node !== node && members.has(each.node));
      const flags = value === undefined ? others : [...others, { node, value }];
      const address = flags.at(-1)?.value ?? "none";
      if (address === record.endpoint?.address) await this.#replace({ ...record, flags });
      else await this.#replace(address === "none" ? { flags } : { flags, endpoint: { address, port } });
    }
  }

  async #replace(record: ApiAddressRecord): Promise<void> {
    await this.#storage.txn({
      compare: [{ key: apiAddressKey, target: "modRevision", result: "=", value: this.#known.modRevision }],
      success: [{ type: "put", key: apiAddressKey, value: encodeRecord(record) }],
      failure: [],
    });
    await this.refresh();
  }
}
