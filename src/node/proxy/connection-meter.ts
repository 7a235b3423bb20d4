/** Counts the connections to the addresses of Services with a ServiceTraffic, by counters in the kernel. */
import type { Cancel, World } from "#lib/base/index.ts";
import type { Frontend } from "./plan.ts";
import type { TrafficReporter } from "./traffic-reporter.ts";

/** Each IP family has its own counters. */
export interface PacketCounters {
  /** The key of `services` is `namespace/name`. All counters begin at zero. */
  replace(services: ReadonlyMap<string, readonly Frontend[]>): void;
  /**
   * Counts the packets of clients, also those that a rule drops. Services whose counters another program has removed
   * are missing.
   */
  read(): ReadonlyMap<string, Counted>;
}

export interface Counted {
  readonly packets: number;
  readonly connections: number;
}

/** A client whose first packet was dropped repeats it after a second. By then its pod should be starting. */
const periodMs = 250;
/** With very many Services, reading takes at most this share of the time. */
const busyShareMax = 0.02;

export class ConnectionMeter {
  readonly #world: World;
  readonly #counters: PacketCounters;
  readonly #reporter: TrafficReporter;
  readonly #services = new Map<string, readonly Frontend[]>();
  #last: ReadonlyMap<string, Counted> = new Map();
  #isChanged = false;
  #cancel: Cancel | undefined;

  constructor(world: World, counters: PacketCounters, reporter: TrafficReporter) {
    this.#world = world;
    this.#counters = counters;
    this.#reporter = reporter;
  }

  /** Without frontends, the Service is not measured. */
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
      log.warn("connections to Services cannot be counted, so they wake no autoscaler", { error });
      waitMs = 60_000;
    }
    waitMs = Math.max(waitMs, (clock.monotonicMs() - startMs) / busyShareMax);
    this.#cancel = this.#services.size > 0 ? clock.after(Math.min(waitMs, 60_000), () => this.#measure()) : undefined;
  }

  #report(service: string, now: Counted): void {
    const { packets = 0, connections = 0 } = this.#last.get(service) ?? {};
    if (now.packets > packets) this.#reporter.count(service, { requests: Math.max(0, now.connections - connections) });
  }
}
