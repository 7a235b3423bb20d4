/** `agent plan --scale`. Every `agent` invocation loads this file, so imports are lazy. */
import type { Session } from "#cli/connection/index.ts";
import type { Io } from "#cli/index.ts";

export async function planScale(io: Io, session: Session, output: string | undefined): Promise<void> {
  return (await import("./plan-scale.ts")).planScale(io, session, output);
}
