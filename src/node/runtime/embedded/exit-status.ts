/** Decodes the status of wait(2). */
export interface ExitStatus {
  /** The exit code, or 128 + the signal number if the process was killed. */
  readonly exitCode: number;
  readonly signal: number;
}

/** Returns undefined if the process has only stopped or continued. */
export function decodeExitStatus(status: number): ExitStatus | undefined {
  const signal = status & 0x7f;
  if (signal === 0x7f) return undefined;
  if (signal === 0) return { exitCode: (status >> 8) & 0xff, signal: 0 };
  return exitStatusForSignal(signal);
}

export const exitStatusForSignal = (signal: number): ExitStatus => ({ exitCode: 128 + signal, signal });

/** The exit status reported for a container whose monitor has disappeared. The real exit code is lost. */
export const unknownExitStatus = { exitCode: 255, signal: 0, reason: "Unknown" } as const;
