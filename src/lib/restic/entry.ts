/** `agent exec-child PARENT PROGRAM ARGUMENT…` becomes the program, which the kernel kills when the parent ends. */
import { PR, signals } from "#lib/linux/index.ts";
import { processControl, setOutOfMemoryScore } from "#lib/linux/io.ts";

export function execChild([parent, program = "", ...words]: readonly string[]): void {
  // A successor of the parent begins the work again, and must not meet this process.
  processControl(PR.SET_PDEATHSIG, signals.SIGKILL);
  if (process.ppid !== Number(parent)) process.exit(1);
  // The agent is the last process that the kernel kills when memory is short. Its children must not inherit that.
  setOutOfMemoryScore(0);
  process.execve!(program, [program, ...words], process.env);
}
