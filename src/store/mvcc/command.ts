import type { Overwrite } from "./overwrite.ts";
import type { StorageError, StorageEvent, TxnRequest, TxnResponse } from "./storage.ts";

/** The payload of a log entry. Nondeterministic values such as IDs and times are chosen before it is proposed. */
export type StoreCommand =
  | { readonly type: "txn"; readonly request: TxnRequest }
  | { readonly type: "leaseGrant"; readonly id: number; readonly ttlSeconds: number }
  | { readonly type: "leaseRevoke"; readonly id: number }
  | { readonly type: "compact"; readonly revision: number }
  | Overwrite;

/** A rejected command changes nothing, and every member rejects the same commands. */
export type ApplyResult =
  | { readonly type: "txn"; readonly response: TxnResponse; readonly events: readonly StorageEvent[] }
  | { readonly type: "done"; readonly revision: number; readonly events: readonly StorageEvent[] }
  | { readonly type: "refused"; readonly error: StorageError; readonly events: readonly [] };
