/**
 * nf_tables over raw netlink: batches that the kernel applies atomically, and a few queries. Names are resolved within
 * the transaction, so one batch can delete a table and recreate it.
 */
import type { IpFamily } from "#lib/base/index.ts";
import {
  decodeAttributes,
  decodeAcknowledgement,
  decodeAttributeList,
  decodeString,
  decodeU32be,
  decodeU64be,
} from "./codec.ts";
import { MessageWriter, NLM_F, NLMSG, type NetlinkMessage } from "./codec.ts";
import { addressFamilyNumbers } from "./families.ts";
import { decodeUnconditional, writeVerdict, type Expression, type Verdict } from "./nft-expressions.ts";
import { encodeSetUserData } from "./set-description.ts";
import { isErrno, NETLINK, NetlinkError, NetlinkSocket } from "./socket.ts";

const NFNL_SUBSYS_NFTABLES = 10;
const NFNL_MSG_BATCH = { begin: 0x10, end: 0x11 } as const;
const NFT_MSG = {
  newTable: 0,
  getTable: 1,
  deleteTable: 2,
  newChain: 3,
  getChain: 4,
  deleteChain: 5,
  newRule: 6,
  getRule: 7,
  deleteRule: 8,
  newSet: 9,
  deleteSet: 11,
  newElements: 12,
  getElements: 13,
  deleteElements: 14,
  getGeneration: 16,
} as const;
const NF_DROP = 0;
const NF_ACCEPT = 1;
export const hookNumbers = { prerouting: 0, input: 1, forward: 2, output: 3, postrouting: 4 } as const;
export type NftHook = keyof typeof hookNumbers;

/** An `inet` table sees the packets of both IP families. */
export type TableFamily = IpFamily | "inet";
const tableFamilyNumbers = { ...addressFamilyNumbers, inet: 1 } as const;

/** Maximum size of one message's element list, because nested attributes have 16-bit lengths. */
const elementListBytesMax = 60_000;
const VERDICT_DATA_TYPE = 0xffffff00;
const setFlags = { interval: 0x4, map: 0x8, timeout: 0x10, dynamic: 0x20, concatenation: 0x80 } as const;

/** Key part types, with the `nft` tool's type numbers so that it can print kubun's sets. */
const keyTypes = {
  number: { number: 4, bytes: 4 },
  IPv4: { number: 7, bytes: 4 },
  IPv6: { number: 8, bytes: 16 },
  protocol: { number: 12, bytes: 1 },
  port: { number: 13, bytes: 2 },
} as const;
type Part = keyof typeof keyTypes;
/** `address` stands for the IP family of the table. */
export type KeyType = Exclude<Part, IpFamily> | "address";

export interface NftElement {
  /** The key's parts in order, each padded to a multiple of four bytes. */
  readonly key: Uint8Array;
  /** For interval sets: the inclusive upper bound of each part. */
  readonly keyEnd?: Uint8Array;
  /** Map elements only. */
  readonly data?: Uint8Array | Verdict;
}

/** Collects the operations of one transaction. Order matters: add an object before referring to it. */
export class NftBatch {
  readonly #writer = new MessageWriter(4096);
  /** Description of each message for errors, indexed by sequence number minus 1. */
  readonly #operations: string[] = ["begin batch"];
  readonly family: IpFamily;
  readonly #tableFamily: number;
  #lastStart = 0;

  /**
   * All tables in the batch belong to `tableFamily`, and all addresses to `family`. Table names are scoped by family.
   */
  constructor(family: IpFamily = "IPv4", tableFamily: TableFamily = family) {
    this.#tableFamily = tableFamilyNumbers[tableFamily];
    this.family = family;
    // Sequence numbers restart at 1 in each batch, because all responses to one batch are read before the next is sent.
    this.#begin(NFNL_MSG_BATCH.begin, 0, 0, NFNL_SUBSYS_NFTABLES);
    this.#writer.end();
  }

  get isEmpty(): boolean {
    return this.#operations.length === 1;
  }

