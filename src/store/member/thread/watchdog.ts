/**
 * Decides what the consensus does while the main thread of its process hangs. Raft would go on with its heartbeats, and the
 * cluster would keep a leader without API server and controllers. Pure.
 *
 * The watchdog counts its own ticks and reads no clock, so a process that was stopped as a whole does not count as hung.
 */

export const watchdogTickMs = 2_000;
const handOverTicks = 4;
const abortTicks = 60;
/**
 * A leader that hangs this soon after its election has probably met an object on which the one before it hung. It keeps the
 * leadership, so that the other servers stay free to delete that object.
 */
const newLeaderTicks = 15;

export type WatchdogAction = "ping" | "wait" | "handOver" | "abort";

export class Watchdog {
  /** `#silentTicks` is undefined while no ping is on its way. */
  #silentTicks: number | undefined;
  /** The main thread has answered this many pings since the member became the leader. */
  #ledTicks = 0;

  /** The caller ticks once in `watchdogTickMs`. */
  tick(isLeader: boolean): WatchdogAction {
    if (!isLeader) this.#ledTicks = 0;
    if (this.#silentTicks === undefined) {
      this.#silentTicks = 0;
      if (isLeader) this.#ledTicks++;
      return "ping";
    }
    if (++this.#silentTicks >= abortTicks) return "abort";
    return this.#silentTicks >= handOverTicks && this.#ledTicks >= newLeaderTicks ? "handOver" : "wait";
  }

  /** The main thread has answered the ping. */
  answered(): void {
    this.#silentTicks = undefined;
  }
}
