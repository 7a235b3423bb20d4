/** Exit codes of the agent and of its subprocesses, from sysexits.h. */
export const exitCodes = {
  /** EX_SOFTWARE: the state of the process is unknown. A new process can go on. */
  failed: 70,
  /** EX_NOPERM: the cluster has removed this node. */
  removed: 77,
} as const;
