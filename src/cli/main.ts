/** Runs one command. This is the only place that prints errors of commands and chooses the exit code. */
import { CommanderError } from "commander";
import { describeError } from "./errors.ts";
import { createProgram } from "./program.ts";
import { processIo } from "./terminal/io.ts";

/** `exitCodeInterrupted` is the exit code that shells report for a program that SIGINT ended. */
const exitCodeInterrupted = 130;

/** Ends the process explicitly, because idle connections of finished requests would keep it running. */
export async function main(argv: readonly string[]): Promise<never> {
  const io = processIo();
  let code: number;
  try {
    code = await run(argv);
  } catch (error) {
    code = 1;
    if (error instanceof CommanderError) code = error.exitCode;
    else if (!io.signal.aborted) io.error(`${describeError(error)}\n`);
  }
  await flush();
  return process.exit(io.signal.aborted && code <= 1 ? exitCodeInterrupted : code);

  async function run(words: readonly string[]): Promise<number> {
    let exitCode = 0;
    const program = createProgram(io, (result) => (exitCode = result));
    if (words.length === 0) program.outputHelp();
    else await program.parseAsync([...words], { from: "user" });
    return exitCode;
  }
}

async function flush(): Promise<void> {
  await Promise.all(
    [process.stdout, process.stderr].map((stream) => new Promise<void>((resolve) => stream.write("", () => resolve()))),
  );
}
