/** Which commands a member accepts while its disk is full. Pure. */
import type { StoreCommand, Op } from "#store/mvcc/index.ts";
import type { AcceptedWrites } from "./consensus/log-writer.ts";

export function isWriteAccepted(command: StoreCommand, accepted: AcceptedWrites): boolean {
  if (accepted === "all" || command.type === "compact" || command.type === "leaseRevoke") return true;
  if (command.type === "leaseGrant") return false;
  if (command.type === "overwrite") return accepted === "changes";
  const { compare, success, failure } = command.request;
  if (accepted === "deletions") return ![...success, ...failure].some(puts);
  // A create is recognized by its comparison that the key does not exist.
  return !compare.some(({ target, result, value }) => target !== "value" && result === "=" && value === 0);
}

const puts = (op: Op): boolean =>
  op.type === "put" || (op.type === "txn" && [...op.success, ...op.failure].some((each) => puts(each)));
