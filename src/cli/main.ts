/** Runs one command as a process. */
import { createProgram } from "./program.ts";
import { runProgram } from "./program/root.ts";
import { processIo } from "./system/process-io.ts";

/** Ends the process explicitly, because idle connections of finished requests would keep it running. */
export async function main(argv: readonly string[]): Promise<never> {
  const io = processIo();
  const code = await runProgram(io, createProgram(io), argv);
  await flush();
  return process.exit(code);
}

async function flush(): Promise<void> {
  await Promise.all(
    [process.stdout, process.stderr].map((stream) => new Promise<void>((resolve) => stream.write("", () => resolve()))),
  );
}
