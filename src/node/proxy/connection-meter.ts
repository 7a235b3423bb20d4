/** Counts connections to Services that have a ServiceTraffic, using kernel counters. */
import type { Cancel, World } from "#lib/base/index.ts";
import type { Frontend } from "./plan.ts";
import type { TrafficReporter } from "./traffic-reporter.ts";

/** The counters of one IP family. */
export interface PacketCounters {
  /** `services` is keyed by `namespace/name`. Resets all counters to zero. */
  replace(services: ReadonlyMap<string, readonly Frontend[]>): void;
  /**
   * Returns the counts of client packets, including dropped ones. Omits Services whose counters other software has
   * removed.
   */
  read(): ReadonlyMap<string, PacketCounts>;
}

export interface PacketCounts {
  readonly packets: number;
  readonly connections: number;
}

/**
 * A client retransmits a dropped first packet after a second, and the Service's first pod should be starting by then.
 */
const periodMs = 250;
/** Maximum fraction of time spent reading counters, which matters with very many Services. */
const busyShareMax = 0.02;

export class ConnectionMeter {
  readonly #world: World;
  readonly #counters: PacketCounters;
  readonly #reporter: TrafficReporter;
  readonly #services = new Map<string, readonly Frontend[]>();
  #last: ReadonlyMap<string, PacketCounts> = new Map();
  #isChanged = false;
  #cancel: Cancel | undefined;

  constructor(world: World, counters: PacketCounters, reporter: TrafficReporter) {
    this.#world = world;
    this.#counters = counters;
    this.#reporter = reporter;
  }

  /** An empty list stops measuring the Service. */
  set(service: string, frontends: readonly Frontend[]): void {
    const keysOf = (all: readonly Frontend[] = []): string => all.map(({ key }) => key).join();
    if (keysOf(frontends) === keysOf(this.#services.get(service))) return;
    if (frontends.length === 0) this.#services.delete(service);
    else this.#services.set(service, frontends);
    this.#isChanged = true;
    this.#cancel ??= this.#world.clock.after(0, () => this.#measure());
  }

  stop(): void {
    this.#cancel?.();
  }

  #measure(): void {
    const { clock, log } = this.#world;
    const startMs = clock.monotonicMs();
    let waitMs = periodMs;
    try {
      const counted = this.#counters.read();
      for (const [service, now] of counted) this.#report(service, now);
      this.#last = counted;
      if (this.#isChanged || counted.size < this.#services.size) {
        this.#counters.replace(this.#services);
        this.#last = new Map();
        this.#isChanged = false;
      }
    } catch (error) {
      log.warn("failed to count connections to Services, so they cannot wake an autoscaler", { error });
      waitMs = 60_000;
    }
    waitMs = Math.max(waitMs, (clock.monotonicMs() - startMs) / busyShareMax);
    this.#cancel = this.#services.size > 0 ? clock.after(Math.min(waitMs, 60_000), () => this.#measure()) : undefined;
  }

  #report(service: string, now: PacketCounts): void {
    const { packets = 0, connections = 0 } = this.#last.get(service) ?? {};
    if (now.packets > packets) this.#reporter.count(service, { requests: Math.max(0, now.connections - connections) });
  }
}
