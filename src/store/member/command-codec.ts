/**
 * Binary encoding of commands and key-values. A command whose meaning changes gets a new type number, so
 * that old logs stay readable. Optional fields are flagged by a bit in the preceding byte.
 */
import { unreachable } from "#lib/base/index.ts";
import type { StoreCommand, Compare, KeyValue, Op, StorageEvent, TxnRequest } from "#store/mvcc/index.ts";
import { ByteReader, ByteWriter, FormatError } from "./bytes.ts";

const commandTypes = ["txn", "leaseGrant", "leaseRevoke", "compact", "overwrite"] as const;
const opTypes = ["range", "put", "delete", "txn"] as const;
const targets = ["version", "createRevision", "modRevision", "lease", "value"] as const;
const results = ["=", "!=", "<", ">"] as const;
const noBytes = new Uint8Array(0);

const scratch = new ByteWriter(4096);

/** The result is valid until the next call. */
export function encodeCommand(command: StoreCommand): Uint8Array {
  scratch.clear();
  scratch.byte(commandTypes.indexOf(command.type));
  switch (command.type) {
    case "txn":
      writeTxn(scratch, command.request);
      break;
    case "leaseGrant":
      scratch.integer(command.id);
      scratch.integer(command.ttlSeconds);
      break;
    case "leaseRevoke":
      scratch.integer(command.id);
      break;
    case "compact":
      scratch.integer(command.revision);
      break;
    case "overwrite":
      scratch.string(command.key);
      scratch.integer(command.modRevision);
      scratch.integer(command.parts.length);
      for (const { offset, bytes } of command.parts) {
        scratch.integer(offset);
        scratch.bytes(bytes);
      }
      break;
    default:
      unreachable(command);
  }
  return scratch.view();
}

export function decodeCommand(bytes: Uint8Array): StoreCommand {
  const reader = new ByteReader(bytes);
  const command = readCommand(reader);
  if (!reader.isAtEnd) throw new FormatError("command: bytes left over");
  return command;
}

function readCommand(reader: ByteReader): StoreCommand {
  const type = pick(commandTypes, reader.byte());
  switch (type) {
    case "txn":
      return { type, request: readTxn(reader) };
    case "leaseGrant":
      return { type, id: reader.integer(), ttlSeconds: reader.integer() };
    case "leaseRevoke":
      return { type, id: reader.integer() };
    case "compact":
      return { type, revision: reader.integer() };
    case "overwrite": {
      const readPart = () => ({ offset: reader.integer(), bytes: reader.view() });
      return { type, key: reader.string(), modRevision: reader.integer(), parts: readList(reader, readPart) };
    }
    default:
      return unreachable(type);
  }
}

export function writeKeyValue(writer: ByteWriter, kv: KeyValue): void {
  writer.string(kv.key);
  writer.integer(kv.modRevision);
  writer.integer(kv.version);
  if (kv.version === 0) return;
  writer.integer(kv.createRevision);
  writer.integer(kv.lease);
  writer.bytes(kv.value);
}

export function readKeyValue(reader: ByteReader): KeyValue {
  const key = reader.string();
  const modRevision = reader.integer();
  const version = reader.integer();
  if (version === 0) return { key, value: noBytes, createRevision: 0, modRevision, version, lease: 0 };
  const createRevision = reader.integer();
  const lease = reader.integer();
  return { key, value: reader.bytes(), createRevision, modRevision, version, lease };
}

/** Omits the previous key-value, which the receiver reconstructs by replaying the events in order. */
export function writeEvent(writer: ByteWriter, event: StorageEvent): void {
  writeKeyValue(writer, event.kv);
}

export function readEvent(reader: ByteReader): StorageEvent {
  const kv = readKeyValue(reader);
  return { type: kv.version === 0 ? "delete" : "put", kv };
}

function writeTxn(writer: ByteWriter, request: TxnRequest): void {
  writer.integer(request.compare.length);
  for (const compare of request.compare) writeCompare(writer, compare);
  writeOps(writer, request.success);
  writeOps(writer, request.failure);
}

function writeOps(writer: ByteWriter, ops: readonly Op[]): void {
  writer.integer(ops.length);
  for (const op of ops) writeOp(writer, op);
}

