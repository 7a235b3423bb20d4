/** Runs one command as a process. */
import { runProgram } from "./program/root.ts";
import { flushOutput, processIo } from "./system/process-io.ts";
import type { AgentCommand } from "./program/command.ts";
import type { Io } from "./terminal/io.ts";

/** Exits explicitly, because idle keepalive connections would keep the process running. */
export async function main(
  createProgram: (io: Io, words: readonly string[]) => Promise<AgentCommand>,
  argv: readonly string[],
): Promise<never> {
  await hidePasswords(argv);
  const io = processIo();
  const words = argv[0] === "--version" ? argv.with(0, "version") : argv;
  const code = await runProgram(io, await createProgram(io, words), words);
  await flushOutput();
  return process.exit(code);
}

/** Removes the password of a URL, such as a backup target, from the process list. */
async function hidePasswords(argv: readonly string[]): Promise<void> {
  const credentials = argv.flatMap((word) => /:\/\/([^:/@]*:[^/]+)@/.exec(word)?.[1] ?? []);
  if (credentials.length === 0 || process.platform !== "linux") return;
  const { hideArgument } = await import("#lib/linux/io.ts");
  try {
    for (const each of credentials) hideArgument(each);
  } catch (error) {
    process.stderr.write(`Warning: the password in the URL stays in the process list: ${String(error)}\n`);
  }
}