  /** Succeeds even if the table already exists. */
  addTable(table: string): this {
    return this.#message(`add table ${table}`, NFT_MSG.newTable, NLM_F.create, (writer) =>
      writer.attributeString(1, table),
    );
  }

  /**
   * Deletes the table with all its chains, sets and rules. Fails with ENOENT if it does not exist, so to replace a
   * table unconditionally, add it first.
   */
  deleteTable(table: string): this {
    return this.#message(`delete table ${table}`, NFT_MSG.deleteTable, 0, (writer) => writer.attributeString(1, table));
  }

  /** Succeeds even if an identical chain exists. Without `base`, the chain is reachable only by jump and goto. */
  addChain(
    table: string,
    chain: string,
    base?: {
      readonly type: "filter" | "nat";
      readonly hook: NftHook;
      /** Lower runs first. −300 raw, −200 connection tracking, −100 destination NAT, 0 filter, 100 source NAT. */
      readonly priority: number;
      /** The verdict for packets that reach the end of the chain. Defaults to accept. */
      readonly policy?: "accept" | "drop";
    },
  ): this {
    return this.#message(`add chain ${table}/${chain}`, NFT_MSG.newChain, NLM_F.create, (writer) => {
      writer.attributeString(1, table);
      writer.attributeString(3, chain);
      if (base === undefined) return;
      writer.nested(4, () => {
        writer.attributeU32be(1, hookNumbers[base.hook]);
        writer.attributeU32be(2, base.priority);
      });
      if (base.policy !== undefined) writer.attributeU32be(5, base.policy === "drop" ? NF_DROP : NF_ACCEPT);
      writer.attributeString(7, base.type);
    });
  }

  flushChain(table: string, chain: string): this {
    return this.#message(`flush chain ${table}/${chain}`, NFT_MSG.deleteRule, 0, (writer) => {
      writer.attributeString(1, table);
      writer.attributeString(2, chain);
    });
  }

  deleteChain(table: string, chain: string): this {
    return this.#message(`delete chain ${table}/${chain}`, NFT_MSG.deleteChain, 0, (writer) => {
      writer.attributeString(1, table);
      writer.attributeString(3, chain);
    });
  }

  /**
   * Adds a set, a map (`data`) or a verdict map (`data: "verdict"`). With `dynamic`, rules may add elements, which time
   * out. With `intervals`, elements have a `keyEnd` and do not overlap; the key has several parts.
   */
  addSet(
    table: string,
    set: string,
    options: {
      readonly key: readonly KeyType[];
      readonly data?: readonly KeyType[] | "verdict";
      readonly dynamic?: { readonly sizeMax: number };
      readonly intervals?: boolean;
    },
  ): this {
    const flags =
      (options.intervals === true ? setFlags.interval | setFlags.concatenation : 0) |
      (options.data === undefined ? 0 : setFlags.map) |
      (options.dynamic === undefined ? 0 : setFlags.dynamic | setFlags.timeout);
    const id = this.#operations.length;
    const partsOf = (types: readonly KeyType[]) => types.map((type) => (type === "address" ? this.family : type));
    const key = partsOf(options.key);
    return this.#message(`add set ${table}/${set}`, NFT_MSG.newSet, NLM_F.create, (writer) => {
      writer.attributeString(1, table);
      writer.attributeString(2, set);
      writer.attributeU32be(3, flags);
      writer.attributeU32be(4, concatenatedType(key));
      writer.attributeU32be(5, paddedBytes(key));
      if (options.data === "verdict") {
        writer.attributeU32be(6, VERDICT_DATA_TYPE);
        writer.attributeU32be(7, 0);
      } else if (options.data !== undefined) {
        writer.attributeU32be(6, concatenatedType(partsOf(options.data)));
        writer.attributeU32be(7, paddedBytes(partsOf(options.data)));
      }
      const { dynamic } = options;
      if (dynamic !== undefined) writer.nested(9, () => void writer.attributeU32be(1, dynamic.sizeMax));
      if (options.intervals === true) writer.nested(9, () => writeParts(writer, key));
      writer.attributeU32be(10, id);
      const data = typeof options.data === "object" ? partsOf(options.data) : undefined;
      if (key.includes("number")) writer.attribute(13, encodeSetUserData(key, data));
    });
  }

  deleteSet(table: string, set: string): this {
    return this.#message(`delete set ${table}/${set}`, NFT_MSG.deleteSet, 0, (writer) => {
      writer.attributeString(1, table);
      writer.attributeString(2, set);
    });
  }

  /** Adds a rule at the end of the chain, or before the rule with the handle `before`. */
  addRule(
    table: string,
    chain: string,
    expressions: readonly Expression[],
    options: {
      readonly before?: bigint | undefined;
      readonly comment?: string | undefined;
    } = {},
  ): this {
    const flags = NLM_F.create | (options.before !== undefined ? 0 : NLM_F.append);
    return this.#message(`add rule to ${table}/${chain}`, NFT_MSG.newRule, flags, (writer) => {
      writer.attributeString(1, table);
      writer.attributeString(2, chain);
      writer.nested(4, () => {
        for (const each of expressions) each(writer);
      });
      if (options.before !== undefined) writer.attributeU64be(6, options.before);
      if (options.comment !== undefined) writer.attribute(7, encodeComment(options.comment));
    });
  }

  deleteRule(table: string, chain: string, handle: bigint): this {
    return this.#message(`delete rule from ${table}/${chain}`, NFT_MSG.deleteRule, 0, (writer) => {
      writer.attributeString(1, table);
      writer.attributeString(2, chain);
      writer.attributeU64be(3, handle);
    });
  }

  addElements(table: string, set: string, elements: Iterable<NftElement>): this {
    this.#elements(table, set, elements, { type: NFT_MSG.newElements, flags: NLM_F.create, withData: true });
    return this;
  }

  /** Fails with ENOENT if any element is missing. */
  deleteElements(table: string, set: string, elements: Iterable<NftElement>): this {
    this.#elements(table, set, elements, { type: NFT_MSG.deleteElements, flags: 0, withData: false });
    return this;
  }

  /**
   * Closes the batch to further operations. Only the last operation requests an acknowledgment, because 50,000
   * acknowledgments would overrun the socket. The kernel sends that acknowledgment after the commit, so it covers the
   * whole batch.
   */
  finish(): { readonly writer: MessageWriter; readonly operations: readonly string[] } {
    this.#writer.addFlags(this.#lastStart, NLM_F.ack);
    this.#writer.begin({
      type: NFNL_MSG_BATCH.end,
      flags: NLM_F.request,
      sequence: this.#operations.length + 1,
    });
    this.#writer.u8(0, 0).u16be(NFNL_SUBSYS_NFTABLES).end();
    return { writer: this.#writer, operations: this.#operations };
  }

  #elements(
    table: string,
    set: string,
    elements: Iterable<NftElement>,
    how: { readonly type: number; readonly flags: number; readonly withData: boolean },
  ): void {
    const writer = this.#writer;
    let list = -1;
    let listStart = 0;
    for (const element of elements) {
      if (list >= 0 && writer.length - listStart > elementListBytesMax) {
        writer.close(list).end();
        list = -1;
      }
      if (list < 0) {
        this.#operations.push(`change elements of ${table}/${set}`);
        this.#begin(how.type | (NFNL_SUBSYS_NFTABLES << 8), how.flags, this.#tableFamily, 0);
        writer.attributeString(1, table);
        writer.attributeString(2, set);
        listStart = writer.length;
        list = writer.openNested(3);
      }
      const start = writer.openNested(1);
      const key = writer.openNested(1);
      writer.attribute(1, element.key);
      writer.close(key);
      const { keyEnd } = element;
      if (keyEnd !== undefined) writer.nested(10, () => void writer.attribute(1, keyEnd));
      if (how.withData && element.data !== undefined) writeElementData(writer, element.data);
      writer.close(start);
    }
    if (list >= 0) writer.close(list).end();
  }

  #message(operation: string, type: number, flags: number, body: (writer: MessageWriter) => void): this {
    this.#operations.push(operation);
    this.#begin(type | (NFNL_SUBSYS_NFTABLES << 8), flags, this.#tableFamily, 0);
    body(this.#writer);
    this.#writer.end();
    return this;
  }

  #begin(type: number, flags: number, family: number, resource: number): void {
    this.#lastStart = this.#writer.length;
    this.#writer.begin({ type, flags: NLM_F.request | flags, sequence: this.#operations.length });
    this.#writer.u8(family, 0).u16be(resource);
  }
}

