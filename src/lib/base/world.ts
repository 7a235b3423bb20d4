/**
 * A World has a clock, random numbers and a log. Code that waits or acts receives a World, so tests and simulation can
 * pass a fake one. Only files with I/O make a real one. Pure code receives the time as an argument.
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
}

export type Cancel = () => void;

export interface Random {
  /** Returns a uniformly distributed number in [0, 1). */
  float(): number;
  bytes(length: number): Uint8Array;
  /** Returns a UUID of version 4 (RFC 9562), in lower case. */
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

/** This is about 25 days. A timer of JavaScript with a longer delay fires at once. */
export const timerMsMax = 2 ** 31 - 1;
