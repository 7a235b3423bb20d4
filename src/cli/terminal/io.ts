/**
 * A command's interface to the outside world. `system/` implements it for a real process; tests and the playground have
 * their own implementations.
 */
import type { Clock } from "#lib/base/index.ts";
import type { Connection, ConnectionOptions } from "../connection/connection.ts";

export interface Io {
  /** `out`, `error` and `ask` escape control characters, because much of what commands print comes from other users. */
  readonly out: (text: string) => void;
  readonly error: (text: string) => void;
  /** Writes raw bytes. Resolves when the reader is ready for more. */
  readonly write: (bytes: Uint8Array, to?: "stdout" | "stderr") => Promise<void>;
  /** Whether standard error is a terminal, where progress can be shown. */
  readonly interactive: boolean;
  /** Present if standard output is a terminal that supports cursor movement. */
  readonly screen?: () => ScreenSize;
  /** Whether standard input and standard error are terminals, so that the user can be prompted. */
  readonly canAsk: boolean;
  /** Prompts for one line of input, and returns it without the newline. A secret is not echoed. */
  readonly ask: (question: string, options?: { readonly isSecret?: boolean }) => Promise<string>;
  readonly readStdin: () => Promise<string>;
  readonly streamStdin: () => AsyncIterable<Uint8Array>;
  /**
   * Present if standard input is a terminal. Reports the screen size now and on each resize, and returns a function
   * that restores the terminal.
   */
  readonly enterRawMode?: (onSize: (size: ScreenSize) => void) => () => void;
  /** After this call, a closed pipe on standard output no longer exits the process. Long-running servers need this. */
  readonly detach: () => void;
  /** Aborts on the first Ctrl-C. A second Ctrl-C exits the process. */
  readonly signal: AbortSignal;
  /** The clock used to compute ages. */
  readonly clock: Clock;
  readonly files: Files;
  /** Rejects with a UsageError if the options do not identify a cluster. */
  readonly connect: (options: ConnectionOptions) => Promise<Connection>;
  /** Translates a command line for the real kubectl. Absent in the playground, which kubectl cannot reach. */
  readonly toKubectlCommand?: (words: readonly string[]) => Promise<readonly string[]>;
}

/** All methods reject with a UsageError if the path does not exist. */
export interface Files {
  /** Returns a file path or URL unchanged. For a directory, returns the paths of its manifests, sorted by name. */
  manifestsAt(path: string, isRecursive: boolean): Promise<readonly string[]>;
  readText(path: string, signal: AbortSignal): Promise<string>;
  /** Returns a file path unchanged. For a directory, returns the paths of the regular files directly in it. */
  filesAt(path: string): Promise<readonly string[]>;
  /** Reads a local file. Rejects with a UsageError if it is larger than a ConfigMap or Secret may be. */
  readBytes(path: string): Promise<Uint8Array>;
}

export interface ScreenSize {
  readonly rows: number;
  readonly columns: number;
}
