/** wait(2)'s status word. */
export interface ExitStatus {
  /** `exitCode` is 128 + the signal if a signal has killed the process. */
  readonly exitCode: number;
  readonly signal: number;
}

/** Returns undefined while the process has only stopped or continued. */
export function decodeExitStatus(status: number): ExitStatus | undefined {
  const signal = status & 0x7f;
  if (signal === 0x7f) return undefined;
  if (signal === 0) return { exitCode: (status >> 8) & 0xff, signal: 0 };
  return killedBy(signal);
}

export const killedBy = (signal: number): ExitStatus => ({ exitCode: 128 + signal, signal });

/** A container whose monitor has vanished gets this exit. Its real exit code is lost. */
export const unknownExit = { exitCode: 255, signal: 0, reason: "Unknown" } as const;
