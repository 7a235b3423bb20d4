/** The commands that need only an `Io`, under the name `kubectl`. The playground runs them in a browser. */
import { createRootCommand, runProgram } from "../program/root.ts";
import type { Io } from "../terminal/io.ts";

export type { Connection } from "../connection/connection.ts";
export { PathNotFoundError, UsageError } from "../errors.ts";
export type { Io };

/** Returns the exit code. */
export async function runKubectl(io: Io, words: readonly string[]): Promise<number> {
  const { portableCommands: groups } = await import("./commands.ts");
  const description = "The small kubectl that is built into kubun.";
  return runProgram(io, await createRootCommand(io, { name: "kubectl", description, groups }, words), words);
}
