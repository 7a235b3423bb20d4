/** etcd's KV service: Range, Put, DeleteRange, Txn and Compact. */
import { unreachable } from "#lib/base/index.ts";
import type { MessageInit, MessageOf, GrpcMethod } from "#lib/grpc/index.ts";
import { unaryMethod } from "#lib/grpc/index.ts";
import type {
  KeyValue,
  Op,
  OpResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from "#store/mvcc/index.ts";
import { compareFromWire, rangeEndOf } from "../convert.ts";
import { etcdError, rpcErrorOf } from "../errors.ts";
import {
  CompactionRequest,
  DeleteRangeRequest,
  DeleteRangeResponse,
  HeaderOnly,
  PutRequest,
  PutResponse,
  sortOrders,
  sortTargets,
  WireRangeRequest,
  WireRangeResponse,
  WireTxnRequest,
  WireTxnResponse,
} from "../messages.ts";
import type { RequestOp, ResponseHeader, ResponseOp, WireCompare } from "../messages.ts";
import type { ReadOnlyKeys } from "./read-only.ts";
import type { EtcdApiOptions } from "./types.ts";

/** Maximum number of comparisons, and of operations per branch. Matches etcd's default. */
export const txnOpsMax = 128;

export type ResponseHeaderFactory = (revision: number) => ResponseHeader;

export function kvMethods(
  { storage }: Pick<EtcdApiOptions, "storage">,
  header: ResponseHeaderFactory,
  readOnly: ReadOnlyKeys,
): [string, GrpcMethod][] {
  /** Not `async`, because every write takes this path. */
  const txn = <Answer>(request: TxnRequest, answer: (response: TxnResponse) => Answer): Promise<Answer> => {
    readOnly.check(request.success);
    readOnly.check(request.failure);
    return storage.txn(request).then(answer, (error: unknown) => {
      throw rpcErrorOf(error);
    });
  };
  const single = (op: Op) => ({ compare: [], success: [op], failure: [] });
  return [
    [
      "/etcdserverpb.KV/Range",
      unaryMethod(WireRangeRequest, WireRangeResponse, async (wire) => {
        checkRange(wire);
        try {
          const response = shaped(await storage.range(rangeRequest(wire)), wire);
          return { header: header(response.revision), ...rangeBody(response) };
        } catch (error) {
          throw rpcErrorOf(error);
        }
      }),
    ],
    [
      "/etcdserverpb.KV/Put",
      unaryMethod(PutRequest, PutResponse, (wire) =>
        txn(single(putOp(wire)), ({ responses: [put], revision }) => ({
          header: header(revision),
          prevKv: put?.type === "put" ? put.prevKv : undefined,
        })),
      ),
    ],
    [
      "/etcdserverpb.KV/DeleteRange",
      unaryMethod(DeleteRangeRequest, DeleteRangeResponse, (wire) =>
        txn(single(deleteOp(wire)), ({ responses: [removed], revision }) => ({
          header: header(revision),
          ...(removed?.type === "delete" ? { deleted: removed.deleted, prevKvs: removed.prevKvs } : {}),
        })),
      ),
    ],
    [
      "/etcdserverpb.KV/Txn",
      unaryMethod(WireTxnRequest, WireTxnResponse, (wire) =>
        txn(txnRequest(wire), (response) => ({ header: header(response.revision), ...txnBody(response, wire) })),
      ),
    ],
    [
      "/etcdserverpb.KV/Compact",
      unaryMethod(CompactionRequest, HeaderOnly, async ({ revision }) => {
        try {
          const applied = await storage.compact(revision);
          return { header: header(applied.revision) };
        } catch (error) {
          throw rpcErrorOf(error);
        }
      }),
    ],
  ];
}

// --- Requests

function checkRange(wire: WireRangeRequest): void {
  if (wire.key === "") throw etcdError("emptyKey");
  if (sortOrders[wire.sortOrder] === undefined || sortTargets[wire.sortTarget] === undefined) {
    throw etcdError("invalidSort");
  }
}

function rangeRequest(wire: WireRangeRequest): RangeRequest {
  // Filtering or sorting requires the whole key range, including values when sorting by value.
  const isWhole = needsShaping(wire);
  return {
    key: wire.key,
    ...rangeEndOf(wire),
    revision: Math.max(0, wire.revision),
    limit: isWhole ? 0 : Math.max(0, wire.limit),
    keysOnly: wire.keysOnly && !(isWhole && sortTargets[wire.sortTarget] === "value"),
    countOnly: wire.countOnly,
    serializable: wire.serializable,
  };
}

function putOp(wire: PutRequest): Op {
  if (wire.key === "") throw etcdError("emptyKey");
  if (wire.ignoreValue && wire.value.length > 0) throw etcdError("valueProvided");
  if (wire.ignoreLease && wire.lease !== 0) throw etcdError("leaseProvided");
  return { type: "put", ...wire };
}

function deleteOp(wire: DeleteRangeRequest): Op {
  if (wire.key === "") throw etcdError("emptyKey");
  return { type: "delete", key: wire.key, prevKv: wire.prevKv, ...rangeEndOf(wire) };
}

function txnRequest(wire: WireTxnRequest): TxnRequest {
  if (Math.max(wire.compare.length, wire.success.length, wire.failure.length) > txnOpsMax) {
    throw etcdError("tooManyOps");
  }
  return {
    compare: wire.compare.map(checkedCompare),
    success: wire.success.map(requestOp),
    failure: wire.failure.map(requestOp),
  };
}

function checkedCompare(wire: WireCompare): ReturnType<typeof compareFromWire> {
  if (wire.key === "") throw etcdError("emptyKey");
  return compareFromWire(wire);
}

function requestOp(wire: RequestOp): Op {
  if (wire.range !== undefined) {
    checkRange(wire.range);
    return { type: "range", ...rangeRequest(wire.range) };
  }
  if (wire.put !== undefined) return putOp(wire.put);
  if (wire.deleteRange !== undefined) return deleteOp(wire.deleteRange);
  if (wire.txn !== undefined) return { type: "txn", ...txnRequest(wire.txn) };
  throw etcdError("keyNotFound");
}

// --- Responses

function rangeBody(response: RangeResponse): MessageInit<Omit<MessageOf<typeof WireRangeResponse>, "header">> {
  return { kvs: response.kvs, more: response.more, count: response.count };
}

function txnBody(response: TxnResponse, wire: WireTxnRequest): MessageInit<Omit<WireTxnResponse, "header">> {
  const ops = response.succeeded ? wire.success : wire.failure;
  return {
    succeeded: response.succeeded,
    responses: response.responses.map((each, i) => responseOp(each, ops[i]!, response.revision)),
  };
}

/** As in etcd, the header of a nested response contains only the revision. */
function responseOp(response: OpResponse, wire: RequestOp, revision: number): MessageInit<ResponseOp> {
  switch (response.type) {
    case "range":
      return { range: { header: { revision: response.revision }, ...rangeBody(shaped(response, wire.range!)) } };
    case "put":
      return { put: { header: { revision }, prevKv: response.prevKv } };
    case "delete":
      return { deleteRange: { header: { revision }, deleted: response.deleted, prevKvs: response.prevKvs } };
    case "txn":
      return { txn: { header: { revision: response.revision }, ...txnBody(response, wire.txn!) } };
    default:
      return unreachable(response);
  }
}

// --- Filtering by revision and sorting, which the store does not implement

function needsShaping(wire: WireRangeRequest): boolean {
  return wire.sortOrder !== 0 || wire.sortTarget !== 0 || hasFilter(wire);
}

function hasFilter(wire: WireRangeRequest): boolean {
  return (
    wire.minModRevision !== 0 ||
    wire.maxModRevision !== 0 ||
    wire.minCreateRevision !== 0 ||
    wire.maxCreateRevision !== 0
  );
}

function shaped(response: RangeResponse, wire: WireRangeRequest): RangeResponse {
  if (!needsShaping(wire) || wire.countOnly) return response;
  let kvs = response.kvs.filter((kv) => passes(kv, wire));
  kvs = sorted(kvs, wire);
  const more = wire.limit > 0 && kvs.length > wire.limit;
  if (more) kvs = kvs.slice(0, wire.limit);
  if (wire.keysOnly) kvs = kvs.map((kv) => ({ ...kv, value: noBytes }));
  // The count includes the keys that were filtered out, as in etcd.
  return { ...response, kvs, more };
}

function passes(kv: KeyValue, wire: WireRangeRequest): boolean {
  return (
    kv.modRevision >= wire.minModRevision &&
    (wire.maxModRevision === 0 || kv.modRevision <= wire.maxModRevision) &&
    kv.createRevision >= wire.minCreateRevision &&
    (wire.maxCreateRevision === 0 || kv.createRevision <= wire.maxCreateRevision)
  );
}

/** A target without an order means ascending. */
function sorted(kvs: KeyValue[], wire: WireRangeRequest): KeyValue[] {
  const target = sortTargets[wire.sortTarget]!;
  const isDescending = sortOrders[wire.sortOrder] === "descend";
  if (target === "key") return isDescending ? kvs.reverse() : kvs;
  const sign = isDescending ? -1 : 1;
  return kvs.sort((left, right) =>
    target === "value" ? sign * compareBytes(left.value, right.value) : sign * (left[target] - right[target]),
  );
}

function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const length = Math.min(left.length, right.length);
  for (let i = 0; i < length; i++) if (left[i] !== right[i]) return left[i]! - right[i]!;
  return left.length - right.length;
}

const noBytes = new Uint8Array(0);
