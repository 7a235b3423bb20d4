/** The disk guard's refusal. It crosses process boundaries, where only an error's message survives. */
export const diskFullMessage = "the node's disk has too little free space";

export const isDiskGuardRefusal = (error: unknown): boolean => String(error).includes(diskFullMessage);

/** Thrown by the disk guard. */
export class DiskShortageError extends Error {
  /** At least this much more room is needed. */
  readonly missingBytes: number;

  constructor(message: string, missingBytes: number) {
    super(message);
    this.missingBytes = missingBytes;
  }
}
