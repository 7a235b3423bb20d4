/**
 * The clock, random source and logger, injected so that tests and simulations can substitute fakes. Only I/O modules
 * create a real one. Pure code takes the time as an argument instead.
 */
export interface World {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
}

export interface Clock {
  /** Returns the wall time in milliseconds since the Unix epoch. It may jump. */
  now(): number;
  /** Returns the monotonic time in milliseconds from an arbitrary origin. It never goes back. */
  monotonicMs(): number;
  /** Calls `callback` once after `delayMs`; the returned function cancels it (calling it late or twice is fine). */
  after(delayMs: number, callback: () => void): Cancel;
  /** Returns a monotonic time that all processes of the machine share. Without it, periodic timers are not coalesced. */
  uptimeMs?(): number;
}

export type Cancel = () => void;

export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  float(): number;
  bytes(length: number): Uint8Array;
  /** Returns a version 4 UUID (RFC 9562) in lowercase. */
  uuid(): string;
}

export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** Returns a logger that adds `fields` to each record, e.g. `{ component: "kubelet" }`. */
  with(fields: LogFields): Logger;
}

export type LogFields = Readonly<Record<string, unknown>>;

/** Maximum timer delay, about 25 days. A JavaScript timer with a longer delay fires immediately. */
export const timerMsMax = 2 ** 31 - 1;
