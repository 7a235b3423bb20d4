import type { Io } from "./io.ts";

/** Asks the user whether to continue. Without a terminal the answer is no. After a no, it prints that nothing was changed. */
export async function isConfirmed(io: Io, question: string): Promise<boolean> {
  if (!io.canAsk) {
    io.error(`${question}\nNothing was changed, because there is no terminal to ask on. To continue, add --yes.\n`);
    return false;
  }
  const answer = await io.ask(`${question} [y/N] `);
  if (/^y(es)?$/i.test(answer.trim())) return true;
  io.error("Nothing was changed.\n");
  return false;
}
