/**
 * During an upgrade, the old binary runs the new binary as a child process "on probation" until it proves healthy. This
 * is the protocol between the two processes. They are different versions, so never change the protocol.
 */

/**
 * Environment variable that holds the supervising parent's PID. Grandchildren inherit it, but it has no effect on them.
 */
export const probationEnvVar = "KUBUN_PROBATION";

/** Exit code with which a binary on probation asks to be installed. Any other exit rejects it. */
export const probationPassedExitCode = 80;

/** A server of `@kubun/cluster` reads this too, also in a browser. */
export const isOnProbation = "process" in globalThis && process.env[probationEnvVar] === String(process.ppid);
