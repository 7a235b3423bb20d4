/**
 * Writes that are valid only while their author leads. A new leader writes the leader key again. Each write of a leader
 * compares the key's revision with that of its own write, so the writes of a former leader fail, however late they arrive.
 * The comparison is part of the transaction: it works with every kind of storage. (etcd's elections have the same LeaderKey.)
 */
import { StorageError } from "./storage.ts";
import type { Storage, TxnRequest, TxnResponse } from "./storage.ts";

export interface LeaderKey {
  readonly key: string;
  /** `modRevision` is the revision at which the leader wrote the key when it was elected. */
  readonly modRevision: number;
}

/** Rejects with `NotLeader`, and writes nothing, when another leader has been elected. */
export async function txnAsLeader(
  storage: Storage,
  request: TxnRequest,
  { key, modRevision }: LeaderKey,
): Promise<TxnResponse> {
  const response = await storage.txn({
    compare: [...request.compare, { key, target: "modRevision", result: "=", value: modRevision }],
    success: request.success,
    failure: [...request.failure, { type: "range", key, keysOnly: true }],
  });
  if (response.succeeded) return response;
  const last = response.responses.at(-1);
  const present = last?.type === "range" ? last.kvs[0]?.modRevision : undefined;
  if (present !== modRevision) throw new StorageError("NotLeader", "there is a newer leader; nothing was written");
  return { ...response, responses: response.responses.slice(0, -1) };
}