export interface NftChain {
  readonly table: string;
  readonly name: string;
  readonly handle: bigint;
  /** Absent unless this is a base chain. */
  readonly hook?: number;
  readonly policy: "accept" | "drop";
}

export interface NftRule {
  readonly handle: bigint;
  readonly comment: string;
  /** What the rule does with every packet. Undefined if it is conditional or does something else. */
  readonly always: "refuse" | { readonly jump: string } | undefined;
}

export class NftSocket implements Disposable {
  readonly #netlink = new NetlinkSocket(NETLINK.netfilter);
  readonly #family: number;

  /** `family` applies to queries only. Each batch specifies its own. */
  constructor(family: TableFamily = "IPv4") {
    this.#family = tableFamilyNumbers[family];
    this.#netlink.enlargeBuffers();
  }

  [Symbol.dispose](): void {
    this.#netlink[Symbol.dispose]();
  }

  /** Commits all or nothing. Throws NetlinkError naming the first operation that the kernel refused. */
  commit(batch: NftBatch): void {
    if (batch.isEmpty) return;
    const { writer, operations } = batch.finish();
    this.#netlink.drain();
    this.#netlink.send(writer);
    let acknowledged = false;
    for (const message of this.#netlink.drain()) {
      if (message.type !== NLMSG.error) continue;
      const { errno, detail } = decodeAcknowledgement(message);
      if (errno !== 0)
        throw new NetlinkError(`nf_tables: ${operations[message.sequence - 1] ?? "commit"}`, errno, detail);
      acknowledged ||= message.sequence === operations.length;
    }
    if (!acknowledged) throw new NetlinkError("nf_tables: commit", 105, "no acknowledgement");
  }

