/** Converts requests and responses between the store's types and etcd's wire types. */
import type { MessageInit } from "#lib/grpc/index.ts";
import { RpcError } from "#lib/grpc/index.ts";
import { unreachable } from "#lib/base/index.ts";
import type { Compare, KeyValue, Op, OpResponse, RangeRequest, StorageEvent, TxnRequest } from "#store/mvcc/index.ts";
import { compareResults, compareTargets, eventTypes } from "./messages.ts";
import type {
  RequestOp,
  ResponseOp,
  WireCompare,
  WireEvent,
  WireRangeRequest,
  WireRangeResponse,
  WireTxnRequest,
  WireTxnResponse,
} from "./messages.ts";

/** A single key is expressed as an empty `rangeEnd` on the wire, and as an absent one in the store. */
export function rangeEndOf(wire: { readonly rangeEnd: string }): { readonly rangeEnd?: string } {
  return wire.rangeEnd === "" ? {} : { rangeEnd: wire.rangeEnd };
}

export function compareFromWire(wire: WireCompare): Compare {
  const result = compareResults[wire.result];
  const target = compareTargets[wire.target];
  if (result === undefined || target === undefined) {
    throw new RpcError("InvalidArgument", "etcdserver: unknown kind of comparison");
  }
  const shared = { key: wire.key, result, ...rangeEndOf(wire) };
  if (target === "value") return { ...shared, target, value: wire.value };
  return { ...shared, target, value: wire[target] };
}

export function compareToWire(compare: Compare): MessageInit<WireCompare> {
  return {
    key: compare.key,
    rangeEnd: compare.rangeEnd ?? "",
    result: compareResults.indexOf(compare.result),
    target: compareTargets.indexOf(compare.target),
    [compare.target]: compare.value,
  };
}

export function rangeToWire(request: RangeRequest): MessageInit<WireRangeRequest> {
  return {
    key: request.key,
    rangeEnd: request.rangeEnd ?? "",
    revision: request.revision ?? 0,
    limit: request.limit ?? 0,
    keysOnly: request.keysOnly ?? false,
    countOnly: request.countOnly ?? false,
    serializable: request.serializable ?? false,
  };
}

export function txnToWire(request: TxnRequest): MessageInit<WireTxnRequest> {
  return {
    compare: request.compare.map(compareToWire),
    success: request.success.map(opToWire),
    failure: request.failure.map(opToWire),
  };
}

function opToWire(op: Op): MessageInit<RequestOp> {
  switch (op.type) {
    case "range":
      return { range: rangeToWire(op) };
    case "put":
      // etcd rejects a value with ignoreValue, and a lease with ignoreLease.
      return {
        put: {
          key: op.key,
          value: op.ignoreValue ? noBytes : op.value,
          lease: op.ignoreLease ? 0 : (op.lease ?? 0),
          prevKv: op.prevKv ?? false,
          ignoreValue: op.ignoreValue ?? false,
          ignoreLease: op.ignoreLease ?? false,
        },
      };
    case "delete":
      return { deleteRange: { key: op.key, rangeEnd: op.rangeEnd ?? "", prevKv: op.prevKv ?? false } };
    case "txn":
      return { txn: txnToWire(op) };
    default:
      return unreachable(op);
  }
}

export function rangeFromWire(wire: WireRangeResponse): {
  readonly kvs: readonly KeyValue[];
  readonly count: number;
  readonly more: boolean;
  readonly revision: number;
} {
  return { kvs: wire.kvs, count: wire.count, more: wire.more, revision: wire.header?.revision ?? 0 };
}

export function txnFromWire(wire: WireTxnResponse): {
  readonly succeeded: boolean;
  readonly responses: readonly OpResponse[];
  readonly revision: number;
} {
  return {
    succeeded: wire.succeeded,
    responses: wire.responses.map(opFromWire),
    revision: wire.header?.revision ?? 0,
  };
}

function opFromWire(wire: ResponseOp): OpResponse {
  if (wire.range !== undefined) return { type: "range", ...rangeFromWire(wire.range) };
  if (wire.put !== undefined) {
    const { prevKv } = wire.put;
    return prevKv === undefined ? { type: "put" } : { type: "put", prevKv };
  }
  if (wire.deleteRange !== undefined) {
    return { type: "delete", deleted: wire.deleteRange.deleted, prevKvs: wire.deleteRange.prevKvs };
  }
  if (wire.txn !== undefined) return { type: "txn", ...txnFromWire(wire.txn) };
  throw new RpcError("Internal", "the server sent an empty response to an operation");
}

export function eventToWire(event: StorageEvent): MessageInit<WireEvent> {
  return {
    type: eventTypes.indexOf(event.type),
    kv: event.kv,
    prevKv: event.prevKv,
  };
}

export function eventFromWire(wire: WireEvent): StorageEvent {
  const type = eventTypes[wire.type];
  if (type === undefined || wire.kv === undefined) throw new RpcError("Internal", "the server sent an unknown event");
  return wire.prevKv === undefined ? { type, kv: wire.kv } : { type, kv: wire.kv, prevKv: wire.prevKv };
}

const noBytes = new Uint8Array(0);
