/** The commands that need only an `Io`, under the name `kubectl`. The playground runs them in a browser. */
import { changeCommands } from "../program/changes.ts";
import { inspectionCommands } from "../program/inspection.ts";
import { objectCommands } from "../program/objects.ts";
import { createRoot, runProgram } from "../program/root.ts";
import type { Io } from "../terminal/io.ts";

export type { Connection } from "../connection/connection.ts";
export { MissingPath, UsageError } from "../errors.ts";
export type { Io };

/** Resolves with the exit code. */
export function runKubectl(io: Io, words: readonly string[]): Promise<number> {
  const program = createRoot(io, {
    name: "kubectl",
    description: "The small kubectl that is built into kubun.",
    groups: [
      ["Objects:", objectCommands],
      ["Small changes:", changeCommands],
      ["Looking inside:", inspectionCommands],
    ],
  });
  return runProgram(io, program, words);
}
