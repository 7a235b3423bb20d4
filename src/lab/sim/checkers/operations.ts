/**
 * Checks client responses against the model. Every response carries a revision, so the linearization order is known and
 * needs no search. Each response must match the model at its revision, no two writes may share a revision, and a
 * request sent after a response must not observe an older state.
 */
import type { RangeRequest, RangeResponse, TxnRequest, TxnResponse } from "#store/mvcc/index.ts";
import { isSameEvent, isSameList, isSameResponse, formatForDebug } from "./equality.ts";
import type { StoreModel } from "./store-model.ts";
import { assertInvariant } from "./violation.ts";

export type OperationRequest =
  { readonly type: "txn"; readonly request: TxnRequest } | { readonly type: "range"; readonly request: RangeRequest };

export type OperationResponse =
  | { readonly type: "txn"; readonly response: TxnResponse }
  | { readonly type: "range"; readonly response: RangeResponse }
  /** Nothing was written. */
  | { readonly type: "refused"; readonly why: string }
  /** The outcome is unknown. */
  | { readonly type: "unknown"; readonly why: string };

export interface Operation {
  readonly client: string;
  readonly member: number;
  readonly asked: OperationRequest;
  readonly invokedMs: number;
  /** Undefined until a response arrives. */
  returnedMs: number | undefined;
  answer: OperationResponse;
}

interface Placed {
  readonly operation: Operation;
  readonly revision: number;
  readonly isWrite: boolean;
}

/** Throws Violation. `isOurs` selects the keys that only these clients write. */
export function checkOperations(
  operations: readonly Operation[],
  model: StoreModel,
  isOurs: (key: string) => boolean = () => true,
): void {
  checkOrder(operations.flatMap((operation) => place(operation, model)));
  checkValues(operations, model, isOurs);
}

/** Checks one response and returns its position in the linearization order. */
function place(operation: Operation, model: StoreModel): Placed[] {
  const { asked, answer } = operation;
  const what = (): string => describeStoreOperation(operation);
  if (answer.type === "range" && asked.type === "range") {
    const { response } = answer;
    assertInvariant(response.revision <= model.last, () => `${what()}: a revision that no member has`);
    const expected = { type: "range", ...model.range(asked.request, response.revision) } as const;
    assertInvariant(
      isSameResponse({ type: "range", ...response }, expected),
      () => `${what()}: expected ${formatForDebug(expected)}`,
    );
    return asked.request.serializable ? [] : [{ operation, revision: response.revision, isWrite: false }];
  }
  if (answer.type !== "txn" || asked.type !== "txn") return [];
  const { revision } = answer.response;
  assertInvariant(revision <= model.last, () => `${what()}: the write is gone`);
  const told = { type: "txn", ...answer.response } as const;
  const written = model.evaluate(asked.request, revision - 1);
  if (written.events.length > 0 && isSameResponse(told, { type: "txn", ...written.response })) {
    const isThere = isSameList(model.events(revision), written.events, isSameEvent);
    assertInvariant(
      isThere,
      () => `${what()}: the write is not in the model, which has ${formatForDebug(model.events(revision))}`,
    );
    return [{ operation, revision, isWrite: true }];
  }
  const read = model.evaluate(asked.request, revision);
  const isRead = read.events.length === 0 && isSameResponse(told, { type: "txn", ...read.response });
  assertInvariant(
    isRead,
    () => `${what()}: expected ${formatForDebug(written.response)} or ${formatForDebug(read.response)}`,
  );
  return [{ operation, revision, isWrite: false }];
}

function checkOrder(placed: readonly Placed[]): void {
  const byRevision = new Map<number, Operation>();
  for (const { operation, revision, isWrite } of placed) {
    if (!isWrite) continue;
    const other = byRevision.get(revision);
    assertInvariant(
      other === undefined,
      () => `one revision for two writes: ${describeStoreOperation(operation)} and ${describeStoreOperation(other!)}`,
    );
    byRevision.set(revision, operation);
  }
  const byInvocation = placed.toSorted((l, r) => l.operation.invokedMs - r.operation.invokedMs);
  const byReturn = placed.toSorted((l, r) => l.operation.returnedMs! - r.operation.returnedMs!);
  let next = 0;
  let newest: Placed | undefined;
  for (const later of byInvocation) {
    while (next < byReturn.length && byReturn[next]!.operation.returnedMs! < later.operation.invokedMs) {
      const earlier = byReturn[next++]!;
      if (newest === undefined || earlier.revision > newest.revision) newest = earlier;
    }
    const seen = newest;
    if (seen === undefined) continue;
    assertInvariant(
      later.revision > seen.revision || (later.revision === seen.revision && !later.isWrite),
      () =>
        `${describeStoreOperation(later.operation)} is stale: it came after ${describeStoreOperation(seen.operation)}`,
    );
  }
}

/** Checks that every value in the model was written at most once, by a request that was not rejected. */
function checkValues(operations: readonly Operation[], model: StoreModel, isOurs: (key: string) => boolean): void {
  const writers = new Map<string, { readonly operation: Operation; revision: number | undefined }>();
  for (const operation of operations) {
    for (const value of valuesOf(operation.asked)) writers.set(value, { operation, revision: undefined });
  }
  const decoder = new TextDecoder();
  for (let revision = 2; revision <= model.last; revision++) {
    for (const { type, kv } of model.events(revision)) {
      if (type !== "put" || !isOurs(kv.key)) continue;
      const value = decoder.decode(kv.value);
      const writer = writers.get(value);
      assertInvariant(
        writer !== undefined,
        () => `revision ${revision} has ${kv.key} = ${value}, which no client wrote`,
      );
      const { operation } = writer;
      const isTwice = writer.revision !== undefined && writer.revision !== revision;
      assertInvariant(
        !isTwice,
        () => `${describeStoreOperation(operation)} was applied twice, at ${writer.revision} and ${revision}`,
      );
      writer.revision = revision;
      const { answer } = operation;
      assertInvariant(
        answer.type !== "refused",
        () => `${describeStoreOperation(operation)} was refused, yet revision ${revision} has it`,
      );
      const isEarly = model.firstMs(revision) < operation.invokedMs;
      assertInvariant(!isEarly, () => `${describeStoreOperation(operation)} was in the model before it was asked for`);
    }
  }
}

function valuesOf(asked: OperationRequest): string[] {
  if (asked.type !== "txn") return [];
  const ops = [...asked.request.success, ...asked.request.failure];
  return ops.flatMap((op) => (op.type === "put" ? [new TextDecoder().decode(op.value)] : []));
}

export function describeStoreOperation({ client, member, asked, answer, invokedMs, returnedMs }: Operation): string {
  const when = `${invokedMs.toFixed(1)}–${returnedMs?.toFixed(1) ?? "?"} ms`;
  return `${client} at m${member} (${when}): ${formatForDebug(asked.request)} → ${formatForDebug(answer)}`;
}
