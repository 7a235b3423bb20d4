/** What a command knows of the world. `system/` has that of a process; tests and the playground have their own. */
import type { Clock } from "#lib/base/index.ts";
import type { Connection, ConnectionOptions } from "../connection/connection.ts";

export interface Io {
  /** `out`, `error` and `ask` make control characters visible, because other users write much of what commands print. */
  readonly out: (text: string) => void;
  readonly error: (text: string) => void;
  /** Writes a part of a stream, unfiltered. Resolves when the reader is ready for more. */
  readonly write: (bytes: Uint8Array, to?: "stdout" | "stderr") => Promise<void>;
  /** Standard error is a terminal, so progress can be shown there. */
  readonly interactive: boolean;
  /** `screen` is present if standard output is a terminal that can move its cursor. */
  readonly screen?: () => ScreenSize;
  /** Standard input and standard error are terminals, so questions can be asked. */
  readonly canAsk: boolean;
  /** Resolves with one line of input, without the line end. */
  readonly ask: (question: string) => Promise<string>;
  readonly readStdin: () => Promise<string>;
  readonly streamStdin: () => AsyncIterable<Uint8Array>;
  /**
   * `enterRawMode` is present if standard input is a terminal. It reports the size of the screen now and after each change,
   * and returns a function that ends both.
   */
  readonly enterRawMode?: (onSize: (size: ScreenSize) => void) => () => void;
  /** After this call, a closed pipe on standard output does not end the process. Servers need this. */
  readonly detach: () => void;
  /** `signal` aborts at the first Ctrl-C. The second one ends the process. */
  readonly signal: AbortSignal;
  /** Ages are counted on this clock. */
  readonly clock: Clock;
  readonly files: Files;
  /** Rejects with a UsageError if the options name no cluster. */
  readonly connect: (options: ConnectionOptions) => Promise<Connection>;
}

/** Both methods reject with a UsageError if the path does not exist. */
export interface Files {
  /** Returns the path of a file or URL as it is, and for a folder the paths of its manifests, by name. */
  manifestsAt(path: string, isRecursive: boolean): Promise<readonly string[]>;
  readText(path: string, signal: AbortSignal): Promise<string>;
}

export interface ScreenSize {
  readonly rows: number;
  readonly columns: number;
}
