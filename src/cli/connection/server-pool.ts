/**
 * Chooses a working server among those of one cluster, and notices when it fails
 * (docs/internals/nodes.md#client-failover).
 */
import { type Cancel, type Clock, repeat, raceTimeout } from "#lib/base/index.ts";

export interface ServerPoolOptions {
  readonly clock: Clock;
  /** URLs in order of preference. */
  readonly servers: readonly string[];
  /** Resolves with whether the check passed. Rejects if the server is unreachable, or belongs to another cluster. */
  readonly probe: (server: string, path: "/livez" | "/readyz", signal: AbortSignal) => Promise<boolean>;
  /** Resolves with whether the server's kernel responds, which it does even if the server is slow or stopped. */
  readonly isMachineUp: (server: string) => Promise<boolean>;
  /** Builds the error for when no server responds. A server that is missing from `errors` has timed out. */
  readonly explain: (errors: ReadonlyMap<string, unknown>) => unknown;
}

/** A choice is reused for this long. */
const freshMs = 750;
/** The current server is probed alone for this long, so that a healthy cluster costs one request. */
const headStartMs = 1_000;
/** Probes are repeated, because one that is sent during a leader election may hang or fail. */
const roundMs = 500;
/** After this time, a server without a quorum is good enough. It serves stale reads, and explains what is wrong. */
const readyMsMax = 2_500;
const answerMsMax = 10_000;
const holdMs = 10_000;
const monitorMs = 250;
const machineMonitorMs = 1_000;
/** An answer from the machine is reused for this long. */
const machineFreshMs = 3_000;
const machineMissesMax = 2;

export class ServerPool {
  readonly #options: ServerPoolOptions;
  #current: string;
  #freshUntilMs = -Infinity;
  #machineUpUntilMs = -Infinity;
  #held: { readonly server: string; readonly untilMs: number } | undefined;
  #choosing: Promise<string> | undefined;

  constructor(options: ServerPoolOptions) {
    this.#options = options;
    this.#current = options.servers[0]!;
  }

  get current(): string {
    return this.#current;
  }

  /** Returns a server that has just responded. A pool of one server sends no probes. */
  async choose(): Promise<string> {
    const { clock, servers } = this.#options;
    if (this.#held && clock.monotonicMs() < this.#held.untilMs) return this.#held.server;
    if (servers.length === 1 || clock.monotonicMs() < this.#freshUntilMs) return this.#current;
    return (this.#choosing ??= this.#race().finally(() => (this.#choosing = undefined)));
  }

  /** Keeps choosing `server` for a while, even if it is too busy to answer probes quickly. */
  hold(server: string): void {
    this.#held = { server, untilMs: this.#options.clock.monotonicMs() + holdMs };
  }

  /** Makes the next choice probe again. */
  distrust(): void {
    this.#held = undefined;
    this.#freshUntilMs = -Infinity;
  }

  /**
   * Calls `onLost` when a request to `server` should be abandoned, because a machine without power closes no
   * connection. A repeatable request is abandoned as soon as another server is chosen. Any other request continues
   * for as long as its server responds at all.
   */
  monitor(server: string, isRepeatable: () => boolean, onLost: () => void): Cancel {
    const { clock, probe } = this.#options;
    let isCanceled = false;
    const isAlive = () =>
      this.#probing((signal) => {
        const result = probe(server, "/livez", signal).then(
          () => true,
          () => false,
        );
        return raceTimeout(clock, answerMsMax, { result, late: false });
      });
    const cancel = repeat(clock, monitorMs, async () => {
      if ((await this.choose().catch(() => server)) === server) return;
      if ((!isRepeatable() && (await isAlive())) || isCanceled) return;
      cancel();
      onLost();
    });
    return () => {
      isCanceled = true;
      cancel();
    };
  }

  /** For a pool of one server: calls `onLost` when its machine stops responding. A slow server is never abandoned. */
  monitorMachine(onLost: () => void): Cancel {
    const { clock, isMachineUp } = this.#options;
    let misses = 0;
    let isCanceled = false;
    const cancel = repeat(clock, machineMonitorMs, async () => {
      if (clock.monotonicMs() >= this.#machineUpUntilMs && (await isMachineUp(this.#current)))
        this.#machineUpUntilMs = clock.monotonicMs() + machineFreshMs;
      misses = clock.monotonicMs() < this.#machineUpUntilMs ? 0 : misses + 1;
      if (misses < machineMissesMax || isCanceled) return;
      cancel();
      onLost();
    });
    return () => {
      isCanceled = true;
      cancel();
    };
  }

  async #race(): Promise<string> {
    const { server, isReady } = await this.#probing((signal) => this.#findServer(signal));
    // Without a quorum, each choice takes seconds, so it is repeated less often.
    this.#freshUntilMs = this.#options.clock.monotonicMs() + (isReady ? freshMs : readyMsMax);
    return (this.#current = server);
  }

  async #findServer(signal: AbortSignal): Promise<{ readonly server: string; readonly isReady: boolean }> {
    const { clock, servers, probe, explain } = this.#options;
    const startMs = clock.monotonicMs();
    const alive = new Set<string>();
    const errors = new Map<string, unknown>();
    let ready: string | undefined;
    let decided = Promise.withResolvers<void>();
    const ask = async (server: string, path: "/livez" | "/readyz"): Promise<void> => {
      try {
        if ((await probe(server, path, signal)) && path === "/readyz") ready ??= server;
        alive.add(server);
        errors.delete(server);
      } catch (error) {
        alive.delete(server);
        errors.set(server, error);
      }
      if (ready !== undefined || errors.size === servers.length) decided.resolve();
    };
    await raceTimeout(clock, headStartMs, { result: ask(this.#current, "/readyz"), late: undefined });
    while (ready === undefined) {
      const waitedMs = clock.monotonicMs() - startMs;
      const fallback = [this.#current, ...servers].find((server) => alive.has(server));
      const isOnlyChoice = errors.size === servers.length - 1;
      if (fallback !== undefined && (isOnlyChoice || waitedMs >= readyMsMax))
        return { server: fallback, isReady: false };
      if (errors.size === servers.length || waitedMs >= answerMsMax) throw explain(errors);
      decided = Promise.withResolvers();
      for (const server of waitedMs < readyMsMax ? servers : []) {
        void ask(server, "/readyz");
        if (!alive.has(server)) void ask(server, "/livez");
      }
      await raceTimeout(clock, roundMs, { result: decided.promise, late: undefined });
    }
    return { server: ready, isReady: true };
  }

  /** Aborts the probes that are still pending when `work` ends. */
  async #probing<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const over = new AbortController();
    try {
      return await work(over.signal);
    } finally {
      over.abort();
    }
  }
}
