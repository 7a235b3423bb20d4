/** What a shell runs on: a simulated container, or the playground's terminal. */
import type { Container } from "#lab/library/public.ts";

export interface ShellHost extends Pick<
  Container,
  "env" | "signal" | "fetch" | "lookup" | "now" | "readFile" | "listFiles" | "writeFile"
> {
  readonly programs: Readonly<Record<string, ShellProgram>>;
  /** Absent in the terminal, whose files belong to the editor. */
  readonly removeFile?: Container["removeFile"];
  readonly sleep: (ms: number) => Promise<void>;
}

export interface ShellStreams {
  readonly input: string;
  readonly out: (text: string) => void;
  readonly error: (text: string) => void;
}

/** Returns its exit code, or nothing for 0. A thrown error is printed and results in exit code 1. */
export type ShellProgram = (call: ShellInvocation) => number | void | Promise<number | void>;

export interface ShellInvocation extends ShellStreams {
  readonly args: readonly string[];
  readonly system: ShellHost;
}
