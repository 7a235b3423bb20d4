/**
 * A static program that only sleeps, and so keeps the namespaces of a sandbox alive. As process 1 of a PID namespace
 * that the containers share, it ignores SIGCHLD, so that the kernel reaps orphans.
 */
import { type Architecture, assemble, type Call, SIGCHLD } from "#lib/linux/index.ts";

/** `ignoreAction` is a `struct sigaction` with handler SIG_IGN (1) and nothing else. */
const ignoreAction = Uint8Array.of(1, ...new Uint8Array(31));

/** Without files, timeout and signal handlers, `ppoll` never returns. */
const calls: readonly Call[] = [["rt_sigaction", SIGCHLD, { addressOf: 0 }, 0, 8], ["ppoll"]];

export const pauseProgram = (architecture: Architecture): Uint8Array => assemble(architecture, calls, ignoreAction);
