import type { Io } from "./io.ts";

/** Asks for confirmation. Without a terminal, the answer is no. On no, it prints that nothing was changed. */
export async function isConfirmed(io: Io, question: string): Promise<boolean> {
  if (!io.canAsk) {
    io.error(`${question}\nNothing was changed, because there is no terminal to ask on. To continue, add --yes.\n`);
    return false;
  }
  if (await askYesOrNo(io, question)) return true;
  io.error("Nothing was changed.\n");
  return false;
}

/** Needs `io.canAsk`. Only "y" and "yes" count as yes. */
export async function askYesOrNo(io: Io, question: string): Promise<boolean> {
  return /^y(es)?$/i.test((await io.ask(`${question} [y/N] `)).trim());
}
