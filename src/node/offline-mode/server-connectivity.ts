/**
 * Decides when a node is in offline mode. It starts probing only after a component reports a failed request.
 *
 *     unknown ──► connected ◄──► refused        a probe response leads from any state to one of these two
 *        │            │
 *        └► offline ◄─┘                         no probe response for `patienceMs`
 */
import { type Cancel, type Clock, repeat } from "#lib/base/index.ts";
import type { ConnectivityState } from "./types.ts";

/** Returns undefined if no server with a quorum responds. Must time out on its own and never throw. */
export type ServerProbe = () => Promise<"connected" | "refused" | undefined>;

/** Both durations must be whole seconds. */
export interface ServerConnectivityTimings {
  readonly patienceMs: number;
  /** The probe interval after `patienceMs` has elapsed. */
  readonly retryMs: number;
}

const probePeriodMs = 1_000;

export class ServerConnectivity {
  readonly #clock: Clock;
  readonly #pace: ServerConnectivityTimings;
  readonly #onChange: () => void;
  #type: ConnectivityState["type"] = "unknown";
  #probe: ServerProbe | undefined;
  #cancelProbes: Cancel | undefined;

  constructor(clock: Clock, pace: ServerConnectivityTimings, onChange: () => void) {
    this.#clock = clock;
    this.#pace = pace;
    this.#onChange = onChange;
  }

  get type(): ConnectivityState["type"] {
    return this.#type;
  }

  /** Sets the probe. The first call starts the `patienceMs` countdown, and later calls only replace the probe. */
  use(probe: ServerProbe): void {
    this.#probe = probe;
    if (this.#cancelProbes === undefined) this.check();
    else void this.#sendProbe();
  }

  /**
   * Probes until a server responds. Probes overlap, so a hanging probe delays nothing and a slow response still counts.
   */
  check(): void {
    if (this.#type === "offline") return void this.#sendProbe();
    if (this.#probe === undefined || this.#cancelProbes !== undefined) return;
    const { patienceMs, retryMs } = this.#pace;
    // Count periods instead of elapsed time, because a paused process has not been probing.
    let waitedMs = 0;
    this.#cancelProbes = repeat(this.#clock, probePeriodMs, () => {
      waitedMs += probePeriodMs;
      if (waitedMs >= patienceMs && this.#type !== "refused") this.#become("offline");
      if (waitedMs < patienceMs || waitedMs % retryMs === 0) void this.#sendProbe();
    });
    void this.#sendProbe();
  }

  stop(): void {
    this.#probe = undefined;
    this.#cancelProbes?.();
  }

  async #sendProbe(): Promise<void> {
    const answer = await this.#probe?.();
    if (answer === undefined || this.#probe === undefined) return;
    this.#cancelProbes?.();
    this.#cancelProbes = undefined;
    this.#become(answer);
  }

  #become(type: ConnectivityState["type"]): void {
    if (type === this.#type) return;
    this.#type = type;
    this.#onChange();
  }
}