  /** Returns the number of commits in this network namespace, by any process. */
  generation(): number {
    const answer = this.#get("generation", NFT_MSG.getGeneration, () => undefined);
    const id = decodeAttributes(answer.body.subarray(4)).get(1);
    return id === undefined ? 0 : decodeU32be(id);
  }

  /**
   * Looks up a table. Handles are never reused within a namespace, so a changed handle means that the table was
   * replaced.
   */
  table(name: string): { readonly handle: bigint; readonly uses: number } | undefined {
    const answer = this.#unlessAbsent(() =>
      this.#get(`table ${name}`, NFT_MSG.getTable, (writer) => void writer.attributeString(1, name)),
    );
    if (answer === undefined) return undefined;
    const attributes = decodeAttributes(answer.body.subarray(4));
    const handle = attributes.get(4);
    const uses = attributes.get(3);
    return {
      handle: handle === undefined ? 0n : decodeU64be(handle),
      uses: uses === undefined ? 0 : decodeU32be(uses),
    };
  }

  tables(): string[] {
    return this.#dump("tables", NFT_MSG.getTable, () => undefined).map((message) => {
      const name = decodeAttributes(message.body.subarray(4)).get(1);
      return name === undefined ? "" : decodeString(name);
    });
  }

  chains(): NftChain[] {
    return this.#dump("chains", NFT_MSG.getChain, () => undefined).map((message) => {
      const attributes = decodeAttributes(message.body.subarray(4));
      const hook = attributes.get(4);
      const hookNumber = hook === undefined ? undefined : decodeAttributes(hook).get(1);
      const policy = attributes.get(5);
      const handle = attributes.get(2);
      return {
        table: decodeString(attributes.get(1) ?? new Uint8Array(0)),
        name: decodeString(attributes.get(3) ?? new Uint8Array(0)),
        handle: handle === undefined ? 0n : decodeU64be(handle),
        policy: policy !== undefined && decodeU32be(policy) !== NF_ACCEPT ? "drop" : "accept",
        ...(hookNumber === undefined ? {} : { hook: decodeU32be(hookNumber) }),
      };
    });
  }

  /**
   * Returns the rules of a chain, or of the whole table without `chain`. Returns an empty list if the chain does not
   * exist.
   */
  rules(table: string, chain?: string): NftRule[] {
    const messages = this.#unlessAbsent(() =>
      this.#dump(`rules of ${table}/${chain ?? ""}`, NFT_MSG.getRule, (writer) => {
        writer.attributeString(1, table);
        if (chain !== undefined) writer.attributeString(2, chain);
      }),
    );
    return (messages ?? []).map((message) => {
      const attributes = decodeAttributes(message.body.subarray(4));
      const handle = attributes.get(3);
      return {
        handle: handle === undefined ? 0n : decodeU64be(handle),
        comment: decodeComment(attributes.get(7)),
        always: decodeUnconditional(attributes.get(4) ?? new Uint8Array(0)),
      };
    });
  }

  /**
   * Returns the packet count of each rule with a counter, in the order of the rules. The list is empty when the table
   * does not exist.
   */
  counters(table: string): { readonly chain: string; readonly packets: number }[] {
    const messages = this.#unlessAbsent(() =>
      this.#dump(`rules of ${table}`, NFT_MSG.getRule, (writer) => writer.attributeString(1, table)),
    );
    const nothing = new Uint8Array(0);
    return (messages ?? []).flatMap((message) => {
      const rule = decodeAttributes(message.body.subarray(4));
      const expressions = decodeAttributeList(rule.get(4) ?? nothing).map((each) => decodeAttributes(each));
      const counter = expressions.find((each) => decodeString(each.get(1) ?? nothing) === "counter");
      const packets = decodeAttributes(counter?.get(2) ?? nothing).get(2);
      return packets ? [{ chain: decodeString(rule.get(2) ?? nothing), packets: Number(decodeU64be(packets)) }] : [];
    });
  }

  /** Returns a set's elements, or an empty list if it does not exist. `data` omits verdicts. */
  elements(table: string, set: string): { readonly key: Uint8Array; readonly data?: Uint8Array }[] {
    const messages = this.#unlessAbsent(() =>
      this.#dump(`elements of ${table}/${set}`, NFT_MSG.getElements, (writer) => {
        writer.attributeString(1, table);
        writer.attributeString(2, set);
      }),
    );
    return (messages ?? []).flatMap((message) => {
      const list = decodeAttributes(message.body.subarray(4)).get(3);
      return list === undefined ? [] : decodeAttributeList(list).map(decodeElement);
    });
  }

  #get(what: string, type: number, body: (writer: MessageWriter) => void): NetlinkMessage {
    return this.#netlink.get(`nf_tables: get ${what}`, type | (NFNL_SUBSYS_NFTABLES << 8), (writer) => {
      writer.u8(this.#family, 0).u16be(0);
      body(writer);
    });
  }

  #dump(what: string, type: number, body: (writer: MessageWriter) => void): NetlinkMessage[] {
    return this.#netlink.dump(`nf_tables: list ${what}`, type | (NFNL_SUBSYS_NFTABLES << 8), (writer) => {
      writer.u8(this.#family, 0).u16be(0);
      body(writer);
    });
  }

  #unlessAbsent<T>(body: () => T): T | undefined {
    try {
      return body();
    } catch (error) {
      if (isErrno(error, "ENOENT")) return undefined;
      throw error;
    }
  }
}

