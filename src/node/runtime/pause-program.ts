/**
 * A static executable that only sleeps, to keep a sandbox's namespaces alive. The process ignores SIGCHLD, so that the
 * kernel reaps orphans when the process is PID 1 of a shared PID namespace.
 */
import { type Architecture, assembleExecutable, type SyscallInstruction, SIGCHLD } from "#lib/linux/index.ts";

/** A `struct sigaction` with the handler SIG_IGN (1) and all other fields zero. */
const ignoreAction = Uint8Array.of(1, ...new Uint8Array(31));

/** Without files, timeout and signal handlers, `ppoll` never returns. */
const calls: readonly SyscallInstruction[] = [["rt_sigaction", SIGCHLD, { addressOf: 0 }, 0, 8], ["ppoll"]];

export const pauseProgram = (architecture: Architecture): Uint8Array =>
  assembleExecutable(architecture, calls, ignoreAction);
