/** Validates a request before it is proposed. These checks do not depend on the state. */
import { intervalContains, keyIntervalOf } from "./interval.ts";
import type { KeyInterval } from "./interval.ts";
import { StorageError } from "./storage.ts";
import type { Op, TxnRequest } from "./storage.ts";

/**
 * Throws for a transaction that is larger than `sizeMaxBytes`, puts an empty key, has a key with characters above 255,
 * or changes a key twice.
 */
export function checkTxn(request: TxnRequest, sizeMaxBytes: number): void {
  const size = sizeOfTxn(request);
  if (size > sizeMaxBytes) {
    throw new StorageError("TooLarge", `request is too large: ${size} bytes, the limit is ${sizeMaxBytes}`);
  }
  checkOps(request.success);
  checkOps(request.failure);
}

function checkOps(ops: readonly Op[]): void {
  if (ops.length === 0) return;
  const [first] = ops;
  // The common case needs no sets.
  if (ops.length === 1 && first!.type !== "txn") checkName(first!);
  else touched(ops);
}

/**
 * Counts the bytes of keys and values in a transaction, with a constant for each operation. The result is not the
 * encoded size.
 */
export function sizeOfTxn(request: TxnRequest): number {
  let size = 16;
  for (const compare of request.compare) {
    size += 16 + keySize(compare.key) + keySize(compare.rangeEnd);
    if (compare.target === "value") size += compare.value.length;
  }
  for (const op of request.success) size += sizeOfOp(op);
  for (const op of request.failure) size += sizeOfOp(op);
  return size;
}

function sizeOfOp(op: Op): number {
  if (op.type === "txn") return sizeOfTxn(op);
  const size = 16 + keySize(op.key);
  return op.type === "put" ? size + op.value.length : size + keySize(op.rangeEnd);
}

const onlyBytes = /^[\0-\xff]*$/;

function keySize(key: string | undefined): number {
  if (key === undefined) return 0;
  if (!onlyBytes.test(key)) throw new RangeError("a key is a binary string: one character per byte");
  return key.length;
}

interface Touched {
  readonly puts: Set<string>;
  readonly deletes: KeyInterval[];
}

/**
 * Enforces etcd's rule that a transaction must not put a key twice, or both put and delete it. The two branches of a
 * nested transaction are mutually exclusive, so both may change the same key.
 */
function touched(ops: readonly Op[]): Touched {
  const puts = new Set<string>();
  const deletes = ops.filter((op) => op.type === "delete").map((op) => keyIntervalOf(op.key, op.rangeEnd));
  const addPut = (key: string, excluded?: ReadonlySet<string>): void => {
    if ((puts.has(key) && !excluded?.has(key)) || deletes.some((interval) => intervalContains(interval, key))) {
      throw new StorageError("DuplicateKey", "duplicate key given in txn request");
    }
    puts.add(key);
  };
  for (const op of ops) {
    if (op.type !== "txn") continue;
    const success = touched(op.success);
    const failure = touched(op.failure);
    for (const key of success.puts) addPut(key);
    for (const key of failure.puts) addPut(key, success.puts);
    deletes.push(...success.deletes, ...failure.deletes);
  }
  for (const op of ops) {
    if (op.type !== "put") continue;
    checkName(op);
    addPut(op.key);
  }
  return { puts, deletes };
}

function checkName(op: Exclude<Op, { readonly type: "txn" }>): void {
  if (op.type === "put" && op.key === "") throw new RangeError("cannot put an empty key");
}