/** Returns the type number of a concatenation: six bits for each part. */
function concatenatedType(parts: readonly Part[]): number {
  return parts.reduce((type, part) => (type << 6) | keyTypes[part].number, 0) >>> 0;
}

const paddedBytes = (parts: readonly Part[]): number =>
  parts.reduce((sum, part) => sum + Math.ceil(keyTypes[part].bytes / 4) * 4, 0);

/** The kernel compares the parts of intervals one by one, so it must know their lengths. */
function writeParts(writer: MessageWriter, parts: readonly Part[]): void {
  writer.nested(2, () => {
    for (const part of parts) writer.nested(1, () => void writer.attributeU32be(1, keyTypes[part].bytes));
  });
}

function writeElementData(writer: MessageWriter, data: Uint8Array | Verdict): void {
  const start = writer.openNested(2);
  if (data instanceof Uint8Array) writer.attribute(1, data);
  else writeVerdict(writer, data);
  writer.close(start);
}

function decodeElement(bytes: Uint8Array): { readonly key: Uint8Array; readonly data?: Uint8Array } {
  const attributes = decodeAttributes(bytes);
  const key = attributes.get(1);
  const data = attributes.get(2);
  const value = data === undefined ? undefined : decodeAttributes(data).get(1);
  return {
    key: (key === undefined ? undefined : decodeAttributes(key).get(1)) ?? new Uint8Array(0),
    ...(value === undefined ? {} : { data: value }),
  };
}

/** Encodes a comment as the `nft` tool stores it: type, length, text. */
function encodeComment(comment: string): Uint8Array {
  const text = new TextEncoder().encode(`${comment}\0`);
  return Uint8Array.of(0, text.length, ...text);
}

function decodeComment(userData: Uint8Array | undefined): string {
  if (userData === undefined || userData[0] !== 0) return "";
  return decodeString(userData.subarray(2, 2 + (userData[1] ?? 0)));
}
