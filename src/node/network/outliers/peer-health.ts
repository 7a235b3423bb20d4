/**
 * Decides from ping replies whether a peer is ejected from load balancing. Pure.
 *
 * ```
 * unknown ── reply ──► healthy ── silence ──► ejected ── replies for the probation ──► healthy
 * ```
 *
 * Time is counted in rounds, so that a stall of this process does not count against the peer. A peer that has never
 * replied is never ejected, because its firewall may drop pings.
 */

export const peerPingIntervalMs = 100;
/** At 3% round-trip loss, six replies in a row are lost about once in four years. */
const silentRoundsMax = 6;
/** Rounds for which an ejected peer must reply. Each ejection doubles the probation, which damps flapping. */
const probationRounds = { min: 5, max: 160 } as const;
/** Each time a peer has been healthy for this many rounds, its probation is halved again. */
const forgiveRounds = 600;
/** A peer that has been silent for `after` rounds is pinged only once in `every` rounds. */
const backoffRounds = { after: 100, every: 20 } as const;

export class PeerHealth {
  #state: "unknown" | "healthy" | "ejected" = "unknown";
  #silentRounds = 0;
  /** Rounds since the state changed, or since an ejected peer resumed replying. */
  #steadyRounds = 0;
  #nextProbationRounds: number = probationRounds.min;

  get isEjected(): boolean {
    return this.#state === "ejected";
  }

  get silentMs(): number {
    return this.#silentRounds * peerPingIntervalMs;
  }

  get isPingDue(): boolean {
    return this.#silentRounds < backoffRounds.after || this.#silentRounds % backoffRounds.every === 0;
  }

  endRound(hasReplied: boolean): void {
    this.#silentRounds = hasReplied ? 0 : this.#silentRounds + 1;
    this.#steadyRounds++;
    if (this.#state === "unknown") {
      if (hasReplied) this.#enter("healthy");
    } else if (this.#silentRounds >= silentRoundsMax) {
      this.#enter("ejected");
    } else if (this.#state === "healthy") {
      if (this.#steadyRounds % forgiveRounds === 0)
        this.#nextProbationRounds = Math.max(probationRounds.min, this.#nextProbationRounds / 2);
    } else if (hasReplied && this.#steadyRounds >= this.#nextProbationRounds) {
      this.#nextProbationRounds = Math.min(probationRounds.max, this.#nextProbationRounds * 2);
      this.#enter("healthy");
    }
  }

  #enter(state: "healthy" | "ejected"): void {
    this.#state = state;
    this.#steadyRounds = 0;
  }
}
