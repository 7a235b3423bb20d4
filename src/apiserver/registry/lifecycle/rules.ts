/**
 * Kind-specific rules in addition to the generic steps: claims, expiry and deletion conditions. A claim is a store key
 * that reserves a unique value, such as a node port.
 */
import type { ApiError, KubeObject } from "#api/index.ts";
import type { Compare, Op } from "#store/mvcc/index.ts";

export interface LifecycleRules {
  readonly group: string;
  readonly plural: string;
  /** The store deletes the object this long after its last write. */
  readonly ttlSeconds?: number;
  /**
   * Returns the claims (store keys that reserve unique values) that a write takes and releases, and the object with the
   * claimed values filled in. Does not mutate its arguments. `attempt` increases each time a value chosen by this
   * function turns out to be taken.
   */
  claim?(next: KubeObject, old: KubeObject | undefined, attempt: number): Promise<AllocationChanges>;
  /** Returns the keys of all claims of the object. They are deleted with it. */
  claimsOf?(object: KubeObject): readonly string[];
  /** Reports whether something other than metadata.finalizers blocks the removal of a deleted object. */
  isHeld?(object: KubeObject): boolean;
  /** Mutates the object in the write that sets its deletionTimestamp. */
  beforeDelete?(object: KubeObject, nowMs: number): void;
  /** Reports whether an update may wait briefly to share a disk sync. */
  isDeferrable?(next: KubeObject, old: KubeObject): boolean;
  /** Runs before the response is sent. */
  onWritten?(revision: number): Promise<void>;
}

export interface AllocationChanges {
  readonly take: readonly AllocationClaim[];
  readonly release: readonly string[];
  readonly object: KubeObject;
}

export interface AllocationClaim {
  readonly key: string;
  readonly value: Uint8Array;
  /** Revision of the existing value that the claim replaces. If absent, the claim must be free. */
  readonly replaces?: number;
  /** Returns the error for a claim that is taken. Without this function, another value may be chosen. */
  readonly taken?: () => ApiError;
}

/** What another object (a quota or a disruption budget) adds to a write's transaction. */
export interface Reservation {
  /** Conditions under which the reservation was made. */
  readonly guards: readonly Compare[];
  /** Updates the other object to account for this write. */
  readonly ops: readonly Op[];
  /** Unblocks the next writer. Must be called whether or not the write succeeded. */
  release(): void;
}

export const noReservation: Reservation = { guards: [], ops: [], release: () => {} };

export type ReserveAllocations = () => Promise<Reservation>;

/** Makes the reservations in order and runs `work` with them. If one is rejected, `work` does not run. */
export async function withReservations<T>(
  reserves: readonly (ReserveAllocations | undefined)[],
  work: (all: Pick<Reservation, "guards" | "ops">) => Promise<T>,
): Promise<T> {
  const made: Reservation[] = [];
  try {
    for (const reserve of reserves) if (reserve !== undefined) made.push(await reserve());
    return await work({ guards: made.flatMap(({ guards }) => guards), ops: made.flatMap(({ ops }) => ops) });
  } finally {
    for (const reservation of made) reservation.release();
  }
}
