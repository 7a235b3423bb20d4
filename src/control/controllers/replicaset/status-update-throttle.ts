/**
 * Paces status updates while many ReplicaSets are changing at once. A status write for each pod, and the Deployment's
 * status write that follows it, would otherwise make up a fifth of all writes. Pure.
 */

const windowMs = 2_000;
/** Up to this many ReplicaSets change without any delay. */
const freeSets = 4;
const msPerFurtherSet = 40;
const delayMsMax = 250;
const setsCountedMax = freeSets + Math.ceil(delayMsMax / msPerFurtherSet);

export class StatusUpdateThrottle {
  /** The time of each ReplicaSet's last update, oldest first. Holds at most `setsCountedMax` entries. */
  readonly #updatedMs = new Map<string, number>();

  /** Records an update, and returns the minimum time until the ReplicaSet's next one. */
  delayMsAfter(key: string, nowMs: number): number {
    this.#updatedMs.delete(key);
    this.#updatedMs.set(key, nowMs);
    for (const [other, atMs] of this.#updatedMs) {
      if (nowMs - atMs < windowMs && this.#updatedMs.size <= setsCountedMax) break;
      this.#updatedMs.delete(other);
    }
    return Math.min(delayMsMax, Math.max(0, this.#updatedMs.size - freeSets) * msPerFurtherSet);
  }
}
