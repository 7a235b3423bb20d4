/** Rules of a few kinds besides the generic steps: unique claims, expiry, and conditions of deletion. */
import type { ApiError, KubeObject } from "#api/index.ts";
import type { Compare, Op } from "#store/mvcc/index.ts";

export interface LifecycleRules {
  readonly group: string;
  readonly plural: string;
  /** The store deletes the object this long after its last write. */
  readonly ttlSeconds?: number;
  /**
   * Returns the claims that a write takes and releases, and the object with the claimed values filled in. Does not
   * change its arguments. `attempt` grows each time a value chosen by this function turned out to be taken.
   */
  claim?(next: KubeObject, old: KubeObject | undefined, attempt: number): Promise<Claims>;
  /** Returns the keys of all claims of the object. They are deleted with it. */
  claimsOf?(object: KubeObject): readonly string[];
  /** Returns whether something other than metadata.finalizers keeps a deleted object. */
  isHeld?(object: KubeObject): boolean;
  /** Changes the object together with its deletionTimestamp. */
  beforeDelete?(object: KubeObject, nowMs: number): void;
  /** Runs before the response is sent. */
  onWritten?(revision: number): Promise<void>;
}

export interface Claims {
  readonly take: readonly Claim[];
  readonly release: readonly string[];
  readonly object: KubeObject;
}

export interface Claim {
  readonly key: string;
  readonly value: Uint8Array;
  /**
   * `replaces` is the revision of the present value, which the claim replaces. If it is absent, the claim must be free.
   */
  readonly replaces?: number;
  /** Returns the error for a claim that is taken. Without this function, another value may be chosen. */
  readonly taken?: () => ApiError;
}

/** A Reservation is what another object (a quota, a disruption budget) adds to the transaction of a write. */
export interface Reservation {
  /** Conditions under which the reservation was made. */
  readonly guards: readonly Compare[];
  /** `ops` holds the other object with this write counted in. */
  readonly ops: readonly Op[];
  /** Admits the next writer. Must be called whether or not the write succeeded. */
  release(): void;
}

export const noReservation: Reservation = { guards: [], ops: [], release: () => {} };

export type Reserve = () => Promise<Reservation>;

/** Runs `work` with all reservations, made in this order. If one is refused, `work` does not run. */
export async function withReservations<T>(
  reserves: readonly (Reserve | undefined)[],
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