function readTxn(reader: ByteReader): TxnRequest {
  const compare = readList(reader, readCompare);
  const success = readList(reader, readOp);
  return { compare, success, failure: readList(reader, readOp) };
}

function writeCompare(writer: ByteWriter, compare: Compare): void {
  const ranged = compare.rangeEnd === undefined ? 0 : 0x40;
  writer.byte(targets.indexOf(compare.target) | (results.indexOf(compare.result) << 3) | ranged);
  writer.string(compare.key);
  if (compare.rangeEnd !== undefined) writer.string(compare.rangeEnd);
  if (compare.target === "value") writer.bytes(compare.value);
  else writeSigned(writer, compare.value);
}

function readCompare(reader: ByteReader): Compare {
  const head = reader.byte();
  const target = pick(targets, head & 7);
  const result = pick(results, (head >> 3) & 7);
  const key = reader.string();
  const shared = { key, result, ...(head & 0x40 ? { rangeEnd: reader.string() } : {}) };
  return target === "value"
    ? { ...shared, target, value: reader.bytes() }
    : { ...shared, target, value: readSigned(reader) };
}

function writeOp(writer: ByteWriter, op: Op): void {
  const type = opTypes.indexOf(op.type);
  switch (op.type) {
    case "range": {
      writer.byte(type | flags(op.rangeEnd !== undefined, op.keysOnly, op.countOnly));
      writer.string(op.key);
      if (op.rangeEnd !== undefined) writer.string(op.rangeEnd);
      writer.integer(op.revision ?? 0);
      writer.integer(op.limit ?? 0);
      break;
    }
    case "put":
      writer.byte(type | flags(op.prevKv, op.ignoreValue, op.ignoreLease));
      writer.string(op.key);
      writer.integer(op.lease ?? 0);
      writer.bytes(op.value);
      break;
    case "delete":
      writer.byte(type | flags(op.rangeEnd !== undefined, op.prevKv));
      writer.string(op.key);
      if (op.rangeEnd !== undefined) writer.string(op.rangeEnd);
      break;
    case "txn":
      writer.byte(type);
      writeTxn(writer, op);
      break;
    default:
      unreachable(op);
  }
}

function readOp(reader: ByteReader): Op {
  const head = reader.byte();
  const type = pick(opTypes, head & 7);
  const flag = (at: number): boolean => (head & (8 << at)) !== 0;
  switch (type) {
    case "range": {
      const key = reader.string();
      const rangeEnd = flag(0) ? { rangeEnd: reader.string() } : {};
      const revision = reader.integer();
      const limit = reader.integer();
      return { type, key, ...rangeEnd, revision, limit, keysOnly: flag(1), countOnly: flag(2) };
    }
    case "put": {
      const prevKv = flag(0);
      const ignoreValue = flag(1);
      const ignoreLease = flag(2);
      const key = reader.string();
      const lease = reader.integer();
      const value = reader.bytes();
      return { type, key, value, lease, prevKv, ignoreValue, ignoreLease };
    }
    case "delete": {
      const key = reader.string();
      return { type, key, ...(flag(0) ? { rangeEnd: reader.string() } : {}), prevKv: flag(1) };
    }
    case "txn":
      return { type, ...readTxn(reader) };
    default:
      return unreachable(type);
  }
}

function readList<T>(reader: ByteReader, read: (reader: ByteReader) => T): T[] {
  const list: T[] = [];
  for (let count = reader.integer(); count > 0; count--) list.push(read(reader));
  return list;
}

/** Comparisons may use numbers that no key can have, including negative ones. */
function writeSigned(writer: ByteWriter, value: number): void {
  writer.byte(value < 0 ? 1 : 0);
  writer.integer(Math.abs(value));
}

function readSigned(reader: ByteReader): number {
  return reader.byte() === 1 ? -reader.integer() : reader.integer();
}

/** Packs flags above the three type bits. */
function flags(first = false, second = false, third = false): number {
  return (first ? 8 : 0) | (second ? 16 : 0) | (third ? 32 : 0);
}

function pick<T>(list: readonly T[], at: number): T {
  const item = list[at];
  if (item === undefined) throw new FormatError("unknown number; was this written by a newer version?");
  return item;
}
